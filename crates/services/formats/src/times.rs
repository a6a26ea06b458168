//! Dates and times as people write them: RFC 3339, also with a space for the `T`, and without seconds, time or offset.

use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime, Timelike, Utc};

use crate::Misfit;

pub(crate) const NANOS_PER_SECOND: u32 = 1_000_000_000;

pub(crate) fn date(text: &str) -> Result<NaiveDate, Misfit> {
    parse_date(text).ok_or_else(|| unlike("a date such as 2026-01-31", text))
}

pub(crate) fn time_of_day(text: &str) -> Result<NaiveTime, Misfit> {
    parse_time(text).ok_or_else(|| unlike("a time of day such as 08:00:00", text))
}

/// A date and a time without an offset.
pub(crate) fn local(text: &str) -> Result<NaiveDateTime, Misfit> {
    parse_local(text).ok_or_else(|| unlike("a local time such as 2026-01-31T08:00:00", text))
}

/// A time without an offset is in UTC.
pub(crate) fn instant(text: &str) -> Result<DateTime<Utc>, Misfit> {
    let with_offset = || {
        let start = text.rfind(['Z', 'z', '+', '-']).filter(|it| *it > 10)?;
        let (local, offset) = text.split_at(start);
        let offset = match offset {
            "Z" | "z" => "+00:00".to_owned(),
            hours if hours.len() == 3 => format!("{hours}:00"),
            other => other.to_owned(),
        };
        let zoned = DateTime::parse_from_str(&format!("1970-01-01 00:00{offset}"), "%F %R%z");
        parse_local(local.trim_end())?.checked_sub_offset(*zoned.ok()?.offset())
    };
    let time = parse_local(text).or_else(with_offset);
    time.map(|it| it.and_utc())
        .ok_or_else(|| unlike("a time such as 2026-01-31T08:00:00Z", text))
}

fn parse_local(text: &str) -> Option<NaiveDateTime> {
    match text.split_once(['T', 't', ' ']) {
        Some((date, time)) => Some(parse_date(date)?.and_time(parse_time(time)?)),
        None => parse_date(text).map(NaiveDateTime::from),
    }
}

fn parse_date(text: &str) -> Option<NaiveDate> {
    // The library would take `31-01-26` for a day of the year 31.
    let has_whole_year = text.find('-') == Some(4);
    NaiveDate::parse_from_str(text, "%F")
        .ok()
        .filter(|_| has_whole_year)
}

fn parse_time(text: &str) -> Option<NaiveTime> {
    // The library would drop digits after the ninth.
    let fraction = text.split_once('.').map_or("", |(_, digits)| digits);
    let is_exact = fraction.trim_end_matches('0').len() <= 9;
    let formats = ["%T%.f", "%R"].iter();
    let mut parsed = formats.filter_map(|it| NaiveTime::parse_from_str(text, it).ok());
    // Neither format can hold a leap second.
    parsed.find(|it| is_exact && it.nanosecond() < NANOS_PER_SECOND)
}

fn unlike(wanted: &str, text: &str) -> Misfit {
    Misfit::new(format!("expected {wanted}, found `{text}`"))
}
