//! Publications that wait for their batch to be sent, and the memory that they hold.

use bytes::Bytes;
use model::Timestamp;
use model::batch::{Batch, BatchBuilder, Codec, RecordHeader};
use replication::{ByteBudget, ByteShare};
use topology::Publication;

use crate::{MESSAGE_BYTES_MAX, QueueError};

/// The limit of a batch, unless one message or a transaction is larger.
pub(super) const BATCH_BYTES_MAX: usize = 1 << 20;

/// The limit of a request or reply: the largest message with its headers. It fits a frame between brokers.
pub(super) const TRANSFER_BYTES_MAX: usize = MESSAGE_BYTES_MAX as usize + (1 << 20);

/// The most bytes that wait for one log, so that a log without a leader does not take the broker's whole budget.
pub(super) const LOG_BYTES_MAX: u64 = 32 << 20;

/// Memory is reserved in steps of at least this size, so that most small messages need no semaphore.
const RESERVATION_BYTES_MIN: usize = 16 << 10;

/// Upper bounds on the bytes that a record spends on lengths and deltas, and that a header spends on lengths.
const RECORD_OVERHEAD_BYTES: usize = 36;
const HEADER_OVERHEAD_BYTES: usize = 10;

/// Memory reserved from both a log's budget and the broker's. Dropping the value releases it.
#[derive(Debug)]
pub(super) struct RecordMemory {
    bytes: usize,
    _shares: [ByteShare; 2],
}

impl RecordMemory {
    /// Takes the log's share first, so that waiting for it holds no broker-wide memory.
    pub(super) async fn reserve(log: &ByteBudget, broker: &ByteBudget, bytes: usize) -> Self {
        let bytes = bytes.max(RESERVATION_BYTES_MIN);
        let _shares = [
            log.take(bytes as u64).await,
            broker.take(bytes as u64).await,
        ];
        Self { bytes, _shares }
    }
}

/// A batch that is being filled. The draft holds its reserved memory until it is dropped.
#[derive(Debug, Default)]
pub(super) struct RecordDraft {
    builder: Option<BatchBuilder>,
    memory: Vec<RecordMemory>,
    reserved: usize,
}

impl RecordDraft {
    pub(super) fn bytes(&self) -> usize {
        self.builder.as_ref().map_or(0, BatchBuilder::plain_bytes)
    }

    /// Whether the reserved memory is enough for `bytes` more.
    pub(super) fn covers(&self, bytes: usize) -> bool {
        self.bytes() + bytes <= self.reserved
    }

    pub(super) fn add_memory(&mut self, memory: RecordMemory) {
        self.reserved += memory.bytes;
        self.memory.push(memory);
    }

    /// Adds a record and returns its index.
    pub(super) fn push(&mut self, publication: &Publication, now: Timestamp) -> u32 {
        let builder = (self.builder).get_or_insert_with(|| BatchBuilder::new(Codec::None));
        let index = u32::try_from(builder.len()).unwrap_or(u32::MAX);
        let key = publication.key.as_deref();
        let value = publication.value.as_deref();
        builder.push(now, key, value, &publication.headers);
        index
    }

    /// Takes the records; `None` if there are none.
    pub(super) fn build(&mut self) -> Option<Batch> {
        // Cannot fail: the batch is uncompressed, not empty and far below 2 GiB.
        self.builder.take()?.build().ok()
    }
}

/// The bytes of a record's key, value and headers.
pub(crate) fn payload_bytes(
    key: &Option<Bytes>,
    value: &Option<Bytes>,
    headers: &[RecordHeader],
) -> usize {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let headers = (headers.iter()).map(|header| header.key.len() + length(&header.value));
    length(key) + length(value) + headers.sum::<usize>()
}

/// An upper bound on the bytes that a record takes in a batch in addition to its payload.
pub(super) fn overhead_bytes(headers: &[RecordHeader]) -> usize {
    RECORD_OVERHEAD_BYTES + headers.len() * HEADER_OVERHEAD_BYTES
}

/// An upper bound of what a publication takes in a batch.
pub(crate) fn record_bytes(publication: &Publication) -> usize {
    let headers = &publication.headers;
    payload_bytes(&publication.key, &publication.value, headers) + overhead_bytes(headers)
}

pub(super) fn check_size(bytes: usize) -> Result<(), QueueError> {
    if bytes <= TRANSFER_BYTES_MAX {
        return Ok(());
    }
    Err(QueueError::TooLarge {
        bytes: bytes as u64,
        limit: MESSAGE_BYTES_MAX,
    })
}
