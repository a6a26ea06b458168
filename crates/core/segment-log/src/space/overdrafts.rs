//! Overdrafts: the bytes that the highest priorities may write below their floors when another program has taken their
//! space. This module does no I/O.
//!
//! The ballast provides the space. An overdraft is renewed once its priority, or a lower one, has space again.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use model::SpacePriority::{self, Committing, Consuming, Freeing};

use super::ballast::KEPT_BYTES;

/// The overdraft of [`Committing`], for all logs together. It is small, because commits free no space.
const COMMITTING_BYTES: u64 = 64 << 10;
/// The overdraft of [`Consuming`], for all logs together. It leaves the space that is kept for checkpoints untouched.
const CONSUMING_BYTES: u64 = 512 << 10;
/// The overdraft of [`Freeing`], for each log. It is granted regardless of the free space that the filesystem reports.
const FREEING_BYTES: u64 = 128 << 10;

/// The bytes taken from each overdraft since it was last renewed.
#[derive(Debug, Default)]
pub(super) struct Overdrafts {
    committing: u64,
    consuming: u64,
    freeing: BTreeMap<PathBuf, u64>,
}

impl Overdrafts {
    /// Renews the overdrafts of this priority and the higher ones, after a write of this priority has fitted above its
    /// floor.
    pub(super) fn renew(&mut self, priority: SpacePriority) {
        if priority <= Committing {
            self.committing = 0;
        }
        if priority <= Consuming {
            self.consuming = 0;
        }
        if !self.freeing.is_empty() {
            self.freeing.clear();
        }
    }

    /// The remaining overdraft of a priority below [`Freeing`]. `cover` is the unclaimed space, including the ballast.
    pub(super) fn left(&self, priority: SpacePriority, cover: u64) -> u64 {
        let left = match priority {
            Committing => COMMITTING_BYTES - self.committing,
            Consuming => CONSUMING_BYTES - self.consuming,
            _ => 0,
        };
        left.min(cover.saturating_sub(KEPT_BYTES))
    }

    /// Takes `bytes` if that many are left. Returns whether it did.
    pub(super) fn take(
        &mut self,
        priority: SpacePriority,
        log: &Path,
        bytes: u64,
        cover: u64,
    ) -> bool {
        let left = self.left(priority, cover);
        let (taken, left) = match priority {
            Committing => (&mut self.committing, left),
            Consuming => (&mut self.consuming, left),
            Freeing => {
                let taken = self.freeing.entry(log.to_owned()).or_default();
                let left = FREEING_BYTES - *taken;
                (taken, left)
            }
            _ => return false,
        };
        if bytes <= left {
            *taken += bytes;
        }
        bytes <= left
    }

    pub(super) fn forget(&mut self, log: &Path) {
        self.freeing.remove(log);
    }
}
