//! The settings that bound memory, connections, threads and files.

use std::time::Duration;

use broker::BrokerSettings;
use model::limits::{BATCH_BYTES_LIMIT, GRPC_MESSAGE_BYTES_DEFAULT};
use replication::ReplicationSettings;
use segment_log::LogDirectorySettings;
use workers::WorkerSettings;

use crate::settings::kind::{Bytes, Count, Interval};
use crate::settings::setting::{Default, Setting};
use crate::settings::{REQUEST_BYTES_DEFAULT, by_machine};

pub(crate) static MESSAGE_BYTES_MAX: Setting<Bytes> = Setting {
    name: "message_bytes_max",
    placeholder: "BYTES",
    kind: Bytes::within(64 << 10..=2 * BATCH_BYTES_LIMIT),
    default: Default::Size(GRPC_MESSAGE_BYTES_DEFAULT),
    help: "The largest gRPC message that a client may send. How large a batch may be is a topic's config, \
           max.message.bytes.",
};

pub(crate) static KAFKA_REQUEST_BYTES_MAX: Setting<Bytes> = Setting {
    name: "kafka_request_bytes_max",
    placeholder: "BYTES",
    kind: Bytes::within(64 << 10..=1 << 30),
    default: Default::Unset(
        "100MiB, or a quarter of request_bytes_max where that is less; as message_bytes_max where that is \
         set to something else than its default",
    ),
    help: "The largest request that a Kafka client may send, with all its batches: Kafka's socket.request.max.bytes.",
};

pub(crate) static REQUEST_BYTES_MAX: Setting<Bytes> = Setting {
    name: "request_bytes_max",
    placeholder: "BYTES",
    kind: Bytes::within(1 << 20..=1 << 40),
    default: Default::Budget(REQUEST_BYTES_DEFAULT),
    help: "The memory for incoming requests over all connections of a port; further requests wait. Half of it is for \
           messages, and must hold two; half for gRPC flow-control windows, for Kafka requests in \
           progress, AMQP transactions, and unsent responses. Open gRPC reads may take as much again, at 1 KiB for each \
           of their partitions, and so may decoded gRPC records, and the gRPC consumers of windows; \
           beyond that, calls are refused.",
};

pub(crate) static PRODUCE_BYTES_IN_FLIGHT_MAX: Setting<Bytes> = Setting {
    name: "produce_bytes_in_flight_max",
    placeholder: "BYTES",
    kind: Bytes::within(BrokerSettings::PRODUCE_BYTES),
    default: Default::Budget(BrokerSettings::BYTES_IN_FLIGHT_DEFAULT),
    help: "How much memory the batches of all producers together may hold; more wait. gRPC batches that are forwarded \
           to other brokers may hold as much again, half of it for one broker, and are refused after waiting for 5 s.",
};

pub(crate) static OFFSETS_MEMORY_MAX: Setting<Bytes> = Setting {
    name: "offsets_memory_max",
    placeholder: "BYTES",
    kind: Bytes::within(BrokerSettings::OFFSETS_MEMORY),
    default: Default::Budget(BrokerSettings::OFFSETS_MEMORY_DEFAULT),
    help: "The memory for committed offsets, a third for each coordinator of groups. Beyond it, commits that add an \
           offset or metadata are refused; those of new groups already at seven eighths. Give all brokers the same.",
};

pub(crate) static MEMBERS_MEMORY_MAX: Setting<Bytes> = Setting {
    name: "members_memory_max",
    placeholder: "BYTES",
    kind: Bytes::within(BrokerSettings::MEMBERS_MEMORY),
    default: Default::Computed {
        shown: "a quarter of the memory, up to 1536MiB",
        text: by_machine::members_memory,
    },
    help: "The memory for the members of groups, a third for each coordinator. Beyond it, new members are refused; \
           those over 2 KiB already at half, in an empty group at a quarter. Give all brokers the same.",
};

pub(crate) static FETCH_BYTES_MAX: Setting<Bytes> = Setting {
    name: "fetch_bytes_max",
    placeholder: "BYTES",
    kind: Bytes::within(BrokerSettings::FETCH_BYTES),
    default: Default::Size(BrokerSettings::FETCH_BYTES_DEFAULT),
    help: "The largest fetch response; the first batch may exceed it.",
};

pub(crate) static FETCH_BYTES_IN_FLIGHT_MAX: Setting<Bytes> = Setting {
    name: "fetch_bytes_in_flight_max",
    placeholder: "BYTES",
    kind: Bytes::within(BrokerSettings::PRODUCE_BYTES),
    default: Default::Budget(BrokerSettings::BYTES_IN_FLIGHT_DEFAULT),
    help: "The total size of fetch responses being sent; further fetches wait.",
};

pub(crate) static QUEUE_MEMORY_MAX: Setting<Bytes> = Setting {
    name: "queue_memory_max",
    placeholder: "BYTES",
    kind: Bytes::within(BrokerSettings::QUEUE_MEMORY),
    default: Default::Budget(BrokerSettings::QUEUE_MEMORY_DEFAULT),
    help: "The memory for the messages that wait in queues, without their bodies. At the limit AMQP publishers are \
           blocked and others are refused, until a tenth of it is free.",
};

pub(crate) static FETCH_WAIT_MAX: Setting<Interval> = Setting {
    name: "fetch_wait_max",
    placeholder: "DURATION",
    kind: Interval::within(BrokerSettings::FETCH_WAIT),
    default: Default::Time(BrokerSettings::FETCH_WAIT_DEFAULT),
    help: "How long a fetch may wait for records.",
};

pub(crate) static UNCOMMITTED_BYTES_MAX: Setting<Bytes> = Setting {
    name: "uncommitted_bytes_max",
    placeholder: "BYTES",
    kind: Bytes::within(1 << 20..=1 << 40),
    default: Default::Size(ReplicationSettings::UNCOMMITTED_BYTES_DEFAULT),
    help: "How much one partition may hold that is not committed yet: a produce beyond it waits.",
};

pub(crate) static REPLICAS_MAX: Setting<Count> = Setting {
    name: "replicas_max",
    placeholder: "N",
    kind: Count::within(1..=by_machine::REPLICAS_MAX),
    default: Default::Computed {
        shown: "4,096 for each GiB of memory",
        text: by_machine::replicas,
    },
    help: "A topic or partition that would give this broker more replicas is refused. Those that exist are still opened.",
};

pub(crate) static PRODUCERS_MAX: Setting<Count> = Setting {
    name: "producers_max",
    placeholder: "N",
    kind: Count::within(1..=by_machine::PRODUCERS_MAX),
    default: Default::Computed {
        shown: "524,288 for each GiB of memory",
        text: by_machine::producers,
    },
    help: "How many idempotent producers the broker remembers; each counts once for every replica here that it has \
           written to. Beyond it, a producer that is new to a partition is refused until idle ones expire. Give all \
           brokers the same.",
};

pub(crate) static CONNECTIONS_MAX: Setting<Count> = Setting {
    name: "connections_max",
    placeholder: "N",
    kind: Count::within(1..=1_000_000),
    default: Default::Is("4096"),
    help: "How many connections may be open at a time, on the gRPC, Kafka and AMQP ports each. At the limit an \
           idle one is closed, or one of a host with over a quarter of them; otherwise the new one is refused.",
};

pub(crate) static CALLS_MAX: Setting<Count> = Setting {
    name: "calls_max",
    placeholder: "N",
    kind: Count::within(16..=10_000_000),
    default: Default::Is("16384"),
    help: "How many gRPC calls may be open at a time, all connections together; more are refused. The last \
           quarter is kept for connections with few calls.",
};

pub(crate) static STREAMS_PER_CONNECTION_MAX: Setting<Count> = Setting {
    name: "streams_per_connection_max",
    placeholder: "N",
    kind: Count::within(1..=100_000),
    default: Default::Is("1024"),
    help: "How many gRPC calls one connection may have open at a time.",
};

pub(crate) static CORES: Setting<Count> = Setting {
    name: "cores",
    placeholder: "N",
    kind: Count::within(1..=1024),
    default: Default::Computed {
        shown: "the CPUs available to the process",
        text: by_machine::cores,
    },
    help: "How many threads run connections and partitions.",
};

pub(crate) static SYNC_THREADS: Setting<Count> = Setting {
    name: "sync_threads",
    placeholder: "N",
    kind: Count::within(1..=256),
    default: Default::Number(LogDirectorySettings::SYNC_THREADS_DEFAULT as u64),
    help: "How many threads write and sync files: this many partitions can sync at the same time.",
};

pub(crate) static WORKERS: Setting<Count> = Setting {
    name: "workers",
    placeholder: "N",
    kind: Count::within(1..=256),
    default: Default::Computed {
        shown: "one for every two CPUs and every 2 GiB of memory",
        text: by_machine::workers,
    },
    help: "How many processes may run transforms and decode records. One more validates records, and one reads new schemas. They start on demand.",
};

pub(crate) static WORKER_MEMORY: Setting<Bytes> = Setting {
    name: "worker_memory",
    placeholder: "SIZE",
    kind: Bytes::within(BATCH_BYTES_LIMIT..=64 << 30),
    default: Default::Computed {
        shown: "256 MiB, less below 2 GiB of memory",
        text: || by_machine::budget(WorkerSettings::MEMORY_BYTES_DEFAULT),
    },
    help: "The memory of each worker process. A record or schema that needs more fails.",
};

pub(crate) static WORKER_RECORD_TIME: Setting<Interval> = Setting {
    name: "worker_record_time",
    placeholder: "DURATION",
    kind: Interval::within(Duration::from_millis(10)..=Duration::from_secs(5)),
    default: Default::Time(WorkerSettings::RECORD_TIME_DEFAULT),
    help: "The CPU time that a worker may spend on one record, and again for each whole MiB of it.",
};

pub(crate) static OPEN_SEGMENTS_MAX: Setting<Count> = Setting {
    name: "open_segments_max",
    placeholder: "N",
    kind: Count::within(16..=1_000_000),
    default: Default::Number(LogDirectorySettings::OPEN_SEGMENTS_DEFAULT as u64),
    help: "How many sealed segment files are kept open; each costs a file handle and a map. At most a quarter of the limit of open files.",
};
