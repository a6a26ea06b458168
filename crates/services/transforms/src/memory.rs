//! Bounds the records that lanes and previews hold, and what one transform may take of that.

use tokio::sync::{Semaphore, SemaphorePermit};
use workers::JOB_BYTES;

use crate::{TransformResult, unavailable};

/// This many transforms can have their whole shares at once. Beyond that, jobs get memory in the order of their arrival.
const SHARES: usize = 4;

/// Counted in bytes, as shares are.
pub(crate) struct TransformMemory {
    all: Semaphore,
    share_bytes: usize,
}

/// Part of a share, and of all.
pub(crate) struct HeldMemory<'a>([SemaphorePermit<'a>; 2]);

impl TransformMemory {
    /// A share has room for the inputs and outputs of a job for each worker, and of the next one.
    pub(crate) fn new(workers: usize) -> Self {
        let share_bytes = (workers + 1) * 2 * JOB_BYTES;
        Self {
            all: Semaphore::new(SHARES * share_bytes),
            share_bytes,
        }
    }

    /// For all lanes of a transform, or for all previews.
    pub(crate) fn new_share(&self) -> Semaphore {
        Semaphore::new(self.share_bytes)
    }

    /// Waits for room for a job with inputs of this size. A batch or a record that is larger by itself exceeds it.
    pub(crate) async fn reserve<'a>(
        &'a self,
        share: &'a Semaphore,
        input_bytes: usize,
    ) -> TransformResult<HeldMemory<'a>> {
        let bytes = (input_bytes + JOB_BYTES) as u32;
        let own = share.acquire_many(bytes).await.map_err(unavailable)?;
        let common = self.all.acquire_many(bytes).await.map_err(unavailable)?;
        Ok(HeldMemory([own, common]))
    }
}

impl HeldMemory<'_> {
    pub(crate) fn shrink_to(&mut self, bytes: usize) {
        for permit in &mut self.0 {
            drop(permit.split(permit.num_permits().saturating_sub(bytes)));
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn outputs_that_wait_for_their_commit_leave_memory_to_other_transforms() {
        let memory = TransformMemory::new(1);
        let [stalled, other] = [(); 2].map(|()| memory.new_share());
        let mut outputs = Vec::new();
        while let Some(held) = memory.reserve(&stalled, 0).now_or_never() {
            outputs.push(held.unwrap());
            outputs.last_mut().unwrap().shrink_to(JOB_BYTES / 2);
        }
        assert_eq!(outputs.len(), 7);
        assert!(memory.reserve(&other, JOB_BYTES).now_or_never().is_some());
    }
}
