//! Why there is no topic to produce to.

use model::TopicName;
use thiserror::Error;

use super::{ChangeError, NotJoined};

/// Why there is no topic to produce to, before a partition is chosen.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum MissingTopicError {
    /// No topic has this name.
    #[error("there is no topic `{topic}`; create it, or list topics to see which exist")]
    Unknown { topic: TopicName },
    /// Automatic creation failed.
    #[error("topic `{topic}` does not exist and was not created: {reason}")]
    NotCreated {
        topic: TopicName,
        reason: ChangeError,
    },
    /// This broker's metadata may be stale.
    #[error(transparent)]
    NotJoined(#[from] NotJoined),
}
