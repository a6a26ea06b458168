//! The [`Disk`] and [`DiskFile`] traits. The conformance suite checks their contracts.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use model::FilePosition;

/// An entry in a directory listing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DirectoryEntry {
    /// The name alone, without its directory.
    pub name: String,
    /// Whether the name is a directory.
    pub is_directory: bool,
    /// The file's length in bytes; 0 for a directory.
    pub length: u64,
}

/// Identifies the page cache that holds unsynced writes: one boot and one mounted filesystem. Data written under
/// another id survives only if it was synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CacheId([u8; Self::BYTES]);

impl CacheId {
    /// Length of the encoded id.
    pub const BYTES: usize = 24;

    /// Combines a boot id and a filesystem id.
    pub fn new(boot: u128, filesystem: u64) -> Self {
        let mut bytes = [0; Self::BYTES];
        let both = boot
            .to_be_bytes()
            .into_iter()
            .chain(filesystem.to_be_bytes());
        bytes.iter_mut().zip(both).for_each(|(to, from)| *to = from);
        Self(bytes)
    }

    /// The inverse of [`CacheId::as_bytes`].
    pub const fn from_bytes(bytes: [u8; Self::BYTES]) -> Self {
        Self(bytes)
    }

    /// The encoded id.
    pub const fn as_bytes(&self) -> &[u8; Self::BYTES] {
        &self.0
    }
}

/// A filesystem below a root directory. Every path is relative to the root and has neither `..` nor a leading `/`
/// (`InvalidInput` otherwise); the empty path is the root itself.
///
/// A change made by `create`, `rename` or `remove_*` is certain to survive a power cut only once `sync_directory` of
/// the parent directory has returned. A call blocks for as long as the device takes.
pub trait Disk: Send + Sync + 'static {
    /// Creates an empty file for reading and writing. `AlreadyExists` if the name is taken: a file is never reused.
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;

    /// Opens an existing file for reading and writing. `NotFound` if there is none.
    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;

    /// Whether a file or directory has this name.
    fn exists(&self, path: &Path) -> io::Result<bool>;

    /// The entries of a directory, ordered by name. Names that are not UTF-8 are not ours: they are left out.
    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>>;

    /// Creates a directory with its missing parents, and syncs the parent of each one it made. No error
    /// if it exists.
    fn create_directory(&self, path: &Path) -> io::Result<()>;

    /// Renames a file or directory; a file at `to` is replaced in one step.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Unlinks a file; its slices and open handles stay valid. `NotFound` if it does not exist.
    fn remove_file(&self, path: &Path) -> io::Result<()>;

    /// Like [`remove_file`](Self::remove_file), but frees the space in steps if the file has no reader, so that other
    /// threads can sync in between. Blocks longer.
    fn remove_large_file(&self, path: &Path) -> io::Result<()> {
        self.remove_file(path)
    }

    /// Removes a directory and all below it. `NotFound` if there is none.
    fn remove_directory(&self, path: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable.
    fn sync_directory(&self, path: &Path) -> io::Result<()>;

    /// Bytes that an unprivileged writer may still use.
    fn free_bytes(&self) -> io::Result<u64>;

    /// Whether overwriting a block reuses it. On a copy-on-write filesystem, zeros written ahead gain nothing.
    fn overwrites_in_place(&self) -> bool {
        true
    }

    /// Identifies the current page cache; `None` if the system provides no id.
    fn cache_id(&self) -> io::Result<Option<CacheId>>;
}

/// An open file. Reads and syncs may run concurrently with writes; the caller must serialize overlapping writes.
pub trait DiskFile: Send + Sync + 'static {
    /// The file's length in bytes, as kept in memory (no system call).
    fn length(&self) -> u64;

    /// Writes all parts, in order, starting at `position`; the file grows if they extend past
    /// its end (a gap before `position` reads as zeros). Loops over short writes and the system's limit of
    /// parts per call. After an error any part of the bytes may have been written.
    ///
    /// Errors: `StorageFull` where the disk is full, and whatever the device reports.
    fn write_at(&self, position: FilePosition, parts: &[IoSlice<'_>]) -> io::Result<()>;

    /// Like [`DiskFile::write_at`], for a write that a sync will follow. The write-back of the first bytes may start
    /// while later ones are still being copied.
    fn write_before_sync(&self, position: FilePosition, parts: &[IoSlice<'_>]) -> io::Result<()> {
        self.write_at(position, parts)
    }

    /// Fills `buffer` from `position` on. `UnexpectedEof` where that reaches past the length.
    fn read_at(&self, position: FilePosition, buffer: &mut [u8]) -> io::Result<()>;

    /// Returns `range` as a zero-copy slice of the file's mapping. The pages are read in first, so that a bad sector is
    /// an error here rather than a signal later. `UnexpectedEof` past the length.
    ///
    /// A slice outlives closing or unlinking the file. **The caller must slice only bytes that are never truncated or
    /// overwritten** (committed ones): accessing a range removed by [`set_length`](Self::set_length) kills the process,
    /// and overwritten bytes change under the reader.
    fn slice(&self, range: Range<u64>) -> io::Result<Bytes>;

    /// Like [`read_at`](Self::read_at), but reads only from the page cache, and returns whether it could. The default
    /// implementation always reads.
    fn read_cached(&self, position: FilePosition, buffer: &mut [u8]) -> io::Result<bool> {
        self.read_at(position, buffer).map(|()| true)
    }

    /// Whether any read since the last call may have missed the page cache. Because of readahead, any part of the file
    /// may then have been reloaded.
    fn take_cache_miss(&self) -> bool {
        false
    }

    /// Like [`slice`](Self::slice), but reads nothing in. For callers that never touch the bytes and have the kernel
    /// send them from [`descriptor`](Self::descriptor). `WouldBlock` if any of them is not cached.
    fn slice_unread(&self, range: Range<u64>) -> io::Result<Bytes> {
        self.slice(range)
    }

    /// The file descriptor, if there is one.
    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    /// Truncates the file to `length`, or extends it with zeros without reserving space. See [`slice`](Self::slice) for
    /// the effect on existing slices.
    fn set_length(&self, length: u64) -> io::Result<()>;

    /// Preallocates `range`, so that writing to it neither grows the file nor allocates blocks. The space is allocated
    /// first; on a full disk this fails with `StorageFull` and the length is unchanged. Then zeros are *written*, so
    /// that a later sync of data in the range has no metadata to write. The file grows to `range.end` if it was
    /// shorter. Existing bytes are kept: only the part of `range` beyond the old length is touched.
    fn reserve(&self, range: Range<u64>) -> io::Result<()>;

    /// Allocates blocks for the first `length` bytes without changing the file's length. Does nothing if unsupported.
    fn allocate(&self, _length: u64) -> io::Result<()> {
        Ok(())
    }

    /// Makes all writes and the length durable. **An error is final**: the data may be lost although it still reads
    /// back. Concurrent calls are safe. On a real file all later syncs fail too; on a simulated one they succeed, to
    /// expose callers that retry.
    fn sync(&self) -> io::Result<()>;

    /// Drops the file's mapping; existing slices stay valid. The next `slice` maps the file again.
    fn release_mapping(&self);
}
