//! Parses timestamps: dates with and without a zone, numbers since 1970, `-1h`, `yesterday`.

use std::time::Duration;

use chrono::{
    DateTime, Datelike, Days, Local, MappedLocalTime, NaiveDate, NaiveDateTime, NaiveTime,
    TimeZone, Utc,
};
use model::vocabulary::{self, WordError};

const EXAMPLES: &str =
    "write 2026-01-31T08:00:00Z, 2026-01-31 08:00, -1h, or seconds or milliseconds since 1970";

/// Parses a time to milliseconds since 1970. A time without a zone is local.
pub fn parse_millis(text: &str) -> Result<i64, String> {
    parse_at(text, &Local::now()).map_err(|reason| format!("`{text}` {reason}"))
}

/// The same with `now` in milliseconds since 1970. A time without a zone is in UTC.
pub fn parse_utc_millis(text: &str, now: i64) -> Result<i64, String> {
    let now = DateTime::<Utc>::from_timestamp_millis(now).unwrap_or_default();
    parse_at(text, &now).map_err(|reason| format!("`{text}` {reason}"))
}

fn parse_at<Z: TimeZone>(text: &str, now: &DateTime<Z>) -> Result<i64, String> {
    let text = text.trim();
    if let Some(millis) = since_1970(text) {
        return millis;
    }
    let ago = text.strip_prefix("now").unwrap_or(text).strip_prefix('-');
    if let Some(ago) = ago.or(text.strip_suffix("ago")) {
        let ago = vocabulary::duration(ago, None)
            .map_err(|error| format!("is not a valid time: {error}"))?;
        return Ok(now.timestamp_millis().saturating_sub(millis_of(ago)));
    }
    let midnight = |date: NaiveDate| Some(date.and_time(NaiveTime::MIN));
    let upper = text.to_ascii_uppercase();
    let local = match upper.as_str() {
        "NOW" => return Ok(now.timestamp_millis()),
        "TODAY" => midnight(now.date_naive()),
        "YESTERDAY" => midnight(now.date_naive() - Days::new(1)),
        _ => match with_zone(&upper, now.to_utc().date_naive()) {
            Some(millis) => return Ok(millis),
            None => without_zone(&upper, now.date_naive()),
        },
    };
    let local = local.ok_or_else(|| why_not(text))?;
    match now.timezone().from_local_datetime(&local) {
        MappedLocalTime::Single(time) => Ok(time.timestamp_millis()),
        _ => Err("is skipped or repeated by a clock change: add a zone, as in +01:00".to_owned()),
    }
}

/// A number is milliseconds, as in Kafka, unless its magnitude fits a date from 2001 on in another unit. A small one, such
/// as `1400` or `-5`, is a slip that would select everything.
fn since_1970(text: &str) -> Option<Result<i64, String>> {
    let text = text.strip_prefix('@').unwrap_or(text);
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let number: i64 = whole.parse().ok()?;
    let looks_like_date = matches!(whole.len(), 8 | 14)
        && (whole.starts_with("19") || whole.starts_with("20"))
        && NaiveDate::parse_from_str(whole.get(..8)?, "%Y%m%d").is_ok();
    Some(Ok(match number {
        1_000_000_000..10_000_000_000 => {
            let is_number = fraction.bytes().all(|byte| byte.is_ascii_digit());
            let millis = format!("{fraction:0<3}");
            number * 1000 + millis.get(..3)?.parse::<i64>().ok().filter(|_| is_number)?
        }
        _ if text.contains('.') => return None,
        _ if looks_like_date => {
            return Some(Err(format!("can be a date or milliseconds: {EXAMPLES}")));
        }
        ..1_000_000_000 if number != 0 => {
            return Some(Err(format!("is not a valid time: {EXAMPLES}")));
        }
        1_000_000_000_000_000..5_000_000_000_000_000 => number / 1000,
        1_000_000_000_000_000_000..5_000_000_000_000_000_000 => number / 1_000_000,
        _ => number,
    }))
}

fn with_zone(text: &str, today: NaiveDate) -> Option<i64> {
    let mut in_utc = ["Z", "UTC", "GMT"].iter();
    if let Some(rest) = in_utc.find_map(|zone| text.strip_suffix(zone)) {
        return Some(
            without_zone(rest.trim_end(), today)?
                .and_utc()
                .timestamp_millis(),
        );
    }
    let text = text.replacen('T', " ", 1);
    let forms = ["%Y-%m-%d %H:%M:%S%.f %#z", "%Y-%m-%d %H:%M %#z"].iter();
    let mut parsed = forms.filter_map(|form| DateTime::parse_from_str(&text, form).ok());
    let time = parsed.next().filter(|_| begins_with_year(&text))?;
    Some(time.timestamp_millis())
}

fn without_zone(text: &str, today: NaiveDate) -> Option<NaiveDateTime> {
    in_digits(text).or_else(|| as_printed(text, today))
}

/// The forms of `format_time`: `09:41:28.614`, `14 Oct 09:41:28`, `14 October 2026, 09:41`. They leave out the day or the
/// year of `today`.
fn as_printed(text: &str, today: NaiveDate) -> Option<NaiveDateTime> {
    let text = text.replace(',', " ");
    let words: Vec<_> = text.split_whitespace().collect();
    let (time, date) = words.split_last()?;
    let in_words = |text: String| NaiveDate::parse_from_str(&text, "%d %B %Y").ok();
    let date = match date {
        [] => today,
        [day, month] => in_words(format!("{day} {month} {}", today.year()))?,
        [_, _, year] if begins_with_year(year) => in_words(date.join(" "))?,
        _ => return None,
    };
    Some(date.and_time(time_of_day(time)?))
}

fn time_of_day(text: &str) -> Option<NaiveTime> {
    let mut forms = ["%H:%M:%S%.f", "%H:%M"].iter();
    forms.find_map(|form| NaiveTime::parse_from_str(text, form).ok())
}

fn in_digits(text: &str) -> Option<NaiveDateTime> {
    let text = text.replacen('T', " ", 1).replace('/', "-");
    let (date, time) = text.split_once(' ').unwrap_or((&text, "00:00"));
    let date = NaiveDate::parse_from_str(date, "%Y-%m-%d").ok()?;
    let time = time_of_day(time)?;
    begins_with_year(&text).then(|| date.and_time(time))
}

/// `01-02-03` is not the year 1.
fn begins_with_year(text: &str) -> bool {
    text.bytes().take_while(u8::is_ascii_digit).count() == 4
}

fn why_not(text: &str) -> String {
    let numbers = text.split([' ', 'T']).next().unwrap_or(text);
    let is_date = numbers.split(['/', '.', '-']).count() == 3;
    match vocabulary::duration(text, None) {
        Ok(_) => format!("is a duration, not a time: write -{text} for that long ago"),
        _ if is_date && !begins_with_year(text) => {
            "can have its day or its month first: begin with the year, as in 2026-01-31".to_owned()
        }
        Err(WordError::Ambiguous(reason)) if !is_date => format!("is not a valid time: {reason}"),
        Err(_) => format!("is not a valid time: {EXAMPLES}"),
    }
}

/// A duration in milliseconds, saturating.
pub fn millis_of(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::{date_time, exact_time, format_millis, moment};

    const NOW: i64 = 1_700_000_000_000;

    /// At [`NOW`], an hour east of Greenwich.
    fn parsed(text: &str) -> Result<i64, String> {
        let now = DateTime::parse_from_rfc3339("2023-11-14T23:13:20+01:00");
        parse_at(text, &now.unwrap())
    }

    #[test]
    fn times_are_parsed_in_every_usual_form() {
        for (text, millis) in [
            ("1700000000000", NOW),
            ("1700000000", NOW),
            ("@1700000000.25", NOW + 250),
            ("1700000000000000", NOW),
            ("1700000000000000000", NOW),
            ("0", 0),
            ("23:13", NOW - 20_000),
            ("2023-11-14T22:13:20Z", NOW),
            ("2023-11-14 22:13:20 UTC", NOW),
            ("2023-11-14 23:13:20.25+01:00", NOW + 250),
            ("2023-11-14T17:13:20-0500", NOW),
            ("2023-11-14T23:13:20", NOW),
            ("2023/11/14 23:13", NOW - 20_000),
            ("2023-11-14", NOW - 83_600_000),
            ("today", NOW - 83_600_000),
            ("Yesterday", NOW - 170_000_000),
            ("2000-02-29t23:59:59.999999z", 951_868_799_999),
            ("now", NOW),
            ("-1h", NOW - 3_600_000),
            ("now-90min", NOW - 5_400_000),
            ("2 days ago", NOW - 172_800_000),
        ] {
            assert_eq!(parsed(text), Ok(millis), "{text}");
        }
    }

    #[test]
    fn an_invalid_or_ambiguous_time_is_refused_with_the_reason() {
        for (text, reason) in [
            ("01/02/2026", "its day or its month first"),
            ("01-02-03", "its day or its month first"),
            ("31.01.2026 08:00", "begin with the year"),
            ("20260131", "a date or milliseconds"),
            ("1h", "write -1h"),
            ("1400", "is not a valid time"),
            ("-5", "is not a valid time"),
            ("-1M", "minutes or months"),
            ("", "is not a valid time"),
            ("2023-02-29", "is not a valid time"),
            ("2023-11-14T24:00:00Z", "is not a valid time"),
            ("2023-11-14T22:13:20Zz", "is not a valid time"),
        ] {
            let refusal = parsed(text).unwrap_err();
            assert!(refusal.contains(reason), "{text}: {refusal}");
        }
    }

    #[test]
    fn a_time_is_taken_in_every_form_that_a_page_prints() {
        let minute = NOW - 20_000;
        for days in [0, 31, 400] {
            let millis = minute - days * 86_400_000;
            for text in [
                exact_time(millis, NOW),
                moment(millis, NOW),
                date_time(millis),
            ] {
                assert_eq!(parse_utc_millis(&text, NOW), Ok(millis), "{text}");
            }
        }
    }

    proptest! {
        #[test]
        fn a_time_reads_back_what_it_prints(millis in -62_135_596_800_000_i64..253_402_300_800_000) {
            prop_assert_eq!(parse_millis(&format_millis(millis)), Ok(millis));
        }
    }
}
