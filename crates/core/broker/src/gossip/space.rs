//! Gossips disk headroom and whether the queues' memory is full, so that a leader admits no more than its followers can
//! store. A broker of an older version reports neither, and counts as having plenty.

use std::cmp::min_by_key;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use model::{BrokerId, DiskHeadroom, ReplicaId, SpacePriority};
use parking_lot::Mutex;
use replication::GroupHandle;
use tokio::time::{Instant, sleep};

use crate::Broker;

/// The most headroom that a broker reports. Above this, changes cause no gossip traffic, and leaders skip their checks.
pub(crate) const PLENTY_BYTES: u64 = 1 << 30;
const INTERVAL: Duration = Duration::from_millis(500);
/// The interval while any broker has less headroom than `PLENTY_BYTES`.
const SHORT_INTERVAL: Duration = Duration::from_millis(100);
/// How often the other fields of the load are recomputed.
const LOAD_INTERVAL: Duration = Duration::from_secs(5);

/// The disk space that a broker has left for writes of one priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrokerHeadroom {
    /// The broker.
    pub broker: BrokerId,
    /// The bytes left.
    pub bytes: u64,
}

/// What this broker knows of the other brokers' disks and memory, and whether its own queue memory is full.
#[derive(Default)]
pub(crate) struct ClusterSpace {
    /// Whether `peers.short` has an entry; read for every batch.
    is_any_short: AtomicBool,
    peers: Mutex<PeerSpace>,
    is_memory_full: AtomicBool,
}

#[derive(Default)]
struct PeerSpace {
    short: BTreeMap<ReplicaId, (BrokerId, DiskHeadroom)>,
    unreachable: BTreeSet<ReplicaId>,
    /// This broker's total of reserved bytes at about the time of the reports. The followers must also store what it
    /// has reserved since, so that amount is subtracted from their headroom.
    reserved_then: u64,
    memory_full: Option<BrokerId>,
}

/// Publishes this broker's load and reads the others'. Never returns.
pub(super) async fn run(broker: &Broker) {
    let mut load = broker.load();
    let mut counted = Instant::now();
    let mut reserved = 0;
    loop {
        if counted.elapsed() >= LOAD_INTERVAL {
            load = broker.load();
            counted = Instant::now();
        }
        let headroom = broker.replication.measure_headroom();
        let writable = headroom.map(|it| it.of(SpacePriority::Producing));
        let shown = writable.map_or(f64::NAN, |bytes| bytes as f64);
        metrics::gauge!("strandline_data_writable_bytes").set(shown);
        load.headroom = headroom.map(reported);
        load.is_queue_memory_full = broker.space.is_memory_full.load(Ordering::Relaxed);
        load.is_leaving |= broker.leaving.load(Ordering::Acquire);
        broker.gossip.publish_load(load);
        let peers = read_peers(broker, reserved);
        reserved = broker.replication.reserved_total();
        let is_any_short = !peers.short.is_empty();
        *broker.space.peers.lock() = peers;
        (broker.space.is_any_short).store(is_any_short, Ordering::Relaxed);
        let is_short = is_any_short || writable.is_some_and(|bytes| bytes < PLENTY_BYTES);
        sleep(if is_short { SHORT_INTERVAL } else { INTERVAL }).await;
    }
}

fn reported(headroom: DiskHeadroom) -> DiskHeadroom {
    DiskHeadroom(headroom.0.map(|bytes| bytes.min(PLENTY_BYTES)))
}

fn read_peers(broker: &Broker, reserved_then: u64) -> PeerSpace {
    let mut peers = PeerSpace {
        reserved_then,
        ..PeerSpace::default()
    };
    let all: Vec<_> = broker.state(|state| state.brokers().map(|it| (it.id, it.replica)).collect());
    for (id, replica) in all {
        if id == broker.settings.identity.broker {
            continue;
        }
        if !broker.gossip.is_reachable(id) {
            peers.unreachable.insert(replica);
            continue;
        }
        let load = broker.gossip.load(id).unwrap_or_default();
        let is_short =
            |headroom: &DiskHeadroom| headroom.of(SpacePriority::Producing) < PLENTY_BYTES;
        if let Some(headroom) = load.headroom.filter(is_short) {
            peers.short.insert(replica, (id, headroom));
        }
        if load.is_queue_memory_full {
            peers.memory_full.get_or_insert(id);
        }
    }
    peers
}

impl PeerSpace {
    /// See [`Broker::short_follower`]. `spent` is how many bytes of each reported headroom are already used.
    fn obstacle(
        &self,
        voters: &BTreeSet<ReplicaId>,
        priority: SpacePriority,
        bytes: u64,
        spent: u64,
        needs_all: bool,
    ) -> Option<BrokerHeadroom> {
        let left = |headroom: &DiskHeadroom| headroom.of(priority).saturating_sub(spent);
        let known = voters.iter().filter_map(|voter| self.short.get(voter));
        let lacking: Vec<_> = known.filter(|(_, it)| left(it) < bytes).collect();
        let absent = voters.intersection(&self.unreachable).count();
        let has_quorum = 2 * (lacking.len() + absent) < voters.len();
        let stops = |headroom: &DiskHeadroom| match priority {
            _ if !has_quorum => true,
            SpacePriority::Producing => needs_all,
            // A disk without headroom for `Moving` accepts no batch at all, so waiting for that follower protects
            // nothing.
            SpacePriority::Forwarding => needs_all && headroom.of(SpacePriority::Moving) > 0,
            _ => false,
        };
        let (broker, headroom) = lacking.into_iter().find(|(_, it)| stops(it))?;
        Some(BrokerHeadroom {
            broker: *broker,
            bytes: left(headroom),
        })
    }
}

impl Broker {
    /// A follower whose disk is too full for this leader to admit `bytes`, and the bytes left there; `None` if the
    /// write may proceed. A quorum must always have the space. With `needs_all`, messages and dead letters need it on
    /// every follower.
    pub fn short_follower(
        &self,
        group: &GroupHandle,
        priority: SpacePriority,
        bytes: u64,
        needs_all: bool,
    ) -> Option<BrokerHeadroom> {
        if !self.space.is_any_short.load(Ordering::Relaxed) {
            return None;
        }
        let voters = group.members().voters;
        let reserved = self.replication.reserved_total();
        let peers = self.space.peers.lock();
        // A slow follower's report may not include even the older uncommitted entries, so count at least all of them as
        // spent.
        let spent = (reserved.saturating_sub(peers.reserved_then)).max(group.uncommitted_bytes());
        peers.obstacle(&voters, priority, bytes, spent, needs_all)
    }

    /// The broker with the least headroom for producers, among this broker and those of `replicas`.
    pub fn least_headroom(&self, replicas: &BTreeSet<ReplicaId>) -> BrokerHeadroom {
        let own = BrokerHeadroom {
            broker: self.settings.identity.broker,
            bytes: self.replication.headroom().of(SpacePriority::Producing),
        };
        if !self.space.is_any_short.load(Ordering::Relaxed) {
            return own;
        }
        let reserved = self.replication.reserved_total();
        let peers = self.space.peers.lock();
        let spent = reserved.saturating_sub(peers.reserved_then);
        let known = replicas
            .iter()
            .filter_map(|replica| peers.short.get(replica));
        let left = known.map(|(id, it)| BrokerHeadroom {
            broker: *id,
            bytes: it.of(SpacePriority::Producing).saturating_sub(spent),
        });
        left.fold(own, |a, b| min_by_key(a, b, |it| it.bytes))
    }

    /// Reports how much memory the waiting messages of queues take on this broker, and whether that exceeds the budget.
    pub fn report_queue_memory(&self, bytes: u64, is_full: bool) {
        let limit = self.settings.queue_memory_max;
        metrics::gauge!("strandline_queues_memory_bytes").set(bytes as f64);
        metrics::gauge!("strandline_queues_memory_max_bytes").set(limit as f64);
        self.space.is_memory_full.store(is_full, Ordering::Relaxed);
    }

    /// A reachable broker whose waiting messages exceed their memory budget. Prefers this broker.
    pub fn queue_memory_full_at(&self) -> Option<BrokerId> {
        match self.space.is_memory_full.load(Ordering::Relaxed) {
            true => Some(self.settings.identity.broker),
            false => self.space.peers.lock().memory_full,
        }
    }
}

#[cfg(test)]
mod tests {
    use SpacePriority::{Consuming, Forwarding, Freeing, Producing};

    use super::*;

    /// The broker that stops 100 bytes at leader 0, with these reports of brokers 1 and 2.
    fn stopped_by(
        reports: [Option<[u64; 5]>; 2],
        priority: SpacePriority,
        all: bool,
    ) -> Option<u32> {
        let mut peers = PeerSpace::default();
        for (id, report) in (1_u32..).zip(reports) {
            let replica = ReplicaId::new(id.into());
            match report {
                Some(it) => drop(
                    peers
                        .short
                        .insert(replica, (BrokerId::new(id), DiskHeadroom(it))),
                ),
                None => drop(peers.unreachable.insert(replica)),
            }
        }
        let voters = (0..3).map(ReplicaId::new).collect();
        let found = peers.obstacle(&voters, priority, 100, 50, all);
        found.map(|it| it.broker.get())
    }

    #[test]
    fn records_need_a_quorum_with_space_and_messages_need_every_follower() {
        let fits = Some([150; 5]);
        let short = Some([149, 149, 900, 900, 900]);
        assert_eq!(stopped_by([fits, fits], Producing, true), None);
        assert_eq!(stopped_by([fits, short], Producing, false), None);
        assert_eq!(stopped_by([fits, short], Producing, true), Some(2));
        assert_eq!(stopped_by([fits, short], Forwarding, true), Some(2));
        assert_eq!(stopped_by([short, short], Producing, false), Some(1));
        assert_eq!(stopped_by([None, short], Producing, false), Some(2));
        assert_eq!(stopped_by([None, fits], Producing, true), None);
    }

    #[test]
    fn one_follower_without_a_byte_stops_nothing_that_frees_space() {
        let fits = Some([150; 5]);
        let full = Some([0; 5]);
        assert_eq!(stopped_by([fits, full], Forwarding, true), None);
        assert_eq!(stopped_by([fits, full], Consuming, true), None);
        assert_eq!(stopped_by([full, full], Consuming, false), Some(1));
        assert_eq!(stopped_by([full, full], Freeing, false), None);
    }
}
