//! The command line.

use std::path::PathBuf;

use clap::{Parser, ValueEnum};

use crate::floor::FloorServer;

/// Measures a broker against floors that do only the unavoidable work, in the same run.
///
/// The broker is the release binary `strand`, built by cargo unless it is named.
#[derive(Debug, Parser)]
#[command(name = "strandline-benches")]
pub(crate) struct Options {
    /// What to measure.
    #[arg(value_enum, required_unless_present = "serve")]
    pub(crate) targets: Vec<Target>,

    /// Print one JSON object instead of lines for people.
    #[arg(long)]
    pub(crate) json: bool,

    /// Print a table in Markdown instead.
    #[arg(long, conflicts_with = "json")]
    pub(crate) markdown: bool,

    /// Rounds of which the median is taken, behind one that is thrown away.
    #[arg(long, default_value_t = 7)]
    pub(crate) rounds: usize,

    /// Print where the servers spend their CPU time in each pass. Needs perf, which slows them a little.
    #[arg(long)]
    pub(crate) profile: bool,

    /// Batches per second for P5, half of what 64 partitions take if it is not given; and for P16, 5,000.
    #[arg(long)]
    pub(crate) rate: Option<f64>,

    /// Partitions of three replicas: for P12 1,000 if it is not given, for `rest` 10,000.
    #[arg(long)]
    pub(crate) partitions: Option<usize>,

    /// The broker's program.
    #[arg(long, value_name = "PROGRAM", env = "STRAND_BIN")]
    pub(crate) broker: Option<PathBuf>,

    /// How much P15 has the broker delete, in GB.
    #[arg(long, default_value_t = 10.0)]
    pub(crate) gigabytes: f64,

    /// Another build of the broker, to be measured beside the first one where the target is `kafka`.
    #[arg(long, value_name = "PROGRAM")]
    pub(crate) before: Option<PathBuf>,

    /// Which Apache Kafka the target `kafka` measures.
    #[arg(long, value_name = "VERSION", default_value = "4.4.0")]
    pub(crate) kafka_version: String,

    /// Serve as a floor in a child process.
    #[arg(long, hide = true, requires = "data")]
    pub(crate) serve: Option<FloorServer>,

    /// Where a floor's server writes or reads.
    #[arg(long, hide = true)]
    pub(crate) data: Option<PathBuf>,
}

/// A target, or several.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Target {
    /// Broker CPU of bulk produce.
    P1,
    /// Throughput of bulk produce.
    P2,
    /// Instructions per batch, many records against one.
    P3,
    /// Durable produce, one partition.
    P4,
    /// Durable produce, 64 partitions at a fixed rate.
    P5,
    /// Idle acknowledge latency.
    P6,
    /// Three brokers, quorum fsync.
    P7,
    /// Broker CPU of catch-up fetch.
    P8,
    /// Resident memory at rest.
    P9,
    /// Start to first acknowledged record, and after `kill -9`.
    P10,
    /// The leader of three brokers is killed: until the next acknowledge.
    P11,
    /// The same total rate over 10 and 1,000 partitions of three replicas.
    P12,
    /// P13 and P14: the same loads on Apache Kafka. Needs Java and Maven.
    Kafka,
    /// Produce while segments are sealed, deleted and scrubbed.
    P15,
    /// Durable produce over 1,000 partitions, on a slow disk.
    P16,
    /// Reading 1,000 partitions.
    P17,
    /// 10,000 idle partitions of three replicas: memory, CPU, waking, elections, a start.
    Rest,
    /// The CPU time of a lone and of a bulk batch, hop by hop. Needs perf.
    Profile,
    /// The Rust client beside the bare API.
    Client,
    /// Consumer groups: commits, rebalances.
    Groups,
    /// A floor against itself: how far apart two equal things are measured on this machine now.
    Aa,
    /// The storage alone, in this process, against bare system calls.
    Micro,
    /// The floors alone, without a broker.
    Floors,
    /// All of these but `floors`, `kafka` and `profile`.
    All,
}

impl Target {
    /// The targets that this one stands for.
    pub(crate) fn each(self) -> Vec<Self> {
        if self != Self::All {
            return vec![self];
        }
        let all = Self::value_variants().iter().copied();
        all.filter(|target| {
            !matches!(
                target,
                Self::All | Self::Floors | Self::Kafka | Self::Profile
            )
        })
        .collect()
    }

    /// Whether a broker is measured.
    pub(crate) fn needs_broker(self) -> bool {
        !matches!(self, Self::Aa | Self::Micro | Self::Floors)
    }
}
