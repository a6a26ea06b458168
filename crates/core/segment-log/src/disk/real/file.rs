//! An open file of the real disk. It is written with `pwritev`, and read with `pread` or through a memory mapping.

use std::fs::File;
use std::io::{self, ErrorKind, IoSlice};
use std::ops::Range;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use model::FilePosition;
use parking_lot::Mutex;

use super::super::linux;
use super::super::mapping::{self, Mapping};
use super::super::traits::DiskFile;
use super::OpenFile;

/// A large write that is about to be synced starts its write-back in steps of this size.
const WRITE_BACK_BYTES: u64 = 1 << 20;

/// Source buffer for zero-filling, repeated within one call.
static ZEROS: [u8; 64 * 1024] = [0; 64 * 1024];
const ZERO_PARTS_PER_CALL: u64 = 16;

const MAPPED_AHEAD_BYTES_MIN: usize = 256 << 10;

/// The most bytes that one call reads into the page cache.
const READ_IN_BYTES: usize = 256 << 10;

pub(super) struct RealFile {
    file: File,
    /// For error and SIGBUS messages.
    path: PathBuf,
    length: AtomicU64,
    /// The current mapping, replaced when a slice needs a longer one. It may extend past the file's end, but no slice
    /// does.
    mapping: Mutex<Option<Arc<Mapping>>>,
    /// See [`DiskFile::take_cache_miss`]. Set before the read, so that any thread that finds the pages cached also sees
    /// the flag.
    has_missed_cache: AtomicBool,
    /// Counts the file as open. Every mapping holds it too.
    open: Arc<OpenFile>,
    /// Locked during a sync; stores the first failure. The kernel reports a write-back error once per open file, so a
    /// concurrent or later sync would otherwise succeed.
    failed_sync: Mutex<Option<StoredIoError>>,
}

/// An I/O error that can be returned repeatedly.
struct StoredIoError {
    kind: ErrorKind,
    number: Option<i32>,
    text: String,
}

impl RealFile {
    pub(super) fn new(file: File, length: u64, path: PathBuf, open: OpenFile) -> Self {
        Self {
            file,
            path,
            length: AtomicU64::new(length),
            mapping: Mutex::new(None),
            // Earlier handles may have reloaded any part of an existing file from the disk.
            has_missed_cache: AtomicBool::new(length > 0),
            open: Arc::new(open),
            failed_sync: Mutex::new(None),
        }
    }

    /// A map that covers at least the first `end` bytes; `end` is within the length.
    fn map_to(&self, end: usize) -> io::Result<Arc<Mapping>> {
        let mut mapping = self.mapping.lock();
        if let Some(current) = mapping.as_ref().filter(|current| current.length() >= end) {
            return Ok(Arc::clone(current));
        }
        let mut length = as_usize(self.length())?.max(end);
        if mapping.is_some() {
            // The file is growing. Map ahead, or a consumer at its end would need a new mapping for every batch.
            length = length.saturating_add(length.max(MAPPED_AHEAD_BYTES_MIN));
        }
        let grown = Arc::new(Mapping::new(&self.file, length, &self.path, &self.open)?);
        *mapping = Some(Arc::clone(&grown));
        Ok(grown)
    }

    /// Reads a range into the page cache. Unlike a page fault or `madvise`, a read reports a bad sector on every
    /// kernel.
    fn read_in(&self, range: Range<usize>) -> io::Result<()> {
        let mut buffer = vec![0; range.len().min(READ_IN_BYTES)];
        for start in range.clone().step_by(READ_IN_BYTES) {
            buffer.truncate(range.end - start);
            self.file.read_exact_at(&mut buffer, start as u64)?;
        }
        Ok(())
    }

    fn note_unless_cached(&self, is_cached: bool) -> bool {
        if !is_cached {
            self.has_missed_cache.store(true, Ordering::SeqCst);
        }
        is_cached
    }

    /// Slices the mapping with `take`, whose last argument is whether the range is in the page cache.
    fn mapped(
        &self,
        range: Range<u64>,
        take: impl FnOnce(&Arc<Mapping>, Range<usize>, bool) -> io::Result<Bytes>,
    ) -> io::Result<Bytes> {
        self.check_within_length(&range)?;
        if range.start == range.end {
            return Ok(Bytes::new());
        }
        let range = as_usize(range.start)?..as_usize(range.end)?;
        let map = self.map_to(range.end)?;
        let is_cached = self.note_unless_cached(map.is_cached(&range));
        take(&map, range, is_cached)
    }

    fn check_within_length(&self, range: &Range<u64>) -> io::Result<()> {
        let length = self.length();
        if range.start <= range.end && range.end <= length {
            return Ok(());
        }
        let text = format!(
            "bytes {}..{} of {} were requested, the file has {length}",
            range.start,
            range.end,
            self.path.display()
        );
        Err(io::Error::new(ErrorKind::UnexpectedEof, text))
    }

    fn write_zeros(&self, range: Range<u64>) -> io::Result<()> {
        let chunk = ZEROS.len() as u64;
        let mut position = range.start;
        while position < range.end {
            let mut left = (range.end - position).min(chunk * ZERO_PARTS_PER_CALL);
            let mut parts = Vec::with_capacity(ZERO_PARTS_PER_CALL as usize);
            let length = left;
            while left > 0 {
                let part = ZEROS.get(..left.min(chunk) as usize).unwrap_or(&ZEROS);
                parts.push(IoSlice::new(part));
                left -= part.len() as u64;
            }
            write_all_parts(&self.file, position, &mut parts)?;
            position += length;
        }
        Ok(())
    }
}

impl DiskFile for RealFile {
    fn length(&self) -> u64 {
        self.length.load(Ordering::Acquire)
    }

    fn write_at(&self, position: FilePosition, parts: &[IoSlice<'_>]) -> io::Result<()> {
        let bytes: u64 = parts.iter().map(|part| part.len() as u64).sum();
        if bytes == 0 {
            return Ok(());
        }
        let result = write_all_parts(&self.file, position.get(), &mut parts.to_vec());
        match result {
            Ok(()) => {
                let end = position.plus(bytes).get();
                self.length.fetch_max(end, Ordering::AcqRel);
                Ok(())
            }
            Err(error) => {
                // A partial write may have extended the file; update the cached length.
                if let Ok(metadata) = self.file.metadata() {
                    self.length.fetch_max(metadata.len(), Ordering::AcqRel);
                }
                Err(error)
            }
        }
    }

    fn write_before_sync(&self, mut at: FilePosition, parts: &[IoSlice<'_>]) -> io::Result<()> {
        let mut step = Vec::with_capacity(parts.len());
        let mut end = at.get();
        for mut part in parts.iter().map(|part| &**part) {
            // Steps end at aligned positions, so that no page is written twice.
            let step_end = |at: FilePosition| {
                (at.get() + WRITE_BACK_BYTES / 2).next_multiple_of(WRITE_BACK_BYTES)
            };
            while let Some((head, rest)) = part.split_at_checked(as_usize(step_end(at) - end)?) {
                step.push(IoSlice::new(head));
                self.write_at(at, &step)?;
                end = step_end(at);
                part = rest;
                mapping::start_write_back(&self.file, at.get()..end);
                at = FilePosition::new(end);
                step.clear();
            }
            step.push(IoSlice::new(part));
            end += part.len() as u64;
        }
        self.write_at(at, &step)
    }

    fn read_at(&self, position: FilePosition, buffer: &mut [u8]) -> io::Result<()> {
        match self.read_cached(position, buffer)? {
            true => Ok(()),
            false => self.file.read_exact_at(buffer, position.get()),
        }
    }

    fn slice(&self, range: Range<u64>) -> io::Result<Bytes> {
        self.mapped(range, |map, range, is_cached| {
            if !is_cached {
                self.read_in(range.clone())?;
            }
            mapping::slice(map, range)
        })
    }

    fn read_cached(&self, position: FilePosition, buffer: &mut [u8]) -> io::Result<bool> {
        let start = position.get();
        self.check_within_length(&(start..position.plus(buffer.len() as u64).get()))?;
        Ok(self.note_unless_cached(linux::read_cached(&self.file, start, buffer)?))
    }

    fn take_cache_miss(&self) -> bool {
        self.has_missed_cache.load(Ordering::SeqCst)
            && self.has_missed_cache.swap(false, Ordering::SeqCst)
    }

    fn slice_unread(&self, range: Range<u64>) -> io::Result<Bytes> {
        self.mapped(range, |map, range, is_cached| match is_cached {
            true => mapping::slice_unread(map, range),
            false => Err(ErrorKind::WouldBlock.into()),
        })
    }

    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        Some(self.file.as_fd())
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        let mut mapping = self.mapping.lock();
        if length < self.length() {
            // Lower the length first, so that no slice past it starts during the truncation.
            self.length.store(length, Ordering::Release);
            *mapping = None;
        }
        let result = self.file.set_len(length);
        let now = match &result {
            Ok(()) => length,
            Err(_) => self.file.metadata()?.len(),
        };
        self.length.store(now, Ordering::Release);
        result
    }

    fn reserve(&self, range: Range<u64>) -> io::Result<()> {
        let length = self.length();
        let start = range.start.max(length);
        if range.end <= start {
            return Ok(());
        }
        let result = linux::allocate(&self.file, start, range.end - start)
            .and_then(|()| self.write_zeros(start..range.end));
        if let Err(error) = result {
            // Free the blocks allocated past the end; report the first error.
            let _ = self.file.set_len(length);
            return Err(error);
        }
        self.length.fetch_max(range.end, Ordering::AcqRel);
        Ok(())
    }

    fn allocate(&self, length: u64) -> io::Result<()> {
        linux::allocate(&self.file, 0, length)
    }

    fn sync(&self) -> io::Result<()> {
        let mut failed = self.failed_sync.lock();
        if let Some(failure) = &*failed {
            return Err(failure.again());
        }
        // `fdatasync` on Linux, `F_FULLFSYNC` on macOS.
        self.file
            .sync_data()
            .inspect_err(|error| *failed = Some(StoredIoError::of(error)))
    }

    fn release_mapping(&self) {
        *self.mapping.lock() = None;
    }
}

impl StoredIoError {
    fn of(error: &io::Error) -> Self {
        Self {
            kind: error.kind(),
            number: error.raw_os_error(),
            text: error.to_string(),
        }
    }

    fn again(&self) -> io::Error {
        match self.number {
            Some(number) => io::Error::from_raw_os_error(number),
            None => io::Error::new(self.kind, self.text.clone()),
        }
    }
}

/// Writes all parts, looping over short writes, interruptions and the limit on parts per call.
fn write_all_parts(file: &File, position: u64, parts: &mut [IoSlice<'_>]) -> io::Result<()> {
    let mut position = position;
    let mut left = parts;
    // Skip leading empty parts: a call that writes nothing would look like a failed device.
    IoSlice::advance_slices(&mut left, 0);
    while !left.is_empty() {
        match linux::write_parts(file, position, left) {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Ok(written) => {
                position += written as u64;
                IoSlice::advance_slices(&mut left, written);
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

fn as_usize(value: u64) -> io::Result<usize> {
    usize::try_from(value).map_err(|_| ErrorKind::FileTooLarge.into())
}

#[cfg(test)]
mod tests {
    use super::super::open_files::OpenFiles;
    use super::*;

    fn temporary() -> RealFile {
        let new = || Ok((tempfile::tempfile()?, 0));
        let (file, open) = Arc::new(OpenFiles::default()).open(new).unwrap();
        RealFile::new(file, 0, PathBuf::from("temporary"), open)
    }

    #[test]
    fn a_write_in_steps_puts_every_byte_in_its_place() {
        let bytes: Vec<_> = (0..4 << 20).map(|at: u32| (at % 251) as u8).collect();
        for (position, part_bytes) in [(0, 1 << 20), (7, 3_000_001), (1_048_570, 999)] {
            let file = temporary();
            let parts: Vec<_> = bytes.chunks(part_bytes).map(IoSlice::new).collect();
            let at = FilePosition::new(position);
            let mut read = vec![0; bytes.len()];
            file.write_before_sync(at, &parts).unwrap();
            file.read_at(at, &mut read).unwrap();
            assert!(read == bytes && file.length() == position + (4 << 20));
        }
    }

    #[test]
    fn a_growing_file_keeps_its_mapping_and_serves_nothing_past_its_end() {
        let file = temporary();
        let mut starts = Vec::new();
        for number in 0..100 {
            let at = u64::from(number) * 1_000;
            let bytes = [number; 1_000];
            file.write_at(FilePosition::new(at), &[IoSlice::new(&bytes)])
                .unwrap();
            assert_eq!(file.slice(at..at + 1_000).unwrap(), bytes[..]);
            assert!(file.slice(at..at + 1_001).is_err());
            starts.push(file.slice(0..1).unwrap());
        }
        starts.dedup_by_key(|it| it.as_ptr());
        assert_eq!(starts.len(), 2);
    }

    #[test]
    fn after_a_failed_sync_every_sync_of_the_file_fails_alike() {
        // First a device that cannot be synced, then one that can, as after a write-back error was reported once.
        let refusing = || Ok((File::open("/dev/null").unwrap(), 0));
        let (refusing, open) = Arc::new(OpenFiles::default()).open(refusing).unwrap();
        let mut file = RealFile::new(refusing, 0, PathBuf::from("null"), open);
        let first = file.sync().unwrap_err();
        file.file = tempfile::tempfile().unwrap();
        file.file.sync_data().unwrap();
        let again = file.sync().unwrap_err();
        assert_eq!(again.raw_os_error(), first.raw_os_error());
        assert_eq!(again.kind(), first.kind());
    }
}
