//! Read-only file mappings, slices of them, and the SIGBUS handler.
//!
//! All of this crate's `unsafe` code is here. A mapping is sound as long as the bytes under a slice are neither
//! truncated nor changed; the log slices only committed bytes, which guarantees both. The kernel reports an unreadable
//! page (a bad sector, a truncated file) with SIGBUS. Ranges are read into the page cache before they are returned,
//! which turns that into an I/O error, unless a page becomes unreadable between the read and the access. In that case
//! [`install_bus_error_handler`] names the file before the process exits.
#![allow(unsafe_code)]

use std::ffi::c_int;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use memmap2::{MmapOptions, MmapRaw};

use super::linux;
use super::mapped_ranges::{self, NAME_BYTES, NamedRange};
use super::real::OpenFile;

/// Exit code after an access to an unreadable mapped page: 128 + SIGBUS on Linux.
pub const BUS_ERROR_EXIT_CODE: i32 = 135;

/// A read-only map of a file's first bytes. Unmapped when it and all its slices are dropped.
pub(super) struct Mapping {
    // Dropped before `map`: the name must be removed before another mapping can reuse the addresses.
    _name: Option<NamedRange>,
    map: MmapRaw,
    _open: Arc<OpenFile>,
}

impl Mapping {
    /// Maps the first `length` bytes of a file, which may still be shorter; `path` is for the message of a bus error.
    pub(super) fn new(
        file: &File,
        length: usize,
        path: &Path,
        open: &Arc<OpenFile>,
    ) -> io::Result<Self> {
        let map = MmapOptions::new().len(length).map_raw_read_only(file)?;
        let start = map.as_ptr().addr();
        let name = path.as_os_str().as_encoded_bytes();
        Ok(Self {
            _name: NamedRange::new(start..start + length, name),
            map,
            _open: open.clone(),
        })
    }

    pub(super) fn length(&self) -> usize {
        self.map.len()
    }

    /// Whether the page cache holds all of a range; false for one outside the map.
    pub(super) fn is_cached(&self, range: &Range<usize>) -> bool {
        let page = rustix::param::page_size();
        let mut states = [0_u8; 1024];
        let step = states.len() * page;
        let mut starts = (range.start - range.start % page..range.end).step_by(step);
        range.end <= self.length()
            && starts.all(|start| {
                let bytes = step.min(range.end - start);
                let address = self.map.as_mut_ptr().wrapping_add(start);
                // SAFETY: the address is that of a page of the map, the bytes lie within it, and `states` has room for
                // one byte for each of their pages. Nothing of the map is touched.
                let result =
                    unsafe { libc::mincore(address.cast(), bytes, states.as_mut_ptr().cast()) };
                let mut states = states.iter().take(bytes.div_ceil(page));
                result == 0 && states.all(|state| state & 1 == 1)
            })
    }
}

/// Returns a slice of a mapping, after populating the page table for it. `range` must lie within the mapping and within
/// the file.
///
/// Fails if the pages cannot be read (`EIO` for a bad sector), and with `UnexpectedEof` outside the mapping.
pub(super) fn slice(mapping: &Arc<Mapping>, range: Range<usize>) -> io::Result<Bytes> {
    if range.start < range.end && range.end <= mapping.length() {
        linux::populate(&mapping.map, range.start, range.end - range.start)?;
    }
    slice_unread(mapping, range)
}

/// Like [`slice`](fn@slice), but does not read the pages in. For bytes that the kernel sends from the file and the
/// caller never touches.
pub(super) fn slice_unread(mapping: &Arc<Mapping>, range: Range<usize>) -> io::Result<Bytes> {
    if range.start >= range.end {
        return Ok(Bytes::new());
    }
    if range.end > mapping.length() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(Bytes::from_owner(MappedBytes {
        mapping: Arc::clone(mapping),
        range,
    }))
}

/// Keeps the map alive for one slice. `range` lies within the map.
struct MappedBytes {
    mapping: Arc<Mapping>,
    range: Range<usize>,
}

impl AsRef<[u8]> for MappedBytes {
    fn as_ref(&self) -> &[u8] {
        let start = self.mapping.map.as_ptr().wrapping_add(self.range.start);
        // SAFETY: `slice_unread` checked that the range lies within the map, which lives as long as `self` and is
        // readable. By the contract of `DiskFile::slice` the bytes are neither cut nor overwritten while a
        // slice of them lives. The reference covers this range alone, not what is still being written
        // after it.
        unsafe { std::slice::from_raw_parts(start, self.range.end - self.range.start) }
    }
}

/// Starts the write-back of a range without waiting for it. Blocks only while the device's queue is full. The next sync
/// reports any error.
#[cfg_attr(not(target_os = "linux"), allow(unused_variables))]
pub(super) fn start_write_back(file: &File, range: Range<u64>) {
    #[cfg(target_os = "linux")]
    // SAFETY: the descriptor is open, and no memory is passed.
    unsafe {
        let start = range.start as _;
        let bytes = (range.end - range.start) as _;
        libc::sync_file_range(
            std::os::fd::AsRawFd::as_raw_fd(file),
            start,
            bytes,
            libc::SYNC_FILE_RANGE_WRITE,
        );
    }
}

/// Returns free heap pages to the operating system; glibc otherwise keeps them forever. Blocks.
pub fn unmap_free_heap() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: `malloc_trim` takes the allocator's own locks, and touches only memory that is free.
    unsafe {
        libc::malloc_trim(0);
    }
}

/// Installs a SIGBUS handler: an unreadable mapped page prints the file's name to stderr and exits with
/// [`BUS_ERROR_EXIT_CODE`]. Other bus errors keep the default action. Call once per process.
pub fn install_bus_error_handler() -> io::Result<()> {
    // SAFETY: an all-zero sigaction is a valid value (no flags, empty mask, default action).
    let mut action: libc::sigaction = unsafe { std::mem::zeroed() };
    action.sa_sigaction = on_bus_error as *const () as libc::sighandler_t;
    // Run on the alternate signal stack, if std has set one up. A second fault in the handler ends the process at once.
    action.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK | libc::SA_RESETHAND;
    // SAFETY: `action` is initialised, and its handler has the signature that SA_SIGINFO asks for and calls
    // nothing but async-signal-safe functions.
    let result = unsafe { libc::sigaction(libc::SIGBUS, &raw const action, std::ptr::null_mut()) };
    if result == 0 {
        Ok(())
    } else {
        Err(io::Error::last_os_error())
    }
}

/// Runs in a signal handler: must not lock, allocate or panic.
extern "C" fn on_bus_error(
    _signal: c_int,
    info: *mut libc::siginfo_t,
    _context: *mut libc::c_void,
) {
    if info.is_null() {
        return;
    }
    // SAFETY: with SA_SIGINFO the kernel passes a valid siginfo_t, and a SIGBUS carries an address.
    let address = unsafe { (*info).si_addr() }.addr();
    let mut name = [0; NAME_BYTES];
    let Some(length) = mapped_ranges::name_of(address, &mut name) else {
        // Not one of our mappings. SA_RESETHAND restored the default action, which the repeated fault triggers.
        return;
    };
    write_to_stderr(b"strand: the file ");
    write_to_stderr(name.get(..length).unwrap_or(&name));
    write_to_stderr(
        b" could not be read through its map (bad sector, or truncated by another process). \
          Stopping now; check the device, then start again: recovery will name the damaged byte.\n",
    );
    // SAFETY: `_exit` is async-signal-safe and runs no destructor.
    unsafe { libc::_exit(BUS_ERROR_EXIT_CODE) }
}

fn write_to_stderr(bytes: &[u8]) {
    // SAFETY: `write` is async-signal-safe; pointer and length are those of a live slice. A short or failed
    // write is ignored: it cannot be reported.
    unsafe { libc::write(libc::STDERR_FILENO, bytes.as_ptr().cast(), bytes.len()) };
}
