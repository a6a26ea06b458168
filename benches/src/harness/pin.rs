//! Pins a benchmark to one processor. Wake-ups across virtual processors cost a sender several times its actual work.

use anyhow::{Context, Result};
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

/// Measures on all processors, then on one. Each result has its label.
pub(crate) fn unpinned_and_pinned<T>(
    measure: impl Fn() -> Result<T>,
) -> Result<[(T, &'static str); 2]> {
    let unpinned = (measure()?, "all processors");
    let _pin = OneProcessor::pin()?;
    Ok([unpinned, (measure()?, "one processor for both ends")])
}

/// Until this is dropped, the calling thread and the threads and processes that it starts run on the first processor.
pub(crate) struct OneProcessor {
    before: CpuSet,
}

impl OneProcessor {
    /// Pins the calling thread.
    pub(crate) fn pin() -> Result<Self> {
        let before = sched_getaffinity(None).context("asking for the processors")?;
        let first = (0..CpuSet::MAX_CPU).find(|cpu| before.is_set(*cpu));
        let mut one = CpuSet::new();
        one.set(first.context("there is no processor")?);
        sched_setaffinity(None, &one).context("pinning to one processor")?;
        Ok(Self { before })
    }
}

impl Drop for OneProcessor {
    fn drop(&mut self) {
        if let Err(error) = sched_setaffinity(None, &self.before) {
            eprintln!("the benchmark stays on one processor: {error}");
        }
    }
}
