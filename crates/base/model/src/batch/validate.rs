//! Validates a produced batch's header, size and CRC, without reading its records.

use std::time::Duration;

use thiserror::Error;

use super::stored::{Batch, BatchError};
use crate::{Timestamp, TimestampType};

/// What a topic allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProduceLimits {
    /// The largest batch, header included, in bytes: `max.message.bytes`.
    pub batch_bytes_max: u64,
    /// Who sets the timestamps: `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// Maximum age of a timestamp; `None` for no limit.
    pub timestamp_before_max: Option<Duration>,
    /// How far a timestamp may be in the future; `None` for no limit.
    pub timestamp_after_max: Option<Duration>,
    /// Whether the batch came with a transactional id.
    pub allows_transactional: bool,
}

/// Why a produced batch is refused. Nothing of it is written.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum InvalidBatch {
    #[error(transparent)]
    Corrupt(#[from] BatchError),
    #[error(
        "the batch has {bytes} bytes, the topic allows {limit} (max.message.bytes); send smaller batches or raise the limit"
    )]
    TooLarge { bytes: u64, limit: u64 },
    #[error("the batch is marked as a control batch; clients cannot write those")]
    Control,
    #[error("the batch belongs to a transaction, but lacks a transactional id or a producer id")]
    Transactional,
    #[error("the batch has the unknown attribute bits {bits:#06x}")]
    UnknownAttributes { bits: i16 },
    #[error(
        "the batch uses codec {number}, supported are 0 none, 1 gzip, 2 snappy, 3 lz4 and 4 zstd"
    )]
    UnknownCodec { number: u8 },
    /// The record count is not positive or differs from the number of offsets.
    #[error(
        "the batch promises {records} records over {offsets} offsets; both must be equal and at least 1"
    )]
    WrongCount { records: i32, offsets: i64 },
    #[error(
        "the batch of producer {producer} has epoch {epoch} and sequence {sequence}; neither may be negative"
    )]
    NegativeSequence {
        producer: crate::ProducerId,
        epoch: i16,
        sequence: i32,
    },
    /// The topic is compacted, and the record at index `position` has no key or is unreadable.
    #[error(
        "record {position} has no key that can be read, and the topic has cleanup.policy=compact; give every record a key"
    )]
    MissingKey { position: usize },
    #[error(
        "the batch has the timestamp {timestamp}, allowed are {earliest} to {latest} (message.timestamp.before.max.ms, message.timestamp.after.max.ms)"
    )]
    TimestampOutOfRange {
        timestamp: Timestamp,
        earliest: Timestamp,
        latest: Timestamp,
    },
}

/// Validates a client's batch before it is stored. Returns the first violation.
pub fn validate_produced(
    batch: &Batch,
    limits: &ProduceLimits,
    now: Timestamp,
) -> Result<(), InvalidBatch> {
    let bytes = batch.total_bytes() as u64;
    if bytes > limits.batch_bytes_max {
        return Err(InvalidBatch::TooLarge {
            bytes,
            limit: limits.batch_bytes_max,
        });
    }
    // Check the CRC first, so that corruption in transit is not reported as a client error.
    batch.check_crc()?;
    check_attributes(batch, limits)?;
    let header = batch.header();
    let (records, offsets) = (
        header.record_count(),
        i64::from(header.last_offset_delta()) + 1,
    );
    if records <= 0 || i64::from(records) != offsets {
        return Err(InvalidBatch::WrongCount { records, offsets });
    }
    if let Some(stamp) = header.producer()
        && (stamp.epoch < 0 || stamp.base_sequence < 0)
    {
        let (producer, epoch, sequence) = (stamp.id, stamp.epoch, stamp.base_sequence);
        return Err(InvalidBatch::NegativeSequence {
            producer,
            epoch,
            sequence,
        });
    }
    check_timestamps(batch, limits, now)
}

fn check_attributes(batch: &Batch, limits: &ProduceLimits) -> Result<(), InvalidBatch> {
    let header = batch.header();
    if header.is_control() {
        return Err(InvalidBatch::Control);
    }
    if header.is_transactional() && !limits.allows_transactional {
        return Err(InvalidBatch::Transactional);
    }
    let bits = header.unknown_attributes();
    if bits != 0 {
        return Err(InvalidBatch::UnknownAttributes { bits });
    }
    header
        .codec()
        .map(|_| ())
        .map_err(|number| InvalidBatch::UnknownCodec { number })
}

fn check_timestamps(
    batch: &Batch,
    limits: &ProduceLimits,
    now: Timestamp,
) -> Result<(), InvalidBatch> {
    if limits.timestamp_type == TimestampType::LogAppendTime {
        return Ok(());
    }
    let earliest = limits
        .timestamp_before_max
        .map_or(Timestamp::from_millis(i64::MIN), |max| now.minus(max));
    let latest = limits
        .timestamp_after_max
        .map_or(Timestamp::from_millis(i64::MAX), |max| now.plus(max));
    let header = batch.header();
    // The base timestamp is the first record's. Both are checked, because a client may understate the max timestamp.
    for timestamp in [header.base_timestamp(), header.max_timestamp()] {
        if timestamp < earliest || timestamp > latest {
            return Err(InvalidBatch::TimestampOutOfRange {
                timestamp,
                earliest,
                latest,
            });
        }
    }
    Ok(())
}
