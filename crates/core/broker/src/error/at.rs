//! An error together with the partition in which it occurred.

use std::fmt;

use model::{PartitionIndex, TopicName};

/// An error with the partition in which it occurred. The broker passes bare errors internally, and adds the topic and
/// partition when it returns a result to its caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct At<E> {
    /// The topic that the request named.
    pub topic: TopicName,
    /// The partition that the request named.
    pub partition: PartitionIndex,
    /// What failed.
    pub error: E,
}

/// An error whose message needs a topic and a partition. It has no `Display` of its own, so no message can omit them.
pub trait Explain: fmt::Debug {
    /// The message for users.
    fn explain(&self, topic: &TopicName, partition: PartitionIndex) -> String;
}

impl<E> At<E> {
    /// Adds topic and partition to `error`.
    pub fn new(topic: &TopicName, partition: PartitionIndex, error: E) -> Self {
        Self {
            topic: topic.clone(),
            partition,
            error,
        }
    }
}

impl<E: Explain> fmt::Display for At<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.error.explain(&self.topic, self.partition))
    }
}

impl<E: Explain> std::error::Error for At<E> {}
