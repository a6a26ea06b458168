//! Batch properties that require scanning the records.

use std::time::Duration;

use super::{Batch, BatchHeader, Records};
use crate::Timestamp;
use crate::limits::DECOMPRESSED_BYTES_MAX;

/// A header's max timestamp is trusted if it is more recent than this.
const RECENT: Duration = Duration::from_secs(60);

/// The result of scanning all records of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordSurvey {
    /// The first record that has no key or cannot be read, counted from 0.
    pub first_keyless: Option<usize>,
    /// The largest timestamp; `None` where any record cannot be read.
    pub max_timestamp: Option<Timestamp>,
    /// Whether every record can be read and has a null value.
    pub has_only_tombstones: bool,
}

impl RecordSurvey {
    /// Decompresses the batch, to at most [`DECOMPRESSED_BYTES_MAX`].
    pub fn of(batch: &Batch) -> Self {
        let mut survey = Self {
            first_keyless: None,
            max_timestamp: None,
            has_only_tombstones: true,
        };
        let Ok(records) = Records::of(batch, DECOMPRESSED_BYTES_MAX) else {
            (survey.first_keyless, survey.has_only_tombstones) = (Some(0), false);
            return survey;
        };
        // An error is the last item.
        for (position, record) in records.without_headers().enumerate() {
            let record = record.ok();
            if record.as_ref().is_none_or(|record| record.key.is_none()) {
                survey.first_keyless.get_or_insert(position);
            }
            survey.has_only_tombstones &= record.as_ref().is_some_and(|it| it.value.is_none());
            let timestamp = record.map(|record| record.timestamp);
            survey.max_timestamp = timestamp.and(timestamp.max(survey.max_timestamp));
        }
        survey
    }
}

/// Whether the header's largest timestamp may be too small, so that a search by time would miss records. Kafka's
/// broker computes it itself, and clients rely on that: kafkajs counts only the timestamps that it was given, Sarama
/// before 1.45.1 writes -1.
pub fn may_understate_time(header: &BatchHeader, now: Timestamp) -> bool {
    let claimed = header.max_timestamp();
    claimed < header.base_timestamp() || claimed.plus(RECENT) < now
}
