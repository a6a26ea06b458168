//! Counts what all connections take together. The limits of one connection, times the connections, exceed any machine.
//!
//! Unlike a `ByteBudget`, it counts memory that is already in use, and so never refuses. Those who would take more ask
//! [`AmqpMemory::is_used_up`] first.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// A buffer counts in steps of this size, so that small messages do not touch the counter that all cores share.
pub(crate) const STEP_BYTES: usize = 16 << 10;

/// A count of bytes with a limit. Clones share it.
#[derive(Clone, Debug)]
pub struct AmqpMemory {
    used: Arc<AtomicUsize>,
    bytes_max: usize,
}

/// Bytes that count until this is dropped.
#[derive(Debug)]
pub(crate) struct AmqpMemoryShare {
    memory: AmqpMemory,
    bytes: usize,
}

impl AmqpMemory {
    /// An unused memory of this size.
    pub fn new(bytes_max: usize) -> Self {
        let used = Arc::default();
        Self { used, bytes_max }
    }

    /// Whether the count has reached the limit.
    pub fn is_used_up(&self) -> bool {
        self.used() >= self.bytes_max
    }

    /// The bytes that count now.
    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    pub(crate) fn share(&self, bytes: usize) -> AmqpMemoryShare {
        let memory = self.clone();
        let mut share = AmqpMemoryShare { memory, bytes: 0 };
        share.set(bytes);
        share
    }

    /// A share for a new channel or consumer, or the text of its refusal.
    pub(crate) fn admit(&self, bytes: usize) -> Result<AmqpMemoryShare, String> {
        let share = self.share(bytes);
        match self.used() <= self.bytes_max {
            true => Ok(share),
            false => Err(format!(
                "this broker's channels and consumers have used up their {} bytes; close some, connect to another \
                 broker, or raise request_bytes_max",
                self.bytes_max
            )),
        }
    }
}

impl AmqpMemoryShare {
    /// Counts a buffer that now has this size.
    pub(crate) fn follow(&mut self, bytes: usize) {
        self.set(bytes - bytes % STEP_BYTES);
    }

    /// Whether it has a part in a memory that is used up.
    pub(crate) fn is_in_excess(&self) -> bool {
        self.bytes > 0 && self.memory.is_used_up()
    }

    /// Whether its buffer may grow. The second half of the memory is for those that have no part in it.
    pub(crate) fn may_grow(&self) -> bool {
        let AmqpMemory { bytes_max, .. } = self.memory;
        self.memory.used()
            < if self.bytes > 0 {
                bytes_max / 2
            } else {
                bytes_max
            }
    }

    fn set(&mut self, bytes: usize) {
        if bytes != self.bytes {
            // The addition wraps, and so also subtracts.
            let change = bytes.wrapping_sub(self.bytes);
            self.memory.used.fetch_add(change, Relaxed);
            self.bytes = bytes;
        }
    }
}

impl Drop for AmqpMemoryShare {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_readers_leave_memory_for_clients_that_keep_up() {
        let memory = AmqpMemory::new(1 << 20);
        let (mut slow, quick) = (memory.share(0), memory.share(0));
        for (bytes, expected) in [
            (1 << 18, [true, true]),
            (1 << 19, [false, true]),
            (1 << 20, [false, false]),
        ] {
            slow.follow(bytes);
            assert_eq!([slow.may_grow(), quick.may_grow()], expected);
        }
    }
}
