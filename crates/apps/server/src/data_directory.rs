//! The data directory's identity, lock and start counter.
//!
//! ```text
//! <data>/strandline        the identity: format, disk id, broker, start counter, cluster, replica, epoch
//! <data>/strandline.lock   locked by the running broker, holds its process id
//! <data>/closed            exists while the cluster is closed
//! <data>/loopback          exists after a start on loopback without `--insecure`
//! <data>/exposed           exists after any other start
//! <data>/damaged/<n>/      the files that the n-th offline repair has replaced, and its report
//! <data>/admin.sock        the admin socket of the running broker
//! <data>/…                 votes, logs, journals: replication's and segment-log's
//! ```
//! This module does not open logs and never modifies a foreign directory.

mod closed;
mod error;
mod identity;
mod lock;
mod loopback;
mod repair;
mod stored;

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::{Clock, DiskEpoch, DiskId};
use segment_log::disk::{Disk, RealDisk, read_small_file, remove_file_durably};
use segment_log::salvage::UNFINISHED_FILE;

pub(crate) use closed::{CLOSED_FILE, ClosedFile};
pub use error::DirectoryError;
pub(crate) use identity::{ClusterBinding, FORMAT as DIRECTORY_FORMAT};
use identity::{Epoch, Identity, IdentityDecodeError};
use lock::DirectoryLock;
pub use repair::{RepairDirectoryError, repair_directory};
pub(crate) use stored::StoredIdentity;

const IDENTITY_FILE: &str = "strandline";
const LOCK_FILE: &str = "strandline.lock";

/// A data directory, locked exclusively until dropped.
pub(crate) struct DataDirectory {
    path: PathBuf,
    disk: Arc<RealDisk>,
    stored: Arc<StoredIdentity>,
    closed: Arc<ClosedFile>,
    stopped_cleanly_before: bool,
    previous_start_registered: bool,
    // Declared last: the fields above must drop before another process can take the lock.
    _lock: DirectoryLock,
}

impl DataDirectory {
    /// Opens or creates the directory and durably increments the start counter. A failure leaves at most an unlocked
    /// lock file.
    pub(crate) fn open(
        path: &Path,
        broker: u32,
        clock: &dyn Clock,
    ) -> Result<Self, DirectoryError> {
        let io = |doing| DirectoryError::io(path, doing);
        let disk = Arc::new(RealDisk::new(path));
        disk.create_directory(Path::new(""))
            .map_err(io("create the directory"))?;
        refuse_foreign(path)?;
        let lock = DirectoryLock::take(path, LOCK_FILE)?;
        if disk
            .exists(Path::new(UNFINISHED_FILE))
            .map_err(io("list it"))?
        {
            let path = path.to_owned();
            return Err(DirectoryError::UnfinishedRepair { path });
        }
        let read = read_small_file(&*disk, Path::new(IDENTITY_FILE), identity::BYTES_MAX);
        let stored = read.map_err(io("read its identity file"))?;
        let stored = stored.map(|bytes| Identity::decode(&bytes)).transpose();
        let stored = stored.map_err(|unsound| match unsound {
            IdentityDecodeError::Newer { format } => DirectoryError::Newer {
                path: path.to_owned(),
                format,
                known: identity::FORMAT,
            },
            IdentityDecodeError::Damaged { reason } => DirectoryError::Damaged {
                file: path.join(IDENTITY_FILE),
                reason,
            },
        })?;
        if let Some(stored) = stored.as_ref().filter(|stored| stored.broker != broker) {
            return Err(DirectoryError::OtherBroker {
                path: path.to_owned(),
                stored: stored.broker,
                wanted: broker,
            });
        }
        let stopped_cleanly_before = stored.as_ref().is_none_or(|stored| stored.stopped_cleanly);
        let previous_start_registered = stored
            .as_ref()
            .is_some_and(|stored| stored.epoch.is_registered);
        let identity = stored.unwrap_or_else(|| Identity {
            disk: DiskId::from_bytes(*uuid::Uuid::new_v4().as_bytes()),
            broker,
            starts: 0,
            stopped_cleanly: true,
            created: clock.now(),
            bond: ClusterBinding::None,
            epoch: Epoch::NONE,
        });
        let closed = ClosedFile::open(disk.clone()).map_err(io("look for its file `closed`"))?;
        let stored = StoredIdentity::new(disk.clone(), Path::new(IDENTITY_FILE), identity);
        let (nonce, _) = uuid::Uuid::new_v4().as_u64_pair();
        stored.count_start(nonce).map_err(io("count this start"))?;
        Ok(Self {
            path: path.to_owned(),
            disk,
            stored: Arc::new(stored),
            closed: Arc::new(closed),
            stopped_cleanly_before,
            previous_start_registered,
            _lock: lock,
        })
    }

    pub(crate) fn disk(&self) -> Arc<dyn Disk> {
        self.disk.clone()
    }

    /// Random id, generated when the directory was created.
    pub(crate) fn disk_id(&self) -> DiskId {
        self.stored.read().disk
    }

    /// The directory's cluster membership.
    pub(crate) fn bond(&self) -> ClusterBinding {
        self.stored.bond()
    }

    pub(crate) fn stored(&self) -> &Arc<StoredIdentity> {
        &self.stored
    }

    /// Whether the directory has never belonged to a cluster, and so has served no client, even if starts have failed.
    pub(crate) fn is_new(&self) -> bool {
        self.bond() == ClusterBinding::None
    }

    pub(crate) fn closed_file(&self) -> &Arc<ClosedFile> {
        &self.closed
    }

    /// Durably creates or removes the `closed` file.
    pub(crate) fn record_closed(&self, is_closed: bool) -> Result<(), DirectoryError> {
        let io = DirectoryError::io(&self.path, "record whether the cluster is closed");
        self.closed.record(is_closed).map_err(io)
    }

    /// Durably records the cluster membership. Fails if the directory belongs to another cluster.
    pub(crate) fn join(&self, bond: ClusterBinding) -> Result<(), DirectoryError> {
        if let (Some(stored), Some(wanted)) = (self.bond().cluster(), bond.cluster())
            && stored != wanted
        {
            return Err(DirectoryError::OtherCluster {
                path: self.path.clone(),
                stored,
                wanted,
            });
        }
        self.stored
            .bind(bond)
            .map_err(DirectoryError::io(&self.path, "record its cluster"))
    }

    /// Number of starts on this directory, including this one.
    pub(crate) fn start_counter(&self) -> u64 {
        self.stored.read().starts
    }

    /// The epoch that this start registers with the cluster.
    pub(crate) fn epoch(&self) -> DiskEpoch {
        self.stored.read().epoch.presented
    }

    /// Whether the previous process recorded its registration.
    pub(crate) fn previous_start_registered(&self) -> bool {
        self.previous_start_registered
    }

    /// Whether any earlier process recorded its registration.
    pub(crate) fn was_ever_registered(&self) -> bool {
        self.epoch().number > 1
    }

    /// Whether the previous process recorded a clean shutdown.
    pub(crate) fn stopped_cleanly_before(&self) -> bool {
        self.stopped_cleanly_before
    }

    /// Durably records a clean shutdown and releases the lock. On failure the next start treats the shutdown as
    /// unclean, which loses no data.
    pub(crate) fn close(self) -> Result<(), DirectoryError> {
        self.closed.release();
        self.stored
            .record_clean_shutdown()
            .map_err(DirectoryError::io(&self.path, "record the clean shutdown"))
    }

    /// Releases the directory after a refused start that has opened no log. Removes an identity that this start has
    /// created, and otherwise restores how the previous process stopped. Failures are harmless.
    pub(crate) fn abandon(self) {
        // Without its identity, a directory with the `closed` file would count as foreign.
        if self.start_counter() == 1 && !self.closed.exists() {
            let _ = remove_file_durably(&*self.disk, Path::new(IDENTITY_FILE));
        } else if self.stopped_cleanly_before {
            let _ = self.close();
        }
    }
}

/// Rejects a non-empty directory without an identity file. Ignores `lost+found` and the leftovers of a killed first
/// start.
fn refuse_foreign(path: &Path) -> Result<(), DirectoryError> {
    let io = |doing| DirectoryError::io(path, doing);
    let mut strangers = Vec::new();
    for entry in fs::read_dir(path).map_err(io("list it"))? {
        let name = entry.map_err(io("list it"))?.file_name();
        let name = name.to_string_lossy().into_owned();
        match name.as_str() {
            IDENTITY_FILE => return Ok(()),
            "lost+found" | LOCK_FILE | "strandline.tmp" => {}
            loopback::LOOPBACK_FILE | loopback::EXPOSED_FILE => {}
            _ => strangers.push(name),
        }
    }
    let has = |name: &str| strangers.iter().any(|found| found == name);
    if has("noted-ends") && has("votes") || has(UNFINISHED_FILE) {
        return Err(DirectoryError::Damaged {
            file: path.join(IDENTITY_FILE),
            reason: "the file is missing".to_owned(),
        });
    }
    // Report the smallest name, so that the error is deterministic.
    match strangers.into_iter().min() {
        None => Ok(()),
        Some(found) => Err(DirectoryError::Foreign {
            path: path.to_owned(),
            found,
        }),
    }
}

fn is_no_space(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded
    )
}

#[cfg(test)]
mod tests;
