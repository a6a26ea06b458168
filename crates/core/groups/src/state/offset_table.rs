//! The committed offsets of one group, in sorted runs.
//!
//! A `BTreeMap` would take a node of eleven offsets for a group's first, and leave its nodes half full. The table is
//! stored like such a map.

use std::collections::BTreeMap;

use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};

use crate::{OffsetAndMetadata, PartitionId};

/// The most offsets in a run. An insertion moves one run.
const RUN_LENGTH_MAX: usize = 32;

/// A map from partitions to offsets.
#[derive(Clone, Debug, Default, Eq, Deserialize)]
#[serde(from = "BTreeMap<PartitionId, OffsetAndMetadata>")]
pub(crate) struct OffsetTable {
    /// Ascending. No run is empty or has spare capacity.
    runs: Vec<Vec<(PartitionId, OffsetAndMetadata)>>,
}

impl OffsetTable {
    pub(crate) fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.runs.iter().map(Vec::len).sum()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&PartitionId, &OffsetAndMetadata)> {
        let entries = self.runs.iter().flatten();
        entries.map(|(partition, offset)| (partition, offset))
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &OffsetAndMetadata> {
        self.iter().map(|(_, offset)| offset)
    }

    pub(crate) fn get(&self, partition: &PartitionId) -> Option<&OffsetAndMetadata> {
        let run = self.runs.get(self.run_of(partition))?;
        let at = run.binary_search_by_key(partition, |(key, _)| *key).ok()?;
        run.get(at).map(|(_, offset)| offset)
    }

    /// Returns the offset that this one replaces.
    pub(crate) fn insert(
        &mut self,
        partition: PartitionId,
        offset: OffsetAndMetadata,
    ) -> Option<OffsetAndMetadata> {
        let index = self.run_of(&partition);
        let Some(run) = self.runs.get_mut(index) else {
            self.runs = vec![vec![(partition, offset)]];
            return None;
        };
        let at = match run.binary_search_by_key(&partition, |(key, _)| *key) {
            Ok(at) => return (run.get_mut(at)).map(|(_, old)| std::mem::replace(old, offset)),
            Err(at) => at,
        };
        run.reserve_exact(1);
        run.insert(at, (partition, offset));
        if run.len() > RUN_LENGTH_MAX {
            let upper = run.split_off(run.len() / 2);
            run.shrink_to_fit();
            self.runs.insert(index + 1, upper);
        }
        None
    }

    pub(crate) fn remove(&mut self, partition: &PartitionId) -> Option<OffsetAndMetadata> {
        let index = self.run_of(partition);
        let run = self.runs.get_mut(index)?;
        let at = run.binary_search_by_key(partition, |(key, _)| *key).ok()?;
        let (_, offset) = run.remove(at);
        run.shrink_to_fit();
        if run.is_empty() {
            self.runs.remove(index);
            self.runs.shrink_to(2 * self.runs.len());
        }
        Some(offset)
    }

    /// The index of the run that has the partition, or would take it.
    fn run_of(&self, partition: &PartitionId) -> usize {
        let runs = &self.runs;
        let after = runs.partition_point(|run| run.first().is_some_and(|it| it.0 <= *partition));
        after.saturating_sub(1)
    }
}

/// Equal tables may be cut into different runs.
impl PartialEq for OffsetTable {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl From<BTreeMap<PartitionId, OffsetAndMetadata>> for OffsetTable {
    fn from(offsets: BTreeMap<PartitionId, OffsetAndMetadata>) -> Self {
        let mut runs = Vec::with_capacity(offsets.len().div_ceil(RUN_LENGTH_MAX));
        let mut rest = offsets.into_iter();
        while rest.len() > 0 {
            let mut run = Vec::with_capacity(rest.len().min(RUN_LENGTH_MAX));
            run.extend(rest.by_ref().take(RUN_LENGTH_MAX));
            runs.push(run);
        }
        Self { runs }
    }
}

impl Serialize for OffsetTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len()))?;
        for (partition, offset) in self.iter() {
            map.serialize_entry(partition, offset)?;
        }
        map.end()
    }
}

#[cfg(test)]
mod tests {
    use model::{Offset, PartitionIndex, Timestamp, TopicId};
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_table_acts_and_is_stored_like_a_map_and_has_no_spare_slots(
            steps in vec((0..150_u32, proptest::option::weighted(0.7, any::<u32>())), 0..400)
        ) {
            let (mut table, mut map) = (OffsetTable::default(), BTreeMap::new());
            for (partition, offset) in steps {
                let key = PartitionId {
                    topic: TopicId::from_bytes([1; 16]),
                    partition: PartitionIndex::new(partition),
                };
                prop_assert_eq!(table.get(&key), map.get(&key));
                let Some(offset) = offset else {
                    prop_assert_eq!(table.remove(&key), map.remove(&key));
                    continue;
                };
                let offset = OffsetAndMetadata {
                    offset: Offset::new(offset.into()),
                    leader_epoch: None,
                    metadata: String::new(),
                    at: Timestamp::from_millis(1),
                };
                prop_assert_eq!(table.insert(key, offset.clone()), map.insert(key, offset));
            }
            prop_assert_eq!(table.is_empty(), map.is_empty());
            let stored = postcard::to_stdvec(&map).unwrap();
            prop_assert_eq!(&postcard::to_stdvec(&table).unwrap(), &stored);
            let restored: OffsetTable = postcard::from_bytes(&stored).unwrap();
            prop_assert_eq!(&restored, &table);
            for table in [table, restored] {
                prop_assert_eq!(table.runs.iter().map(Vec::capacity).sum::<usize>(), map.len());
            }
        }
    }
}
