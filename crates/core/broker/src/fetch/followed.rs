//! The partitions that a reader follows across fetches. A partition that was read to its end is *parked*, and is not
//! read again until it changes. The others are *due*, and are read in turn so that none starves.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use model::{Offset, TopicName};
use replication::{ChangeWatch, ChangedPartitions};
use tokio::sync::watch;
use tokio::time::Instant;

use super::PartitionFetch;
use super::handles::FoundPartition;
use super::read::{ReadPass, ReaderView};
use super::wait::is_cut_off;
use crate::Broker;
use crate::partitions::LocalPartition;

/// The least time between two checks of the parked partitions' leader leases. They are polled because no event signals
/// that a lease has expired.
const LEASE_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Partitions and their read positions, under keys of the caller's choice.
pub struct FollowedPartitions {
    all: BTreeMap<u64, FollowedPartition>,
    /// How many followed partitions each topic has.
    topics: BTreeMap<TopicName, usize>,
    /// The keys of the due partitions, by their turn.
    due: BTreeMap<u64, u64>,
    last_turn: u64,
    changed: Arc<ChangedPartitions>,
    tables: watch::Receiver<u64>,
    leases_checked: Instant,
}

struct FollowedPartition {
    wanted: PartitionFetch,
    /// The partition's position in the read order. `due` has an entry under this number unless it is parked.
    turn: u64,
    parked: Option<ParkedPartition>,
}

/// What makes a parked partition due again.
struct ParkedPartition {
    /// The partition, to check its lease. `None` if it has a single voter, whose lease cannot expire.
    leased: Option<Weak<LocalPartition>>,
    /// Reports the partition's changes until it is dropped.
    _watch: Arc<ChangeWatch>,
}

/// The partitions to read now, in the order of their turns.
pub(super) struct DuePartitions {
    /// The key of each partition in `wanted`.
    pub(super) keys: Vec<u64>,
    pub(super) wanted: Vec<PartitionFetch>,
}

impl FollowedPartitions {
    pub(super) fn new(broker: &Broker) -> Self {
        Self {
            all: BTreeMap::new(),
            topics: BTreeMap::new(),
            due: BTreeMap::new(),
            last_turn: 0,
            changed: Arc::default(),
            tables: broker.partitions.version(),
            leases_checked: Instant::now(),
        }
    }

    /// Adds or replaces a partition. The next fetch reads it, after those that are due already.
    pub fn insert(&mut self, key: u64, wanted: PartitionFetch) {
        self.remove(key);
        *self.topics.entry(wanted.topic.clone()).or_default() += 1;
        self.all.insert(
            key,
            FollowedPartition {
                wanted,
                turn: 0,
                parked: None,
            },
        );
        self.enqueue(key);
    }

    /// Moves a partition's read position. A fetch never moves it, so the caller must.
    pub fn seek(&mut self, key: u64, offset: Offset) {
        if let Some(one) = self
            .all
            .get_mut(&key)
            .filter(|it| it.wanted.offset != offset)
        {
            one.wanted.offset = offset;
            self.enqueue(key);
        }
    }

    /// Stops following a partition.
    pub fn remove(&mut self, key: u64) -> Option<PartitionFetch> {
        let FollowedPartition { wanted, turn, .. } = self.all.remove(&key)?;
        self.due.remove(&turn);
        match self.topics.get_mut(&wanted.topic) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(self.topics.remove(&wanted.topic)),
        }
        Some(wanted)
    }

    /// Stops following all partitions, and returns them in the order of their turns.
    pub fn take_all(&mut self) -> Vec<PartitionFetch> {
        let mut turns: Vec<_> = self.all.iter().map(|(key, it)| (it.turn, *key)).collect();
        turns.sort_unstable();
        turns
            .into_iter()
            .filter_map(|(_, key)| self.remove(key))
            .collect()
    }

    /// A partition's read position.
    pub fn get(&self, key: u64) -> Option<&PartitionFetch> {
        Some(&self.all.get(&key)?.wanted)
    }

    /// The number of partitions.
    pub fn count(&self) -> usize {
        self.all.len()
    }

    /// The topics of the followed partitions, without duplicates.
    pub fn topics(&self) -> impl Iterator<Item = &TopicName> {
        self.topics.keys()
    }

    /// Wakes the parked partitions that may have changed, and returns all that are due.
    pub(super) fn due(&mut self, broker: &Broker) -> DuePartitions {
        let mut woken = self.changed.take();
        // An error means that the broker has stopped.
        if self.tables.has_changed().unwrap_or(true) || broker.is_stopping() {
            self.tables.mark_unchanged();
            woken.extend(self.all.keys());
        } else if self.leases_checked.elapsed() >= LEASE_CHECK_INTERVAL {
            self.leases_checked = Instant::now();
            for (key, one) in &self.all {
                if let Some(parked) = &one.parked
                    && let Some(partition) = &parked.leased
                    && partition.upgrade().is_none_or(|it| is_cut_off(&it))
                {
                    woken.push(*key);
                }
            }
        }
        for key in woken {
            if self.all.get(&key).is_some_and(|it| it.parked.is_some()) {
                self.enqueue(key);
            }
        }
        let due = self.due.values();
        let (keys, wanted) = due
            .filter_map(|key| Some((*key, self.get(*key)?.clone())))
            .unzip();
        DuePartitions { keys, wanted }
    }

    /// Resolves when more partitions may be due.
    pub(super) async fn changed(&self) {
        let mut tables = self.tables.clone();
        tokio::select! {
            () = self.changed.added() => {}
            _ = tables.changed() => {}
            () = tokio::time::sleep(super::wait::QUORUM_CHECK_INTERVAL) => {}
        }
    }

    /// Parks the partitions that a response has found at their end. The others keep their turn until the caller seeks
    /// them, because the caller may not deliver all that was read.
    pub(super) fn park(
        &mut self,
        keys: &[u64],
        found: &[FoundPartition],
        read: &ReadPass,
        ReaderView {
            is_near, isolation, ..
        }: ReaderView,
    ) {
        for ((key, found), read) in keys.iter().zip(found).zip(&read.partitions) {
            if let (Some(one), Ok(partition), Ok(read)) = (self.all.get_mut(key), found, read)
                && one.wanted.offset == read.ends().end_for(isolation)
            {
                let watch = self
                    .changed
                    .watch(&partition.group, read.ends(), *key, is_near);
                // Read the members after registering the watch, which reports any later change of them.
                let has_lease = is_near || partition.group.members().voters.len() > 1;
                one.parked = Some(ParkedPartition {
                    leased: has_lease.then(|| Arc::downgrade(partition)),
                    _watch: watch,
                });
                self.due.remove(&one.turn);
            }
        }
    }

    fn enqueue(&mut self, key: u64) {
        if let Some(one) = self.all.get_mut(&key) {
            self.due.remove(&one.turn);
            self.last_turn += 1;
            one.turn = self.last_turn;
            one.parked = None;
            self.due.insert(one.turn, key);
        }
    }
}
