//! Numbers with a unit: counts, bytes, durations.

use std::fmt::Display;
use std::ops::RangeInclusive;
use std::time::Duration;

use model::vocabulary::{self, WordError};

use super::{Kind, quoted};

/// A plain number. All bounds in this module are inclusive.
pub(crate) struct Count {
    pub(crate) least: u64,
    pub(crate) most: u64,
}

/// A size in bytes: `1048576`, `512KiB`, `16 MB`.
pub(crate) struct Bytes {
    pub(crate) least: u64,
    pub(crate) most: u64,
}

/// A duration: `250ms`, `30s`, `90min`, `7 days`.
pub(crate) struct Interval {
    pub(crate) least: Duration,
    pub(crate) most: Duration,
}

impl Count {
    pub(crate) const fn within(bounds: RangeInclusive<u64>) -> Self {
        Self {
            least: *bounds.start(),
            most: *bounds.end(),
        }
    }
}

impl Bytes {
    pub(crate) const fn within(bounds: RangeInclusive<u64>) -> Self {
        Self {
            least: *bounds.start(),
            most: *bounds.end(),
        }
    }
}

impl Interval {
    pub(crate) const fn within(bounds: RangeInclusive<Duration>) -> Self {
        Self {
            least: *bounds.start(),
            most: *bounds.end(),
        }
    }
}

const BYTE_UNITS: &[(&str, u64)] = &[
    ("GiB", 1 << 30),
    ("MiB", 1 << 20),
    ("KiB", 1 << 10),
    ("B", 1),
];

const MILLISECOND_UNITS: &[(&str, u64)] = &[
    ("d", 24 * 60 * 60 * 1000),
    ("h", 60 * 60 * 1000),
    ("m", 60 * 1000),
    ("s", 1000),
    ("ms", 1),
];

impl Kind for Count {
    type Value = u64;

    fn parse(&self, text: &str) -> Result<u64, String> {
        bounded(self, vocabulary::count(text), self.least..=self.most)
    }

    fn toml(&self, value: &u64) -> String {
        value.to_string()
    }

    fn bounds(&self) -> String {
        between("a number", self.least, self.most)
    }
}

impl Kind for Bytes {
    type Value = u64;

    fn parse(&self, text: &str) -> Result<u64, String> {
        bounded(self, vocabulary::size(text), self.least..=self.most)
    }

    fn toml(&self, value: &u64) -> String {
        quoted(&size_text(*value))
    }

    fn bounds(&self) -> String {
        between("a size", size_text(self.least), size_text(self.most))
    }
}

const MONTH: Duration = Duration::from_secs(28 * 86_400);

impl Kind for Interval {
    type Value = Duration;

    fn parse(&self, text: &str) -> Result<Duration, String> {
        // `5M` means minutes if a month is out of bounds.
        let months = text
            .trim()
            .strip_suffix('M')
            .and_then(|count| count.parse::<u32>().ok());
        let parsed = match months.filter(|_| self.most < MONTH) {
            Some(count) => Ok(Duration::from_secs(60) * count),
            None => vocabulary::duration(text, None),
        };
        bounded(self, parsed, self.least..=self.most)
    }

    fn toml(&self, value: &Duration) -> String {
        quoted(&duration_text(*value))
    }

    fn bounds(&self) -> String {
        between(
            "a duration",
            duration_text(self.least),
            duration_text(self.most),
        )
    }
}

fn bounded<T: Ord>(
    kind: &impl Kind,
    parsed: Result<T, WordError>,
    bounds: RangeInclusive<T>,
) -> Result<T, String> {
    match parsed {
        Ok(value) if bounds.contains(&value) => Ok(value),
        Ok(_) | Err(WordError::TooLarge) => Err(format!("it must be {}", kind.bounds())),
        Err(error) => Err(format!("{error}; it must be {}", kind.bounds())),
    }
}

fn between(what: &str, least: impl Display, most: impl Display) -> String {
    format!("{what} from {least} to {most}")
}

pub(crate) fn size_text(bytes: u64) -> String {
    in_units(bytes, BYTE_UNITS)
}

pub(crate) fn duration_text(duration: Duration) -> String {
    let millis = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    in_units(millis, MILLISECOND_UNITS)
}

/// Formats the number in the largest unit that divides it.
fn in_units(number: u64, units: &[(&str, u64)]) -> String {
    let fitting = units
        .iter()
        .find(|(_, factor)| number != 0 && number.is_multiple_of(*factor))
        .or(units.last());
    let (unit, factor) = fitting.copied().unwrap_or(("", 1));
    format!("{}{unit}", number / factor)
}
