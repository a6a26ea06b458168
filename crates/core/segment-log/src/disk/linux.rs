//! Linux-specific system calls, each with a portable fallback.

use std::fs::File;
use std::io::{self, IoSlice};
use std::path::Path;

use super::traits::CacheId;

/// Writes a prefix of the parts at `position` with one `pwritev`. Returns the number of bytes written.
#[cfg(target_os = "linux")]
pub(super) fn write_parts(file: &File, position: u64, parts: &[IoSlice<'_>]) -> io::Result<usize> {
    // rustix passes no more parts than the system takes in one call (1024); the caller loops.
    Ok(rustix::io::pwritev(file, parts, position)?)
}

/// Without a vectored write, writes the first non-empty part at `position`.
#[cfg(not(target_os = "linux"))]
pub(super) fn write_parts(file: &File, position: u64, parts: &[IoSlice<'_>]) -> io::Result<usize> {
    use std::os::unix::fs::FileExt;
    match parts.iter().find(|part| !part.is_empty()) {
        Some(part) => file.write_at(part, position),
        None => Ok(0),
    }
}

/// Fills the buffer from the page cache. Returns false if any of it is not cached or the filesystem cannot report that.
#[cfg(target_os = "linux")]
pub(super) fn read_cached(file: &File, position: u64, buffer: &mut [u8]) -> io::Result<bool> {
    use rustix::io::{Errno, ReadWriteFlags, preadv2};
    let wanted = buffer.len();
    let mut parts = [io::IoSliceMut::new(buffer)];
    match preadv2(file, &mut parts, position, ReadWriteFlags::NOWAIT) {
        Ok(read) => Ok(read == wanted),
        Err(Errno::AGAIN | Errno::INTR | Errno::OPNOTSUPP | Errno::NOSYS | Errno::INVAL) => {
            Ok(false)
        }
        Err(error) => Err(error.into()),
    }
}

/// Always reports a cache miss, because other systems have no `RWF_NOWAIT`.
#[cfg(not(target_os = "linux"))]
pub(super) fn read_cached(_file: &File, _position: u64, _buffer: &mut [u8]) -> io::Result<bool> {
    Ok(false)
}

/// Allocates the blocks of a range beyond the file's end without changing its length, so that a full disk
/// is reported before anything is written. Does nothing where the filesystem cannot.
#[cfg(target_os = "linux")]
pub(super) fn allocate(file: &File, position: u64, length: u64) -> io::Result<()> {
    use rustix::fs::{FallocateFlags, fallocate};
    use rustix::io::Errno;
    loop {
        return match fallocate(file, FallocateFlags::KEEP_SIZE, position, length) {
            Ok(()) | Err(Errno::OPNOTSUPP | Errno::NOSYS) => Ok(()),
            Err(Errno::INTR) => continue,
            Err(error) => Err(error.into()),
        };
    }
}

/// Does nothing without `fallocate`. Writing the zeros then detects a full disk, and the caller truncates them.
#[cfg(not(target_os = "linux"))]
pub(super) fn allocate(_file: &File, _position: u64, _length: u64) -> io::Result<()> {
    Ok(())
}

/// Populates the page table for a mapped range. `position` need not be aligned. Does nothing on kernels before 5.14.
///
/// The pages must be in the page cache: before 6.9 (Linux commit 631426ba1d45) this call retries a bad sector forever.
#[cfg(target_os = "linux")]
pub(super) fn populate(map: &memmap2::MmapRaw, position: usize, length: usize) -> io::Result<()> {
    use rustix::io::Errno;
    loop {
        let Err(error) = map.advise_range(memmap2::Advice::PopulateRead, position, length) else {
            return Ok(());
        };
        match Errno::from_io_error(&error) {
            Some(Errno::INTR | Errno::AGAIN) => {}
            // EINVAL: the kernel does not know the advice.
            Some(Errno::INVAL | Errno::NOSYS) => return Ok(()),
            // EFAULT: the page could not be read; `read` would report EIO.
            Some(Errno::FAULT) => return Err(Errno::IO.into()),
            _ => return Err(error),
        }
    }
}

/// Does nothing without `MADV_POPULATE_READ`, so a later access may still raise SIGBUS.
#[cfg(not(target_os = "linux"))]
pub(super) fn populate(
    _map: &memmap2::MmapRaw,
    _position: usize,
    _length: usize,
) -> io::Result<()> {
    Ok(())
}

/// Whether the filesystem that `root` is on never overwrites a block: btrfs, ZFS or bcachefs, by the magic numbers of
/// statfs(2).
#[cfg(target_os = "linux")]
pub(super) fn copies_on_write(root: &Path) -> bool {
    const MAGIC_NUMBERS: [u32; 3] = [0x9123_683e, 0x2fc1_2fc1, 0xca45_1a4e];
    rustix::fs::statfs(root).is_ok_and(|found| MAGIC_NUMBERS.contains(&(found.f_type as u32)))
}

/// Always false: copy-on-write filesystems are detected only on Linux.
#[cfg(not(target_os = "linux"))]
pub(super) fn copies_on_write(_root: &Path) -> bool {
    false
}

/// The kernel's boot id and the id of the mounted filesystem that holds `root`.
///
/// Without a filesystem id, uses the unique mount id. A container or service with its own mount namespace then gets a
/// new id at each start although the page cache survived, which costs time but no data.
#[cfg(target_os = "linux")]
pub(super) fn cache_id(root: &Path) -> io::Result<Option<CacheId>> {
    use rustix::fs::{AtFlags, CWD, StatxFlags, major, minor, stat, statx};
    /// `STATX_MNT_ID_UNIQUE`, which rustix does not name: an id that no other mount gets (from Linux 6.8 on).
    const MOUNT_ID_UNIQUE: StatxFlags = StatxFlags::from_bits_retain(0x4000);
    /// Never set in a mount id, so the two kinds of id cannot collide.
    const IS_FILESYSTEM: u64 = 1 << 63;
    let Ok(boot) = std::fs::read_to_string("/proc/sys/kernel/random/boot_id") else {
        return Ok(None);
    };
    let boot = boot.trim().replace('-', "");
    let Ok(boot) = u128::from_str_radix(&boot, 16) else {
        return Ok(None);
    };
    let device = stat(root)?.st_dev;
    if let Some(filesystem) = filesystem_id(major(device), minor(device)) {
        return Ok(Some(CacheId::new(boot, filesystem | IS_FILESYSTEM)));
    }
    let found = match statx(CWD, root, AtFlags::empty(), MOUNT_ID_UNIQUE) {
        // Linux before 4.11 lacks the call, and old container runtimes forbid it.
        Err(rustix::io::Errno::NOSYS | rustix::io::Errno::PERM) => return Ok(None),
        found => found?,
    };
    // The plain mount id of older kernels is not enough: a remounted volume often gets its old id (`mnt_alloc_id` in
    // fs/namespace.c takes the lowest free one).
    let says_mount = found.stx_mask & MOUNT_ID_UNIQUE.bits() != 0;
    Ok(says_mount.then(|| CacheId::new(boot, found.stx_mnt_id)))
}

/// An id that distinguishes a mounted filesystem from all others of this boot, including a remount of the same device.
///
/// ext4, XFS and F2FS have a sysfs directory from their first mount to their last unmount, regardless of mount
/// namespaces. Its inode number serves as the id, because sysfs never reuses one (`kernfs_new_node`).
#[cfg(target_os = "linux")]
fn filesystem_id(device_major: u32, device_minor: u32) -> Option<u64> {
    use std::os::unix::fs::MetadataExt;
    let device = format!("/sys/dev/block/{device_major}:{device_minor}");
    let device = std::fs::read_link(device).ok()?;
    let name = device.file_name()?;
    let mut kinds = ["ext4", "xfs", "f2fs"].iter();
    kinds.find_map(|kind| {
        let directory = Path::new("/sys/fs").join(kind).join(name);
        Some(std::fs::metadata(directory).ok()?.ino())
    })
}

/// Always `None`: without a boot id and a mount id, any unclean shutdown may have been a power cut.
#[cfg(not(target_os = "linux"))]
pub(super) fn cache_id(_root: &Path) -> io::Result<Option<CacheId>> {
    Ok(None)
}
