//! Bounds the number of logs whose last segment is open for writing, so that a broker can hold more logs than it may
//! open files.
//!
//! The log that opened its file first must close it first. Closing costs the log a sync, and its next append another.

use std::collections::VecDeque;
use std::num::NonZeroUsize;
use std::sync::Weak;

use parking_lot::Mutex;

use crate::log::LogInner;

/// The logs that may have a file open for writing, each at most once, oldest first.
pub(crate) struct WritableFiles {
    logs: Mutex<VecDeque<Weak<LogInner>>>,
    max: usize,
}

impl WritableFiles {
    pub(crate) fn new(max: NonZeroUsize) -> Self {
        Self {
            logs: Mutex::default(),
            max: max.get(),
        }
    }

    /// Adds a log that is not listed.
    pub(crate) fn add(&self, log: Weak<LogInner>) {
        let mut logs = self.logs.lock();
        if logs.len() == logs.capacity() {
            // Remove the entries of dropped logs, because a `Weak` keeps the log's allocation alive.
            logs.retain(|log| log.strong_count() > 0);
            // Reserve as many slots as were kept, so that the cost of the next sweep is amortized.
            let kept = logs.len();
            logs.reserve(kept);
        }
        logs.push_back(log);
    }

    /// Closes the files above the limit. A file that cannot be synced stays open, and the next call tries another. The
    /// caller must hold no log's lock. Blocks.
    pub(crate) fn close_excess(&self) {
        while let Some(oldest) = self.pop_excess() {
            if oldest.upgrade().is_some_and(|log| !log.close_file()) {
                return self.add(oldest);
            }
        }
    }

    pub(crate) fn has_excess(&self) -> bool {
        self.logs.lock().len() > self.max
    }

    fn pop_excess(&self) -> Option<Weak<LogInner>> {
        let mut logs = self.logs.lock();
        (logs.len() > self.max).then(|| logs.pop_front())?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_logs_do_not_pile_up() {
        let files = WritableFiles::new(NonZeroUsize::MAX);
        for _ in 0..1_000 {
            files.add(Weak::new());
        }
        assert!(files.logs.lock().len() <= 8);
    }
}
