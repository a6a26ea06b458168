//! Sends a leader's heartbeats. A quiet partition rests instead, and a leader without a quorum pauses its heartbeats.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use model::GroupId;
use peers::RequestKind;
use tokio::time::{Instant, sleep_until, timeout};

use super::enrolments;
use super::{Dormant, Instance, Instances};
use crate::raft::network::Withheld;
use crate::raft::ticks::part_of;
use crate::raft::wire::Hibernated;

/// If a follower does not accept its enrolment, the group waits this many heartbeat intervals before it tries to rest
/// again.
const RESTLESS_BEATS: u32 = 10;

/// A leader without a quorum alternates between silence and heartbeats. Each phase lasts this many leases, which is
/// enough for an election.
const PHASE_LEASES: u32 = 3;

pub(crate) async fn send(
    instances: &Instances,
    raft: &Instance,
    is_only_voter: bool,
) -> Infallible {
    let began = Instant::now();
    let interval = instances.ticks.heartbeat;
    let withheld = WithheldGuard(&instances.shared.links.withheld);
    let is_partition = matches!(instances.group(), GroupId::Log { .. });
    let mut rests_from = began + interval;
    // A random first pause spreads the groups with stretched intervals over the heartbeat grid.
    let mut pause = part_of(interval);
    let since_start =
        |silence: Option<Duration>| began.elapsed().min(silence.unwrap_or(Duration::MAX));
    loop {
        let mut has_written = false;
        if is_partition
            && rests_from <= Instant::now()
            && since_start(instances.quorum_silence()) >= interval / 2
            && let Some(rest_state) = instances.state_to_rest_with(raft).map(Arc::new)
        {
            match Box::pin(timeout(interval, issue_enrolments(instances, &rest_state))).await {
                Ok(true) => has_written = Box::pin(instances.rest(raft, &rest_state)).await,
                _ => rests_from = Instant::now() + interval * RESTLESS_BEATS,
            }
        }
        let silence = instances.quorum_silence();
        let lease = instances.lease();
        let is_silent = !is_only_voter && is_silent_after(since_start(silence), lease);
        // The commit index is withheld based on the whole silence, including the time before this task began, because
        // waking does not renew the lease.
        withheld.set(is_silent, is_partition && silence >= Some(lease));
        if !is_silent && !has_written {
            // openraft skips the heartbeat right after a response, even a replayed one. An error is ignored, because
            // the keeper reports a stopped instance.
            let _ = raft.trigger().heartbeat().await;
        }
        sleep_until(instances.pulses.grid.within(pause)).await;
        pause = interval;
    }
}

/// Whether a leader that no quorum has confirmed for `unconfirmed` is in a silent phase. A leader that can send but not
/// receive must stop its heartbeats, or no other leader is ever elected. openraft's own rule for this would mistake a
/// rest for the loss of the quorum.
fn is_silent_after(unconfirmed: Duration, lease: Duration) -> bool {
    let phase = (lease * PHASE_LEASES).as_nanos().max(1);
    (unconfirmed.checked_sub(lease)).is_some_and(|over| (over.as_nanos() / phase).is_multiple_of(2))
}

/// Offers each follower an enrolment for a rest. Returns whether all of them hold one.
async fn issue_enrolments(instances: &Instances, rest_state: &Dormant) -> bool {
    let asked = (rest_state.followers().iter())
        .map(|one| enrolments::offer(instances, RequestKind::Rest, rest_state, one));
    (join_all(asked).await.iter()).all(|answer| matches!(answer, Some(Hibernated::HoldsEnrolment)))
}

/// Stops withholding heartbeats and the commit index when the leadership ends.
struct WithheldGuard<'a>(&'a Withheld);

impl WithheldGuard<'_> {
    fn set(&self, heartbeats: bool, commit_index: bool) {
        self.0.heartbeats.store(heartbeats, Ordering::Relaxed);
        self.0.commit_index.store(commit_index, Ordering::Relaxed);
    }
}

impl Drop for WithheldGuard<'_> {
    fn drop(&mut self) {
        self.set(false, false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silence_begins_when_the_lease_ends_and_alternates_with_heartbeats() {
        let is_silent =
            |millis| is_silent_after(Duration::from_millis(millis), Duration::from_millis(400));
        assert_eq!([0, 399, 1_600, 2_799].map(is_silent), [false; 4]);
        assert_eq!([400, 1_599, 2_800].map(is_silent), [true; 3]);
    }
}
