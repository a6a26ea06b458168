//! Free pages that are quick to use, for a pass that fills the page cache.
//!
//! A virtual machine may return free blocks to its host within seconds. The next write to such a page then takes several times as
//! long, so a pass would measure the host, and depend on what the pass before it has freed. Linux allocates the pages that were
//! freed last, so [`WarmPages`] touches memory beforehand and frees it just ahead of the pass's writes.

use std::fs;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use memmap2::{Advice, MmapMut};
use rustix::param::page_size;

use super::{Scratch, joined};

const BLOCK_MIB: u64 = 8;
const FREE_INTERVAL: Duration = Duration::from_millis(20);
/// More than any server writes in that interval.
const AHEAD_MIB: u64 = 64;

/// Blocks of memory that have been touched.
pub(crate) struct WarmPages(Vec<MmapMut>);

impl WarmPages {
    /// Syncs `scratch`, so that the pass does not pay for an earlier one, and touches enough for a pass that writes this much.
    pub(crate) fn for_mebibytes(count: u64, scratch: &Scratch) -> Result<Self> {
        scratch.sync()?;
        let blocks = (0..(count + AHEAD_MIB).div_ceil(BLOCK_MIB)).map(|_| {
            let mut block = MmapMut::map_anon((BLOCK_MIB << 20) as usize)
                .with_context(|| format!("mapping {count} MiB of memory"))?;
            // A write of 2 MiB or more takes huge pages, and freed small ones rarely merge into those. Not every kernel has them.
            let _ = block.advise(Advice::HugePage);
            (block.iter_mut().step_by(page_size())).for_each(|byte| *byte = 1);
            Ok(block)
        });
        blocks.collect::<Result<_>>().map(Self)
    }

    /// Runs a pass, and meanwhile frees as much as is written to files.
    pub(crate) fn spend_on<T>(mut self, pass: impl FnOnce() -> Result<T>) -> Result<T> {
        let (blocks, dirtied_before) = (self.0.len(), dirtied_bytes()?);
        let written_mib = || dirtied_bytes().map(|dirtied| (dirtied - dirtied_before) >> 20);
        let mut free = || -> Result<()> {
            let freed = (written_mib()? + AHEAD_MIB) / BLOCK_MIB;
            self.0.truncate(blocks.saturating_sub(freed as usize));
            Ok(())
        };
        free()?;
        let outcome = thread::scope(|scope| {
            let (running, ended) = channel::<()>();
            let freeing = scope.spawn(move || -> Result<()> {
                while ended.recv_timeout(FREE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    free()?;
                }
                Ok(())
            });
            let outcome = pass();
            drop(running);
            joined(freeing)?;
            outcome
        });
        let (written_mib, warm_mib) = (written_mib()?, blocks as u64 * BLOCK_MIB);
        if written_mib > warm_mib {
            eprintln!("warning: the pass wrote {written_mib} MiB, but only {warm_mib} were warm");
        }
        outcome
    }
}

/// What all processes have written to the page cache since the machine started.
fn dirtied_bytes() -> Result<u64> {
    let counters = fs::read_to_string("/proc/vmstat").context("reading /proc/vmstat")?;
    let mut lines = counters.lines();
    let pages = lines.find_map(|line| line.strip_prefix("nr_dirtied "));
    let pages: u64 = pages.context("/proc/vmstat has no nr_dirtied")?.parse()?;
    Ok(pages * page_size() as u64)
}
