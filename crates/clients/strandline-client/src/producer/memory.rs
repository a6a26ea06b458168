//! Limits the memory of records without a result.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Approximate overhead per record for its batch slot and result. It also bounds the number of empty records.
const RECORD_BYTES: usize = 256;

#[derive(Debug)]
pub(super) struct ProducerMemory {
    bytes: Arc<Semaphore>,
    bytes_max: u32,
}

/// A record's memory reservation, released on drop.
#[derive(Debug)]
pub(super) struct RecordMemoryPermit {
    _bytes: Option<OwnedSemaphorePermit>,
}

impl ProducerMemory {
    pub(super) fn new(bytes_max: usize) -> Self {
        let bytes_max = u32::try_from(bytes_max.max(1)).unwrap_or(u32::MAX);
        Self {
            bytes: Arc::new(Semaphore::new(bytes_max as usize)),
            bytes_max,
        }
    }

    /// Reserves memory for a record, in FIFO order. A record larger than the limit waits until no other is pending.
    pub(super) async fn reserve(&self, record_bytes: usize) -> RecordMemoryPermit {
        let bytes = u32::try_from(record_bytes.saturating_add(RECORD_BYTES));
        let bytes = bytes.unwrap_or(u32::MAX).min(self.bytes_max);
        // The semaphore is never closed, so there is always a permit.
        RecordMemoryPermit {
            _bytes: Arc::clone(&self.bytes).acquire_many_owned(bytes).await.ok(),
        }
    }
}
