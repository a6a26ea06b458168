//! Which brokers this one is in contact with, and whether its clients are better served by another.
//!
//! A broker cannot tell a cut from the death of the others, so it keeps serving what needs no quorum: its sole replicas,
//! descriptions, metrics and the console.

use std::collections::BTreeSet;
use std::time::Duration;

use model::{BrokerId, ReplicaId};
use replication::GroupHandle;

use crate::Broker;

/// Election timeouts without an answer after which a broker is out of contact. By then the others have replaced it.
const CONTACT_TIMEOUTS: u32 = 2;

/// Election timeouts within which a quorum elects a leader.
const ELECTION_TIMEOUTS: u32 = 3;

/// Giving up a forwarded request leaves its outcome unknown, so short election timeouts do not hasten that.
const FORWARD_SILENCE_MIN: Duration = Duration::from_secs(2);

impl Broker {
    /// Whether a broker has been silent for so long that requests forwarded to it should fail: it is cut off or paused.
    pub fn has_fallen_silent(&self, broker: BrokerId) -> bool {
        let limit = self.election_timeouts(ELECTION_TIMEOUTS);
        let silence =
            (self.current_replica(broker)).and_then(|one| self.metadata.broker_silence(one));
        silence >= Some(limit.max(FORWARD_SILENCE_MIN))
    }

    /// How long a client should keep asking this broker for leaders that it cannot name, before it tries another.
    /// `leaderless` has the replicas of each such partition or coordinator; an empty list stands for unknown ones.
    ///
    /// `None` if no other broker is likely to know more: an election is under way, or the replicas are down.
    pub fn client_patience(&self, leaderless: &[Vec<BrokerId>]) -> Option<Duration> {
        if leaderless.is_empty() {
            return None;
        }
        let mut brokers = self.other_brokers();
        brokers.insert(self.settings.identity.broker);
        let is_heard = |broker: &&BrokerId| {
            self.current_replica(**broker)
                .is_some_and(|r| self.hears(r))
        };
        let heard: BTreeSet<_> = brokers.iter().filter(is_heard).collect();
        // Of two brokers, neither has a quorum without the other.
        if brokers.len() > 2 && heard.len() <= brokers.len() / 2 {
            return Some(Duration::ZERO);
        }
        // A quorum that holds no election still follows a leader that only this broker has lost.
        let may_be_led = |replicas: &Vec<BrokerId>| {
            let count = replicas.iter().filter(|one| heard.contains(one)).count();
            (replicas.len() / 2 + 1..replicas.len()).contains(&count)
        };
        (leaderless.iter().any(may_be_led)).then(|| self.election_timeouts(ELECTION_TIMEOUTS))
    }

    /// Whether a group has no leader here, and can get none until other brokers answer.
    pub(crate) fn is_cut_off_from(&self, group: &GroupHandle) -> bool {
        if group.hears_leader() {
            return false;
        }
        let voters = group.members().voters;
        let heard = voters.iter().filter(|voter| self.hears(**voter)).count();
        !voters.is_empty() && heard <= voters.len() / 2
    }

    /// Whether a replica's broker is connected, and has answered recently.
    pub fn hears(&self, replica: ReplicaId) -> bool {
        let limit = self.election_timeouts(CONTACT_TIMEOUTS);
        self.is_replica_reachable(replica) && self.metadata.broker_silence(replica) < Some(limit)
    }

    fn election_timeouts(&self, count: u32) -> Duration {
        self.replication.settings().election_timeout * count
    }
}
