//! Finds out from a destination's batches whether something other than its transform has written values to it. A tombstone
//! for a key of the source could delete those.
//!
//! A lane writes only in transactions, so any other batch is another writer's. A transaction's batch is another writer's if
//! its producer id belongs to another transactional id. One that no id has counts as the transform's, since lanes change
//! their producer ids. So a transactional producer is missed once its id has expired.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use broker::{Broker, LogAddress};
use model::batch::{Batch, Codec, KeyedBatch};
use model::{Offset, PartitionIndex, ProducerId, TopicId};

use crate::definition::resource_name;
use crate::route::{RouteTarget, TransformRoute};
use crate::scan::LogScan;
use crate::{TransformResult, unavailable};

const COORDINATORS_WAIT_MAX: Duration = Duration::from_secs(10);
/// Beyond this many, the producer ids are looked up again.
const PRODUCERS_MAX: usize = 1_024;

/// What is known about the writers of one transform's destinations.
pub(crate) struct DestinationWriters<'a> {
    broker: &'a Broker,
    transform: String,
    /// Below these offsets, all values are the transform's.
    checked: BTreeMap<(TopicId, PartitionIndex), Offset>,
    own_producers: BTreeSet<ProducerId>,
    /// The destinations in which [`DestinationWriters::may_delete_in`] has found another writer.
    shared: BTreeSet<TopicId>,
}

impl<'a> DestinationWriters<'a> {
    pub(crate) fn new(broker: &'a Broker, transform: &str) -> Self {
        Self {
            broker,
            transform: transform.to_owned(),
            checked: BTreeMap::new(),
            own_producers: BTreeSet::new(),
            shared: BTreeSet::new(),
        }
    }

    /// Changes the plan so that no stale key is deleted in a destination with another writer.
    pub(crate) fn spare_shared(&self, route: &mut TransformRoute) {
        for (limits, target) in route.plan.destinations.iter_mut().zip(&route.targets) {
            limits.is_table_copy &=
                !matches!(target, RouteTarget::Topic(it) if self.shared.contains(&it.id()));
        }
    }

    /// Whether the transform is the only writer of this partition. If not, the whole topic is spared from now on.
    pub(crate) async fn may_delete_in(&mut self, log: &LogAddress) -> TransformResult<bool> {
        let is_shared = self.has_other(log, None).await?;
        if is_shared && self.shared.insert(log.id) {
            tracing::warn!(
                transform = self.transform,
                topic = %log.topic,
                "a transform's destination has another writer, so filtered keys get no tombstones"
            );
        }
        Ok(!is_shared)
    }

    /// Whether a partition has another writer's value below `end`, or else below its last stable offset. It reads only what
    /// it has not checked before.
    pub(crate) async fn has_other(
        &mut self,
        log: &LogAddress,
        end: Option<Offset>,
    ) -> TransformResult<bool> {
        let partition = (log.id, log.partition);
        // Removed meanwhile, so that a repaired log that ends earlier is read from its start next time.
        let from = self.checked.remove(&partition).unwrap_or(Offset::ZERO);
        let mut scan = LogScan::new(self.broker, log, from, end);
        while let Some(batches) = scan.read().await? {
            let mut producers = BTreeSet::new();
            for batch in batches.iter().filter(|it| may_have_values(it)) {
                match batch.header().producer() {
                    Some(stamp) if batch.header().is_transactional() => producers.insert(stamp.id),
                    _ => return Ok(true),
                };
            }
            if !self.are_own(producers).await? {
                return Ok(true);
            }
        }
        self.checked.insert(partition, scan.next);
        Ok(false)
    }

    async fn are_own(&mut self, producers: BTreeSet<ProducerId>) -> TransformResult<bool> {
        if producers.is_subset(&self.own_producers) {
            return Ok(true);
        }
        let refreshed = self.broker.refresh_coordinators(COORDINATORS_WAIT_MAX);
        if !refreshed.await {
            return Err(unavailable("a transaction coordinator has no quorum"));
        }
        let (lanes, mut are_own) = (resource_name(&self.transform) + "/", true);
        self.broker.visit_coordinators(&mut |coordinator| {
            are_own &= coordinator.transactions().iter().all(|(id, record)| {
                !producers.contains(&record.producer.id) || id.as_str().starts_with(&lanes)
            });
        });
        if self.own_producers.len() >= PRODUCERS_MAX {
            self.own_producers.clear();
        }
        if are_own {
            self.own_producers.extend(producers);
        }
        Ok(are_own)
    }
}

/// An erasure writes its tombstones outside transactions, uncompressed. They must not count as another writer.
fn may_have_values(batch: &Batch) -> bool {
    let header = batch.header();
    let has_only_tombstones = || {
        header.codec() == Ok(Codec::None)
            && KeyedBatch::of(batch).is_some_and(|all| all.records().all(|it| it.is_tombstone))
    };
    !header.is_control() && (header.is_transactional() || !has_only_tombstones())
}
