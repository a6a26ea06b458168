//! Replaces files of a data directory, all or none.
//!
//! Each new file is first written and synced beside the old one, as `<name>.repaired`. Then the file
//! [`UNFINISHED_FILE`] commits the change, and the renames follow. While that file exists no broker starts, and the
//! next repair repeats the remaining renames.
//!
//! ```text
//! u64 the number of the directory in `damaged`, u64 the bytes of the report, the report
//! for each file: u8 1 if it has a successor, its path, a zero byte
//! ```
//! in the frame of `small_file`, magic `SLr1`.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::FilePosition;

use super::SalvageError;
use super::log::LogSalvage;
use super::source::PatchesByFile;
use crate::disk::durable::{parent, remove_if_there};
use crate::disk::{Disk, read_small_file, remove_file_durably, replace_file_durably};
use crate::small_file::{self, PayloadReader};

/// Exists while a repair is committed but not complete.
pub const UNFINISHED_FILE: &str = "unfinished-repair";

const MAGIC: [u8; 4] = *b"SLr1";
const FILE_BYTES_MAX: usize = 1 << 30;
const SET_ASIDE_DIRECTORY: &str = "damaged";
const REPORT_FILE: &str = "report.json";
const STAGED_SUFFIX: &str = ".repaired";
/// The most bytes that are buffered before a write.
const WRITE_BYTES: usize = 1 << 20;

/// The planned changes of a data directory.
pub struct DirectoryRewrite {
    disk: Arc<dyn Disk>,
    patches: PatchesByFile,
    /// The files to set aside, each with the content that replaces it, if any.
    files: BTreeMap<PathBuf, Option<NewContent>>,
}

enum NewContent {
    Bytes(Vec<u8>),
    Segment(Arc<LogSalvage>, usize),
}

/// The result of a completed rewrite.
#[derive(Debug)]
pub struct FinishedRewrite {
    /// The directory that holds the old files and the report, relative to the data directory.
    pub set_aside: PathBuf,
    /// The report that was passed to [`DirectoryRewrite::commit`].
    pub report: Vec<u8>,
}

/// The contents of [`UNFINISHED_FILE`].
struct RewriteManifest {
    number: u64,
    report: Vec<u8>,
    files: Vec<RewrittenFile>,
}

/// A file that a rewrite sets aside, if it exists.
struct RewrittenFile {
    path: PathBuf,
    /// Whether a new file replaces this one.
    has_successor: bool,
}

impl DirectoryRewrite {
    pub(super) fn new(disk: Arc<dyn Disk>, patches: PatchesByFile) -> Self {
        let files = BTreeMap::new();
        Self {
            disk,
            patches,
            files,
        }
    }

    /// Replaces or creates a small file.
    pub fn replace(&mut self, file: impl Into<PathBuf>, bytes: Vec<u8>) {
        self.files
            .insert(file.into(), Some(NewContent::Bytes(bytes)));
    }

    pub(super) fn replace_segment(&mut self, file: PathBuf, log: Arc<LogSalvage>, at: usize) {
        self.files.insert(file, Some(NewContent::Segment(log, at)));
    }

    pub(super) fn set_aside(&mut self, file: PathBuf) {
        // Skip the staged files that an interrupted attempt has left, because this attempt reuses their names.
        if !file.to_string_lossy().ends_with(STAGED_SUFFIX) {
            self.files.entry(file).or_insert(None);
        }
    }

    /// Makes the changes, and stores `report` with the old files. Blocks.
    ///
    /// # Errors
    /// After an error, either nothing that a broker reads has changed, or [`DirectoryRewrite::finish_interrupted`]
    /// completes the rewrite.
    pub fn commit(self, report: Vec<u8>) -> Result<FinishedRewrite, SalvageError> {
        let disk = &*self.disk;
        let number = next_number(disk).map_err(SalvageError::at(Path::new(SET_ASIDE_DIRECTORY)))?;
        if let Err(error) = self.stage() {
            // Remove the staged files, so that a full disk gets its space back. Report the first error.
            for file in self.files.keys() {
                let _ = disk.remove_file(&staged(file));
            }
            return Err(error);
        }
        let files = self.files.iter().map(|(file, new)| RewrittenFile {
            path: file.clone(),
            has_successor: new.is_some(),
        });
        let manifest = RewriteManifest {
            number,
            report,
            files: files.collect(),
        };
        let path = Path::new(UNFINISHED_FILE);
        replace_file_durably(disk, path, &manifest.encode()).map_err(SalvageError::at(path))?;
        manifest.finish(disk)
    }

    /// The report of a change that was committed and interrupted, if there is one. Blocks.
    pub fn interrupted_report(disk: &dyn Disk) -> Result<Option<Vec<u8>>, SalvageError> {
        Ok(RewriteManifest::read(disk)?.map(|manifest| manifest.report))
    }

    /// Completes a rewrite that was committed and interrupted, if there is one. Blocks.
    pub fn finish_interrupted(disk: &dyn Disk) -> Result<Option<FinishedRewrite>, SalvageError> {
        let Some(manifest) = RewriteManifest::read(disk)? else {
            return Ok(None);
        };
        // A killed process may not have synced the directory entry of the manifest.
        let root = Path::new("");
        disk.sync_directory(root).map_err(SalvageError::at(root))?;
        manifest.finish(disk).map(Some)
    }

    fn stage(&self) -> Result<(), SalvageError> {
        let disk = &*self.disk;
        for (file, patches) in &self.patches {
            if !self.files.contains_key(file) {
                patches.apply(disk, file).map_err(SalvageError::at(file))?;
            }
        }
        for (file, content) in &self.files {
            if let Some(content) = content {
                content.write(disk, &staged(file))?;
            }
        }
        Ok(())
    }
}

impl NewContent {
    fn write(&self, disk: &dyn Disk, path: &Path) -> Result<(), SalvageError> {
        let io = SalvageError::at(path);
        disk.create_directory(parent(path)).map_err(&io)?;
        remove_if_there(disk, path).map_err(&io)?;
        let file = disk.create(path).map_err(&io)?;
        let append = |bytes: &[u8]| {
            let end = FilePosition::new(file.length());
            file.write_at(end, &[IoSlice::new(bytes)]).map_err(&io)
        };
        match self {
            Self::Bytes(bytes) => append(bytes)?,
            Self::Segment(log, at) => {
                let mut buffer = Vec::new();
                log.write_segment(*at, &mut |bytes| {
                    buffer.extend_from_slice(bytes);
                    match buffer.len() >= WRITE_BYTES {
                        true => append(&std::mem::take(&mut buffer)),
                        false => Ok(()),
                    }
                })?;
                append(&buffer)?;
            }
        }
        file.sync().map_err(&io)?;
        disk.sync_directory(parent(path)).map_err(&io)
    }
}

impl RewriteManifest {
    fn finish(self, disk: &dyn Disk) -> Result<FinishedRewrite, SalvageError> {
        let set_aside = Path::new(SET_ASIDE_DIRECTORY).join(self.number.to_string());
        for file in &self.files {
            let path = &file.path;
            let replaced = replace(disk, path, &set_aside.join(path), file.has_successor);
            replaced.map_err(SalvageError::at(path))?;
        }
        let report = self.report;
        let path = set_aside.join(REPORT_FILE);
        (disk.create_directory(&set_aside))
            .and_then(|()| replace_file_durably(disk, &path, &report))
            .and_then(|()| remove_file_durably(disk, Path::new(UNFINISHED_FILE)))
            .map_err(SalvageError::at(&path))?;
        Ok(FinishedRewrite { set_aside, report })
    }

    fn encode(&self) -> Vec<u8> {
        let mut bytes = [self.number, self.report.len() as u64]
            .map(u64::to_be_bytes)
            .concat();
        bytes.extend_from_slice(&self.report);
        for file in &self.files {
            bytes.push(u8::from(file.has_successor));
            bytes.extend_from_slice(file.path.as_os_str().as_encoded_bytes());
            bytes.push(0);
        }
        small_file::encode(MAGIC, &bytes)
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut fields = PayloadReader::new(small_file::decode(MAGIC, bytes).ok()?);
        let number = fields.u64()?;
        let length = usize::try_from(fields.u64()?).ok()?;
        let (report, mut rest) = fields.rest.split_at_checked(length)?;
        let mut files = Vec::new();
        while let Some((has_successor, after)) = rest.split_first() {
            let (file, after) = after.split_at(after.iter().position(|byte| *byte == 0)?);
            files.push(RewrittenFile {
                path: std::str::from_utf8(file).ok()?.into(),
                has_successor: *has_successor == 1,
            });
            rest = after.get(1..)?;
        }
        let report = report.to_vec();
        Some(Self {
            number,
            report,
            files,
        })
    }

    fn read(disk: &dyn Disk) -> Result<Option<Self>, SalvageError> {
        let path = Path::new(UNFINISHED_FILE);
        let stored = read_small_file(disk, path, FILE_BYTES_MAX).map_err(SalvageError::at(path))?;
        let decoded = stored.map(|bytes| {
            Self::decode(&bytes).ok_or_else(|| SalvageError::Contradiction {
                file: path.to_owned(),
                reason: "it is damaged".to_owned(),
            })
        });
        decoded.transpose()
    }
}

/// Moves a file aside and its successor into its place. May be repeated after a crash.
fn replace(disk: &dyn Disk, file: &Path, aside: &Path, has_successor: bool) -> io::Result<()> {
    let successor = staged(file);
    let is_installed = has_successor && !disk.exists(&successor)?;
    if !is_installed && disk.exists(file)? {
        disk.create_directory(parent(aside))?;
        match disk.exists(aside)? {
            true => disk.remove_file(file)?,
            false => disk.rename(file, aside)?,
        }
        disk.sync_directory(parent(aside))?;
        disk.sync_directory(parent(file))?;
    }
    if has_successor && !is_installed {
        disk.rename(&successor, file)?;
    }
    disk.sync_directory(parent(file))
}

fn staged(file: &Path) -> PathBuf {
    let mut name = file.as_os_str().to_owned();
    name.push(STAGED_SUFFIX);
    name.into()
}

fn next_number(disk: &dyn Disk) -> io::Result<u64> {
    let root = Path::new(SET_ASIDE_DIRECTORY);
    let listed = match disk.exists(root)? {
        true => disk.list(root)?,
        false => Vec::new(),
    };
    let numbers = listed.iter().filter_map(|entry| entry.name.parse().ok());
    Ok(numbers.max().unwrap_or(0_u64) + 1)
}
