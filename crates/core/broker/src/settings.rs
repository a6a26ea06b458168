//! Broker settings with their defaults and bounds; `server` validates them.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use model::{BrokerId, ClusterId, DiskEpoch, DiskId};

use crate::SecuritySettings;

/// This broker's identity. The caller stores `disk`, `start_counter` and `epoch` durably in the data directory. It
/// increments the counter before every start, but the epoch only once the cluster has registered the previous epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerIdentity {
    /// The broker id that the operator assigned.
    pub broker: BrokerId,
    /// The id of the data directory, chosen at random when the directory is created.
    pub disk: DiskId,
    /// How often a broker has started on that directory, this start included.
    pub start_counter: u64,
    /// Counts the starts that the cluster has registered, including this one. It reveals an older copy of the
    /// directory.
    pub epoch: DiskEpoch,
    /// Where clients reach the gRPC API: `host:port`.
    pub grpc_address: String,
    /// The address that other brokers connect to: `host:port`.
    pub peer_address: String,
    /// The address that Kafka clients connect to: `host:port`; `None` without a Kafka listener.
    pub kafka_address: Option<String>,
    /// The broker's failure domain, if the operator has set one.
    pub rack: Option<String>,
}

/// How a broker entered its cluster; the server determines it before opening any log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Formation {
    /// The broker is standalone. If its directory has no cluster yet, it forms one with a random id.
    #[default]
    Alone,
    /// The broker's directory is one of the initial ones, which form the cluster together.
    Founded {
        /// The cluster id that all initial brokers have agreed on.
        cluster: ClusterId,
        /// The number of initial brokers. Their ids are 0 up to this number, exclusive.
        initial_brokers: u32,
    },
    /// The broker joined later, or on a new disk. It founds no group, and waits for the groups' leaders to add it.
    Joined {
        /// The cluster.
        cluster: ClusterId,
    },
}

/// A broker's settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerSettings {
    /// The broker's identity.
    pub identity: BrokerIdentity,
    /// How the broker entered its cluster. Default: alone.
    pub formation: Formation,
    /// The `host:port` of each additional Kafka listener, by the listener's name. Default: none.
    pub kafka_listeners: BTreeMap<String, String>,
    /// The most replicas that this broker holds. A partition that would exceed it is not created. Default: no limit.
    pub replicas_max: u64,
    /// `auto.create.topics.enable`: whether the first produce creates a missing topic.
    pub auto_create_topics: bool,
    /// `num.partitions`: the partition count of a topic that is created without one. Bounds:
    /// [`BrokerSettings::PARTITIONS`].
    pub default_partitions: u32,
    /// How many bytes of batches all producers together may have in flight; further batches wait. Bounds:
    /// [`BrokerSettings::PRODUCE_BYTES`].
    pub produce_bytes_in_flight_max: u64,
    /// How many batches of one session may have a result that is pending or not yet taken; further batches wait.
    /// Default 10,000.
    pub produce_session_batches_max: u32,
    /// `fetch.max.bytes`: the most bytes that one fetch returns, although its first batch may be larger. Bounds:
    /// [`BrokerSettings::FETCH_BYTES`].
    pub fetch_bytes_max: u64,
    /// How many bytes all fetches together may be sending; further fetches wait. Bounds:
    /// [`BrokerSettings::PRODUCE_BYTES`].
    pub fetch_bytes_in_flight_max: u64,
    /// The longest that a fetch may wait for records. Bounds: [`BrokerSettings::FETCH_WAIT`].
    pub fetch_wait_max: Duration,
    /// How often retention is applied. Bounds: [`BrokerSettings::INTERVAL`].
    pub retention_interval: Duration,
    /// `producer.id.expiration.ms`: how long a silent idempotent producer is remembered. Bounds:
    /// [`BrokerSettings::PRODUCER_EXPIRY`].
    pub producer_expiry: Duration,
    /// How often each sealed segment is read and checked. Bounds: [`BrokerSettings::INTERVAL`].
    pub scrub_interval: Duration,
    /// How fast segments are checked, in bytes per second. Bounds: [`BrokerSettings::SCRUB_RATE`].
    pub scrub_bytes_per_second: u64,
    /// How many partitions are opened at a time. Default 16.
    pub parallel_opens_max: usize,
    /// How long a preferred replica must be in sync before it gets the leadership. Also the delay after a failed
    /// transfer and the interval of preferred-leader balancing. Default 30 s.
    pub leader_balance_after: Duration,
    /// `offsets.retention.minutes`: how long a group's offsets are kept after their last use. Bounds:
    /// [`BrokerSettings::OFFSETS_RETENTION`].
    pub offsets_retention: Duration,
    /// The memory for committed offsets, in equal shares for the coordinators; growth beyond it is refused. Bounds:
    /// [`BrokerSettings::OFFSETS_MEMORY`].
    pub offsets_memory_max: u64,
    /// The memory for the members of groups, in equal shares for the coordinators; joins beyond it are refused. Bounds:
    /// [`BrokerSettings::MEMBERS_MEMORY`].
    pub members_memory_max: u64,
    /// How long a broker's session with a queue log, and its exclusive queues, survive after contact with that broker
    /// is lost. Default 10 s. Only tests shorten it: with different values on two brokers, a message could have two
    /// holders.
    pub queue_session_timeout: Duration,
    /// How many bytes of memory the waiting messages of queues may take before publishers are blocked. Bounds:
    /// [`BrokerSettings::QUEUE_MEMORY`].
    pub queue_memory_max: u64,
    /// The cluster key and the lifetime of sessions. Default: no key, no limit.
    pub security: SecuritySettings,
}

impl BrokerSettings {
    /// Default of `auto_create_topics`.
    pub const AUTO_CREATE_TOPICS_DEFAULT: bool = true;
    /// Default of `default_partitions`.
    pub const PARTITIONS_DEFAULT: u32 = 1;
    /// Default of `produce_bytes_in_flight_max` and `fetch_bytes_in_flight_max`.
    pub const BYTES_IN_FLIGHT_DEFAULT: u64 = 256 << 20;
    /// Default of `fetch_bytes_max`.
    pub const FETCH_BYTES_DEFAULT: u64 = 50 << 20;
    /// Default of `fetch_wait_max`.
    pub const FETCH_WAIT_DEFAULT: Duration = Duration::from_secs(5 * 60);
    /// Default of `retention_interval`.
    pub const RETENTION_INTERVAL_DEFAULT: Duration = Duration::from_secs(30);
    /// Default of `producer_expiry`.
    pub const PRODUCER_EXPIRY_DEFAULT: Duration = Duration::from_secs(24 * 60 * 60);
    /// Default of `scrub_interval`.
    pub const SCRUB_INTERVAL_DEFAULT: Duration = Duration::from_secs(24 * 60 * 60);
    /// Default of `scrub_bytes_per_second`.
    pub const SCRUB_RATE_DEFAULT: u64 = 32 << 20;
    /// Default of `offsets_memory_max`.
    pub const OFFSETS_MEMORY_DEFAULT: u64 = groups::OFFSETS_MEMORY_DEFAULT;
    /// Default of `members_memory_max`.
    pub const MEMBERS_MEMORY_DEFAULT: u64 = 1536 << 20;
    /// Default of `offsets_retention`.
    pub const OFFSETS_RETENTION_DEFAULT: Duration = Duration::from_secs(7 * 24 * 60 * 60);
    /// Default of `queue_memory_max`.
    pub const QUEUE_MEMORY_DEFAULT: u64 = 512 << 20;

    /// Bounds of `queue_memory_max`.
    pub const QUEUE_MEMORY: RangeInclusive<u64> = 64 << 10..=1 << 40;
    /// Bounds of `default_partitions`.
    pub const PARTITIONS: RangeInclusive<u32> = 1..=10_000;
    /// Bounds of the bytes in flight. The largest batch must fit.
    pub const PRODUCE_BYTES: RangeInclusive<u64> = model::limits::BATCH_BYTES_LIMIT..=64 << 30;
    /// Bounds of `fetch_bytes_max`.
    pub const FETCH_BYTES: RangeInclusive<u64> = 1024..=1 << 30;
    /// Bounds of `fetch_wait_max`.
    pub const FETCH_WAIT: RangeInclusive<Duration> =
        Duration::from_millis(1)..=Duration::from_secs(60 * 60);
    /// Bounds of the intervals of periodic tasks.
    pub const INTERVAL: RangeInclusive<Duration> =
        Duration::from_millis(10)..=Duration::from_secs(366 * 24 * 60 * 60);
    /// Bounds of `producer_expiry`.
    pub const PRODUCER_EXPIRY: RangeInclusive<Duration> =
        Duration::from_secs(1)..=Duration::from_secs(366 * 24 * 60 * 60);
    /// Bounds of `offsets_memory_max`.
    pub const OFFSETS_MEMORY: RangeInclusive<u64> = 1 << 20..=64 << 30;
    /// Bounds of `members_memory_max`. Each coordinator's share, a third, must fit into a checkpoint.
    pub const MEMBERS_MEMORY: RangeInclusive<u64> = 1 << 20..=2 << 30;
    /// Bounds of `offsets_retention`.
    pub const OFFSETS_RETENTION: RangeInclusive<Duration> =
        Duration::from_secs(1)..=Duration::from_secs(3660 * 24 * 60 * 60);
    /// Bounds of `scrub_bytes_per_second`.
    pub const SCRUB_RATE: RangeInclusive<u64> = 64 << 10..=64 << 30;

    /// The defaults, for a broker of this identity.
    pub fn new(identity: BrokerIdentity) -> Self {
        Self {
            identity,
            formation: Formation::Alone,
            kafka_listeners: BTreeMap::new(),
            replicas_max: u64::MAX,
            auto_create_topics: Self::AUTO_CREATE_TOPICS_DEFAULT,
            default_partitions: Self::PARTITIONS_DEFAULT,
            produce_bytes_in_flight_max: Self::BYTES_IN_FLIGHT_DEFAULT,
            produce_session_batches_max: 10_000,
            fetch_bytes_max: Self::FETCH_BYTES_DEFAULT,
            fetch_bytes_in_flight_max: Self::BYTES_IN_FLIGHT_DEFAULT,
            fetch_wait_max: Self::FETCH_WAIT_DEFAULT,
            retention_interval: Self::RETENTION_INTERVAL_DEFAULT,
            producer_expiry: Self::PRODUCER_EXPIRY_DEFAULT,
            scrub_interval: Self::SCRUB_INTERVAL_DEFAULT,
            scrub_bytes_per_second: Self::SCRUB_RATE_DEFAULT,
            parallel_opens_max: 16,
            leader_balance_after: Duration::from_secs(30),
            offsets_retention: Self::OFFSETS_RETENTION_DEFAULT,
            offsets_memory_max: Self::OFFSETS_MEMORY_DEFAULT,
            members_memory_max: Self::MEMBERS_MEMORY_DEFAULT,
            queue_session_timeout: Duration::from_secs(10),
            queue_memory_max: Self::QUEUE_MEMORY_DEFAULT,
            security: SecuritySettings::default(),
        }
    }
}
