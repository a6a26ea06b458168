//! The identity file and its in-memory copy.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::DiskEpoch;
use parking_lot::Mutex;
use segment_log::disk::{Disk, replace_file_durably, with_start_ballast};

use super::identity::{ClusterBinding, Epoch, Identity};

/// An identity whose in-memory copy changes only after the change is durable.
pub(crate) struct StoredIdentity {
    disk: Arc<dyn Disk>,
    file: PathBuf,
    identity: Mutex<Identity>,
}

impl StoredIdentity {
    pub(super) fn new(disk: Arc<dyn Disk>, file: &Path, identity: Identity) -> Self {
        Self {
            disk,
            file: file.to_owned(),
            identity: Mutex::new(identity),
        }
    }

    pub(super) fn read(&self) -> Identity {
        self.identity.lock().clone()
    }

    /// Records a start. Begins a new epoch with the random `nonce` if the cluster has registered the previous one.
    pub(super) fn count_start(&self, nonce: u64) -> io::Result<()> {
        self.change_with_ballast(|identity| {
            identity.starts += 1;
            identity.stopped_cleanly = false;
            if identity.epoch.is_registered {
                let number = identity.epoch.presented.number + 1;
                identity.epoch = Epoch {
                    presented: DiskEpoch { number, nonce },
                    is_registered: false,
                };
            }
        })
    }

    /// Durably records that the cluster has registered the presented epoch. Does nothing after a clean shutdown, when
    /// another process may own the directory. Blocks.
    ///
    /// # Errors
    /// After an I/O error the next start may present this epoch again.
    pub(crate) fn record_registered(&self) -> io::Result<()> {
        self.change(|identity| identity.epoch.is_registered |= !identity.stopped_cleanly)
    }

    pub(super) fn record_clean_shutdown(&self) -> io::Result<()> {
        self.change_with_ballast(|identity| identity.stopped_cleanly = true)
    }

    pub(crate) fn bond(&self) -> ClusterBinding {
        self.identity.lock().bond
    }

    /// Durably records the cluster membership. Blocks.
    ///
    /// # Errors
    /// After an I/O error the file holds either the old or the new membership.
    pub(crate) fn bind(&self, bond: ClusterBinding) -> io::Result<()> {
        self.change(|identity| identity.bond = bond)
    }

    /// Also succeeds on a full disk. The logs must be closed.
    fn change_with_ballast(&self, change: impl Fn(&mut Identity)) -> io::Result<()> {
        with_start_ballast(&*self.disk, || self.change(&change))
    }

    fn change(&self, change: impl FnOnce(&mut Identity)) -> io::Result<()> {
        let mut identity = self.identity.lock();
        let mut changed = identity.clone();
        change(&mut changed);
        if changed != *identity {
            replace_file_durably(&*self.disk, &self.file, &changed.encode())?;
            *identity = changed;
        }
        Ok(())
    }
}
