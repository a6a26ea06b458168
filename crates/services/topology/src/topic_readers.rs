//! Bounds the partitions of windows and streams. Each of them takes as much memory as a list.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use model::TopicId;

use crate::{TopologyError, limits};

/// How many windows and streams each topic has.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicReaders(BTreeMap<TopicId, usize>);

impl TopicReaders {
    /// Refuses one more on `topic` if all together would have too many partitions, or returns how many more would fit.
    /// Only a proposer asks: replicas do not know the topics.
    pub fn admit(
        &self,
        topic: TopicId,
        partitions_of: &dyn Fn(TopicId) -> u32,
    ) -> Result<usize, TopologyError> {
        let readers = self.0.iter().chain([(&topic, &1)]);
        let partitions = readers.map(|(topic, count)| count * partitions_of(*topic) as usize);
        let total = partitions.sum();
        limits::READ_PARTITIONS.admit(total)?;
        Ok(limits::READ_PARTITIONS.spare(total))
    }

    pub(crate) fn add(&mut self, topic: TopicId) {
        *self.0.entry(topic).or_default() += 1;
    }

    pub(crate) fn remove(&mut self, topic: TopicId) {
        if let Entry::Occupied(mut count) = self.0.entry(topic) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}
