//! The replicated compaction state of a partition: how far to clean, and which tombstones may be removed. No I/O.
//!
//! ```text
//! order   u64 target, u64 barrier, i64 barrier time, u64 horizon      the payload of a `Clean` entry
//! state   the orders merged, u64 boundary, u64 number                 section 2 of a partition's state
//! ```

use bytes::{Buf, BufMut, BytesMut};
use model::{Offset, Timestamp};

/// A leader's order to every replica to compact. Its offsets only ever advance the state, so the default order moves
/// none of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CleaningOrder {
    /// The offset up to which replicas must clean (exclusive): a batch boundary, or [`CleaningOrder::EVERYTHING`].
    pub target: Offset,
    /// A replica serves no read below this offset until it has cleaned up to it. So readers never get a value that a
    /// tombstone below the barrier has deleted.
    pub barrier: Offset,
    /// When the barrier was set.
    pub barrier_time: Timestamp,
    /// Tombstones below this offset are removed. The horizon is always an earlier barrier.
    pub horizon: Offset,
}

/// The orders that a replica has applied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CleaningState {
    /// All orders merged: the highest target, barrier and horizon.
    pub order: CleaningOrder,
    /// The last target that covered all records before its order's entry. Such an entry begins a segment on every
    /// replica, so all earlier segments can be deleted.
    pub boundary: Offset,
    /// The number of orders applied so far.
    pub number: u64,
}

impl CleaningOrder {
    /// The target that stands for the log end at the order's entry.
    pub const EVERYTHING: Offset = Offset::new(u64::MAX);

    pub(crate) fn encode(self) -> BytesMut {
        let mut bytes = BytesMut::with_capacity(32);
        bytes.put_u64(self.target.get());
        bytes.put_u64(self.barrier.get());
        bytes.put_i64(self.barrier_time.as_millis());
        bytes.put_u64(self.horizon.get());
        bytes
    }

    pub(crate) fn decode(mut bytes: impl Buf) -> Option<Self> {
        Some(Self {
            target: Offset::new(bytes.try_get_u64().ok()?),
            barrier: Offset::new(bytes.try_get_u64().ok()?),
            barrier_time: Timestamp::from_millis(bytes.try_get_i64().ok()?),
            horizon: Offset::new(bytes.try_get_u64().ok()?),
        })
    }
}

impl CleaningState {
    /// Merges an order into the state, and keeps `horizon <= barrier <= target <= high_watermark`.
    pub(crate) fn apply(&mut self, new: CleaningOrder, high_watermark: Offset) {
        let order = &mut self.order;
        order.target = order
            .target
            .max(new.target.max(new.barrier).min(high_watermark));
        order.horizon = order.horizon.max(new.horizon.min(order.barrier));
        let barrier = new.barrier.min(order.target);
        if barrier > order.barrier {
            order.barrier = barrier;
            order.barrier_time = new.barrier_time;
        }
        if new.target >= high_watermark {
            self.boundary = high_watermark;
        }
        self.number = self.number.saturating_add(1);
    }

    pub(crate) fn encode(&self, bytes: &mut BytesMut) {
        bytes.put(self.order.encode());
        bytes.put_u64(self.boundary.get());
        bytes.put_u64(self.number);
    }

    pub(crate) fn decode(bytes: &mut &[u8]) -> Option<Self> {
        Some(Self {
            order: CleaningOrder::decode(&mut *bytes)?,
            boundary: Offset::new(bytes.try_get_u64().ok()?),
            number: bytes.try_get_u64().ok()?,
        })
    }
}
