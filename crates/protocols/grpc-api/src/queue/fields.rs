//! The numbers and ids in the requests of `Queue`.
//!
//! ```text
//! message id  PARTITION-OFFSET
//! lease       QUEUE_NUMBER-PARTITION-OFFSET-SERIAL
//! ```

use std::time::Duration;

use model::PartitionIndex;
use queue_service::{LeaseClaim, MessageId, MessageLease, QueueDefinition, QueueNumber};
use rpc::InvalidField;

/// The most messages or leases of one request.
const ENTRIES_MAX: usize = 10_000;

const LEASE_MS_MIN: u64 = 100;
const LEASE_MS_MAX: u64 = 12 * 3_600_000;

/// Ten years.
const DURATION_MS_MAX: u64 = 3_650 * 86_400_000;

/// Checks the length of a repeated field.
pub fn check_entries<T>(field: &str, entries: &[T]) -> Result<(), InvalidField> {
    match entries.len() {
        1..=ENTRIES_MAX => Ok(()),
        found => {
            let expected = format!("1 to {ENTRIES_MAX} entries");
            Err(InvalidField::new(
                field,
                format!("a list of {found}"),
                expected,
            ))
        }
    }
}

/// A number of messages, where 0 means 1.
pub(super) fn message_count(field: &str, count: i32) -> Result<u32, InvalidField> {
    match u32::try_from(count) {
        Ok(count) if count as usize <= ENTRIES_MAX => Ok(count.max(1)),
        _ => Err(InvalidField::new(
            field,
            count,
            format!("1 to {ENTRIES_MAX}"),
        )),
    }
}

pub(super) fn duration(field: &str, millis: i64) -> Result<Duration, InvalidField> {
    match u64::try_from(millis) {
        Ok(millis @ ..=DURATION_MS_MAX) => Ok(Duration::from_millis(millis)),
        _ => Err(InvalidField::new(field, millis, "0 ms to 10 years")),
    }
}

pub(super) fn lease_length(field: &str, millis: i64) -> Result<Duration, InvalidField> {
    match u64::try_from(millis) {
        Ok(millis @ LEASE_MS_MIN..=LEASE_MS_MAX) => Ok(Duration::from_millis(millis)),
        _ => Err(InvalidField::new(field, millis, "100 ms to 12 hours")),
    }
}

/// The requested lease, or else the queue's, brought within the bounds so that a client can renew for the same length.
pub(super) fn lease_or_default(
    millis: Option<i64>,
    queue: &QueueDefinition,
) -> Result<Duration, InvalidField> {
    let [shortest, longest] = [LEASE_MS_MIN, LEASE_MS_MAX].map(Duration::from_millis);
    match millis {
        Some(millis) => lease_length("lease_ms", millis),
        None => Ok(queue.lease.clamp(shortest, longest)),
    }
}

pub(super) fn message_id(partition: PartitionIndex, message: MessageId) -> String {
    format!("{partition}-{message}")
}

pub(super) fn parse_message_id(text: &str) -> Option<(PartitionIndex, MessageId)> {
    let (partition, message) = text.split_once('-')?;
    let partition = PartitionIndex::new(partition.parse().ok()?);
    Some((partition, MessageId(message.parse().ok()?)))
}

/// Only share groups hold messages without a serial, and 0 is none.
pub(super) fn serial(lease: &MessageLease) -> u32 {
    match lease.claim {
        LeaseClaim::Serial(serial) => serial,
        LeaseClaim::Owner(_) => 0,
    }
}

pub(super) fn lease_id(queue: QueueNumber, lease: &MessageLease) -> String {
    let (partition, message) = (lease.partition, lease.message);
    format!("{queue}-{partition}-{message}-{}", serial(lease))
}

pub(super) fn parse_lease_id(text: &str) -> Option<(QueueNumber, MessageLease)> {
    let (queue, rest) = text.split_once('-')?;
    let (message, serial) = rest.rsplit_once('-')?;
    let (partition, message) = parse_message_id(message)?;
    let lease = MessageLease {
        partition,
        message,
        claim: LeaseClaim::Serial(serial.parse().ok()?),
    };
    Some((QueueNumber(queue.parse().ok()?), lease))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_id_reads_back_and_other_text_does_not() {
        let (queue, lease) = parse_lease_id("7-2-1234-3").unwrap();
        assert_eq!(message_id(lease.partition, lease.message), "2-1234");
        assert_eq!(lease_id(queue, &lease), "7-2-1234-3");
        for text in [
            "",
            "2-1234",
            "7-2-1234",
            "7-2-1234-3-1",
            "7-2--3",
            "7-2-1-4294967296",
        ] {
            assert!(parse_lease_id(text).is_none(), "{text}");
        }
    }
}
