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
                 broker, or give this one more memory",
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
