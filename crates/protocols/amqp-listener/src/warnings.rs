//! The log lines that clients can cause. Each is bounded in rate and length, and holds a client's text only as an
//! escaped field.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::mem;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// A kind of line is logged again after this long.
const REPEAT_AFTER: Duration = Duration::from_secs(10);

const FIELD_BYTES_MAX: usize = 512;

/// Each kind has its own limit, so that a frequent fault hides no other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum AmqpWarningKind {
    /// With the reply code, if one was sent.
    ConnectionClosed(Option<u16>),
    /// With the reply code, and the ids of the method.
    ChannelClosed(u16, Option<(u16, u16)>),
    DeliveryTimedOut,
    NotStored,
    Unroutable,
    /// With the name of the method.
    Unused(&'static str),
}

#[derive(Default)]
pub(crate) struct AmqpWarnings(Mutex<BTreeMap<AmqpWarningKind, (Instant, u64)>>);

impl AmqpWarnings {
    /// If a line is due: the occurrences that it stands for.
    pub(crate) fn admit(&self, kind: AmqpWarningKind) -> Option<u64> {
        self.admit_at(kind, Instant::now())
    }

    fn admit_at(&self, kind: AmqpWarningKind, now: Instant) -> Option<u64> {
        let mut kinds = self.0.lock();
        let (due, count) = kinds.entry(kind).or_insert((now, 0));
        *count += 1;
        (now >= *due).then(|| {
            *due = now + REPEAT_AFTER;
            mem::take(count)
        })
    }
}

/// The value for a log field without `%`, which `tracing` quotes and escapes.
pub(crate) fn log_field(value: impl Display) -> String {
    let mut text = value.to_string();
    text.truncate(text.floor_char_boundary(FIELD_BYTES_MAX));
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_is_logged_at_once_and_then_with_a_count() {
        let (warnings, start) = (AmqpWarnings::default(), Instant::now());
        let at = |seconds| {
            let now = start + Duration::from_secs(seconds);
            warnings.admit_at(AmqpWarningKind::NotStored, now)
        };
        assert_eq!(
            [0, 0, 9, 10, 11].map(at),
            [Some(1), None, None, Some(3), None]
        );
        assert_eq!(warnings.admit(AmqpWarningKind::Unroutable), Some(1));
        assert_eq!(log_field("é".repeat(1000)).len(), FIELD_BYTES_MAX);
    }
}
