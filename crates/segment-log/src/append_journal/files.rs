//! The files of an append journal: the last one is written to, the others wait to be freed, oldest first.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, ErrorKind, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use model::FilePosition;

use super::frame::{FrameMark, FrameWriter};
use crate::disk::{Disk, DiskFile, durable};
use crate::error::passes;
use crate::log::LogInner;
use crate::space::SpaceBudget;

/// In front of the numbers in a file's name.
const PREFIX: &str = "appends.";
/// Where freeing them takes longer than filling them, logs sync their own files.
const FILES_MAX: usize = 3;
/// How far zeros are written ahead of the frames, in bytes, so that a sync has no file size to write.
const AHEAD_BYTES: u64 = 1 << 20;

/// A file as it can be read back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StoredJournal {
    pub(super) path: PathBuf,
    /// The run of the data directory that has written it.
    pub(super) run: u64,
    /// The number of frames in the files before it.
    pub(super) frames_before: u64,
    /// Where its sound frames end, while it is open; `None` for one that a crash has left.
    pub(super) end: Option<u64>,
}

impl StoredJournal {
    /// `frames_before` of the file after this one. A file whose first frame has failed counts as one frame: no two may share a name.
    pub(super) fn next_number(&self, frames: u64) -> u64 {
        self.frames_before.saturating_add(frames.max(1))
    }
}

/// The logs that a file has records of.
pub(super) type LogsOfFile = BTreeMap<PathBuf, Weak<LogInner>>;

struct JournalFile {
    stored: StoredJournal,
    file: Arc<dyn DiskFile>,
    mark: FrameMark,
    end: u64,
    frames: u64,
    logs: LogsOfFile,
    /// After a failed write or sync no further frame is written to it.
    has_failed: bool,
}

#[derive(Default)]
pub(super) struct JournalFiles {
    run: u64,
    list: VecDeque<JournalFile>,
    frame: FrameWriter,
    pub(super) is_stopped: bool,
}

impl JournalFiles {
    /// None yet.
    pub(super) fn of_run(run: u64) -> Self {
        Self {
            run,
            ..Self::default()
        }
    }

    /// Begins a file if there is none that takes batches. Returns whether others are to be freed now.
    ///
    /// # Errors
    /// The journal takes no batches now.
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

    fn begin(&mut self, disk: &dyn Disk) -> io::Result<()> {
        let last = self.list.back();
        let frames_before = last.map_or(0, |last| last.stored.next_number(last.frames));
        let mark = RandomState::new().hash_one(frames_before).to_be_bytes();
        let path = PathBuf::from(format!("{PREFIX}{}.{frames_before}", self.run));
        self.frame.begin(mark);
        let first = self.frame.finish();
        let end = first.len() as u64;
        let file = durable::replace_file(disk, &path, first)?;
        if let Err(error) = disk.sync_directory(Path::new("")) {
            // It is in no list, so it would never be freed.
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
            mark,
            end,
            frames: 0,
            logs: LogsOfFile::new(),
            has_failed: false,
        });
        Ok(())
    }

    /// Writes and syncs one frame. With a budget, only where the space is not promised to others.
    pub(super) fn append(
        &mut self,
        ahead: Option<(&dyn Disk, &SpaceBudget)>,
        fill: impl FnOnce(&mut FrameWriter),
    ) -> io::Result<()> {
        let Some(last) = self.list.back_mut() else {
            return Err(ErrorKind::NotFound.into());
        };
        self.frame.begin(last.mark);
        fill(&mut self.frame);
        last.write(self.frame.finish(), ahead)
    }

    /// Notes durably that the records of a log do not count any more. Where the last file has failed, in a new one.
    pub(super) fn forget(&mut self, disk: &dyn Disk, log: &Path) -> io::Result<()> {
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

    /// Notes that the last file has records of a log, or may have: before they are written.
    pub(super) fn note(&mut self, log: &Arc<LogInner>) {
        if let Some(last) = self.list.back_mut()
            && !last.logs.contains_key(&log.path)
        {
            last.logs.insert(log.path.clone(), Arc::downgrade(log));
        }
    }

    pub(super) fn knows(&self, log: &Path) -> bool {
        self.list.iter().any(|file| file.logs.contains_key(log))
    }

    /// All files, with what is written to them by now.
    pub(super) fn stored(&self) -> Vec<StoredJournal> {
        let stored = self.list.iter().map(|file| StoredJournal {
            end: Some(file.end),
            ..file.stored.clone()
        });
        stored.collect()
    }

    /// Whether a file waits to be freed.
    pub(super) fn has_full(&self) -> bool {
        self.list.len() > 1 || self.list.back().is_some_and(|last| last.has_failed)
    }

    /// The oldest file and its logs.
    pub(super) fn oldest(&self) -> Option<(StoredJournal, LogsOfFile)> {
        let oldest = self.list.front()?;
        Some((oldest.stored.clone(), oldest.logs.clone()))
    }

    /// Forgets the oldest file, which is deleted.
    pub(super) fn drop_oldest(&mut self) {
        self.list.pop_front();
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
            // What a full disk took of it must not stand after a later, shorter frame.
            let is_cut = self.file.set_length(self.end).is_ok();
            self.has_failed = !is_cut || !passes(&error);
            return Err(error);
        }
        if let Err(error) = self.file.sync() {
            tracing::error!(file = %self.stored.path.display(), %error, "sync of the append journal failed: beginning a new file once each log has synced its own");
            self.has_failed = true;
            return Err(error);
        }
        self.end = end;
        self.frames += 1;
        Ok(())
    }
}

/// The files that a crash has left, oldest first.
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

/// Deletes files durably, oldest first: a later one may say that records of an earlier one are forgotten.
pub(super) fn delete(disk: &dyn Disk, files: &[StoredJournal]) -> io::Result<()> {
    files
        .iter()
        .try_for_each(|stored| durable::remove_file_durably(disk, &stored.path))
}
