//! Consumer settings and subscriptions.

use std::time::Duration;

use model::TopicName;

/// Where to start in a partition without a committed offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StartAt {
    /// At the first available record.
    #[default]
    Earliest,
    /// At the end, reading only new records.
    Latest,
}

/// Settings of a [`Consumer`](crate::Consumer).
#[derive(Clone, Debug)]
pub struct ConsumerSettings {
    /// Interval of automatic commits, which also run when a partition is revoked. With `None`, only
    /// [`Consumer::commit`](crate::Consumer::commit) commits. A start offset from [`StartAt::Latest`] is always
    /// committed.
    pub commit_interval: Option<Duration>,
    /// If true, only [`Consumer::processed`](crate::Consumer::processed) marks a record as processed, which suits
    /// concurrent processing. Otherwise requesting the next record does.
    pub processed_by_hand: bool,
    /// Where to start without a committed offset.
    pub start_at: StartAt,
    /// How many bytes, counted as stored, brokers may send ahead.
    pub prefetch_bytes: u64,
    /// How long to retry an unreachable broker or a partition without a leader.
    pub retry_for: Duration,
    /// How long the group waits for a member's heartbeat. A broken connection is detected sooner.
    pub session_timeout: Duration,
    /// How long the group waits for a member to release revoked partitions. Must exceed the time to process a record.
    pub rebalance_timeout: Duration,
    /// A static instance id that survives restarts, such as a pod name. The next process with this id takes over the
    /// partitions without moving any others. The group waits for it until the session timeout.
    pub instance: Option<String>,
    /// A name shown to operators.
    pub client_id: String,
    /// The partition assignment strategy.
    pub assignor: Option<Assignor>,
}

impl Default for ConsumerSettings {
    fn default() -> Self {
        Self {
            commit_interval: Some(Duration::from_secs(5)),
            processed_by_hand: false,
            start_at: StartAt::Earliest,
            prefetch_bytes: 16 << 20,
            retry_for: Duration::from_secs(30),
            session_timeout: Duration::from_secs(30),
            rebalance_timeout: Duration::from_secs(60),
            instance: None,
            client_id: String::new(),
            assignor: None,
        }
    }
}

/// A partition assignment strategy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// Gives each member the same number of partitions, with as few moves as possible.
    Uniform,
    /// Gives partitions with the same index to the same member, for joining topics with equal partition counts.
    Range,
}

impl Assignor {
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }
}

/// The topics that a group member subscribes to. They need not exist yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subscription {
    /// Topic names.
    pub topics: Vec<TopicName>,
    /// A regular expression that adds every topic whose whole name matches.
    pub pattern: Option<String>,
}

impl Subscription {
    /// Subscribes to topics by name.
    pub fn to(topics: impl IntoIterator<Item = TopicName>) -> Self {
        Self {
            topics: topics.into_iter().collect(),
            pattern: None,
        }
    }

    /// Subscribes to every topic, present or future, whose whole name matches a regular expression.
    pub fn matching(pattern: impl Into<String>) -> Self {
        Self {
            topics: Vec::new(),
            pattern: Some(pattern.into()),
        }
    }
}
