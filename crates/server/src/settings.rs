//! What an operator can set: read once from flags, environment and file, validated once, typed from then on.
//!
//! [`table`] holds every setting with its default and bounds. Nobody else reads the environment.

mod by_machine;
mod cluster;
mod error;
mod file;
mod host_name;
pub(crate) mod kind;
pub(crate) mod print;
pub(crate) mod setting;
pub(crate) mod sources;
pub(crate) mod table;
pub(crate) mod variables;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

pub use error::SettingsError;
pub use kind::ListenAddress;
pub use sources::Source;

pub(crate) use host_name::host_name;

use cluster::Own;
use model::limits::GRPC_MESSAGE_BYTES_DEFAULT;
use sources::Sources;

use crate::{BrokerArgs, machine};

/// Kafka's `socket.request.max.bytes`.
const KAFKA_REQUEST_BYTES_DEFAULT: u64 = 100 << 20;

/// `request_bytes_max` where memory is not small.
const REQUEST_BYTES_DEFAULT: u64 = 512 << 20;

/// How log lines are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// For people.
    Text,
    /// One JSON object a line.
    Json,
}

/// The settings of a broker, validated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The data directory.
    pub data: PathBuf,
    /// The broker's number.
    pub id: u32,
    /// The public gRPC listener.
    pub grpc: ListenAddress,
    /// The listener for other brokers; not opened by a broker alone.
    pub peer: ListenAddress,
    /// The listener for metrics and health.
    pub http: ListenAddress,
    /// The listener for Kafka's clients.
    pub kafka: ListenAddress,
    /// What clients are told to connect to, where it was set.
    pub advertise_grpc: Option<ListenAddress>,
    /// What other brokers are told to connect to, where it was set.
    pub advertise_peer: Option<ListenAddress>,
    /// What Kafka's clients are told to connect to, where it was set.
    pub advertise_kafka: Option<ListenAddress>,
    /// Further listeners for Kafka's clients, by name.
    pub kafka_listeners: BTreeMap<String, ListenAddress>,
    /// What their clients are told to connect to, where it was set.
    pub advertise_kafka_listeners: BTreeMap<String, ListenAddress>,
    /// Where the other brokers are found; empty for a broker alone.
    pub cluster_peers: Vec<ListenAddress>,
    /// How many brokers form the cluster: those of the numbers below.
    pub initial_brokers: u32,
    /// Guards against mixing clusters.
    pub cluster_name: String,
    /// The failure domain, where it was set.
    pub rack: Option<String>,
    /// How long a replica waits for its leader before it wants to lead.
    pub election_timeout: Duration,
    /// How often a leader tells that it lives.
    pub heartbeat_interval: Duration,
    /// How fast replicas far behind are sent what they lack, in bytes.
    pub catch_up_bytes_per_second: u64,
    /// How long a partition is idle before it hibernates.
    pub hibernate_after: Duration,
    /// Whether producing creates a missing topic.
    pub auto_create_topics: bool,
    /// Partitions of a topic whose creator does not say.
    pub default_partitions: u32,
    /// How often retention runs.
    pub retention_check_interval: Duration,
    /// How long a silent idempotent producer is remembered.
    pub producer_expiry: Duration,
    /// How long a consumer group that nobody uses is remembered.
    pub offsets_retention: Duration,
    /// How often each sealed segment is checked.
    pub scrub_interval: Duration,
    /// How fast segments are checked, in bytes.
    pub scrub_bytes_per_second: u64,
    /// The largest gRPC message, in bytes.
    pub message_bytes_max: u64,
    /// The largest Kafka request, in bytes.
    pub kafka_request_bytes_max: u64,
    /// What arriving requests may hold in memory, in bytes.
    pub request_bytes_max: u64,
    /// What the batches of all producers may hold in memory, in bytes.
    pub produce_bytes_in_flight_max: u64,
    /// What one fetch answers at most, in bytes.
    pub fetch_bytes_max: u64,
    /// What all fetches may be sending, in bytes.
    pub fetch_bytes_in_flight_max: u64,
    /// How long a fetch may wait.
    pub fetch_wait_max: Duration,
    /// What one partition may hold uncommitted, in bytes.
    pub uncommitted_bytes_max: u64,
    /// Most replicas that new partitions may bring this broker to.
    pub replicas_max: u64,
    /// Most open connections of a port.
    pub connections_max: u64,
    /// Most open calls of all connections.
    pub calls_max: u64,
    /// Most open calls of one connection.
    pub streams_per_connection_max: u32,
    /// Threads that run connections and partitions.
    pub cores: u64,
    /// Threads that write and sync.
    pub sync_threads: u64,
    /// Most sealed segments kept open.
    pub open_segments_max: u64,
    /// How long a stop waits for calls in flight.
    pub shutdown_timeout: Duration,
    /// Log directives.
    pub log_level: String,
    /// How log lines are written.
    pub log_format: LogFormat,
}

impl Settings {
    /// The settings of a broker with these flags, in this environment, and with the config file that either names.
    ///
    /// # Errors
    /// The first thing that is refused, with its value, its bounds and who gave it.
    pub fn of(
        args: &BrokerArgs,
        environment: &dyn Fn(&str) -> Option<OsString>,
    ) -> Result<Self, SettingsError> {
        Self::resolve(&Sources::gather(&args.flags, environment)?)
    }

    /// Reads and validates all settings.
    ///
    /// # Errors
    /// The first setting that is refused, with its value, its bounds and who gave it.
    pub(crate) fn resolve(sources: &Sources<'_>) -> Result<Self, SettingsError> {
        let own = Own::of(sources)?;
        let cluster_peers = sources.optional(&table::CLUSTER_PEERS)?.unwrap_or_default();
        let initial_brokers = sources.optional(&table::INITIAL_BROKERS)?.map(narrow);
        let message_bytes_max = sources.value(&table::MESSAGE_BYTES_MAX)?;
        let kafka_request_bytes_max = sources.optional(&table::KAFKA_REQUEST_BYTES_MAX)?;
        let request_bytes_max = request_bytes_max(sources)?;
        let kafka_listeners = sources
            .optional(&table::KAFKA_LISTENERS)?
            .unwrap_or_default();
        let settings = Self {
            data: sources.value(&table::DATA)?,
            id: own.id,
            grpc: sources.value(&table::GRPC)?,
            peer: sources.value(&table::PEER)?,
            http: sources.value(&table::HTTP)?,
            kafka: sources.value(&table::KAFKA)?,
            advertise_grpc: own.address(sources, &table::ADVERTISE_GRPC)?,
            advertise_peer: own.address(sources, &table::ADVERTISE_PEER)?,
            advertise_kafka: own.address(sources, &table::ADVERTISE_KAFKA)?,
            advertise_kafka_listeners: own.listener_addresses(sources, &kafka_listeners)?,
            kafka_listeners,
            initial_brokers: cluster::initial_brokers(&cluster_peers, initial_brokers)?,
            cluster_peers,
            cluster_name: sources.value(&table::CLUSTER_NAME)?,
            rack: sources.optional(&table::RACK)?,
            election_timeout: sources.value(&table::ELECTION_TIMEOUT)?,
            heartbeat_interval: sources.value(&table::HEARTBEAT_INTERVAL)?,
            hibernate_after: sources.value(&table::HIBERNATE_AFTER)?,
            catch_up_bytes_per_second: sources.value(&table::CATCH_UP_BYTES_PER_SECOND)?,
            auto_create_topics: sources.value(&table::AUTO_CREATE_TOPICS)?,
            default_partitions: narrow(sources.value(&table::DEFAULT_PARTITIONS)?),
            retention_check_interval: sources.value(&table::RETENTION_CHECK_INTERVAL)?,
            producer_expiry: sources.value(&table::PRODUCER_EXPIRY)?,
            offsets_retention: sources.value(&table::OFFSETS_RETENTION)?,
            scrub_interval: sources.value(&table::SCRUB_INTERVAL)?,
            scrub_bytes_per_second: sources.value(&table::SCRUB_BYTES_PER_SECOND)?,
            message_bytes_max,
            kafka_request_bytes_max: kafka_request_bytes_max
                .unwrap_or_else(|| kafka_request_bytes(message_bytes_max, request_bytes_max)),
            request_bytes_max,
            produce_bytes_in_flight_max: sources.value(&table::PRODUCE_BYTES_IN_FLIGHT_MAX)?,
            fetch_bytes_max: sources.value(&table::FETCH_BYTES_MAX)?,
            fetch_bytes_in_flight_max: sources.value(&table::FETCH_BYTES_IN_FLIGHT_MAX)?,
            fetch_wait_max: sources.value(&table::FETCH_WAIT_MAX)?,
            uncommitted_bytes_max: sources.value(&table::UNCOMMITTED_BYTES_MAX)?,
            replicas_max: sources.value(&table::REPLICAS_MAX)?,
            connections_max: sources.value(&table::CONNECTIONS_MAX)?,
            calls_max: sources.value(&table::CALLS_MAX)?,
            streams_per_connection_max: narrow(sources.value(&table::STREAMS_PER_CONNECTION_MAX)?),
            cores: sources.value(&table::CORES)?,
            sync_threads: sources.value(&table::SYNC_THREADS)?,
            open_segments_max: sources.value(&table::OPEN_SEGMENTS_MAX)?,
            shutdown_timeout: sources.value(&table::SHUTDOWN_TIMEOUT)?,
            log_level: sources.value(&table::LOG_LEVEL)?,
            log_format: sources.value(&table::LOG_FORMAT)?,
        };
        settings.check_together()?;
        Ok(settings)
    }

    /// Whether the cluster is this broker: it opens no peer port and waits for nobody.
    pub fn is_alone(&self) -> bool {
        self.cluster_peers.is_empty()
    }

    /// What no single setting's bounds can say.
    fn check_together(&self) -> Result<(), SettingsError> {
        let mut listeners = vec![
            (table::GRPC.name, &self.grpc),
            (table::PEER.name, &self.peer),
            (table::HTTP.name, &self.http),
            (table::KAFKA.name, &self.kafka),
        ];
        listeners.extend(
            self.kafka_listeners
                .values()
                .map(|address| (table::KAFKA_LISTENERS.name, address)),
        );
        for (at, (first, address)) in listeners.iter().enumerate() {
            let mut others = listeners.iter().skip(at + 1);
            let same = others.find(|(_, other)| address.port != 0 && other == address);
            if let Some((second, _)) = same {
                return Err(SettingsError::SameAddress {
                    first,
                    second,
                    address: address.to_string(),
                });
            }
        }
        by_machine::check_threads(self.cores + self.sync_threads, machine::threads_max())?;
        cluster::check_election(self.election_timeout, self.heartbeat_interval)?;
        let messages = [
            (table::MESSAGE_BYTES_MAX.name, self.message_bytes_max),
            (
                table::KAFKA_REQUEST_BYTES_MAX.name,
                self.kafka_request_bytes_max,
            ),
        ];
        for (other, other_value) in messages {
            if self.request_bytes_max / 2 < other_value {
                return Err(SettingsError::TooSmallFor {
                    setting: table::REQUEST_BYTES_MAX.name,
                    value: self.request_bytes_max,
                    other,
                    other_value,
                    least: 2 * other_value,
                });
            }
        }
        Ok(())
    }
}

/// The largest Kafka request where nobody says: Kafka's own default, as far as there is memory for it. Half of
/// `request_bytes_max` is for requests that arrive, and two of the largest may arrive at once: one in the reserve.
/// `message_bytes_max` was once the limit of both ports: who has changed it means both.
fn kafka_request_bytes(message_bytes_max: u64, request_bytes_max: u64) -> u64 {
    match message_bytes_max {
        GRPC_MESSAGE_BYTES_DEFAULT => KAFKA_REQUEST_BYTES_DEFAULT.min(request_bytes_max / 4),
        changed => changed,
    }
}

/// The table's bounds keep these within 32 bits.
fn narrow(value: u64) -> u32 {
    u32::try_from(value).unwrap_or(u32::MAX)
}

/// Where its default is fitted to a small machine, it still holds two of the largest requests that were asked for.
fn request_bytes_max(sources: &Sources<'_>) -> Result<u64, SettingsError> {
    let bytes = sources.value(&table::REQUEST_BYTES_MAX)?;
    let given = sources.given(&table::REQUEST_BYTES_MAX)?;
    if given.is_none_or(|given| given.source != Source::Default) {
        return Ok(bytes);
    }
    let of_kafka = sources.optional(&table::KAFKA_REQUEST_BYTES_MAX)?;
    let largest = sources
        .value(&table::MESSAGE_BYTES_MAX)?
        .max(of_kafka.unwrap_or(0));
    Ok(bytes.max(REQUEST_BYTES_DEFAULT.min(2 * largest)))
}

#[cfg(test)]
mod tests;
