//! The leader lease of a running or hibernating group: after contact with its leader, a follower votes for no other
//! replica for two thirds of an election timeout.
//!
//! With many groups the timeout is stretched, so that a busy broker is not mistaken for a dead one. If the connections
//! to a silent leader's broker are also lost, its followers wait only for the configured timeout. Should that leader
//! still be alive, it serves stale fetches until its stretched lease ends, but commits and confirms nothing.

use std::collections::BTreeSet;
use std::time::Duration;

use model::ReplicaId;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::TransferLeaderRequest;
use smallvec::SmallVec;
use tokio::time::Instant;

use super::dormant::Dormant;
use super::instance::{Instance, InstanceState, Instances};
use crate::keeper::Leadership;
use crate::pulse::Contact;
use crate::raft::types::Vote;

/// Election timeouts without contact after which a follower reports no leader. By then there is a new leader, or no
/// quorum.
const SILENT_TIMEOUTS_MAX: u32 = 3;

fn lease_of(election_timeout: Duration) -> Duration {
    election_timeout / 3 * 2
}

/// The highest value that `count` of the `values` have reached; `None` for a count of zero.
pub(super) fn reached_by<T: Ord>(count: usize, values: impl Iterator<Item = T>) -> Option<T> {
    let mut values: SmallVec<[T; 5]> = values.collect();
    values.sort_unstable();
    values.into_iter().nth_back(count.checked_sub(1)?)
}

/// The highest value that a majority of every set of voters has reached.
fn reached_by_quorums<T: Ord>(
    sets: &[BTreeSet<u64>],
    reached: impl Fn(u64) -> Option<T>,
) -> Option<T> {
    let by_majority = |voters: &BTreeSet<u64>| {
        reached_by(
            voters.len() / 2 + 1,
            voters.iter().copied().filter_map(&reached),
        )
    };
    sets.iter().map(by_majority).min()?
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

    /// Whether the lease still holds for a hibernating replica or resting leader. While it does, the replica must
    /// refuse vote requests.
    pub(crate) fn holds_lease(&self, dormant: &Dormant) -> bool {
        let heard = match dormant.followed() {
            Some(leader) => leader.heard().filter(|_| !self.is_lost(&leader.contact)),
            None => dormant.confirmed_at(),
        };
        heard.is_some_and(|at| at.elapsed() < self.lease())
    }

    /// Whether a running follower must refuse vote requests because a heartbeat or pulse that openraft has not seen has
    /// renewed the lease.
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

    /// Send time of the newest request or pulse that `follower` has acknowledged to this leader under `vote`.
    pub(crate) fn acknowledged_at(&self, vote: Vote, follower: ReplicaId) -> Option<Instant> {
        let quiet = self.last_quiet.lock();
        let pulsed = (quiet.iter().filter(|quiet| quiet.vote() == vote))
            .flat_map(|quiet| quiet.followers())
            .find(|one| one.contact.replica == follower)
            .and_then(|one| one.heard());
        pulsed.max((self.shared.links.acknowledgements).newest(follower, vote.leader_id.term))
    }

    /// Send time of the newest request that a quorum has acknowledged.
    pub(crate) fn confirmed_at(&self, raft: &Instance) -> Option<Instant> {
        let metrics = raft.server_metrics().borrow_watched().clone();
        if !metrics.vote.committed || metrics.vote.leader_id.voted_for != metrics.id {
            return None;
        }
        let voters = metrics.membership_config.membership().get_joint_config();
        reached_by_quorums(voters, |id| match id == metrics.id {
            true => Some(Instant::now()),
            false => self.acknowledged_at(metrics.vote, ReplicaId::new(id)),
        })
    }

    /// Whether a quorum has confirmed `replica` as leader within `time`.
    fn has_led_within(&self, time: Duration, leadership: &Leadership, replica: ReplicaId) -> bool {
        if leadership.leader != Some(replica) {
            return false;
        }
        let is_alone = leadership.members.is_only_voter(replica);
        is_alone || self.quorum_silence().is_some_and(|silence| silence < time)
    }

    /// Age of the newest request that a quorum has acknowledged.
    pub(crate) fn quorum_silence(&self) -> Option<Duration> {
        let sent = match self.state() {
            InstanceState::Hibernates(dormant) => dormant.confirmed_at(),
            InstanceState::Runs(raft) => self.confirmed_at(&raft),
        };
        Some(sent?.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quorum_is_more_than_half_of_each_set_of_voters() {
        let reached =
            |sets: &[BTreeSet<u64>]| reached_by_quorums(sets, |id| (id < 8).then_some(id));
        assert_eq!(reached(&[[1, 2, 3].into()]), Some(2));
        assert_eq!(reached(&[[1, 2, 3, 4].into()]), Some(2));
        assert_eq!(reached(&[[5, 6, 7].into(), [1, 7, 8].into()]), Some(1));
        assert_eq!(reached(&[[5, 6, 7].into(), [7, 8].into()]), None);
    }
}
