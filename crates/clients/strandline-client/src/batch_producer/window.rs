//! Limits the batches and bytes in flight.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

#[derive(Debug)]
pub(super) struct InFlightWindow {
    batches: Arc<Semaphore>,
    bytes: Arc<Semaphore>,
    bytes_max: u32,
}

/// A batch's share of the window, released on drop.
#[derive(Debug)]
pub(super) struct WindowPermit {
    _batch: Option<OwnedSemaphorePermit>,
    _bytes: Option<OwnedSemaphorePermit>,
}

impl InFlightWindow {
    pub(super) fn new(batches_max: usize, bytes_max: usize) -> Self {
        let bytes_max = u32::try_from(bytes_max.max(1)).unwrap_or(u32::MAX);
        Self {
            batches: Arc::new(Semaphore::new(batches_max.clamp(1, Semaphore::MAX_PERMITS))),
            bytes: Arc::new(Semaphore::new(bytes_max as usize)),
            bytes_max,
        }
    }

    /// Waits for capacity. A batch larger than the window waits until the window is empty.
    pub(super) async fn acquire(&self, bytes: usize) -> WindowPermit {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX).min(self.bytes_max);
        // The semaphores are never closed, so there is always a permit.
        WindowPermit {
            _batch: Arc::clone(&self.batches).acquire_owned().await.ok(),
            _bytes: Arc::clone(&self.bytes).acquire_many_owned(bytes).await.ok(),
        }
    }
}
