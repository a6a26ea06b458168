//! The append journal's files. The last one is written to; the others are freed, oldest first.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, ErrorKind, IoSlice};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use model::FilePosition;

use super::coverage::JournalPosition;
use super::frame::{FrameTag, FrameWriter};
use crate::disk::{Disk, DiskFile, durable};
use crate::error::is_transient;
use crate::log::LogInner;
use crate::space::SpaceBudget;

const PREFIX: &str = "appends.";
/// The most files at a time. At this limit, if freeing is slower than filling, logs sync their own files.
const FILES_MAX: usize = 3;
/// Bytes of zeros preallocated after the frames, so that a sync need not update the file size.
const AHEAD_BYTES: u64 = 1 << 20;

/// Describes a journal file for replay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoredJournal {
    pub(crate) path: PathBuf,
    /// The run of the data directory that wrote the file.
    pub(super) run: u64,
    /// The number of frames in the earlier files of that run.
    pub(super) frames_before: u64,
    /// End position of the valid frames of an open file; `None` for a file left by a crash.
    pub(super) end: Option<u64>,
}

impl StoredJournal {
    pub(super) fn at(&self, byte: u64) -> JournalPosition {
        JournalPosition {
            run: self.run,
            frames_before: self.frames_before,
            byte,
        }
    }

    /// `frames_before` of the next file. A file whose first frame failed counts as one frame, to keep names unique.
    pub(super) fn next_number(&self, frames: u64) -> u64 {
        self.frames_before.saturating_add(frames.max(1))
    }
}

/// The logs that have records in a file.
pub(super) type LogsOfFile = BTreeMap<PathBuf, Weak<LogInner>>;

struct JournalFile {
    stored: StoredJournal,
    file: Arc<dyn DiskFile>,
    tag: FrameTag,
    end: u64,
    frames: u64,
    logs: LogsOfFile,
    /// Set by a failed write or sync; the file takes no further frames.
    has_failed: bool,
}

#[derive(Default)]
pub(super) struct JournalFiles {
    run: u64,
    list: VecDeque<JournalFile>,
    /// The number of files that were deleted and removed from `list`.
    freed: u64,
    frame: FrameWriter,
    pub(super) is_stopped: bool,
    /// No position below this may be recorded as covered: its file is being deleted.
    pub(super) freed_below: Option<JournalPosition>,
}

impl JournalFiles {
    pub(super) fn of_run(run: u64) -> Self {
        Self {
            run,
            ..Self::default()
        }
    }

    /// Starts a new file if none accepts batches. Returns whether older files are ready to be freed.
    pub(super) fn begin_if_full(&mut self, disk: &dyn Disk, file_bytes: u64) -> io::Result<bool> {
        match self.list.back() {
            Some(last) if last.has_failed => {
                return Err(io::Error::other("a sync of the append journal has failed"));
            }
            Some(last) if last.end < file_bytes => return Ok(false),
            Some(_) if self.list.len() >= FILES_MAX => {
                return Err(io::Error::other("no file of the append journal is free"));
            }
            _ => {}
        }
        self.begin(disk)?;
        Ok(self.has_full())
    }

    /// The sequence numbers of this run's files that are not deleted yet.
    pub(super) fn numbers(&self) -> Range<u64> {
        self.freed..self.freed + self.list.len() as u64
    }

    pub(super) fn begin(&mut self, disk: &dyn Disk) -> io::Result<()> {
        let last = self.list.back();
        if last.is_none() {
            // File names start over.
            self.freed_below = None;
        }
        let frames_before = last.map_or(0, |last| last.stored.next_number(last.frames));
        let tag = RandomState::new().hash_one(frames_before).to_be_bytes();
        let path = name(self.run, frames_before);
        self.frame.begin(tag);
        let first = self.frame.finish();
        let end = first.len() as u64;
        let file = durable::replace_file(disk, &path, first)?;
        if let Err(error) = disk.sync_directory(Path::new("")) {
            // The file is not in the list, so it would never be freed.
            let _ = disk.remove_file(&path);
            return Err(error);
        }
        self.list.push_back(JournalFile {
            stored: StoredJournal {
                path,
                run: self.run,
                frames_before,
                end: None,
            },
            file,
            tag,
            end,
            frames: 0,
            logs: LogsOfFile::new(),
            has_failed: false,
        });
        Ok(())
    }

    /// Writes and syncs one frame. If `ahead` is given and the frame extends the file, first preallocates more space,
    /// and fails unless that much is unreserved.
    pub(super) fn append(
        &mut self,
        ahead: Option<(&dyn Disk, &SpaceBudget)>,
        fill: impl FnOnce(&mut FrameWriter),
    ) -> io::Result<()> {
        let Some(last) = self.list.back_mut() else {
            return Err(ErrorKind::NotFound.into());
        };
        self.frame.begin(last.tag);
        fill(&mut self.frame);
        last.write(self.frame.finish(), ahead)
    }

    /// Durably invalidates a log's records, in a new file if the last one has failed.
    pub(super) fn invalidate(&mut self, disk: &dyn Disk, log: &Path) -> io::Result<()> {
        let has_failed = |files: &Self| files.list.back().is_some_and(|last| last.has_failed);
        if has_failed(self) {
            self.begin(disk)?;
        }
        let mut forgotten = self.append(None, |frame| frame.forgotten(log));
        if forgotten.is_err() && has_failed(self) {
            self.begin(disk)?;
            forgotten = self.append(None, |frame| frame.forgotten(log));
        }
        forgotten?;
        for file in &mut self.list {
            file.logs.remove(log);
        }
        Ok(())
    }

    /// Records that the last file may hold records of `log`. Call it before writing them.
    pub(super) fn add_log(&mut self, log: &Arc<LogInner>) {
        if let Some(last) = self.list.back_mut()
            && !last.logs.contains_key(&log.path)
        {
            last.logs.insert(log.path.clone(), Arc::downgrade(log));
        }
    }

    pub(super) fn has_records_of(&self, log: &Path) -> bool {
        self.list.iter().any(|file| file.logs.contains_key(log))
    }

    /// All files, with their current end positions.
    pub(super) fn stored(&self) -> Vec<StoredJournal> {
        let stored = self.list.iter().map(|file| StoredJournal {
            end: Some(file.end),
            ..file.stored.clone()
        });
        stored.collect()
    }

    /// The position after the last frame.
    pub(super) fn end(&self) -> Option<JournalPosition> {
        self.list.back().map(|last| last.stored.at(last.end))
    }

    /// The start of the file after the oldest.
    pub(super) fn after_oldest(&self) -> Option<JournalPosition> {
        self.list.get(1).map(|next| next.stored.at(0))
    }

    /// Whether a file waits to be freed.
    pub(super) fn has_full(&self) -> bool {
        self.list.len() > 1 || self.list.back().is_some_and(|last| last.has_failed)
    }

    pub(super) fn oldest(&self) -> Option<(StoredJournal, LogsOfFile)> {
        let oldest = self.list.front()?;
        Some((oldest.stored.clone(), oldest.logs.clone()))
    }

    /// Removes the oldest file from the list after its deletion.
    pub(super) fn drop_oldest(&mut self) {
        self.freed += u64::from(self.list.pop_front().is_some());
    }
}

impl JournalFile {
    fn write(&mut self, frame: &[u8], ahead: Option<(&dyn Disk, &SpaceBudget)>) -> io::Result<()> {
        let end = self.end + frame.len() as u64;
        let length = self.file.length();
        if let Some((disk, budget)) = ahead
            && end > length
        {
            let target = end + AHEAD_BYTES;
            if !budget.take_ahead(disk, target - length) {
                return Err(ErrorKind::StorageFull.into());
            }
            self.file.reserve(length..target)?;
        }
        let at = FilePosition::new(self.end);
        if let Err(error) = self.file.write_at(at, &[IoSlice::new(frame)]) {
            // A partial write to a full disk must not remain after a later, shorter frame.
            let is_cut = self.file.set_length(self.end).is_ok();
            self.has_failed = !is_cut || !is_transient(&error);
            return Err(error);
        }
        if let Err(error) = self.file.sync() {
            tracing::error!(file = %self.stored.path.display(), %error, "sync of the append journal failed, starting a new file once each log has synced its own");
            self.has_failed = true;
            return Err(error);
        }
        self.end = end;
        self.frames += 1;
        Ok(())
    }
}

pub(super) fn name(run: u64, frames_before: u64) -> PathBuf {
    PathBuf::from(format!("{PREFIX}{run}.{frames_before}"))
}

/// Lists the files left by a crash, oldest first.
pub(super) fn find(disk: &dyn Disk) -> io::Result<Vec<StoredJournal>> {
    let mut found: Vec<_> = disk
        .list(Path::new(""))?
        .into_iter()
        .filter_map(|entry| {
            let (run, frames) = entry.name.strip_prefix(PREFIX)?.split_once('.')?;
            Some(StoredJournal {
                run: run.parse().ok()?,
                frames_before: frames.parse().ok()?,
                path: PathBuf::from(entry.name),
                end: None,
            })
        })
        .collect();
    found.sort_by_key(|stored| (stored.run, stored.frames_before));
    Ok(found)
}

/// Deletes files durably, oldest first, because a later file may invalidate records of an earlier one.
pub(super) fn delete(disk: &dyn Disk, files: &[StoredJournal]) -> io::Result<()> {
    files
        .iter()
        .try_for_each(|stored| durable::remove_file_durably(disk, &stored.path))
}
