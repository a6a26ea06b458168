//! Runs `strand` as a broker (free loopback ports, its own data directory) or as a command with a timeout. The harness
//! always ends the processes it starts, by process id.

mod amqp;
mod api;
mod ballast;
mod binary;
mod broker;
mod change;
mod cluster;
mod cluster_metrics;
mod flood;
mod http;
mod jumping_clock;
pub mod kafka;
mod log_files;
mod login;
mod loop_disk;
mod machine;
mod network;
mod ports;
mod queues;
mod ran;
mod running;
mod secret_files;
mod secured;
mod segments;
mod tampered_syncs;
mod turn;
mod wait;
mod witness;

pub use amqp::{AmqpClient, AmqpDelivery};
pub use api::{Api, ExtraHeaders, batch_of, batch_of_records};
pub use ballast::Ballast;
pub use binary::{example_binary, runs_shipped_binary, strand_binary};
pub use broker::{Broker, Ended, Plan};
pub use cluster::{Cluster, Location};
pub use flood::Flood;
pub use http::{HttpAnswer, get, get_as};
pub use jumping_clock::JumpingClock;
pub use log_files::{LogFile, log_files};
pub use login::{Connection, Login};
pub use loop_disk::LoopDisk;
pub use machine::{SmallFileSystem, command_exists, is_root};
pub use network::Network;
pub use ports::free_port;
pub use queues::{QUEUE_LOGS, QueueCalls, numbered, partition_of, values_of};
pub use ran::{Ran, run, strand, strand_under, words};
pub use running::{Running, TIMEOUT, lines_of};
pub use secret_files::{SecretFiles, new_cluster_key};
pub use secured::SecuredBroker;
pub use segments::{bytes_on_disk, data_files, segment_files};
pub use tampered_syncs::TamperedSyncs;
pub use turn::Turn;
pub use wait::{eventually, skip, skip_optional};

/// How often a test injects its fault: `STRAND_FAULT_CYCLES`, or once.
pub fn fault_cycles() -> u32 {
    number_from_environment("STRAND_FAULT_CYCLES", 1)
}

/// The value of an environment variable, or `default` if it is not set.
pub fn number_from_environment(name: &str, default: u32) -> u32 {
    match std::env::var(name) {
        Ok(text) => text
            .parse()
            .unwrap_or_else(|_| panic!("{name} is no number")),
        Err(_) => default,
    }
}
