//! The offline repair of a data directory: takes its lock, and rebuilds a lost identity file from the metadata.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::{BrokerId, Clock, SystemClock};
use salvage::{DiskOwner, OfflineRepairError, RepairPlan, RepairReport, interrupted_repair};
use segment_log::disk::{Disk, RealDisk, read_small_file};
use thiserror::Error;

use super::identity::{self, ClusterBinding, Epoch, Identity, IdentityDecodeError};
use super::lock::DirectoryLock;
use super::{CLOSED_FILE, DirectoryError, IDENTITY_FILE, LOCK_FILE, refuse_foreign};

/// Why [`repair_directory`] fails.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum RepairDirectoryError {
    #[error("{} is not a broker's data directory; name one with --data", path.display())]
    NotFound { path: PathBuf },
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error(transparent)]
    Repair(#[from] OfflineRepairError),
}

/// Verifies the directory of a stopped broker, and repairs it unless `is_dry_run`. Blocks.
pub fn repair_directory(
    path: &Path,
    is_dry_run: bool,
) -> Result<RepairReport, RepairDirectoryError> {
    let has_lost_identity = matches!(refuse_foreign(path), Err(DirectoryError::Damaged { .. }));
    if !has_lost_identity && !path.join(IDENTITY_FILE).exists() {
        let path = path.to_owned();
        return Err(RepairDirectoryError::NotFound { path });
    }
    let _lock = DirectoryLock::take(path, LOCK_FILE)?;
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::new(path));
    if let Some(report) = interrupted_repair(&*disk, is_dry_run)? {
        return Ok(report);
    }
    let identity = read_identity(&*disk, path)?;
    let owner = identity.as_ref().ok().and_then(owner_in);
    let is_closed = path.join(CLOSED_FILE).exists();
    let mut plan = RepairPlan::read(disk, owner, is_closed)?;
    if let Err(reason) = identity {
        let rebuilt = identity_of(plan.owner()).encode();
        plan.replace(Path::new(IDENTITY_FILE), reason, rebuilt);
    }
    match is_dry_run {
        true => Ok(plan.report().clone()),
        false => Ok(plan.commit()?),
    }
}

/// The identity, or why it is lost.
fn read_identity(disk: &dyn Disk, path: &Path) -> Result<Result<Identity, String>, DirectoryError> {
    let bytes = match read_small_file(disk, Path::new(IDENTITY_FILE), identity::BYTES_MAX) {
        Ok(Some(bytes)) => bytes,
        Ok(None) => return Ok(Err("the file is missing".to_owned())),
        Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => {
            return Err(DirectoryError::io(path, "read its identity file")(error));
        }
        Err(error) => return Ok(Err(error.to_string())),
    };
    match Identity::decode(&bytes) {
        Ok(identity) => Ok(Ok(identity)),
        Err(IdentityDecodeError::Damaged { reason }) => Ok(Err(reason)),
        Err(IdentityDecodeError::Newer { format }) => Err(DirectoryError::Newer {
            path: path.to_owned(),
            format,
            known: identity::FORMAT,
        }),
    }
}

fn owner_in(identity: &Identity) -> Option<DiskOwner> {
    let ClusterBinding::Member {
        cluster,
        replica,
        initial_brokers,
    } = identity.bond
    else {
        return None;
    };
    Some(DiskOwner {
        cluster,
        broker: BrokerId::new(identity.broker),
        disk: identity.disk,
        replica,
        starts: identity.starts,
        epoch: identity.epoch.presented,
        began_alone: initial_brokers == Some(1),
    })
}

/// The identity of a standalone broker, as of its last registration.
fn identity_of(owner: DiskOwner) -> Identity {
    Identity {
        disk: owner.disk,
        broker: owner.broker.get(),
        starts: owner.starts,
        stopped_cleanly: false,
        created: SystemClock.now(),
        bond: ClusterBinding::Member {
            cluster: owner.cluster,
            replica: owner.replica,
            initial_brokers: Some(1),
        },
        epoch: Epoch {
            presented: owner.epoch,
            is_registered: true,
        },
    }
}
