//! The memory budget for batches that were fetched but are not sent yet.

use std::sync::Arc;

use boxed::boxed;
use replication::ByteBudget;

use super::FetchPermit;
use crate::Broker;

/// Responses up to this size have an eighth of the budget reserved for them, so that tailing readers do not queue
/// behind bulk reads.
const SMALL_BYTES: u64 = 64 << 10;

/// The memory that all fetches together may be sending.
#[derive(Debug)]
pub(crate) struct FetchBudget {
    any: ByteBudget,
    small: ByteBudget,
    /// An additional budget, for records fetched from other brokers. To avoid deadlock, a holder of this budget may
    /// wait for `any` or `small` on any broker, but never the reverse.
    forwarded: ByteBudget,
    /// Each fetch that waits for memory holds a clone, so the reference count shows whether any is waiting.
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
    /// Waits for memory to hold records from another broker. The caller must hold no other permit while it waits.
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
