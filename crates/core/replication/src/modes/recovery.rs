//! Recovery of a replica that must not vote or acknowledge yet.
//!
//! [`repair`] restores a damaged log, and [`doubt`] restores a log that may have lost acknowledged entries in a power
//! cut. They share requests and task handling, but not rules: each has its own proof of what it may truncate or copy.

pub(crate) mod doubt;
mod recovery_task;
pub(crate) mod repair;
pub(crate) mod settled;

use std::path::PathBuf;
use std::time::Duration;

use model::GroupId;
use segment_log::LogSettings;
use tokio::runtime::Handle;

use self::repair::client::{OtherReplicas, RecoveryClient};
use crate::group::GroupContext;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The replica that a repair or readmission task recovers, and the replicas it may copy from.
pub(crate) struct RecoveringReplica {
    pub(crate) context: GroupContext,
    pub(crate) home: Handle,
    pub(crate) group: GroupId,
    pub(crate) path: PathBuf,
    /// The group's key in the vote journal.
    pub(crate) key: Vec<u8>,
    pub(crate) settings: LogSettings,
    pub(crate) others: OtherReplicas,
}

impl RecoveringReplica {
    fn others(&self) -> RecoveryClient {
        RecoveryClient {
            peers: self.context.peers.clone(),
            group: self.group,
            replicas: self.others.clone(),
        }
    }
}
