//! The command line.

use std::path::PathBuf;

use clap::{Args, Parser, ValueEnum};

use crate::floor::FloorServer;

/// Measures a broker against floors: baselines that do only the unavoidable work, in the same run.
///
/// Builds the release binary `strand` with cargo unless --broker is given.
#[derive(Debug, Parser)]
#[command(name = "strandline-benches")]
pub(crate) struct Options {
    /// What to measure.
    #[arg(value_enum, required_unless_present = "serve")]
    pub(crate) targets: Vec<Target>,

    /// Print one JSON object instead of text.
    #[arg(long)]
    pub(crate) json: bool,

    /// Print a Markdown table instead of text.
    #[arg(long, conflicts_with = "json")]
    pub(crate) markdown: bool,

    /// Number of measured rounds; the median is reported. A warm-up round runs first. Default: 7; 3 beside a peer,
    /// and for `queue-cost`, `quiet-partitions` and most of `transforms`.
    #[arg(long)]
    pub(crate) rounds: Option<usize>,

    /// Print where the servers spend their CPU time in each pass. Needs perf, which slows them slightly.
    #[arg(long)]
    pub(crate) profile: bool,

    /// Path of the broker binary.
    #[arg(long, value_name = "PROGRAM", env = "STRAND_BIN")]
    pub(crate) broker: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) setup: Setup,

    /// Serve as a floor in a child process.
    #[arg(long, hide = true, requires = "data")]
    pub(crate) serve: Option<FloorServer>,

    /// Where a floor's server writes or reads.
    #[arg(long, hide = true)]
    pub(crate) data: Option<PathBuf>,
}

/// The options that the targets read. `main` sets the skipped ones.
#[derive(Args, Debug)]
pub(crate) struct Setup {
    /// The broker binary; empty if no target needs it.
    #[arg(skip)]
    pub(crate) broker: PathBuf,

    /// The number of measured rounds.
    #[arg(skip)]
    pub(crate) rounds: usize,

    /// The same for the targets with long rounds, which have a lower default.
    #[arg(skip)]
    pub(crate) long_rounds: usize,

    /// Batches per second for `durable-partitions` (default: half the maximum rate over 64 partitions),
    /// `slow-disk` (default: 5,000) and `console-load` (default: 2,000).
    #[arg(long)]
    pub(crate) rate: Option<f64>,

    /// Number of partitions, with three replicas each, for `many-partitions` (default: 1,000) and
    /// `hibernation` (default: 10,000).
    #[arg(long)]
    pub(crate) partitions: Option<usize>,

    /// Data that the broker deletes in `disturbed`, in GB.
    #[arg(long, default_value_t = 10.0)]
    pub(crate) gigabytes: f64,

    /// Another broker binary to compare with: one in `versus` and `transforms`, any number beside Apache Kafka or RabbitMQ 4.
    #[arg(long, value_name = "PROGRAM")]
    pub(crate) before: Vec<PathBuf>,

    /// Do not run Apache Kafka or RabbitMQ 4. They must still be installed.
    #[arg(long)]
    pub(crate) without_peer: bool,

    /// Skip the warm-up of `transactions`, `cleaner` and `streams`. This shows that they run; the figures are unfair to a JVM.
    #[arg(long)]
    pub(crate) without_warm_up: bool,

    /// Number of keys in `cleaner` (default: a million) and `cleaner-memory` (default: 100 million).
    #[arg(long)]
    pub(crate) keys: Option<usize>,

    /// In `keyed`, `keyed-cluster`, `tailing`, `transactions`, `transforms`, `rabbitmq`, `moving` and `limits`, run only the
    /// loads whose name contains one of these texts.
    #[arg(long, value_name = "TEXT")]
    pub(crate) only: Vec<String>,

    /// The version of Apache Kafka to compare with.
    #[arg(long, value_name = "VERSION", default_value = "4.4.0")]
    pub(crate) kafka_version: String,

    /// How long each pass of `queues` and `rabbitmq` publishes. Those of `transactions` take five times as long.
    #[arg(long, default_value_t = 1.0)]
    pub(crate) seconds: f64,

    /// How long `churn` runs its load.
    #[arg(long, default_value_t = 4)]
    pub(crate) minutes: u32,

    /// The counts and budgets of `limits`, in percent of their full size.
    #[arg(long, default_value_t = 100)]
    pub(crate) percent: usize,

    /// Number of messages in `deep-queue`.
    #[arg(long, default_value_t = 10_000_000)]
    pub(crate) messages: u64,

    /// Number of queues in `many-queues`.
    #[arg(long, default_value_t = 50_000)]
    pub(crate) queues: usize,

    /// Number of connections in `many-queues`.
    #[arg(long, default_value_t = 10_000)]
    pub(crate) connections: usize,

    /// How many of its 11 pages `console-lists` also requests after 20 s without a request. Each adds those 20 s.
    #[arg(long, default_value_t = 3)]
    pub(crate) cold_pages: usize,

    /// Run `console-lists` on three brokers.
    #[arg(long)]
    pub(crate) cluster: bool,
}

/// A target or a set of targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Target {
    /// Broker CPU of bulk produce.
    BulkCpu,
    /// Throughput of bulk produce.
    BulkThroughput,
    /// Instructions per batch, many records against one.
    Instructions,
    /// Durable produce, one partition.
    Durable,
    /// Durable produce, 64 partitions at a fixed rate.
    DurablePartitions,
    /// Idle acknowledge latency.
    IdleLatency,
    /// Three brokers, quorum fsync.
    Quorum,
    /// Broker CPU of catch-up fetch.
    CatchUp,
    /// Resident memory at rest.
    Memory,
    /// Start to first acknowledged record, and after `kill -9`.
    Start,
    /// Time from killing the leader of three brokers to the next acknowledgement.
    Failover,
    /// The same total rate over 10 and 1,000 partitions of three replicas.
    ManyPartitions,
    /// Large and small batches to one partition, beside Apache Kafka. Needs Java and Maven.
    OnePartition,
    /// A producer with keys over 100 and 1,000 partitions, beside Apache Kafka. Needs Java and Maven.
    Keyed,
    /// The same on three brokers.
    KeyedCluster,
    /// A Java consumer that follows 1,000 partitions, beside Apache Kafka. Needs a JDK and Maven.
    Tailing,
    /// Transactions and committed reads, beside Apache Kafka. Needs Java and Maven.
    Transactions,
    /// Speed of compaction, beside Apache Kafka, and its effect on a producer. Needs Java and Maven.
    Cleaner,
    /// Memory of compaction, per key and for 100 million keys.
    CleanerMemory,
    /// Speed of a transform, beside Kafka Streams and the `jaq` command. Needs Java and Maven.
    Streams,
    /// A transform's latency and failover, the effect of bad programs, and the cost of validation.
    Transforms,
    /// CPU of three brokers with 100 partitions that are written once a second.
    QuietPartitions,
    /// Request and reply, single workers, large and pipelined messages, beside RabbitMQ 4. Needs micromamba.
    Rabbitmq,
    /// Produce while segments are sealed, deleted and scrubbed.
    Disturbed,
    /// Durable produce over 1,000 partitions, on a slow disk.
    SlowDisk,
    /// Reading 1,000 partitions.
    SpreadReads,
    /// 10,000 idle partitions of three replicas: memory, CPU, wake-up, elections, restart.
    Hibernation,
    /// CPU time of a single and of a bulk batch, by stage. Needs perf.
    Profile,
    /// The Rust client against the bare gRPC API.
    Client,
    /// Consumer groups: commits, rebalances.
    Groups,
    /// Produce and fetch on a closed broker, over plaintext and TLS, against an open one.
    Tls,
    /// Three brokers with TLS between them, against three without.
    TlsPeers,
    /// New connections: plaintext, TLS, and logins by certificate and by password.
    Handshakes,
    /// Time of an uncached access check, and memory of 100,000 rules.
    AccessCheck,
    /// Catch-up fetch of a topic with queue commands in its log, against one without.
    QueueCost,
    /// One queue, against RabbitMQ, LavinMQ and NATS JetStream where they are installed.
    Queues,
    /// Ten million messages in one queue: memory, restarts, a new leader, a neighbour's latency.
    DeepQueue,
    /// 50,000 queues; 10,000 AMQP connections.
    ManyQueues,
    /// Importing messages from RabbitMQ 4, and listing 10,000 queues over the management API.
    Moving,
    /// Topics, groups, queues and producers that come and go on three brokers; memory after a drain.
    Churn,
    /// Peak memory at the limits of a broker with 1 GiB; CPU time of ten times the topics, groups, ids and schemas.
    Limits,
    /// The console's pages with 10,000 topics and 10,000 groups.
    ConsoleLists,
    /// Produce latency beside the console's live readers, idle tabs and searches.
    ConsoleLoad,
    /// Bulk, pipelined, durable and single batches, against the build that --before names.
    Versus,
    /// A floor against itself, to show this machine's current noise.
    Noise,
    /// The storage alone, in this process, against bare system calls.
    Storage,
    /// The floors alone, without a broker.
    Floors,
    /// All targets except `floors`, `profile`, `versus`, `cleaner-memory`, and those that need Apache Kafka or RabbitMQ.
    All,
}

impl Target {
    /// Expands `All` into its targets.
    pub(crate) fn each(self) -> Vec<Self> {
        if self != Self::All {
            return vec![self];
        }
        let all = Self::value_variants().iter().copied();
        all.filter(|target| {
            !matches!(
                target,
                Self::All
                    | Self::Floors
                    | Self::OnePartition
                    | Self::Keyed
                    | Self::KeyedCluster
                    | Self::Tailing
                    | Self::Transactions
                    | Self::Cleaner
                    | Self::CleanerMemory
                    | Self::Streams
                    | Self::Rabbitmq
                    | Self::Moving
                    | Self::Profile
                    | Self::Versus
            )
        })
        .collect()
    }

    pub(crate) fn needs_broker(self) -> bool {
        !matches!(self, Self::Noise | Self::Storage | Self::Floors)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_of_the_targets_are_parsed_with_the_others() {
        let options = Options::parse_from(["benches", "keyed", "--rounds=2", "--only=100"]);
        assert_eq!(options.rounds, Some(2));
        assert_eq!(options.setup.only, ["100"]);
    }
}
