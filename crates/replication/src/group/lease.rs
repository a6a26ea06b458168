//! The leader lease of a running or hibernating group: after contact with its leader, a follower votes for no other
//! replica for two thirds of an election timeout.
//!
//! With many groups the timeout is stretched, so that a busy broker is not taken for dead. A broker that has also lost
//! its connections gets only the configured timeout. If it is still alive, it serves stale fetches until its stretched
//! lease ends, but commits and confirms nothing.

use std::sync::Arc;
use std::time::Duration;

use model::ReplicaId;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftDataMetrics;
use openraft::raft::TransferLeaderRequest;
use openraft::{AsyncRuntime, Instant as _};

use super::dormant::Dormant;
use super::instance::{Instance, InstanceState, Instances};
use crate::keeper::Leadership;
use crate::pulse::Contact;
use crate::raft::runtime::Runtime;
use crate::raft::types::Types;

type RaftInstant = <Runtime as AsyncRuntime>::Instant;

/// Election timeouts without contact after which a follower reports no leader. By then there is a new leader, or no
/// quorum.
const SILENT_TIMEOUTS_MAX: u32 = 3;

/// A leader's state when it woke. Needed because openraft treats [replayed](crate::raft::replay) responses as fresh.
pub(super) struct Replayed {
    ended: Option<RaftInstant>,
    before: Arc<Dormant>,
}

fn lease_of(election_timeout: Duration) -> Duration {
    election_timeout / 3 * 2
}

impl Instances {
    pub(crate) fn lease(&self) -> Duration {
        lease_of(self.election_timeout)
    }

    /// Whether a quorum has confirmed `replica` as leader within the lease.
    pub(crate) fn leads_confirmed(&self, leadership: &Leadership, replica: ReplicaId) -> bool {
        self.has_led_within(self.lease(), leadership, replica)
    }

    /// Whether the known leader was recently in contact: with a quorum if it is this replica, otherwise with this
    /// replica. Without a quorum there is no election, so the last leader stays known forever.
    pub(crate) fn hears_leader(&self, leadership: &Leadership, replica: ReplicaId) -> bool {
        match leadership.leader {
            Some(leader) if leader != replica => {
                self.leader_silence() < self.election_timeout * SILENT_TIMEOUTS_MAX
            }
            _ => self.has_led_within(self.election_timeout, leadership, replica),
        }
    }

    /// Time since this follower's last contact with its leader.
    pub(crate) fn leader_silence(&self) -> Duration {
        let heard = self.dormant().and_then(|now| now.followed()?.heard());
        heard.map_or_else(|| self.ticks.silence(), |at| at.elapsed())
    }

    /// Whether a hibernating replica must refuse its vote.
    pub(crate) fn holds_lease(&self, dormant: &Dormant) -> bool {
        let heard = match dormant.followed() {
            Some(leader) => leader.heard().filter(|_| !self.is_lost(&leader.contact)),
            None => dormant.confirmed_at(),
        };
        heard.is_some_and(|at| at.elapsed() < self.lease())
    }

    /// Whether a running follower must refuse its vote for a heartbeat that openraft has not seen.
    pub(crate) fn holds_repeated_lease(&self, leader: ReplicaId) -> bool {
        self.ticks
            .repeated_at()
            .is_some_and(|at| at.elapsed() < self.lease())
            && !(self.is_stretched() && self.is_lost(&self.pulses.contact(leader)))
    }

    /// Whether the group's timeouts are longer than the configured ones.
    pub(crate) fn is_stretched(&self) -> bool {
        self.election_timeout > self.pulses.settings.election_timeout
    }

    /// Ends the stretched lease of a leader whose broker is lost.
    pub(crate) async fn release_lost_leader(&self, raft: &Instance) {
        let vote = raft.server_metrics().borrow_watched().vote;
        let leader = vote.leader_id.voted_for;
        let follows = vote.committed && leader != *raft.node_id();
        if follows
            && self.is_stretched()
            && self.is_lost(&self.pulses.contact(ReplicaId::new(leader)))
        {
            // A transfer request that names another replica only ends the lease.
            let release = TransferLeaderRequest::new(vote, leader, None);
            let _ = raft.handle_transfer_leader(release).await;
        }
    }

    fn is_lost(&self, broker: &Contact) -> bool {
        broker.lost_for() >= Some(lease_of(self.pulses.settings.election_timeout))
    }

    /// Relies on `before`, and on no response, until [`Instances::end_replayed`].
    pub(super) fn begin_replayed(&self, before: &Arc<Dormant>) {
        let (ended, before) = (None, before.clone());
        *self.replayed.lock() = Some(Replayed { ended, before });
    }

    /// Records that the responses to later requests are real.
    pub(super) fn end_replayed(&self, before: &Arc<Dormant>) {
        if let Some(replayed) = &mut *self.replayed.lock()
            && Arc::ptr_eq(&replayed.before, before)
        {
            replayed.ended.get_or_insert_with(RaftInstant::now);
        }
    }

    /// The state to use instead of the response to a request sent at `sent`, if that response may have been replayed.
    fn replayed_at(&self, sent: RaftInstant) -> Option<Arc<Dormant>> {
        let replayed = self.replayed.lock();
        let replayed = replayed
            .as_ref()
            .filter(|replay| replay.ended.is_none_or(|ended| sent <= ended))?;
        Some(replayed.before.clone())
    }

    /// Age of the newest request that a follower has acknowledged.
    pub(super) fn follower_silence(
        &self,
        metrics: &RaftDataMetrics<Types>,
        id: u64,
    ) -> Option<Duration> {
        let sent = *(*metrics.heartbeat.as_ref()?.get(&id)?)?;
        let Some(before) = self.replayed_at(sent) else {
            return Some(sent.elapsed());
        };
        let mut followers = before.followers().iter();
        let follower = followers.find(|one| one.contact.replica.get() == id)?;
        Some(follower.heard()?.elapsed())
    }

    /// Whether a quorum has confirmed `replica` as leader within `time`.
    fn has_led_within(&self, time: Duration, leadership: &Leadership, replica: ReplicaId) -> bool {
        if leadership.leader != Some(replica) {
            return false;
        }
        let voters = &leadership.members.voters;
        let is_alone = voters.len() == 1 && voters.contains(&replica);
        is_alone || self.quorum_silence().is_some_and(|silence| silence < time)
    }

    /// Age of the newest request that a quorum has acknowledged.
    pub(crate) fn quorum_silence(&self) -> Option<Duration> {
        let raft = match self.state() {
            InstanceState::Hibernates(dormant) => return Some(dormant.confirmed_at()?.elapsed()),
            InstanceState::Runs(raft) => raft,
        };
        let sent = *raft.data_metrics().borrow_watched().last_quorum_acked?;
        match self.replayed_at(sent) {
            Some(before) => Some(before.confirmed_at()?.elapsed()),
            None => Some(sent.elapsed()),
        }
    }
}
