//! State shared by all handles of a simulated disk: the tree, injected faults and the current epoch.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use rustix::io::Errno;

use super::names::DirectoryTree;
use super::rng::DiskRng;

pub(super) struct SimulatedDiskState {
    pub(super) names: DirectoryTree,
    pub(super) chance: DiskRng,
    /// Incremented by every crash and kill; handles of earlier epochs fail.
    pub(super) epoch: u64,
    /// Incremented by every crash, but not by a kill. It identifies the simulated page cache.
    pub(super) boot: u64,
    /// Mutating operations so far, failed ones included.
    pub(super) operations: u64,
    pub(super) capacity: Option<u64>,
    pub(super) hides_free_bytes: bool,
    /// Suffixes of paths whose next sync fails.
    pub(super) failing_syncs: Vec<String>,
    pub(super) sync_delay: Duration,
    /// Mutating operations left until the one that fails.
    pub(super) operations_left: Option<u64>,
    /// The upcoming calls that fail with `EMFILE`.
    pub(super) without_handle: Range<u64>,
    /// Whether the operation chosen as the crash point has started.
    pub(super) is_dying: bool,
}

impl SimulatedDiskState {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            names: DirectoryTree::new(),
            chance: DiskRng::new(seed),
            epoch: 0,
            boot: 0,
            operations: 0,
            capacity: None,
            hides_free_bytes: false,
            failing_syncs: Vec::new(),
            sync_delay: Duration::ZERO,
            operations_left: None,
            without_handle: 0..0,
            is_dying: false,
        }
    }

    /// Fails with `EMFILE` if that fault is due.
    pub(super) fn take_handle(&mut self) -> io::Result<()> {
        let Range { start, end } = self.without_handle;
        self.without_handle = start.saturating_sub(1)..end.saturating_sub(1);
        match start == 0 && end > 0 {
            true => Err(Errno::MFILE.into()),
            false => Ok(()),
        }
    }

    /// Fails with `EIO` for a handle of an earlier epoch, and for any call after the crash point.
    pub(super) fn check_alive(&self, epoch: u64) -> io::Result<()> {
        if epoch == self.epoch && !self.is_dying {
            Ok(())
        } else {
            Err(Errno::IO.into())
        }
    }

    /// Counts and runs one mutating operation. The operation at the crash point fails but may still take effect, like a
    /// call interrupted by a power cut.
    pub(super) fn mutate<T>(
        &mut self,
        epoch: u64,
        act: impl FnOnce(&mut Self) -> io::Result<T>,
    ) -> io::Result<T> {
        self.check_alive(epoch)?;
        self.operations += 1;
        let is_last = match &mut self.operations_left {
            Some(left) => {
                *left = left.saturating_sub(1);
                *left == 0
            }
            None => false,
        };
        if !is_last {
            return act(self);
        }
        self.is_dying = true;
        if self.chance.coin() {
            // The caller must not learn whether the operation took effect.
            let _ = act(self);
        }
        Err(Errno::IO.into())
    }

    /// Consumes the injected sync failure for this path, if any.
    pub(super) fn take_failing_sync(&mut self, path: &Path) -> bool {
        let path = path.to_string_lossy();
        let found = self
            .failing_syncs
            .iter()
            .position(|suffix| path.ends_with(suffix.as_str()));
        found.map(|at| self.failing_syncs.remove(at)).is_some()
    }

    /// Bytes that may still be written, where the disk has a limit.
    pub(super) fn free_bytes(&self) -> Option<u64> {
        let capacity = self.capacity?;
        Some(capacity.saturating_sub(self.names.used_bytes()))
    }

    /// Starts the next epoch: invalidates old handles and clears the faults aimed at the old process.
    pub(super) fn reboot(&mut self) -> u64 {
        self.epoch += 1;
        self.is_dying = false;
        self.operations_left = None;
        self.without_handle = 0..0;
        self.failing_syncs.clear();
        self.epoch
    }
}
