//! A fair semaphore counted in bytes.

use std::sync::Arc;

use boxed::boxed;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Limits the number of bytes held at a time.
#[derive(Clone, Debug)]
pub struct ByteBudget {
    free: Arc<Semaphore>,
    bytes_max: u64,
}

/// Bytes taken from a [`ByteBudget`], which are returned on drop. `None` holds no bytes; a budget would return it only
/// if its semaphore were closed, which never happens.
pub type ByteShare = Option<OwnedSemaphorePermit>;

impl ByteBudget {
    /// Creates a budget of `bytes_max` bytes. A larger request takes the whole budget, so it is granted alone.
    pub fn new(bytes_max: u64) -> Self {
        let permits = usize::try_from(bytes_max).unwrap_or(usize::MAX);
        Self {
            free: Arc::new(Semaphore::new(permits.min(Semaphore::MAX_PERMITS))),
            bytes_max,
        }
    }

    /// Waits until `bytes` are free, and takes them.
    pub async fn take(&self, bytes: u64) -> ByteShare {
        match self.try_take(bytes) {
            Some(share) => share,
            None => (self.free.clone())
                .acquire_many_owned(self.permits(bytes))
                .await
                .ok(),
        }
    }

    /// Takes `bytes` if they are free and no other caller is waiting.
    pub fn try_take(&self, bytes: u64) -> Option<ByteShare> {
        let taken = (self.free.clone()).try_acquire_many_owned(self.permits(bytes));
        taken.ok().map(Some)
    }

    /// How many bytes are held.
    pub fn held(&self) -> u64 {
        let free = self.free.available_permits() as u64;
        self.bytes_max.saturating_sub(free)
    }

    /// The most bytes that can be held at a time.
    pub fn bytes_max(&self) -> u64 {
        self.bytes_max
    }

    /// Waits until nothing is held.
    #[boxed]
    pub async fn all_returned(&self) {
        let mut left = self.bytes_max.min(Semaphore::MAX_PERMITS as u64);
        let mut held = Vec::new();
        while left > 0 {
            let step = left.min(u64::from(u32::MAX));
            held.push(self.take(step).await);
            left -= step;
        }
    }

    fn permits(&self, bytes: u64) -> u32 {
        bytes.min(self.bytes_max).min(u64::from(u32::MAX)) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_wish_above_the_budget_is_granted_once_all_of_it_is_free() {
        let budget = ByteBudget::new(100);
        let held = budget.take(1).await.unwrap();
        let large = budget.take(1_000_000);
        tokio::pin!(large);
        let waits = futures_util::poll!(large.as_mut()).is_pending();
        assert!(waits);
        drop(held);
        assert!(large.await.is_some());
        budget.all_returned().await;
    }
}
