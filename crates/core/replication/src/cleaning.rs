//! What the replicas of a compacted partition agree on: how far to clean, and which tombstones may go. No I/O.
//!
//! ```text
//! order   u64 target, u64 barrier, i64 barrier time, u64 horizon      the payload of a `Clean` entry
//! state   the orders merged, u64 boundary, u64 number                 section 2 of a partition's state
//! ```

use bytes::{Buf, BufMut, BytesMut};
use model::{Offset, Timestamp};

/// A leader's order to every replica. Offsets only advance, so the default changes nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CleaningOrder {
    /// The end of the offsets to settle: a batch's boundary, or [`CleaningOrder::EVERYTHING`].
    pub target: Offset,
    /// A replica serves nothing below it until it has settled that far, so readers get no value that is deleted there.
    pub barrier: Offset,
    /// When the barrier was set.
    pub barrier_time: Timestamp,
    /// Tombstones below it are removed. An earlier barrier.
    pub horizon: Offset,
}

/// The orders that a replica has applied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CleaningState {
    /// The furthest of each offset.
    pub order: CleaningOrder,
    /// The last target that covered all records before its entry. That entry begins a segment on every replica, so all
    /// earlier ones can be deleted.
    pub boundary: Offset,
    /// How many orders there were.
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
    /// Keeps `horizon <= barrier <= target <= high_watermark`.
    pub(crate) fn apply(&mut self, new: CleaningOrder, high_watermark: Offset) {
        let order = &mut self.order;
        order.target = order
            .target
            .max(new.target.max(new.barrier).min(high_watermark));
        order.horizon = order.horizon.max(new.horizon.min(order.barrier));
        let barrier = new.barrier.min(order.target);
        if barrier > order.barrier {
            (order.barrier, order.barrier_time) = (barrier, new.barrier_time);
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
