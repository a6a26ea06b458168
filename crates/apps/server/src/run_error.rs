//! Fatal broker errors and their exit codes.

use std::sync::Arc;

use broker::{ChangeError, StartError};
use peers::FormError;
use replication::OpenReplicationError;
use segment_log::{OpenError, SyncFailed};
use thiserror::Error;
use tls::TlsError;

use crate::admin_socket::AdminSocketError;
use crate::data_directory::DirectoryError;
use crate::listen::BindError;
use crate::membership::MembershipError;
use crate::security::{ExposureError, JwtKeyFileError};
use crate::settings::SettingsError;

/// Why a broker did not start, or did not stop cleanly.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum RunError {
    #[error(transparent)]
    Settings(#[from] SettingsError),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    JwtKeys(#[from] JwtKeyFileError),
    #[error(transparent)]
    Exposure(#[from] ExposureError),
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error(transparent)]
    Membership(#[from] MembershipError),
    /// The cluster membership cannot be stored.
    #[error(transparent)]
    Form(#[from] FormError),
    /// The cluster has permanently rejected the broker.
    #[error("the cluster does not take this broker: {0}")]
    Rejected(Arc<StartError>),
    #[error(transparent)]
    Bind(#[from] BindError),
    #[error(transparent)]
    AdminSocket(#[from] AdminSocketError),
    #[error(transparent)]
    Logs(#[from] OpenError),
    /// The Raft groups cannot be opened.
    #[error(transparent)]
    Replication(#[from] OpenReplicationError),
    #[error(transparent)]
    Start(#[from] StartError),
    /// A log could not be synced on close.
    #[error("a log was not closed cleanly: {0}")]
    NotSynced(#[from] SyncFailed),
    /// The metrics recorder cannot be installed.
    #[error("metrics cannot be gathered: {0}")]
    Metrics(String),
    /// The descriptors for gRPC reflection are invalid.
    #[error("the API's descriptors are broken: {0}")]
    Descriptors(tonic_reflection::server::Error),
    /// A server task exited unexpectedly.
    #[error("a server task exited: {reason}; this is a bug, see the log above")]
    Ended { reason: String },
    /// The operating system refused a thread, a signal handler or an event queue.
    #[error("the process cannot be set up: {0}")]
    Process(#[from] std::io::Error),
}

const FAILED: u8 = 1;
const USAGE: u8 = 2;
const NO_SPACE: u8 = 6;
const DIRECTORY_UNUSABLE: u8 = 7;

impl RunError {
    /// The exit code of the process: 1 failed, 2 usage, 6 no space or over a limit, 7 data directory unusable.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Settings(_)
            | Self::Tls(_)
            | Self::JwtKeys(_)
            | Self::Exposure(_)
            | Self::Membership(_) => USAGE,
            Self::Directory(error) if error.is_no_space() => NO_SPACE,
            Self::Directory(_) | Self::Logs(_) => DIRECTORY_UNUSABLE,
            Self::Replication(OpenReplicationError::Settings(_)) => FAILED,
            Self::Replication(_) => DIRECTORY_UNUSABLE,
            Self::Start(error) => start_exit_code(error),
            Self::Rejected(error) => start_exit_code(error),
            Self::Form(_) => DIRECTORY_UNUSABLE,
            Self::Bind(_)
            | Self::AdminSocket(_)
            | Self::NotSynced(_)
            | Self::Metrics(_)
            | Self::Descriptors(_)
            | Self::Ended { .. }
            | Self::Process(_) => FAILED,
        }
    }
}

fn start_exit_code(error: &StartError) -> u8 {
    match error {
        StartError::Metadata { .. }
        | StartError::MetadataLost { .. }
        | StartError::OtherReplica { .. }
        | StartError::Directory { .. } => DIRECTORY_UNUSABLE,
        StartError::OtherCluster { .. } => USAGE,
        StartError::Form(error) | StartError::Register(error) => match error {
            ChangeError::NoSpace { .. } => NO_SPACE,
            _ => FAILED,
        },
    }
}
