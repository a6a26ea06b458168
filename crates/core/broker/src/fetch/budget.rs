//! The memory of fetched batches that are not sent yet.

use std::sync::Arc;

use boxed::boxed;
use replication::ByteBudget;

use super::FetchPermit;
use crate::Broker;

/// Responses up to this size have an eighth of the budget reserved, so tailing readers do not queue behind bulk reads.
const SMALL_BYTES: u64 = 64 << 10;

/// The memory that all fetches together may be sending.
#[derive(Debug)]
pub(crate) struct FetchBudget {
    any: ByteBudget,
    small: ByteBudget,
    /// Comes on top. Its holders may wait for the other two, at any broker, but never the reverse.
    forwarded: ByteBudget,
    /// Each fetch that waits holds a clone.
    waiters: Arc<()>,
}

impl FetchBudget {
    pub(crate) fn new(bytes: u64) -> Self {
        Self {
            any: ByteBudget::new(bytes - bytes / 8),
            small: ByteBudget::new(bytes / 8),
            forwarded: ByteBudget::new(bytes / 4),
            waiters: Arc::default(),
        }
    }

    pub(super) async fn take(&self, bytes: u64) -> FetchPermit {
        if bytes == 0 {
            return FetchPermit::default();
        }
        let own = if bytes <= SMALL_BYTES {
            &self.small
        } else {
            &self.any
        };
        match self.any.try_take(bytes) {
            Some(share) => FetchPermit { share },
            None => self.take_from(own, bytes).await,
        }
    }

    async fn take_from(&self, own: &ByteBudget, bytes: u64) -> FetchPermit {
        let share = match own.try_take(bytes) {
            Some(share) => share,
            None => {
                let _waiting = self.waiters.clone();
                own.take(bytes).await
            }
        };
        FetchPermit { share }
    }
}

impl Broker {
    /// Waits for memory to hold records from another broker. Hold no other permit meanwhile.
    #[boxed]
    pub async fn reserve_forwarded(&self, bytes: u64) -> FetchPermit {
        let budget = &self.fetch_budget;
        budget.take_from(&budget.forwarded, bytes).await
    }

    /// Whether a fetch is waiting for memory. Listeners then close connections that read their responses too slowly.
    pub fn is_short_of_fetch_memory(&self) -> bool {
        Arc::strong_count(&self.fetch_budget.waiters) > 1
    }
}
