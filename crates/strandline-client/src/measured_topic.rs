//! A topic's description, and which of its statistics are known.

use std::collections::BTreeSet;

use model::PartitionIndex;
use rpc::v1;

use crate::TopicDescription;
use crate::wire::{self, Problem};

/// The result of [`crate::Admin::measure_topic`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MeasuredTopic {
    /// The topic.
    pub topic: TopicDescription,
    /// The partitions whose leader did not report. Their offsets and bytes are 0, or those of a replica that may be
    /// behind.
    pub unknown: BTreeSet<PartitionIndex>,
}

impl MeasuredTopic {
    pub(crate) fn read(info: v1::TopicInfo) -> Result<Self, Problem> {
        let unknown = info.partitions.iter().filter(|one| one.lacks_statistics);
        let unknown = unknown.map(|one| wire::partition(one.partition));
        Ok(Self {
            unknown: unknown.collect::<Result<_, _>>()?,
            topic: TopicDescription::read(info)?,
        })
    }
}
