//! Which records share a settled file. Pure.

use std::time::Duration;

use metadata::TopicConfig;
use model::Timestamp;

const FILE_BYTES_MIN: u64 = 64 << 10;
const FILE_BYTES_MAX: u64 = 64 << 20;
/// With a small `segment.bytes`, files grow so that there are about this many.
const FILES_USUAL: u64 = 256;

#[derive(Clone, Copy, Debug)]
pub(crate) struct SettledLayout {
    /// A file is full at this size.
    pub(crate) file_bytes: u64,
    /// A segment up to this size fits, whatever stays of it.
    pub(crate) headroom: u64,
    retention: Option<Duration>,
    producer_expiry: Duration,
    pub(crate) now: Timestamp,
}

impl SettledLayout {
    /// For a log of `log_bytes`, on a disk where the cleaner may write `headroom` bytes.
    pub(crate) fn new(
        config: &TopicConfig,
        (log_bytes, headroom): (u64, u64),
        producer_expiry: Duration,
        now: Timestamp,
    ) -> Self {
        let wanted = config.segment_bytes.max(log_bytes / FILES_USUAL);
        Self {
            file_bytes: wanted
                .min(headroom / 16)
                .clamp(FILE_BYTES_MIN, FILE_BYTES_MAX),
            headroom,
            retention: config.retention.filter(|_| config.cleanup.delete),
            producer_expiry,
            now,
        }
    }

    /// Whether records that were appended at these times may share a file. Retention and the expiry of producers go by a
    /// file's last append, so one that kept taking new records would never age.
    pub(crate) fn is_same_age(&self, one: Timestamp, other: Timestamp) -> bool {
        let shares_quarter = |of: Duration| {
            let quarter = i64::try_from(of.as_millis() / 4).unwrap_or(i64::MAX).max(1);
            one.as_millis() / quarter == other.as_millis() / quarter
        };
        let have_expired = one.max(other) < self.now.minus(self.producer_expiry);
        self.retention.is_none_or(shares_quarter)
            && (have_expired || shares_quarter(self.producer_expiry))
    }
}
