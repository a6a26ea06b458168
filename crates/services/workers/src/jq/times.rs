//! jq's dates, in UTC. A time is seconds since 1970, or `[year, month from 0, day, hour, minute, second, weekday, yearday]`.
//!
//! jq leaves formats to the C library, so they mean what they mean in glibc's `C` locale.

mod read;
mod write;

use chrono::{DateTime, Datelike, NaiveDate, NaiveDateTime, Timelike};
use formats::Val;
use jaq_core::native::{bome, unary, v};
use jaq_json::{Error, Num, ValR};

use super::functions::number;
use super::{JqFunction, exceeds_jq, text_of};

const DAY_SECONDS: i64 = 86_400;
/// The calendar repeats after this many years, with its weekdays.
const CYCLE_YEARS: i64 = 400;
const CYCLE_DAYS: i64 = 146_097;
const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
const WEEKDAYS: [&str; 7] = [
    "Sunday",
    "Monday",
    "Tuesday",
    "Wednesday",
    "Thursday",
    "Friday",
    "Saturday",
];
/// Conversions for fractions and offsets that jq lacks, and that stored programs may have. They are chrono's.
const EXTENSIONS: [&str; 10] = [
    "%f", "%.f", "%.3f", "%.6f", "%.9f", "%3f", "%6f", "%9f", "%:z", "%+",
];

/// C's `struct tm`. A field may be beyond its range, and then carries over into the next.
#[derive(Clone, Copy, Default)]
struct CivilTime {
    year: i64,
    month: i64,
    day: i64,
    hour: i64,
    minute: i64,
    second: i64,
    nanos: u32,
    weekday: i64,
    yearday: i64,
}

pub(super) fn all() -> Vec<JqFunction> {
    vec![
        ("gmtime", v(0), |(_, value)| bome(broken_down(&value))),
        ("mktime", v(0), |(_, value)| {
            bome(CivilTime::of_array(&value).and_then(|it| instant(&it)))
        }),
        ("strftime", v(1), |call| unary(call, format)),
        ("strptime", v(1), |call| unary(call, parse)),
        ("fromdateiso8601", v(0), |(_, text)| {
            bome(from_iso_8601(&text))
        }),
    ]
}

impl CivilTime {
    fn at(seconds: i64) -> Self {
        let cycles = seconds.div_euclid(CYCLE_DAYS * DAY_SECONDS);
        let time = in_first_cycle(seconds);
        Self {
            year: i64::from(time.year()) + cycles * CYCLE_YEARS,
            month: time.month0().into(),
            day: time.day().into(),
            hour: time.hour().into(),
            minute: time.minute().into(),
            second: time.second().into(),
            nanos: 0,
            weekday: time.weekday().num_days_from_sunday().into(),
            yearday: time.ordinal0().into(),
        }
    }

    fn of_number(value: &Val) -> Result<Self, Error> {
        let seconds = number(value)?;
        let time = Self::at(seconds as i64);
        match i32::try_from(time.year) {
            Ok(_) if !seconds.is_nan() => Ok(Self {
                nanos: nanos_of(seconds),
                ..time
            }),
            _ => Err(Error::typ(value.clone(), "time")),
        }
    }

    /// Missing fields are zero.
    fn of_array(value: &Val) -> Result<Self, Error> {
        let unfit = || Error::typ(value.clone(), "broken-down time");
        let Val::Arr(given) = value else {
            return Err(unfit());
        };
        let mut fields = [1900.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0];
        for (field, given) in fields.iter_mut().zip(given.iter()) {
            *field = number(given)
                .ok()
                .filter(|it| !it.is_nan())
                .ok_or_else(unfit)?;
        }
        let nanos = nanos_of(fields[5]);
        // C counts years from 1900, and rounds towards that.
        fields[0] -= 1900.0;
        let [year, month, day, hour, minute, second, weekday, yearday] =
            fields.map(|it| i64::from(it as i32));
        Ok(Self {
            year: year + 1900,
            month,
            day,
            hour,
            minute,
            second,
            nanos,
            weekday,
            yearday,
        })
    }

    fn days(&self) -> i64 {
        let year = self.year + self.month.div_euclid(12);
        let (in_cycle, month) = (year.rem_euclid(CYCLE_YEARS), self.month.rem_euclid(12));
        let first = NaiveDate::from_ymd_opt(in_cycle as i32, month as u32 + 1, 1);
        let before = i64::from(first.unwrap_or_default().to_epoch_days());
        year.div_euclid(CYCLE_YEARS) * CYCLE_DAYS + before + self.day - 1
    }

    fn seconds(&self) -> i64 {
        self.days() * DAY_SECONDS + (self.hour * 60 + self.minute) * 60 + self.second
    }

    fn fields(&self, fraction: f64) -> Vec<Val> {
        let before = [self.year, self.month, self.day, self.hour, self.minute].map(whole);
        let after = [self.weekday, self.yearday].map(whole);
        let second = with_fraction(self.second, fraction);
        before.into_iter().chain([second]).chain(after).collect()
    }
}

/// The same date and time in the 400 years from 1970. chrono has fewer years than C.
fn in_first_cycle(seconds: i64) -> NaiveDateTime {
    let time = DateTime::from_timestamp_secs(seconds.rem_euclid(CYCLE_DAYS * DAY_SECONDS));
    time.unwrap_or_default().naive_utc()
}

/// The conversions that stand for others.
fn expansion(conversion: char) -> Option<&'static str> {
    Some(match conversion {
        'c' => "%a %b %e %H:%M:%S %Y",
        'D' | 'x' => "%m/%d/%y",
        'F' => "%Y-%m-%d",
        'r' => "%I:%M:%S %p",
        'R' => "%H:%M",
        'T' | 'X' => "%H:%M:%S",
        _ => return None,
    })
}

fn extension(format: &str) -> Option<&'static str> {
    let found = EXTENSIONS.into_iter().find(|it| format.starts_with(it));
    found.inspect(|_| exceeds_jq())
}

/// A double of today's seconds is good for microseconds.
fn nanos_of(seconds: f64) -> u32 {
    (((seconds - seconds.floor()) * 1e6).round() as u32).min(999_999) * 1000
}

/// Whether C's `struct tm` holds the year.
fn is_year_of_c(year: i64) -> bool {
    i32::try_from(year - 1900).is_ok()
}

fn instant(time: &CivilTime) -> ValR {
    let seconds = time.seconds();
    let year = CivilTime::at(seconds).year;
    if !is_year_of_c(year) {
        return Err(Error::str(format!("the year {year} is out of range")));
    }
    // jq takes the two seconds before 1970 for the codes by which its `mktime` fails.
    if matches!(seconds, -2 | -1) {
        exceeds_jq();
    }
    Ok(whole(seconds))
}

fn whole(number: i64) -> Val {
    Val::Num(Num::from_integral(number))
}

fn with_fraction(seconds: i64, fraction: f64) -> Val {
    match fraction {
        0.0 => whole(seconds),
        _ => (seconds as f64 + fraction).into(),
    }
}

fn broken_down(value: &Val) -> ValR {
    let seconds = number(value)?;
    let fields = CivilTime::of_number(value)?.fields(seconds - seconds.floor());
    Ok(Val::Arr(fields.into()))
}

fn format(time: Val, format: Val) -> ValR {
    let format = text_of(&format)?;
    let time = match time {
        // jq rounds a time before 1970 up, which is wrong beside its fraction.
        Val::Num(_) if number(&time)? < 0.0 && EXTENSIONS.iter().any(|it| format.contains(it)) => {
            CivilTime {
                nanos: nanos_of(number(&time)?),
                ..CivilTime::of_number(&number(&time)?.floor().into())?
            }
        }
        Val::Num(_) => CivilTime::of_number(&time)?,
        _ => CivilTime::of_array(&time).map(|given| CivilTime {
            nanos: given.nanos,
            ..CivilTime::at(given.seconds())
        })?,
    };
    // jq writes a year that has overflowed, or fields that it could not carry over.
    if !is_year_of_c(time.year) || i32::try_from(time.year).is_err() {
        exceeds_jq();
    }
    write::formatted(&time, format).map(Val::utf8_str)
}

/// What follows the time, after a blank, is a ninth element.
fn parse(text: Val, format: Val) -> ValR {
    let format = text_of(&format)?;
    let (time, rest) = read::parsed(text_of(&text)?, format)
        .ok_or_else(|| Error::str(format!("{text} does not match the format `{format}`")))?;
    let rest = (!rest.is_empty()).then(|| formats::json::string(rest));
    let fields = time.fields(f64::from(time.nanos) / 1e9);
    Ok(fields.into_iter().chain(rest).collect())
}

/// It also takes the fractions and offsets of RFC 3339, on which jq fails.
fn from_iso_8601(value: &Val) -> ValR {
    let text = text_of(value)?;
    if let Some((time, _)) = read::parsed(text, "%Y-%m-%dT%H:%M:%SZ") {
        return instant(&time);
    }
    let time = DateTime::parse_from_str(text, "%+").map_err(|error| {
        Error::str(format!(
            "{value} is no time like \"2026-01-31T08:00:00Z\": {error}"
        ))
    })?;
    exceeds_jq();
    Ok(with_fraction(
        time.timestamp(),
        f64::from(time.nanosecond()) / 1e9,
    ))
}
