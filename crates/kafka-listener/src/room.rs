//! The memory that requests and responses may take, all connections together.
//!
//! ```text
//! arriving   1/2   bytes of requests that are on their way; a request holds them while it waits for the next share
//! answering  1/4   what is made of requests that are answered at once
//! waiting    1/8   the same for those that wait for records or for other members; never waited for
//! unsent     1/8   large responses that the socket has not taken yet; never waited for
//! ```

use broker::{ArrivalMemory, ByteBudget, ByteShare};

/// Less than this is not counted: it is bounded by the number of connections.
const UNCOUNTED_BYTES: usize = 16 << 10;

/// The last quarter of the waiting share is for requests that take less than this.
const SMALL_WAITING_BYTES: usize = 512 << 10;

/// The memory that requests and responses may take.
#[derive(Clone, Debug)]
pub struct Room {
    pub(crate) arriving: ArrivalMemory,
    answering: ByteBudget,
    waiting: ByteBudget,
    unsent: ByteBudget,
}

impl Room {
    /// So many bytes in all, for requests of `request_bytes_max` at most.
    pub fn new(request_bytes_max: usize, bytes: usize) -> Self {
        Self {
            arriving: ArrivalMemory::new(request_bytes_max, bytes / 2),
            answering: ByteBudget::new(bytes as u64 / 4),
            waiting: ByteBudget::new(bytes as u64 / 8),
            unsent: ByteBudget::new(bytes as u64 / 8),
        }
    }

    /// Waits until there is memory for what is made of a request.
    pub(crate) async fn answer(&self, bytes: usize) -> ByteShare {
        match bytes < UNCOUNTED_BYTES {
            true => None,
            false => self.answering.take(bytes as u64).await,
        }
    }

    /// Memory for a request that may wait for long; `None` where there is none.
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

    /// Memory for a response that is kept; `None` where there is none.
    pub(crate) fn try_keep(&self, bytes: usize) -> Option<ByteShare> {
        match bytes < UNCOUNTED_BYTES {
            true => Some(None),
            false => self.unsent.try_take(bytes as u64),
        }
    }

    /// Whether half of the memory for responses is in use: clients that do not take theirs have to go.
    pub(crate) fn is_short_for_responses(&self) -> bool {
        self.unsent.held() > self.unsent.bytes_max() / 2
    }
}
