//! Bounds what decoded requests hold beyond their bytes on the wire, which the server counts.
//!
//! A partition to read takes about ten bytes in a request and a hundred times that while it is followed. A small record
//! grows tenfold. The request is decoded by then, so waiting for memory would save none: it is refused.

use broker::{ByteBudget, ByteShare};
use rpc::v1::{produce_batch, transactional_batch};
use rpc::{Reason, v1};

use crate::settings::GrpcApiSettings;

/// Smaller amounts are not counted: the limit on calls bounds them.
const UNCOUNTED_BYTES: usize = 16 << 10;

/// What a read keeps for each of its partitions: 800 bytes, as measured, and the topic's name.
const PARTITION_BYTES: usize = 1 << 10;

/// What a consumer of a window keeps for each partition: its attachment, here and in the engine, and a long poll.
const CONSUMED_PARTITION_BYTES: usize = 4 << 10;

/// One service's budget. Clones share it.
#[derive(Clone)]
pub(crate) struct DecodedMemory(ByteBudget);

impl DecodedMemory {
    pub(crate) fn new(settings: &GrpcApiSettings) -> Self {
        Self(ByteBudget::new(settings.decoded_bytes_max))
    }

    /// Reserves the memory of a read with this number of partitions.
    pub(crate) fn hold_partitions(&self, partitions: usize) -> Result<ByteShare, v1::Error> {
        self.try_hold(partitions * PARTITION_BYTES).ok_or_else(|| {
            let limit = self.0.bytes_max() / PARTITION_BYTES as u64;
            let message = format!(
                "a read of {partitions} partitions exceeds the {limit} that all subscriptions and reads of this broker \
                 may have together; retry later, read fewer partitions, or raise the broker's request_bytes_max"
            );
            v1::Error::new(Reason::Overloaded, message).with("limit", limit)
        })
    }

    /// Reserves the memory of a consumer of a window with this number of partitions.
    pub(crate) fn hold_consumer(&self, partitions: usize) -> Result<ByteShare, v1::Error> {
        self.try_hold(partitions * CONSUMED_PARTITION_BYTES).ok_or_else(|| {
            let limit = self.0.bytes_max() / CONSUMED_PARTITION_BYTES as u64;
            let message = format!(
                "a consumer of {partitions} partitions exceeds the {limit} that all gRPC consumers of windows at this broker \
                 may have together; retry later, use fewer consumers, or raise the broker's request_bytes_max"
            );
            v1::Error::new(Reason::Overloaded, message).with("limit", limit)
        })
    }

    /// Reserves the memory of batches until they are encoded and submitted.
    pub(crate) fn hold_batches(
        &self,
        batches: &[v1::ProduceBatch],
    ) -> Result<ByteShare, v1::Error> {
        let bytes = batches.iter().map(decoded_bytes).sum();
        self.try_hold(bytes).ok_or_else(|| {
            let limit = self.0.bytes_max();
            let message = format!(
                "the request's records take {bytes} bytes when decoded, and others hold too much of the broker's {limit}; \
                 retry later, send encoded batches, or raise the broker's request_bytes_max"
            );
            v1::Error::new(Reason::Overloaded, message).with("limit", limit)
        })
    }

    fn try_hold(&self, bytes: usize) -> Option<ByteShare> {
        match bytes <= UNCOUNTED_BYTES {
            true => Some(None),
            false => self.0.try_take(bytes as u64),
        }
    }
}

/// The memory of a batch and its result, without keys and values: those are slices of the message.
fn decoded_bytes(batch: &v1::ProduceBatch) -> usize {
    let own = size_of::<v1::ProduceBatch>() + size_of::<v1::ProduceResult>();
    let records = match &batch.payload {
        Some(
            produce_batch::Payload::Records(plain)
            | produce_batch::Payload::Transactional(v1::TransactionalBatch {
                payload: Some(transactional_batch::Payload::Records(plain)),
                ..
            }),
        ) => &plain.records,
        _ => return own,
    };
    let headers: usize = records.iter().map(|it| it.headers.capacity()).sum();
    own + records.capacity() * size_of::<v1::Record>() + headers * size_of::<v1::Header>()
}
