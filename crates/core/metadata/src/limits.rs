//! How large the cluster's state may grow.
//!
//! The limits are part of the replicated state (settings of one broker would let replicas disagree about
//! a command). Each has a ceiling that no setting exceeds.

/// The cluster's maximum counts of partitions, topics and brokers.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterLimits {
    pub partitions_per_topic: u32,
    /// Across all topics.
    pub partitions: u32,
    pub topics: u32,
    pub brokers: u32,
}

impl ClusterLimits {
    /// The upper bound of each limit.
    pub const CEILING: Self = Self {
        partitions_per_topic: 100_000,
        partitions: 1_000_000,
        topics: 1_000_000,
        brokers: 1_000,
    };

    /// The first limit that is 0 or above its ceiling: its name, its value, its ceiling.
    pub(crate) fn out_of_bounds(&self) -> Option<(&'static str, u32, u32)> {
        let ceiling = Self::CEILING;
        [
            (
                "partitions_per_topic",
                self.partitions_per_topic,
                ceiling.partitions_per_topic,
            ),
            ("partitions", self.partitions, ceiling.partitions),
            ("topics", self.topics, ceiling.topics),
            ("brokers", self.brokers, ceiling.brokers),
        ]
        .into_iter()
        .find(|(_, value, ceiling)| !(1..=*ceiling).contains(value))
    }
}

impl Default for ClusterLimits {
    fn default() -> Self {
        Self {
            partitions_per_topic: 10_000,
            partitions: 200_000,
            topics: 100_000,
            brokers: 100,
        }
    }
}

/// The longest address or rack of a broker, in bytes.
pub const ADDRESS_BYTES_MAX: usize = 512;

/// Maximum number of replaced disks remembered.
pub const RETIRED_DISKS_MAX: usize = 10_000;

/// How many deleted topics are remembered, so that a late retry does not create one of them again.
pub const DELETED_TOPICS_REMEMBERED: usize = 1_024;

/// Maximum number of producer ids allocated by one command.
pub const PRODUCER_IDS_PER_BLOCK_MAX: u64 = 1_000_000;

/// The exclusive upper bound of producer ids, which must fit Kafka's signed 64-bit field.
pub const PRODUCER_ID_END: u64 = i64::MAX as u64;

/// Maximum number of users.
pub const USERS_MAX: usize = 10_000;

/// Maximum number of roles of one user. A check costs one look-up for each.
pub const ROLES_PER_USER_MAX: usize = 32;

/// Maximum number of tokens, not counting sessions.
pub const TOKENS_MAX: usize = 100_000;

/// Maximum number of session tokens of one user. Another one replaces the oldest.
pub const SESSIONS_PER_USER_MAX: usize = 16;

/// Maximum number of access rules.
pub const RULES_MAX: usize = 100_000;

/// Maximum number of users, client ids and pairs of them that have quotas.
pub const QUOTA_ENTITIES_MAX: usize = 10_000;

/// The longest resource name in a rule, in bytes.
pub const RULE_NAME_BYTES_MAX: usize = 512;

/// The longest client id in a quota, in bytes.
pub const QUOTA_CLIENT_ID_BYTES_MAX: usize = 512;

/// The longest salt of a SCRAM credential, in bytes.
pub const SALT_BYTES_MAX: usize = 256;

/// The longest pattern of a permission, in bytes.
pub const PATTERN_BYTES_MAX: usize = 4096;

/// The longest tag, and the longest vhost of a permission, in bytes.
pub const AMQP_NAME_BYTES_MAX: usize = 255;

/// The limit for the permissions and tags of all users together, in bytes.
pub const AMQP_ACCOUNT_BYTES_MAX: usize = 2 << 20;
