//! Names a partition across incarnations of its topic.

use model::{PartitionIndex, TopicId};
use serde::{Deserialize, Serialize};

/// A partition by topic id, so that a recreated topic does not inherit committed offsets.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PartitionId {
    pub topic: TopicId,
    pub partition: PartitionIndex,
}
