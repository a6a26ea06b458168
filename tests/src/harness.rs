//! Runs `strand` as a broker (free loopback ports, its own data directory) or as a command with a timeout. The harness
//! always ends the processes it starts, by process id.

mod api;
mod ballast;
mod binary;
mod broker;
mod change;
mod cluster;
mod flood;
mod http;
pub mod kafka;
mod log_files;
mod login;
mod loop_disk;
mod machine;
mod network;
mod ports;
mod ran;
mod running;
mod secret_files;
mod secured;
mod segments;
mod tampered_syncs;
mod wait;
mod witness;

pub use api::{Api, ExtraHeaders, batch_of};
pub use ballast::Ballast;
pub use binary::strand_binary;
pub use broker::{Broker, Ended, Plan};
pub use cluster::{Cluster, Place};
pub use flood::Flood;
pub use http::{HttpAnswer, get, get_as};
pub use log_files::{LogFile, log_files};
pub use login::{Connection, Login};
pub use loop_disk::LoopDisk;
pub use machine::{SmallFileSystem, command_exists, is_root};
pub use network::Network;
pub use ports::free_port;
pub use ran::{Ran, run, strand};
pub use running::{Running, TIMEOUT};
pub use secret_files::{SecretFiles, new_cluster_key};
pub use secured::SecuredBroker;
pub use segments::{bytes_on_disk, data_files, segment_files};
pub use tampered_syncs::TamperedSyncs;
pub use wait::{eventually, skip};
