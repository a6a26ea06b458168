//! How many bytes of records without a result there may be.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// What a record takes beside its bytes, about: its place in a batch and its result. So records without a value are
/// bounded, too.
const RECORD_BYTES: usize = 256;

/// Bounds the records without a result.
#[derive(Debug)]
pub(super) struct Memory {
    bytes: Arc<Semaphore>,
    bytes_max: u32,
}

/// A record's room in memory, given back when dropped.
#[derive(Debug)]
pub(super) struct Room {
    _bytes: Option<OwnedSemaphorePermit>,
}

impl Memory {
    pub(super) fn new(bytes_max: usize) -> Self {
        let bytes_max = u32::try_from(bytes_max.max(1)).unwrap_or(u32::MAX);
        Self {
            bytes: Arc::new(Semaphore::new(bytes_max as usize)),
            bytes_max,
        }
    }

    /// Waits for room for a record of this size; first come, first served. One that is larger than all there is waits
    /// until it is alone.
    pub(super) async fn reserve(&self, record_bytes: usize) -> Room {
        let bytes = u32::try_from(record_bytes.saturating_add(RECORD_BYTES));
        let bytes = bytes.unwrap_or(u32::MAX).min(self.bytes_max);
        // The semaphore is never closed, so there is always a permit.
        Room {
            _bytes: Arc::clone(&self.bytes).acquire_many_owned(bytes).await.ok(),
        }
    }
}
