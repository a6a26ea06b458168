//! The leader's lease, whether the group runs or hibernates: a follower that has heard its leader votes for no other replica for
//! two thirds of an election timeout.
//!
//! Among many groups that timeout is stretched, so that a busy broker does not pass for a dead one. A broker that has also lost its
//! connections is given only the timeout that is set. Should it live all the same, it answers fetches as things stood until its
//! stretched lease ends; it commits and confirms nothing.

use std::sync::Arc;
use std::time::Duration;

use model::ReplicaId;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftDataMetrics;
use openraft::raft::TransferLeaderRequest;
use openraft::{AsyncRuntime, Instant as _};

use super::dormant::Dormant;
use super::instance::{Current, Instance, Instances};
use crate::keeper::Leadership;
use crate::pulse::Contact;
use crate::raft::runtime::Runtime;
use crate::raft::types::Types;

type RaftInstant = <Runtime as AsyncRuntime>::Instant;

/// For how many election timeouts a follower may miss its leader before it says that it knows none. By then another one leads, or
/// there is no quorum.
const SILENT_TIMEOUTS_MAX: u32 = 3;

/// What a leader knew when it woke. openraft takes [replayed](crate::raft::replay) answers for new ones.
pub(super) struct Replayed {
    ended: RaftInstant,
    before: Arc<Dormant>,
}

fn lease_of(election_timeout: Duration) -> Duration {
    election_timeout / 3 * 2
}

impl Instances {
    pub(super) fn lease(&self) -> Duration {
        lease_of(self.election_timeout)
    }

    /// Whether a replica leads, as a quorum has said within the lease.
    pub(crate) fn leads_confirmed(&self, leadership: &Leadership, replica: ReplicaId) -> bool {
        self.has_led_within(self.lease(), leadership, replica)
    }

    /// Whether the leader that this replica knows may be taken for one still: a quorum has answered this one, or this one has
    /// heard the other. Without a quorum no other is elected, and the last leader stays known as one for ever.
    pub(crate) fn hears_leader(&self, leadership: &Leadership, replica: ReplicaId) -> bool {
        match leadership.leader {
            Some(leader) if leader != replica => {
                self.leader_silence() < self.election_timeout * SILENT_TIMEOUTS_MAX
            }
            _ => self.has_led_within(self.election_timeout, leadership, replica),
        }
    }

    /// How long this follower has not heard its leader.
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

    /// Whether the group's timeouts are longer than those that are set.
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
            // A handover to another replica ends the lease, and does nothing else.
            let release = TransferLeaderRequest::new(vote, leader, None);
            let _ = raft.handle_transfer_leader(release).await;
        }
    }

    fn is_lost(&self, broker: &Contact) -> bool {
        broker.lost_for() >= Some(lease_of(self.pulses.settings.election_timeout))
    }

    /// Notes that the replay of `before` has just ended.
    pub(super) fn note_replay(&self, before: Arc<Dormant>) {
        let ended = RaftInstant::now();
        *self.replayed.lock() = Some(Replayed { ended, before });
    }

    /// What counts in place of the answer to a request that was sent at this time, if that may have been replayed.
    fn replayed_at(&self, sent: RaftInstant) -> Option<Arc<Dormant>> {
        let replayed = self.replayed.lock();
        let replayed = replayed.as_ref().filter(|replay| sent <= replay.ended)?;
        Some(replayed.before.clone())
    }

    /// How long ago the newest request was sent that a follower has answered.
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

    /// Whether a replica leads, as a quorum has said within `time`.
    fn has_led_within(&self, time: Duration, leadership: &Leadership, replica: ReplicaId) -> bool {
        if leadership.leader != Some(replica) {
            return false;
        }
        let voters = &leadership.members.voters;
        let is_alone = voters.len() == 1 && voters.contains(&replica);
        is_alone || self.quorum_silence().is_some_and(|silence| silence < time)
    }

    /// How long ago the newest request was sent that a quorum has answered.
    fn quorum_silence(&self) -> Option<Duration> {
        let raft = match self.state() {
            Current::Hibernates(dormant) => return Some(dormant.confirmed_at()?.elapsed()),
            Current::Runs(raft) => raft,
        };
        let sent = *raft.data_metrics().borrow_watched().last_quorum_acked?;
        match self.replayed_at(sent) {
            Some(before) => Some(before.confirmed_at()?.elapsed()),
            None => Some(sent.elapsed()),
        }
    }
}
