//! The memory budget for partly received requests, shared by all connections of a port.
//!
//! A request takes memory in steps as its bytes arrive, so announcing a large one costs nothing.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::sleep;

/// The unit of the semaphore; smaller requests are not counted.
const PERMIT_BYTES: usize = 1 << 10;

/// How often a partly received request tries again to get more memory.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// The memory that requests may take while they arrive.
#[derive(Clone, Debug)]
pub struct RequestMemoryPool {
    free: Arc<Semaphore>,
    permits: usize,
    /// Held by the one request that may exceed the budget; see [`RequestMemory::grow`].
    reserve: Arc<Semaphore>,
}

/// The memory that one request holds. Dropping this value returns the memory to the pool.
#[derive(Debug)]
pub struct RequestMemory {
    memory: RequestMemoryPool,
    held: Option<OwnedSemaphorePermit>,
    reserve: Option<OwnedSemaphorePermit>,
}

/// The memory of a gRPC call's last large message. The task that reads the body and the call's handler share it.
#[derive(Clone, Debug, Default)]
pub struct MessageReservation(Arc<Mutex<Option<RequestMemory>>>);

impl MessageReservation {
    /// Replaces the memory; `None` releases it.
    pub fn set(&self, memory: Option<RequestMemory>) {
        *self.0.lock() = memory;
    }
}

impl RequestMemoryPool {
    /// A budget of `bytes` for requests of up to `request_bytes_max`.
    pub fn new(request_bytes_max: usize, bytes: usize) -> Self {
        // The reserve must hold one request, but takes at most half of a small budget.
        let reserve = request_bytes_max.min(bytes / 2);
        let permits = ((bytes - reserve) / PERMIT_BYTES).min(u32::MAX as usize);
        Self {
            free: Arc::new(Semaphore::new(permits)),
            permits,
            reserve: Arc::new(Semaphore::new(1)),
        }
    }

    /// Starts a request that holds no memory yet.
    pub fn arrive(&self) -> RequestMemory {
        RequestMemory {
            memory: self.clone(),
            held: None,
            reserve: None,
        }
    }

    /// Whether a request is using the reserve.
    pub fn is_short(&self) -> bool {
        self.reserve.available_permits() == 0
    }
}

impl RequestMemory {
    /// Grows to `bytes` in total if the memory is free.
    pub fn try_grow(&mut self, bytes: usize) -> bool {
        let missing = self.missing(bytes);
        if missing == 0 {
            return true;
        }
        let more = self.memory.free.clone().try_acquire_many_owned(missing);
        more.map(|more| self.add(more)).is_ok()
    }

    /// Waits until the request may hold `bytes` in total.
    ///
    /// Partly received requests could deadlock, each holding memory that another needs. When no memory is free, one
    /// request at a time, however small, therefore takes the reserve and can complete.
    pub async fn grow(&mut self, bytes: usize) {
        if self.try_grow(bytes) {
            return;
        }
        let reserve = self.memory.reserve.clone().acquire_owned();
        let reserve = tokio::select! {
            biased;
            () = self.take(bytes) => None,
            reserve = reserve => reserve.ok(),
        };
        self.reserve = reserve;
    }

    /// Waits for memory from the pool. Only a request that holds nothing yet joins the semaphore's queue, because its
    /// first step is small; the others poll. A large step at the head of the queue would collect all free memory, and
    /// small requests would wait behind it.
    async fn take(&mut self, bytes: usize) {
        let first_step = self
            .memory
            .free
            .clone()
            .acquire_many_owned(self.missing(bytes));
        if self.held.is_none() {
            // The semaphore is never closed.
            self.held = first_step.await.ok();
        }
        while !self.try_grow(bytes) {
            sleep(RETRY_INTERVAL).await;
        }
    }

    fn missing(&self, bytes: usize) -> u32 {
        let held = self.held.as_ref().map_or(0, |held| held.num_permits());
        let wanted = (bytes / PERMIT_BYTES).min(self.memory.permits);
        match self.reserve {
            Some(_) => 0,
            None => u32::try_from(wanted.saturating_sub(held)).unwrap_or(u32::MAX),
        }
    }

    fn add(&mut self, more: OwnedSemaphorePermit) {
        match &mut self.held {
            Some(held) => held.merge(more),
            None => self.held = Some(more),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn requests_that_hold_all_memory_between_them_arrive_one_after_the_other() {
        let memory = RequestMemoryPool::new(64 << 10, 128 << 10);
        let [mut first, mut second, mut third] =
            [memory.arrive(), memory.arrive(), memory.arrive()];
        first.grow(32 << 10).await;
        second.grow(32 << 10).await;
        assert!(!memory.is_short());
        first.grow(64 << 10).await;
        assert!(memory.is_short());
        assert!(second.grow(64 << 10).now_or_never().is_none());
        assert!(third.grow(2 << 10).now_or_never().is_none());
        drop(first);
        second.grow(64 << 10).await;
        drop(second);
        third.grow(2 << 10).await;
        assert!(!memory.is_short());
    }

    #[tokio::test(start_paused = true)]
    async fn small_requests_arrive_while_a_large_one_waits_for_its_next_step() {
        // 156 KiB, and a reserve of 100 KiB.
        let memory = RequestMemoryPool::new(100 << 10, 256 << 10);
        let [mut first, mut second, mut third] =
            [memory.arrive(), memory.arrive(), memory.arrive()];
        first.grow(100 << 10).await;
        second.grow(16 << 10).await;
        third.grow(16 << 10).await;
        second.grow(64 << 10).await;
        assert!(memory.is_short());
        let mut waiting = pin!(third.grow(64 << 10));
        assert!(waiting.as_mut().now_or_never().is_none());
        let mut small = memory.arrive();
        assert!(small.grow(8 << 10).now_or_never().is_some());
        // The large one continues once there is enough, although the reserve is still in use.
        drop(first);
        waiting.await;
        assert!(memory.is_short());
    }
}
