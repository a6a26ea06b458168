//! Names a partition across incarnations of its topic.

use model::{PartitionIndex, TopicId};
use serde::{Deserialize, Serialize};

/// A partition by topic id, so that a recreated topic does not inherit committed offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct PartitionId {
    pub(crate) topic: TopicId,
    pub(crate) partition: PartitionIndex,
}
