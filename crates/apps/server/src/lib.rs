//! The broker process: settings, data directory, listeners, telemetry, health, shutdown.
//!
//! This crate wires the others together and alone reads flags, the environment and the config file. Request semantics
//! belong to `broker`, protocols to `grpc-api`, `kafka-listener` and `amqp-listener`, and connections to `ports`. A release
//! build does not optimise this crate for speed, so no batch may pass through it.

mod admin_socket;
mod advertised;
mod amqp;
mod args;
mod background;
mod cluster;
mod console;
mod data_directory;
mod health;
mod http;
mod http_get;
mod kafka;
mod listen;
mod logging;
mod machine;
mod management;
mod membership;
mod metrics;
mod open_files;
mod process;
mod registry;
mod run;
mod run_error;
mod security;
mod settings;
mod signals;
mod storage;
mod version;
mod wiring;

pub use admin_socket::AdminSocketError;
pub use args::BrokerArgs;
pub use data_directory::{DirectoryError, RepairDirectoryError, repair_directory};
pub use http_get::HttpGet;
pub use listen::BindError;
pub use membership::MembershipError;
pub use open_files::raise_open_files_limit;
pub use process::{ReadyBroker, serve};
pub use run::run;
pub use run_error::RunError;
pub use salvage::{OfflineRepairError, RepairReport, RepairVerdict};
pub use security::{ExposureError, JwtKeyFileError};
pub use settings::{
    JwtProvider, ListenAddress, LogFormat, ServerSecurity, SettingSource, Settings, SettingsError,
    default_admin_socket,
};
pub use version::version_and_formats;
pub use workers::{WORKER_COMMAND, serve as serve_as_worker};
