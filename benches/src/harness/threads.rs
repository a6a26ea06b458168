//! Scoped threads that can fail.

use std::thread::{self, ScopedJoinHandle};

use anyhow::{Result, anyhow};

/// Runs `work` for each item on a thread of its own. Returns the results in order.
pub(crate) fn concurrently<I: Send, T: Send>(
    items: impl IntoIterator<Item = I>,
    work: impl Fn(I) -> Result<T> + Sync,
) -> Result<Vec<T>> {
    let work = &work;
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for item in items {
            threads.push(scope.spawn(move || work(item)));
        }
        threads.into_iter().map(joined).collect()
    })
}

/// Waits for a thread's result.
pub(crate) fn joined<T>(thread: ScopedJoinHandle<'_, Result<T>>) -> Result<T> {
    thread.join().map_err(|_| anyhow!("a thread panicked"))?
}
