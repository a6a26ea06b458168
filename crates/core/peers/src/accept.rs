//! The peer listener: accepts streams from other brokers, delivers their requests and sends the replies.

mod gate;
mod inbound;
mod serve;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use model::BrokerId;
use parking_lot::Mutex;

pub(crate) use serve::serve;

/// Tracks each broker's newest inbound stream. Only that stream delivers, so no message of an older stream follows one
/// of a newer stream.
#[derive(Default)]
pub(crate) struct StreamFences {
    current: Mutex<HashMap<BrokerId, Arc<Mutex<u64>>>>,
    next: AtomicU64,
}

/// A stream's right to deliver, valid until a newer stream of the same broker begins.
pub(crate) struct StreamFence {
    current: Arc<Mutex<u64>>,
    number: u64,
}

impl StreamFences {
    /// Makes the caller the broker's current stream and fences its older streams.
    pub(crate) fn begin(&self, broker: BrokerId) -> StreamFence {
        let number = self.next.fetch_add(1, Ordering::Relaxed) + 1;
        let current = self.current.lock().entry(broker).or_default().clone();
        *current.lock() = number;
        StreamFence { current, number }
    }

    pub(crate) fn forget(&self, broker: BrokerId) {
        self.current.lock().remove(&broker);
    }
}

impl StreamFence {
    /// Runs `deliver` and returns true, unless a newer stream has begun.
    pub(crate) fn deliver(&self, deliver: impl FnOnce()) -> bool {
        let current = self.current.lock();
        let is_current = *current == self.number;
        if is_current {
            deliver();
        }
        is_current
    }
}
