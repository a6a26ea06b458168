//! Parses human-friendly counts, sizes, durations, booleans and choices.
//!
//! Settings, flags and topic configs all use these functions. The caller checks bounds.

use std::time::Duration;

use thiserror::Error;

/// Why a value cannot be parsed.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum WordError {
    /// The text is not of the expected kind.
    #[error("it is not {0}")]
    Malformed(&'static str),
    /// The text has several meanings; the message says what to write instead.
    #[error("{0}")]
    Ambiguous(&'static str),
    /// It does not fit in 64 bits.
    #[error("it is too large")]
    TooLarge,
}

const A_COUNT: &str = "a whole number";
const A_SIZE: &str = "a size, as in 1000, 64KiB or 16MB";
const A_DURATION: &str = "a duration, as in 250ms, 30s, 1h30m or 7 days";

const SECOND: u128 = 1_000_000_000;

/// The names of each unit of time, and its length in nanoseconds.
const TIME_UNITS: &[(&str, u128)] = &[
    ("us µs usec microsecond microseconds", 1_000),
    ("ms msec msecs millis millisecond milliseconds", 1_000_000),
    ("s sec secs second seconds", SECOND),
    ("m min mins minute minutes", 60 * SECOND),
    ("h hr hrs hour hours", 3_600 * SECOND),
    ("d day days", 86_400 * SECOND),
    ("w wk week weeks", 604_800 * SECOND),
];

/// Parses a whole number: `10000`, `10_000`.
pub fn count(text: &str) -> Result<u64, WordError> {
    match Number::take(text.trim(), A_COUNT)? {
        (number, "") => number.whole(A_COUNT),
        _ => Err(WordError::Malformed(A_COUNT)),
    }
}

/// Parses a size in bytes: `1000`, `64KiB`, `16 MB`, `1.5g`, `512Mi`. Every unit is a power of 1,024.
pub fn size(text: &str) -> Result<u64, WordError> {
    let (number, unit) = Number::take(text.trim(), A_SIZE)?;
    let unit = unit.to_ascii_lowercase();
    let shift = match unit.as_str() {
        "" | "b" | "byte" | "bytes" => return number.whole(A_SIZE),
        "k" | "kb" | "ki" | "kib" => 10,
        "m" | "mb" | "mi" | "mib" => 20,
        "g" | "gb" | "gi" | "gib" => 30,
        "t" | "tb" | "ti" | "tib" => 40,
        _ if unit.contains("bit") || unit.ends_with("bps") => {
            let reason = "sizes count bytes, not bits: divide by 8 and write KB, MB or GB";
            return Err(WordError::Ambiguous(reason));
        }
        _ => return Err(WordError::Malformed(A_SIZE)),
    };
    u64::try_from(number.times(1 << shift)?).map_err(|_| WordError::TooLarge)
}

/// Parses a duration: `250ms`, `1.5h`, `1h30m`, `7 days`, `1w`. A number without a unit is in `bare_unit`; if that is
/// `None`, only 0 may omit the unit.
pub fn duration(text: &str, bare_unit: Option<Duration>) -> Result<Duration, WordError> {
    let (mut rest, mut nanos, mut is_first) = (text.trim(), 0_u128, true);
    while is_first || !rest.is_empty() {
        let (number, after) = Number::take(rest, A_DURATION)?;
        let letters = after.find(|c: char| !c.is_alphabetic());
        let (unit, after) = after.split_at(letters.unwrap_or(after.len()));
        let unit = match (unit, bare_unit) {
            ("", _) if !after.is_empty() => return Err(WordError::Malformed(A_DURATION)),
            ("", Some(bare)) if is_first => bare.as_nanos(),
            ("", None) if is_first && number.digits == 0 => 0,
            ("", _) => {
                let reason = "a number lacks its unit: add ms, s, min, h or d";
                return Err(WordError::Ambiguous(reason));
            }
            (unit, _) => time_unit(unit)?,
        };
        nanos = nanos.saturating_add(number.times(unit)?);
        (rest, is_first) = (after.trim_start(), false);
    }
    let seconds = u64::try_from(nanos / SECOND).map_err(|_| WordError::TooLarge)?;
    Ok(Duration::new(seconds, (nanos % SECOND) as u32))
}

fn time_unit(unit: &str) -> Result<u128, WordError> {
    if unit == "M" {
        let reason = "`M` can mean minutes or months: write min, or days as in 30d";
        return Err(WordError::Ambiguous(reason));
    }
    let unit = unit.to_lowercase();
    let is_among = |names: &str| names.split(' ').any(|name| name == unit);
    if is_among("mo mon month months y yr yrs year years") {
        let reason = "months and years differ in length: write days, as in 30d or 365d";
        return Err(WordError::Ambiguous(reason));
    }
    let found = TIME_UNITS.iter().find(|(names, _)| is_among(names));
    let nanos = found.map(|(_, nanos)| *nanos);
    nanos.ok_or(WordError::Malformed(A_DURATION))
}

/// Parses `true`, `yes`, `on`, `1` and their opposites, in any case.
pub fn yes_or_no(text: &str) -> Option<bool> {
    match text.trim().to_ascii_lowercase().as_str() {
        "true" | "yes" | "y" | "on" | "1" | "enabled" => Some(true),
        "false" | "no" | "n" | "off" | "0" | "disabled" => Some(false),
        _ => None,
    }
}

/// Whether `text` matches the choice `name`, ignoring case and, in words, `-`, `_` and spaces: `PageCache` matches
/// `page-cache`.
pub fn names_choice(text: &str, name: &str) -> bool {
    let letters = |word: &str| {
        let word = word.trim().to_ascii_lowercase();
        match word.starts_with(|c: char| c.is_ascii_alphabetic()) {
            true => word.replace(['-', '_', ' '], ""),
            false => word,
        }
    };
    letters(text) == letters(name)
}

/// A decimal number that is not negative: `digits` divided by ten to the power of `decimals`.
#[derive(Clone, Copy)]
struct Number {
    digits: u128,
    decimals: u32,
}

impl Number {
    /// Parses a leading number and returns it with the trimmed rest. `expected` describes the value for errors.
    fn take<'a>(text: &'a str, expected: &'static str) -> Result<(Self, &'a str), WordError> {
        let end = text.find(|c: char| !matches!(c, '0'..='9' | '_' | '.' | ','));
        let (number, rest) = text.split_at(end.unwrap_or(text.len()));
        if !number.contains(|c: char| c.is_ascii_digit()) {
            return Err(WordError::Malformed(expected));
        }
        if number.contains(',') || number.matches('.').count() > 1 {
            let reason = "`,` and `.` mark decimals in some countries and thousands in others: write 1.5 or 1500";
            return Err(WordError::Ambiguous(reason));
        }
        let number = number.replace('_', "");
        let decimals = number.split_once('.').map_or(0, |(_, after)| after.len());
        let number = Self {
            digits: (number.replace('.', "").parse()).map_err(|_| WordError::TooLarge)?,
            decimals: u32::try_from(decimals).map_err(|_| WordError::TooLarge)?,
        };
        Ok((number, rest.trim_start()))
    }

    /// Refuses decimals: `1.000` may mean a thousand.
    fn whole(self, expected: &'static str) -> Result<u64, WordError> {
        match self.decimals {
            0 => u64::try_from(self.digits).map_err(|_| WordError::TooLarge),
            _ => Err(WordError::Malformed(expected)),
        }
    }

    /// The product, rounded down.
    fn times(self, unit: u128) -> Result<u128, WordError> {
        let product = self.digits.checked_mul(unit);
        let both = product.zip(10_u128.checked_pow(self.decimals));
        let quotient = both.map(|(product, scale)| product / scale);
        quotient.ok_or(WordError::TooLarge)
    }
}

#[cfg(test)]
mod tests;
