//! Formats times and durations. A time outside the calendar's range is shown as its number.

use chrono::{DateTime, Datelike, SecondsFormat, Utc};

use crate::counted;

const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// RFC 3339: `2026-10-14T09:41:28.614Z`.
pub fn format_millis(millis: i64) -> String {
    match DateTime::<Utc>::from_timestamp_millis(millis) {
        Some(time) => time.to_rfc3339_opts(SecondsFormat::Millis, true),
        None => millis.to_string(),
    }
}

/// `09:41`.
pub fn clock_time(millis: i64) -> String {
    formatted(millis, "%H:%M")
}

/// `14 October 2026, 09:41:28 UTC`.
pub fn date_time(millis: i64) -> String {
    formatted(millis, "%-d %B %Y, %H:%M:%S UTC")
}

/// For a column of records: `09:41:28.614` on the day of `now`, else `14 Oct 09:41:28`, or `2025-10-14 09:41`.
pub fn exact_time(millis: i64, now: i64) -> String {
    by_distance(millis, now, ["%H:%M:%S%.3f", "%-d %b %H:%M:%S", "%F %H:%M"])
}

/// For a sentence: `09:41 UTC` on the day of `now`, else with the date.
pub fn moment(millis: i64, now: i64) -> String {
    let forms = ["%H:%M UTC", "%-d %B, %H:%M UTC", "%-d %B %Y, %H:%M UTC"];
    by_distance(millis, now, forms)
}

/// `now`, or `4 s ago`.
pub fn age(millis: i64, now: i64) -> String {
    match now.saturating_sub(millis) / 1000 {
        ..=-60 => moment(millis, now),
        -59..=0 => "now".to_owned(),
        seconds => format!("{} ago", span(seconds as f64)),
    }
}

/// A duration in its two largest units: `0.4 s`, `10 min 40 s`, `3 h`, `2 days 5 h`.
pub fn span(seconds: f64) -> String {
    let whole = seconds.round() as i64;
    let (first, rest, unit) = match whole {
        ..10 => return format!("{} s", format!("{seconds:.1}").trim_end_matches(".0")),
        10..MINUTE => return format!("{whole} s"),
        MINUTE..HOUR => (format!("{} min", whole / MINUTE), whole % MINUTE, "s"),
        HOUR..DAY => (format!("{} h", whole / HOUR), whole % HOUR / MINUTE, "min"),
        _ => (counted(whole / DAY, "day"), whole % DAY / HOUR, "h"),
    };
    match rest {
        0 => first,
        _ => format!("{first} {rest} {unit}"),
    }
}

/// Picks the form for the same day, the same year, or another year.
fn by_distance(millis: i64, now: i64, [day, year, other]: [&str; 3]) -> String {
    let date = |millis| DateTime::from_timestamp_millis(millis).map(|time| time.date_naive());
    let form = match date(millis).zip(date(now)) {
        Some((then, today)) if then == today => day,
        Some((then, today)) if then.year() == today.year() => year,
        _ => other,
    };
    formatted(millis, form)
}

fn formatted(millis: i64, form: &str) -> String {
    let time = DateTime::from_timestamp_millis(millis);
    time.map_or_else(|| millis.to_string(), |time| time.format(form).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_700_000_000_000;

    #[test]
    fn a_duration_has_its_two_largest_units() {
        let shown = [0.0, 0.44, 9.96, 59.6, 640.0, 10_800.0, 190_800.0].map(span);
        let expected = [
            "0 s",
            "0.4 s",
            "10 s",
            "1 min",
            "10 min 40 s",
            "3 h",
            "2 days 5 h",
        ];
        assert_eq!(shown, expected);
    }

    #[test]
    fn a_time_has_its_date_unless_it_is_today() {
        assert_eq!(moment(NOW - 60_000, NOW), "22:12 UTC");
        assert_eq!(moment(NOW - DAY * 1000, NOW), "13 November, 22:13 UTC");
        assert_eq!(exact_time(0, NOW), "1970-01-01 00:00");
        assert_eq!(exact_time(i64::MAX, NOW), i64::MAX.to_string());
        assert_eq!(age(NOW - 4000, NOW), "4 s ago");
    }
}
