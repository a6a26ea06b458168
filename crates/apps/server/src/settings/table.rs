//! Every setting with its name, bounds, default and help. Flags, environment variables, the config file and
//! `--print-config` all derive from this table. A default that another crate needs too is a constant of that crate.

mod limits;
mod security;

use std::time::Duration;

use amqp_listener::AmqpListenerSettings;
use broker::BrokerSettings;
use grpc_api::GrpcApiSettings;
use model::ports;
use replication::ReplicationSettings;

pub(crate) use limits::*;
pub(crate) use security::*;

use super::LogFormat;
use super::kind::{
    Address, AddressListKind, AddressOrOff, BrokerNumber, Bytes, Count, Directives, FilePath,
    Interval, LOG_LEVEL_DEFAULT, Name, Named, Switch, Template, Words,
};
use super::setting::{AnySetting, Default, SWITCH, Setting};

/// Every broker tracks each initial broker by id.
const INITIAL_BROKERS_MAX: u64 = 1000;

/// All settings, in help order.
pub(crate) static ALL: &[&dyn AnySetting] = &[
    &DATA,
    &ID,
    &GRPC,
    &PEER,
    &HTTP,
    &KAFKA,
    &AMQP,
    &MANAGEMENT,
    &REGISTRY,
    &ADVERTISE_GRPC,
    &ADVERTISE_PEER,
    &ADVERTISE_KAFKA,
    &KAFKA_LISTENERS,
    &ADVERTISE_KAFKA_LISTENERS,
    &CLUSTER_PEERS,
    &INITIAL_BROKERS,
    &CLUSTER_NAME,
    &RACK,
    &CONSOLE,
    &CONSOLE_HOSTS,
    &CLUSTER_KEY,
    &INSECURE,
    &TLS_CERTIFICATE,
    &TLS_KEY,
    &TLS_CLIENT_CA,
    &TLS_NAMES,
    &REQUIRE_TLS,
    &ALLOW_PLAINTEXT_PASSWORDS,
    &KEY_RELOAD_INTERVAL,
    &JWT_KEYS,
    &JWT_CA,
    &JWT_REFRESH_INTERVAL,
    &JWT_ISSUER,
    &JWT_AUDIENCE,
    &JWT_AUDIENCE_CLAIM,
    &JWT_USER_CLAIM,
    &SESSION_LIFETIME_MAX,
    &ADMIN_SOCKET,
    &ELECTION_TIMEOUT,
    &HEARTBEAT_INTERVAL,
    &HIBERNATE_AFTER,
    &CATCH_UP_BYTES_PER_SECOND,
    &AUTO_CREATE_TOPICS,
    &DEFAULT_PARTITIONS,
    &RETENTION_CHECK_INTERVAL,
    &PRODUCER_EXPIRY,
    &OFFSETS_RETENTION,
    &OFFSETS_MEMORY_MAX,
    &MEMBERS_MEMORY_MAX,
    &AMQP_CONSUMER_TIMEOUT,
    &SCRUB_INTERVAL,
    &SCRUB_BYTES_PER_SECOND,
    &MESSAGE_BYTES_MAX,
    &KAFKA_REQUEST_BYTES_MAX,
    &REQUEST_BYTES_MAX,
    &PRODUCE_BYTES_IN_FLIGHT_MAX,
    &FETCH_BYTES_MAX,
    &FETCH_BYTES_IN_FLIGHT_MAX,
    &QUEUE_MEMORY_MAX,
    &FETCH_WAIT_MAX,
    &UNCOMMITTED_BYTES_MAX,
    &REPLICAS_MAX,
    &PRODUCERS_MAX,
    &CONNECTIONS_MAX,
    &CALLS_MAX,
    &STREAMS_PER_CONNECTION_MAX,
    &CORES,
    &SYNC_THREADS,
    &WORKERS,
    &WORKER_MEMORY,
    &WORKER_RECORD_TIME,
    &OPEN_SEGMENTS_MAX,
    &SHUTDOWN_TIMEOUT,
    &LOG_LEVEL,
    &LOG_FORMAT,
    &MONITOR_INTERVAL,
];

/// Settings that shorten the waits of tests. Help and the settings' page leave them out, and `--print-config` their defaults.
pub(crate) static HIDDEN: &[&str] = &[MONITOR_INTERVAL.name];

pub(crate) static DATA: Setting<FilePath> = Setting {
    name: "data",
    placeholder: "DIR",
    kind: FilePath::DIRECTORY,
    default: Default::Is("./strandline-data"),
    help: "The data directory. It is created if missing; one broker at a time uses it.",
};

pub(crate) static ID: Setting<BrokerNumber> = Setting {
    name: "id",
    placeholder: "N|hostname",
    kind: BrokerNumber,
    default: Default::Is("0"),
    help: "This broker's number in its cluster, from 0: it stays with the data directory. `hostname` takes the number \
           after the last `-` of the host name, as a StatefulSet assigns it.",
};

pub(crate) static GRPC: Setting<Address> = Setting {
    name: "grpc",
    placeholder: "HOST:PORT",
    kind: Address { least_port: 0 },
    default: Default::Loopback(ports::GRPC),
    help: "Where producers, consumers and the command line connect. Port 0 lets the system choose.",
};

pub(crate) static PEER: Setting<Address> = Setting {
    name: "peer",
    placeholder: "HOST:PORT",
    kind: Address { least_port: 0 },
    default: Default::Loopback(ports::PEER),
    help: "Where other brokers connect; it never serves a client. A standalone broker does not \
           open it.",
};

pub(crate) static HTTP: Setting<Address> = Setting {
    name: "http",
    placeholder: "HOST:PORT",
    kind: Address { least_port: 0 },
    default: Default::Loopback(ports::HTTP),
    help: "Where the console, /metrics, /healthz, /startedz and /readyz are served. Port 0 lets the system choose.",
};

pub(crate) static KAFKA: Setting<Address> = Setting {
    name: "kafka",
    placeholder: "HOST:PORT",
    kind: Address { least_port: 0 },
    default: Default::Loopback(ports::KAFKA),
    help: "Where Kafka's clients and tools connect. Port 0 lets the system choose.",
};

pub(crate) static AMQP: Setting<AddressOrOff> = Setting {
    name: "amqp",
    placeholder: "HOST:PORT",
    kind: AddressOrOff(Address { least_port: 0 }),
    default: Default::Unset("127.0.0.1:5672, or no AMQP port if that one is taken"),
    help: "Where AMQP 0-9-1 clients connect, such as those of RabbitMQ, with or without TLS. Port 0 lets the system \
           choose; `off` opens no port.",
};

pub(crate) static MANAGEMENT: Setting<AddressOrOff> = Setting {
    name: "management",
    placeholder: "HOST:PORT",
    kind: AddressOrOff(Address { least_port: 0 }),
    default: Default::Unset("127.0.0.1:15672 if that is free and AMQP has port 5672, or else none"),
    help: "Where tools for RabbitMQ's management HTTP API connect, with or without TLS. Port 0 lets the system choose; \
           `off` opens no port.",
};

pub(crate) static REGISTRY: Setting<AddressOrOff> = Setting {
    name: "registry",
    placeholder: "HOST:PORT",
    kind: AddressOrOff(Address { least_port: 0 }),
    default: Default::Unset("127.0.0.1:8081 if that is free, or else none"),
    help: "Where clients of the schema registry connect, with or without TLS. Port 0 lets the system choose; `off` opens \
           no port.",
};

pub(crate) static ADVERTISE_GRPC: Setting<Template> = Setting {
    name: "advertise_grpc",
    placeholder: "HOST:PORT",
    kind: Template,
    default: Default::Unset("the gRPC address; the host's name where that is 0.0.0.0 or [::]"),
    help: "The gRPC address advertised to clients and other brokers, if it differs from the one \
           listened on: {hostname}.strand.svc:7700.",
};

pub(crate) static ADVERTISE_PEER: Setting<Template> = Setting {
    name: "advertise_peer",
    placeholder: "HOST:PORT",
    kind: Template,
    default: Default::Unset("the peer address; the host's name where that is 0.0.0.0 or [::]"),
    help: "The peer address advertised to other brokers, if it differs from the one listened on: \
           {hostname}.strand-peers.svc:7701. Its name is looked up again at every reconnect.",
};

pub(crate) static ADVERTISE_KAFKA: Setting<Template> = Setting {
    name: "advertise_kafka",
    placeholder: "HOST:PORT",
    kind: Template,
    default: Default::Unset("the Kafka address; the host's name where that is 0.0.0.0 or [::]"),
    help: "The address advertised to Kafka clients, if it differs from the one listened on: {hostname}.strand.svc:9092. \
           Clients connect to it after bootstrap, so it must reach this broker from their network.",
};

pub(crate) static KAFKA_LISTENERS: Setting<Named<Address>> = Setting {
    name: "kafka_listeners",
    placeholder: "NAME=HOST:PORT,..",
    kind: Named(Address { least_port: 0 }),
    default: Default::Unset("none"),
    help: "Additional Kafka listeners, such as one inside a container network and one outside. A client receives \
           the addresses of the listener that it connected to: give all brokers the same names.",
};

pub(crate) static ADVERTISE_KAFKA_LISTENERS: Setting<Named<Template>> = Setting {
    name: "advertise_kafka_listeners",
    placeholder: "NAME=HOST:PORT,..",
    kind: Named(Template),
    default: Default::Unset("each one's address; the host's name where that is 0.0.0.0 or [::]"),
    help: "As advertise_kafka, for those of kafka_listeners: outside=node.example.com:3009{id}.",
};

pub(crate) static CLUSTER_PEERS: Setting<AddressListKind> = Setting {
    name: "cluster_peers",
    placeholder: "HOST:PORT,..",
    kind: AddressListKind,
    default: Default::Unset("none: a cluster of one"),
    help: "The peer addresses of the brokers that form the cluster, with or without this one; or one DNS \
           name that stands for all of them, with initial_brokers.",
};

pub(crate) static INITIAL_BROKERS: Setting<Count> = Setting {
    name: "initial_brokers",
    placeholder: "N",
    kind: Count::within(1..=INITIAL_BROKERS_MAX),
    default: Default::Unset(
        "as many as cluster_peers lists; 2 for one IP address of another broker; 1 without it",
    ),
    help: "How many brokers form the cluster, numbered from 0: the same for all of them. Brokers of higher \
           numbers join later.",
};

pub(crate) static CLUSTER_NAME: Setting<Name> = Setting {
    name: "cluster_name",
    placeholder: "NAME",
    kind: Name { bytes_max: 255 },
    default: Default::Is("strandline"),
    help: "Guards against mixing clusters: brokers with another cluster name are refused.",
};

pub(crate) static RACK: Setting<Name> = Setting {
    name: "rack",
    placeholder: "NAME",
    kind: Name { bytes_max: 255 },
    default: Default::Unset("none"),
    help: "The failure domain this broker is in: replicas are spread over racks.",
};

pub(crate) static ELECTION_TIMEOUT: Setting<Interval> = Setting {
    name: "election_timeout",
    placeholder: "DURATION",
    kind: Interval::within(Duration::from_millis(50)..=Duration::from_secs(60)),
    default: Default::Time(ReplicationSettings::ELECTION_TIMEOUT_DEFAULT),
    help: "A replica without contact to its leader for this long, and up to a third longer, starts an election: at \
           least four times heartbeat_interval. The same for all brokers. Both are twice as long for \
           partitions that are created once a broker has over 256 replicas, four times over 512, eight times over 1,024; \
           but not where the leader's broker has also lost its connections, as a killed one has.",
};

pub(crate) static HEARTBEAT_INTERVAL: Setting<Interval> = Setting {
    name: "heartbeat_interval",
    placeholder: "DURATION",
    kind: Interval::within(Duration::from_millis(10)..=Duration::from_secs(20)),
    default: Default::Time(ReplicationSettings::HEARTBEAT_INTERVAL_DEFAULT),
    help: "How often a leader sends heartbeats to its followers.",
};

pub(crate) static HIBERNATE_AFTER: Setting<Interval> = Setting {
    name: "hibernate_after",
    placeholder: "DURATION",
    kind: Interval::within(Duration::from_millis(10)..=Duration::from_secs(366 * 24 * 3600)),
    default: Default::Time(ReplicationSettings::HIBERNATE_AFTER_DEFAULT),
    help: "A partition that is not written to for this long, and up to twice as long, hibernates: it sends no heartbeats \
           of its own and frees most of its memory. It can be read meanwhile; the next write wakes it. A partition with \
           several replicas that has hibernated for less than twelve times this long waits twelve times as long the next time, \
           but not twice in a row.",
};

pub(crate) static CATCH_UP_BYTES_PER_SECOND: Setting<Bytes> = Setting {
    name: "catch_up_bytes_per_second",
    placeholder: "BYTES",
    kind: Bytes::within(1 << 20..=64 << 30),
    default: Default::Size(ReplicationSettings::CATCH_UP_RATE_DEFAULT),
    help: "The total rate at which this broker sends data to replicas that are far behind. Moves also obey Kafka's \
           replication throttles.",
};

pub(crate) static AUTO_CREATE_TOPICS: Setting<Switch> = Setting {
    name: "auto_create_topics",
    placeholder: SWITCH,
    kind: Switch,
    default: Default::Flag(BrokerSettings::AUTO_CREATE_TOPICS_DEFAULT),
    help: "Whether producing to a topic that does not exist creates it.",
};

pub(crate) static DEFAULT_PARTITIONS: Setting<Count> = Setting {
    name: "default_partitions",
    placeholder: "N",
    kind: Count::within(
        *BrokerSettings::PARTITIONS.start() as u64..=*BrokerSettings::PARTITIONS.end() as u64,
    ),
    default: Default::Number(BrokerSettings::PARTITIONS_DEFAULT as u64),
    help: "The number of partitions of a topic that is created without one.",
};

pub(crate) static RETENTION_CHECK_INTERVAL: Setting<Interval> = Setting {
    name: "retention_check_interval",
    placeholder: "DURATION",
    kind: Interval::within(BrokerSettings::INTERVAL),
    default: Default::Time(BrokerSettings::RETENTION_INTERVAL_DEFAULT),
    help: "How often segments are rolled by age, expired ones deleted, and compacted topics checked.",
};

pub(crate) static PRODUCER_EXPIRY: Setting<Interval> = Setting {
    name: "producer_expiry",
    placeholder: "DURATION",
    kind: Interval::within(BrokerSettings::PRODUCER_EXPIRY),
    default: Default::Time(BrokerSettings::PRODUCER_EXPIRY_DEFAULT),
    help: "The minimum time for which an idle idempotent producer's state is kept; it expires with whole segments. A \
           partition keeps 10,000 producers; beyond that, the longest idle ones expire sooner.",
};

pub(crate) static OFFSETS_RETENTION: Setting<Interval> = Setting {
    name: "offsets_retention",
    placeholder: "DURATION",
    kind: Interval::within(BrokerSettings::OFFSETS_RETENTION),
    default: Default::Time(BrokerSettings::OFFSETS_RETENTION_DEFAULT),
    help: "How long an unused consumer group and its committed offsets are kept. Also applies to offsets of topics \
           that its members no longer subscribe to.",
};

pub(crate) static AMQP_CONSUMER_TIMEOUT: Setting<Interval> = Setting {
    name: "amqp_consumer_timeout",
    placeholder: "DURATION",
    kind: Interval::within(Duration::from_secs(1)..=Duration::from_secs(366 * 24 * 3600)),
    default: Default::Time(AmqpListenerSettings::CONSUMER_TIMEOUT_DEFAULT),
    help: "How long an AMQP client may leave a delivery unacknowledged. Then its channel is closed, and its messages \
           return to the queue. The queue argument x-consumer-timeout overrides this.",
};

pub(crate) static SCRUB_INTERVAL: Setting<Interval> = Setting {
    name: "scrub_interval",
    placeholder: "DURATION",
    kind: Interval::within(BrokerSettings::INTERVAL),
    default: Default::Time(BrokerSettings::SCRUB_INTERVAL_DEFAULT),
    help: "How often each sealed segment file is read and checked.",
};

pub(crate) static SCRUB_BYTES_PER_SECOND: Setting<Bytes> = Setting {
    name: "scrub_bytes_per_second",
    placeholder: "BYTES",
    kind: Bytes::within(BrokerSettings::SCRUB_RATE),
    default: Default::Size(BrokerSettings::SCRUB_RATE_DEFAULT),
    help: "How fast segment files are checked.",
};

pub(crate) static SHUTDOWN_TIMEOUT: Setting<Interval> = Setting {
    name: "shutdown_timeout",
    placeholder: "DURATION",
    kind: Interval::within(Duration::from_millis(10)..=Duration::from_secs(600)),
    default: Default::Is("5s"),
    help: "How long a stopping broker waits for calls in flight. A second signal ends it at once.",
};

pub(crate) static LOG_LEVEL: Setting<Directives> = Setting {
    name: "log_level",
    placeholder: "LEVEL",
    kind: Directives,
    default: Default::Is(LOG_LEVEL_DEFAULT),
    help: "What is logged to stderr: a level, or levels by module. Unless the level is off, the target `audit` is \
           logged at info; audit=off hides it.",
};

pub(crate) static LOG_FORMAT: Setting<Words<LogFormat>> = Setting {
    name: "log_format",
    placeholder: "text|json",
    kind: Words(&[("text", LogFormat::Text), ("json", LogFormat::Json)]),
    default: Default::Is("text"),
    help: "The log format: human-readable text, or one JSON object per line.",
};

pub(crate) static MONITOR_INTERVAL: Setting<Interval> = Setting {
    name: "monitor_interval",
    placeholder: "DURATION",
    kind: Interval::within(Duration::from_millis(100)..=GrpcApiSettings::MONITOR_INTERVAL_DEFAULT),
    default: Default::Time(GrpcApiSettings::MONITOR_INTERVAL_DEFAULT),
    help: "The time between two samples of the monitor, and how long a fault must last to be a finding.",
};
