//! Operator settings: read once from flags, environment and file, then validated into typed values.
//!
//! [`table`] defines every setting with its default and bounds. No other module interprets the environment.

mod by_machine;
mod cluster;
mod error;
mod file;
mod host_name;
pub(crate) mod kind;
pub(crate) mod print;
mod security;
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
pub(crate) use security::JwtKeySource;
pub use security::{JwtProvider, ServerSecurity, default_admin_socket};
pub use sources::SettingSource;

pub(crate) use file::read_bounded;
pub(crate) use host_name::host_name;

use cluster::TemplateContext;
use model::limits::GRPC_MESSAGE_BYTES_DEFAULT;
use sources::Sources;
use web_console::ConsoleAudience;

use crate::{BrokerArgs, machine};

/// Kafka's `socket.request.max.bytes`.
const KAFKA_REQUEST_BYTES_DEFAULT: u64 = 100 << 20;

/// Default of `request_bytes_max` on a machine with enough memory.
const REQUEST_BYTES_DEFAULT: u64 = 512 << 20;

/// How log lines are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

/// The validated settings of a broker. `strand broker --help` describes each one.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    pub data: PathBuf,
    pub id: u32,
    pub grpc: ListenAddress,
    /// Not opened by a standalone broker.
    pub peer: ListenAddress,
    pub http: ListenAddress,
    pub kafka: ListenAddress,
    /// `None` for the default address, which the broker does without if it is taken, and `Some(None)` for no port.
    pub amqp: Option<Option<ListenAddress>>,
    /// Likewise.
    pub management: Option<Option<ListenAddress>>,
    /// Likewise.
    pub registry: Option<Option<ListenAddress>>,
    pub advertise_grpc: Option<ListenAddress>,
    pub advertise_peer: Option<ListenAddress>,
    pub advertise_kafka: Option<ListenAddress>,
    /// Additional Kafka listeners, by name.
    pub kafka_listeners: BTreeMap<String, ListenAddress>,
    pub advertise_kafka_listeners: BTreeMap<String, ListenAddress>,
    /// Seed addresses; empty for a standalone broker.
    pub cluster_peers: Vec<ListenAddress>,
    /// The brokers with ids below this number form the cluster.
    pub initial_brokers: u32,
    pub cluster_name: String,
    pub rack: Option<String>,
    /// `None` if the console is off.
    pub console: Option<ConsoleAudience>,
    pub console_hosts: Vec<String>,
    pub security: ServerSecurity,
    pub election_timeout: Duration,
    pub heartbeat_interval: Duration,
    pub catch_up_bytes_per_second: u64,
    pub hibernate_after: Duration,
    pub auto_create_topics: bool,
    pub default_partitions: u32,
    pub retention_check_interval: Duration,
    pub producer_expiry: Duration,
    pub offsets_retention: Duration,
    pub offsets_memory_max: u64,
    pub members_memory_max: u64,
    pub amqp_consumer_timeout: Duration,
    pub scrub_interval: Duration,
    pub scrub_bytes_per_second: u64,
    pub message_bytes_max: u64,
    pub kafka_request_bytes_max: u64,
    pub request_bytes_max: u64,
    pub produce_bytes_in_flight_max: u64,
    pub fetch_bytes_max: u64,
    pub fetch_bytes_in_flight_max: u64,
    pub queue_memory_max: u64,
    pub fetch_wait_max: Duration,
    pub uncommitted_bytes_max: u64,
    pub replicas_max: u64,
    pub producers_max: u64,
    pub connections_max: u64,
    pub calls_max: u64,
    pub streams_per_connection_max: u32,
    pub cores: u64,
    pub sync_threads: u64,
    pub workers: u64,
    pub worker_memory: u64,
    pub worker_record_time: Duration,
    pub open_segments_max: u64,
    pub shutdown_timeout: Duration,
    pub monitor_interval: Duration,
    pub log_level: String,
    pub log_format: LogFormat,
}

impl Settings {
    /// Reads the settings from flags, the environment and the config file that either names.
    ///
    /// # Errors
    /// The first invalid setting, with its value, bounds and source.
    pub fn of(
        args: &BrokerArgs,
        environment: &dyn Fn(&str) -> Option<OsString>,
    ) -> Result<Self, SettingsError> {
        Self::resolve(&Sources::gather(&args.flags, environment)?)
    }

    /// Reads and validates all settings. Stops at the first invalid one.
    pub(crate) fn resolve(sources: &Sources<'_>) -> Result<Self, SettingsError> {
        let own = TemplateContext::of(sources)?;
        let cluster_peers = sources.optional(&table::CLUSTER_PEERS)?.unwrap_or_default();
        let initial_brokers = sources.optional(&table::INITIAL_BROKERS)?.map(narrow);
        let peer = sources.value(&table::PEER)?;
        let advertise_peer = own.address(sources, &table::ADVERTISE_PEER)?;
        let own_peer = [Some(peer.clone()), advertise_peer.clone()];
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
            peer,
            http: sources.value(&table::HTTP)?,
            kafka: sources.value(&table::KAFKA)?,
            amqp: sources.optional(&table::AMQP)?,
            management: sources.optional(&table::MANAGEMENT)?,
            registry: sources.optional(&table::REGISTRY)?,
            advertise_grpc: own.address(sources, &table::ADVERTISE_GRPC)?,
            advertise_peer,
            advertise_kafka: own.address(sources, &table::ADVERTISE_KAFKA)?,
            advertise_kafka_listeners: own.listener_addresses(sources, &kafka_listeners)?,
            kafka_listeners,
            initial_brokers: cluster::initial_brokers(&cluster_peers, &own_peer, initial_brokers)?,
            security: ServerSecurity::resolve(sources, cluster_peers.is_empty())?,
            cluster_peers,
            cluster_name: sources.value(&table::CLUSTER_NAME)?,
            rack: sources.optional(&table::RACK)?,
            console: sources.value(&table::CONSOLE)?,
            console_hosts: sources.optional(&table::CONSOLE_HOSTS)?.unwrap_or_default(),
            election_timeout: sources.value(&table::ELECTION_TIMEOUT)?,
            heartbeat_interval: sources.value(&table::HEARTBEAT_INTERVAL)?,
            hibernate_after: sources.value(&table::HIBERNATE_AFTER)?,
            catch_up_bytes_per_second: sources.value(&table::CATCH_UP_BYTES_PER_SECOND)?,
            auto_create_topics: sources.value(&table::AUTO_CREATE_TOPICS)?,
            default_partitions: narrow(sources.value(&table::DEFAULT_PARTITIONS)?),
            retention_check_interval: sources.value(&table::RETENTION_CHECK_INTERVAL)?,
            producer_expiry: sources.value(&table::PRODUCER_EXPIRY)?,
            offsets_retention: sources.value(&table::OFFSETS_RETENTION)?,
            offsets_memory_max: sources.value(&table::OFFSETS_MEMORY_MAX)?,
            members_memory_max: sources.value(&table::MEMBERS_MEMORY_MAX)?,
            amqp_consumer_timeout: sources.value(&table::AMQP_CONSUMER_TIMEOUT)?,
            scrub_interval: sources.value(&table::SCRUB_INTERVAL)?,
            scrub_bytes_per_second: sources.value(&table::SCRUB_BYTES_PER_SECOND)?,
            message_bytes_max,
            kafka_request_bytes_max: kafka_request_bytes_max
                .unwrap_or_else(|| kafka_request_bytes(message_bytes_max, request_bytes_max)),
            request_bytes_max,
            produce_bytes_in_flight_max: sources.value(&table::PRODUCE_BYTES_IN_FLIGHT_MAX)?,
            fetch_bytes_max: sources.value(&table::FETCH_BYTES_MAX)?,
            fetch_bytes_in_flight_max: sources.value(&table::FETCH_BYTES_IN_FLIGHT_MAX)?,
            queue_memory_max: sources.value(&table::QUEUE_MEMORY_MAX)?,
            fetch_wait_max: sources.value(&table::FETCH_WAIT_MAX)?,
            uncommitted_bytes_max: sources.value(&table::UNCOMMITTED_BYTES_MAX)?,
            replicas_max: sources.value(&table::REPLICAS_MAX)?,
            producers_max: sources.value(&table::PRODUCERS_MAX)?,
            connections_max: sources.value(&table::CONNECTIONS_MAX)?,
            calls_max: sources.value(&table::CALLS_MAX)?,
            streams_per_connection_max: narrow(sources.value(&table::STREAMS_PER_CONNECTION_MAX)?),
            cores: sources.value(&table::CORES)?,
            sync_threads: sources.value(&table::SYNC_THREADS)?,
            workers: sources.value(&table::WORKERS)?,
            worker_memory: sources.value(&table::WORKER_MEMORY)?,
            worker_record_time: sources.value(&table::WORKER_RECORD_TIME)?,
            open_segments_max: sources.value(&table::OPEN_SEGMENTS_MAX)?,
            monitor_interval: sources.value(&table::MONITOR_INTERVAL)?,
            shutdown_timeout: sources.value(&table::SHUTDOWN_TIMEOUT)?,
            log_level: sources.value(&table::LOG_LEVEL)?,
            log_format: sources.value(&table::LOG_FORMAT)?,
        };
        settings.check_together()?;
        Ok(settings)
    }

    /// Whether the broker is standalone: it opens no peer port and waits for no other broker.
    pub fn is_standalone(&self) -> bool {
        self.cluster_peers.is_empty()
    }

    /// Checks the constraints between settings.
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
        for (setting, address) in [
            (&table::MANAGEMENT, &self.management),
            (&table::REGISTRY, &self.registry),
            (&table::AMQP, &self.amqp),
        ] {
            listeners.extend(
                address
                    .iter()
                    .flatten()
                    .map(|address| (setting.name, address)),
            );
        }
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

/// The default limit of a Kafka request: Kafka's own default, as far as memory allows. Half of `request_bytes_max` is
/// for incoming requests, and two of the largest may arrive at once, one in the reserve. `message_bytes_max` used to
/// limit both ports, so a changed value still applies to both.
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

/// Raises a default that was scaled down for a small machine to fit two of the largest configured requests.
fn request_bytes_max(sources: &Sources<'_>) -> Result<u64, SettingsError> {
    let bytes = sources.value(&table::REQUEST_BYTES_MAX)?;
    let given = sources.given(&table::REQUEST_BYTES_MAX)?;
    if given.is_none_or(|given| given.source != SettingSource::Default) {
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
