//! Settled files: the compacted records of a partition, which the cleaner has moved out of its Raft log.
//!
//! ```text
//! offsets   log start ── settled: gaps, no log indexes ──▶ settled end ── segments: dense ──▶ log end
//! ```
//! Settled files hold only records that Raft has committed, and none of an open or aborted transaction. A file never
//! changes: a [`SettledWriter`] replaces adjacent files with a new one, and commits only by replacing the manifest,
//! which lists the files. This module does not decide which records stay.

mod copy;
pub(crate) mod file;
pub(crate) mod manifest;
mod read;
mod writer;

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::{Offset, Term};
use parking_lot::Mutex;

pub use copy::{SettledCopy, SettledPart, WantedPart};
pub use manifest::SettledEntry;
pub use writer::{SettleError, SettledWriter};

use crate::directory::DirectoryContext;
use crate::disk::DirectoryEntry;
use crate::space::CleanedFile;
use manifest::{MANIFEST_FILE, SettledManifest, file_id, file_name};

/// The settled files of one log.
pub struct SettledFiles {
    shared: Arc<DirectoryContext>,
    path: PathBuf,
    /// Whether the log still owns its directory. Locked while files in it are created, replaced or deleted, and always
    /// before `state`.
    is_open: Mutex<bool>,
    state: Mutex<SettledState>,
}

/// An exclusive end offset at a batch boundary, with a term that lies between the terms of the batches on either side.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SettledEnd {
    pub offset: Offset,
    pub term: Term,
}

#[derive(Default)]
struct SettledState {
    manifest: Arc<SettledManifest>,
    next_id: u64,
    /// The end up to which the log's snapshot relies on the files. The manifest ends below it only if it was lost.
    required: Option<SettledEnd>,
    /// Files below this id that the manifest does not list may belong to a lost manifest. They are kept until the
    /// manifest reaches `required`.
    unnamed_below: u64,
    damaged: BTreeSet<u64>,
    /// Whether there may be files that the manifest does not name.
    has_leftovers: bool,
    has_writer: bool,
    /// The offsets that an interrupted copy has not copied yet.
    uncopied: Range<Offset>,
}

impl SettledState {
    fn lacking(&self) -> Option<SettledEnd> {
        self.required.filter(|it| it.offset > self.manifest.end())
    }

    fn end(&self) -> Offset {
        self.lacking().map_or(self.manifest.end(), |it| it.offset)
    }
}

/// Whether a file in a log's directory is the manifest or a settled file.
pub(crate) fn is_settled_name(name: &str) -> bool {
    name == MANIFEST_FILE || file_id(name).is_some()
}

impl SettledFiles {
    /// An empty set, for a log directory without settled files.
    pub(crate) fn empty(shared: &Arc<DirectoryContext>, path: &Path) -> Arc<Self> {
        Arc::new(Self {
            shared: shared.clone(),
            path: path.to_owned(),
            is_open: Mutex::new(true),
            state: Mutex::default(),
        })
    }

    /// Reads the manifest. A lost manifest counts as empty, and [`SettledFiles::require`] later shows whether the loss
    /// matters. Fails only if a later attempt may succeed.
    pub(crate) fn open(
        shared: &Arc<DirectoryContext>,
        path: &Path,
        listed: &[DirectoryEntry],
    ) -> io::Result<Arc<Self>> {
        let found = listed
            .iter()
            .filter_map(|it| Some((file_id(&it.name)?, it.length)));
        let found: BTreeSet<_> = found.collect();
        let stored = SettledManifest::read(&*shared.disk, path)?.and_then(|stored| {
            let file = path.join(MANIFEST_FILE);
            stored
                .inspect_err(|reason| log_damage(&file, 0, reason))
                .ok()
        });
        let manifest = stored.unwrap_or_default();
        let named: BTreeSet<_> = manifest.files.iter().map(|it| (it.id, it.bytes)).collect();
        let damaged: BTreeSet<_> = named.difference(&found).map(|(id, _)| *id).collect();
        for id in &damaged {
            log_damage(
                &path.join(file_name(*id)),
                0,
                "it is missing or has another length",
            );
        }
        let next_id = named
            .union(&found)
            .last()
            .map_or(0, |(id, _)| id.saturating_add(1));
        shared
            .budget
            .keep_for_cleaner(path, CleanedFile::Settled, manifest.largest_bytes());
        let files = Self::empty(shared, path);
        *files.state.lock() = SettledState {
            manifest: Arc::new(manifest),
            next_id,
            unnamed_below: next_id,
            damaged,
            has_leftovers: !found.is_subset(&named),
            ..SettledState::default()
        };
        Ok(files)
    }

    /// Waits for the change in progress, and makes all later changes fail.
    pub(crate) fn close(&self) {
        *self.is_open.lock() = false;
    }

    /// Declares how far the log's snapshot relies on the files. If they end below `end`, that counts as damage.
    pub fn require(&self, end: SettledEnd) {
        let mut state = self.state.lock();
        state.required = Some(end);
        if state.lacking().is_some() {
            log_damage(&self.path.join(MANIFEST_FILE), 0, &read::lacks(&state));
        }
    }

    /// The offsets that are read from settled files instead of segments.
    pub fn offsets(&self) -> Range<Offset> {
        let state = self.state.lock();
        state.manifest.start..state.end()
    }

    /// Whether the manifest accounts for all offsets below `end`.
    pub fn reaches(&self, end: Offset) -> bool {
        self.manifest().end() >= end
    }

    /// The settled files in offset order. Each begins where the previous one ends.
    pub fn entries(&self) -> Vec<SettledEntry> {
        self.manifest().files.clone()
    }

    /// A damaged file or lost manifest that needs a [`SettledCopy`], if any, relative to the data directory.
    pub fn damaged_file(&self) -> Option<PathBuf> {
        let state = self.state.lock();
        match state.lacking() {
            Some(_) => Some(self.path.join(MANIFEST_FILE)),
            None => state.damaged.first().map(|id| self.file_path(*id)),
        }
    }

    /// Whether a writer exists, or an earlier one has left files that [`SettledWriter::trim`] must delete.
    pub fn is_untidy(&self) -> bool {
        let state = self.state.lock();
        state.has_leftovers || state.has_writer
    }

    /// The log's directory, relative to the data directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    fn manifest(&self) -> Arc<SettledManifest> {
        self.state.lock().manifest.clone()
    }

    fn file_path(&self, id: u64) -> PathBuf {
        self.path.join(file_name(id))
    }
}

fn log_damage(file: &Path, byte: u64, reason: &str) {
    tracing::error!(file = %file.display(), byte, reason, "a settled file is damaged");
}
