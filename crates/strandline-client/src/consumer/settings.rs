//! How a consumer works, and what it wants.

use std::time::Duration;

use model::TopicName;

/// Where to begin in a partition for which the group has committed nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StartAt {
    /// At the first record there is: nothing is missed.
    #[default]
    Earliest,
    /// Behind the last one: only what comes from now on.
    Latest,
}

/// How a [`Consumer`](crate::Consumer) works.
#[derive(Clone, Debug)]
pub struct ConsumerSettings {
    /// How often what is processed is committed in the background, and whenever a partition goes to another member; `None`:
    /// by [`Consumer::commit`](crate::Consumer::commit) alone. Where a group begins at the end is committed in any case.
    pub commit_interval: Option<Duration>,
    /// Whether a record counts as processed only once [`Consumer::processed`](crate::Consumer::processed) says so, for those
    /// who work on several at a time. Else it does when the next one is asked for.
    pub processed_by_hand: bool,
    /// Where to begin where nothing is committed.
    pub start_at: StartAt,
    /// How many bytes, counted as stored, brokers may send ahead.
    pub prefetch_bytes: u64,
    /// How long a broker that cannot be reached, or a partition without a leader, is tried again.
    pub retry_for: Duration,
    /// How long the group waits for a member that is silent; a broken connection is noticed sooner.
    pub session_timeout: Duration,
    /// How long the group waits for a member that is to give partitions up: longer than it takes to process a record.
    pub rebalance_timeout: Duration,
    /// A name that outlives this process, such as a pod's: the next one under it takes over its partitions, and nobody else's
    /// move. It is waited for as long as the session lasts.
    pub instance: Option<String>,
    /// What operators see.
    pub client_id: String,
    /// How the group shares partitions out.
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

/// How a group shares partitions out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// As many for each member, and as few moves as that takes.
    Uniform,
    /// Partitions of one number meet at one member: for joins of topics with as many partitions.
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

/// Which topics a member of a group wants. Those that do not exist yet are waited for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subscription {
    /// By name.
    pub topics: Vec<TopicName>,
    /// All whose whole name matches this regular expression, too.
    pub pattern: Option<String>,
}

impl Subscription {
    /// Topics by name.
    pub fn to(topics: impl IntoIterator<Item = TopicName>) -> Self {
        Self {
            topics: topics.into_iter().collect(),
            pattern: None,
        }
    }

    /// All topics whose whole name matches a regular expression, those that are created later, too.
    pub fn matching(pattern: impl Into<String>) -> Self {
        Self {
            topics: Vec::new(),
            pattern: Some(pattern.into()),
        }
    }
}
