//! Memory budgets for requests and responses, shared by all connections.
//!
//! ```text
//! arriving   1/2   bytes of incoming requests; held while a request waits for its next budget
//! answering  1/4   decoded requests that are handled at once
//! waiting    1/8   decoded requests that wait for records, members or a coordinator, and fetch sessions; never blocks
//! unsent     1/8   large responses not yet written to the socket; never blocks
//! ```
//! The replies to forwarded requests for offsets come on top: about two frames for each broker that is asked.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker::{ByteBudget, ByteShare, RequestMemoryPool};
use model::BrokerId;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// About so many offsets with the longest metadata fill a frame between brokers.
const OFFSETS_PER_FRAME: usize = 4_096;

/// The least that a forwarded request counts as.
const OFFSETS_MIN: usize = 64;

/// Smaller amounts are not counted: the connection limit bounds them.
const UNCOUNTED_BYTES: usize = 16 << 10;

/// The last quarter of the waiting share is for requests that take less than this.
const SMALL_WAITING_BYTES: usize = 512 << 10;

/// The memory budgets of requests and responses.
#[derive(Clone, Debug)]
pub struct KafkaMemory {
    pub(crate) arriving: RequestMemoryPool,
    answering: ByteBudget,
    waiting: ByteBudget,
    unsent: ByteBudget,
    forwards: Arc<Mutex<BTreeMap<Option<BrokerId>, Arc<Semaphore>>>>,
}

impl KafkaMemory {
    /// Splits `bytes` into the budgets, for requests of up to `request_bytes_max` bytes.
    pub fn new(request_bytes_max: usize, bytes: usize) -> Self {
        Self {
            arriving: RequestMemoryPool::new(request_bytes_max, bytes / 2),
            answering: ByteBudget::new(bytes as u64 / 4),
            waiting: ByteBudget::new(bytes as u64 / 8),
            unsent: ByteBudget::new(bytes as u64 / 8),
            forwards: Arc::default(),
        }
    }

    /// Waits for memory to decode a request.
    pub(crate) async fn answer(&self, bytes: usize) -> ByteShare {
        match bytes < UNCOUNTED_BYTES {
            true => None,
            false => self.answering.take(bytes as u64).await,
        }
    }

    /// Reserves memory for a request that may wait; `None` if exhausted.
    pub(crate) fn try_wait(&self, bytes: usize) -> Option<ByteShare> {
        let (held, most) = (self.waiting.held(), self.waiting.bytes_max());
        let for_large = most - most / 4;
        let counted = for_large.min(bytes as u64);
        let is_in_last_quarter = held + counted > for_large;
        match bytes {
            ..UNCOUNTED_BYTES => Some(None),
            SMALL_WAITING_BYTES.. if is_in_last_quarter => None,
            _ => self.waiting.try_take(counted),
        }
    }

    /// Reserves memory for a fetch session; `None` if that would leave waiting requests less than half of theirs.
    pub(crate) fn try_session(&self, bytes: usize) -> Option<ByteShare> {
        let fits = self.waiting.held() + bytes as u64 <= self.waiting.bytes_max() / 2;
        match bytes < UNCOUNTED_BYTES {
            true => Some(None),
            false => fits.then(|| self.waiting.try_take(bytes as u64))?,
        }
    }

    /// Reserves memory for an unsent response; `None` if exhausted.
    pub(crate) fn try_keep(&self, bytes: usize) -> Option<ByteShare> {
        match bytes < UNCOUNTED_BYTES {
            true => Some(None),
            false => self.unsent.try_take(bytes as u64),
        }
    }

    /// Waits for a turn to ask a broker for the offsets of so many partitions, or of all. A silent broker delays no other.
    pub(crate) async fn forward(
        &self,
        to: Option<BrokerId>,
        partitions: Option<usize>,
    ) -> Option<OwnedSemaphorePermit> {
        let new = || Arc::new(Semaphore::new(2 * OFFSETS_PER_FRAME));
        let turns = self.forwards.lock().entry(to).or_insert_with(new).clone();
        let offsets = partitions
            .unwrap_or(usize::MAX)
            .clamp(OFFSETS_MIN, OFFSETS_PER_FRAME);
        turns.acquire_many_owned(offsets as u32).await.ok()
    }

    /// Whether over half of a budget of decoded requests is in use.
    pub(crate) fn is_short_for_requests(&self) -> bool {
        is_short(&self.answering) || is_short(&self.waiting)
    }

    /// Whether over half of the response budget is in use. Slow readers are then disconnected.
    pub(crate) fn is_short_for_responses(&self) -> bool {
        is_short(&self.unsent)
    }
}

fn is_short(budget: &ByteBudget) -> bool {
    budget.held() > budget.bytes_max() / 2
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn each_broker_is_asked_for_two_large_replies_or_many_small_ones() {
        let memory = KafkaMemory::new(1 << 20, 8 << 20);
        let mut held = Vec::new();
        for (to, partitions, most) in [(0, None, 2), (1, Some(50_000), 2), (2, Some(1), 128)] {
            let turn = |_| {
                memory
                    .forward(Some(BrokerId::new(to)), partitions)
                    .now_or_never()
            };
            let turns: Vec<_> = (0..1_000).map_while(turn).collect();
            assert_eq!(turns.len(), most);
            held.push(turns);
        }
    }
}
