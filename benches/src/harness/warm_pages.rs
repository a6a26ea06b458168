//! Free pages that are quick to use, for a pass that fills the page cache.
//!
//! A virtual machine may return large free blocks to its host within seconds. The next write to such a page then takes several
//! times as long, so a pass would measure the host, and depend on what the pass before it has freed.

use std::fs::File;
use std::io::Write;

use anyhow::{Context, Result};
use rustix::fs::{FallocateFlags, MemfdFlags, fallocate, memfd_create};

const MIB: u64 = 1 << 20;

/// Holds one page of each MiB that was touched, which keeps the free blocks between them small. A write of
/// a MiB or more may therefore still take cold pages.
pub(crate) struct WarmPages {
    _held: File,
}

impl WarmPages {
    pub(crate) fn of_mebibytes(count: u64) -> Result<Self> {
        let mut file = File::from(memfd_create("warm-pages", MemfdFlags::CLOEXEC)?);
        let block = vec![0; MIB as usize];
        (0..count)
            .try_for_each(|_| file.write_all(&block))
            .with_context(|| format!("touching {count} MiB of memory"))?;
        let page = rustix::param::page_size() as u64;
        let hole = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        (0..count).try_for_each(|at| fallocate(&file, hole, at * MIB + page, MIB - page))?;
        Ok(Self { _held: file })
    }
}
