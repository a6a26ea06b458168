//! Tracks which brokers this broker is in contact with, and decides when its clients should try another broker.
//!
//! A broker cannot tell a network partition from the failure of all other brokers. It therefore keeps serving what
//! needs no quorum: partitions that have their only replica here, descriptions, metrics and the console.

use std::collections::BTreeSet;
use std::time::Duration;

use model::{BrokerId, ReplicaId};
use replication::GroupHandle;

use crate::Broker;

/// How many election timeouts a broker may be silent before it is out of contact. By then other brokers have taken over
/// its leaderships.
const CONTACT_TIMEOUTS: u32 = 2;

/// How many election timeouts a quorum may need to elect a leader.
const ELECTION_TIMEOUTS: u32 = 3;

/// The least silence after which a forwarded request fails. Giving up leaves the request's outcome unknown, so a short
/// election timeout must not make that happen sooner.
const FORWARD_SILENCE_MIN: Duration = Duration::from_secs(2);

impl Broker {
    /// Whether a broker has been silent for so long that requests forwarded to it should fail: it is cut off or paused.
    pub fn has_fallen_silent(&self, broker: BrokerId) -> bool {
        let limit = self.election_timeouts(ELECTION_TIMEOUTS);
        let silence =
            (self.current_replica(broker)).and_then(|one| self.metadata.broker_silence(one));
        silence >= Some(limit.max(FORWARD_SILENCE_MIN))
    }

    /// How long a client should keep asking this broker for leaders that the broker does not know, before it tries
    /// another broker. `leaderless` lists the replicas of each such partition or coordinator; an empty list means that
    /// the replicas are unknown.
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
        // A broker that hears no majority is probably the isolated one. In a cluster of two, the other broker has no
        // quorum either, so the client gains nothing by switching.
        if brokers.len() > 2 && heard.len() <= brokers.len() / 2 {
            return Some(Duration::ZERO);
        }
        // If a quorum of the replicas is reachable and elects no leader, it probably still follows a leader that only
        // this broker cannot reach.
        let may_be_led = |replicas: &Vec<BrokerId>| {
            let count = replicas.iter().filter(|one| heard.contains(one)).count();
            (replicas.len() / 2 + 1..replicas.len()).contains(&count)
        };
        (leaderless.iter().any(may_be_led)).then(|| self.election_timeouts(ELECTION_TIMEOUTS))
    }

    /// Whether this broker hears no leader of the group, and too few of its voters to elect one.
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
