//! jq's dates, in UTC. A time is seconds since 1970, or `[year, month from 0, day, hour, minute, second, weekday, yearday]`.

use chrono::format::{Parsed, StrftimeItems, parse};
use chrono::{DateTime, Datelike, NaiveDate, Timelike, Utc};
use formats::Val;
use jaq_core::native::{bome, unary, v};
use jaq_json::{Error, Num, ValR};

use super::functions::number;
use super::{JqFunction, text_of};

pub(super) fn all() -> Vec<JqFunction> {
    vec![
        ("gmtime", v(0), |(_, value)| {
            bome(time_of(&value).map(broken_down))
        }),
        ("mktime", v(0), |(_, value)| {
            bome(time_of(&value).map(|time| seconds(time.timestamp(), 0)))
        }),
        ("strftime", v(1), |call| unary(call, format)),
        ("strptime", v(1), |call| {
            unary(call, |text, format| {
                read(&text, text_of(&format)?).map(broken_down)
            })
        }),
        ("fromdateiso8601", v(0), |(_, text)| {
            bome(read(&text, "%+").map(|time| seconds(time.timestamp(), time.nanosecond())))
        }),
    ]
}

fn time_of(value: &Val) -> Result<DateTime<Utc>, Error> {
    let seconds = match value {
        Val::Arr(parts) => match parts.iter().map(number).collect::<Result<Vec<_>, _>>()?[..] {
            [year, month, day, hour, minute, second, ..] => {
                NaiveDate::from_ymd_opt(year as i32, (month + 1.0) as u32, 1).map(|first| {
                    (((f64::from(first.to_epoch_days()) + day - 1.0) * 24.0 + hour) * 60.0 + minute)
                        * 60.0
                        + second
                })
            }
            _ => None,
        },
        other => Some(number(other)?),
    };
    let micros = seconds
        .filter(|it| it.is_finite())
        .map(|it| (it * 1e6).round() as i64);
    micros
        .and_then(DateTime::from_timestamp_micros)
        .ok_or_else(|| Error::typ(value.clone(), "time"))
}

fn broken_down(time: DateTime<Utc>) -> Val {
    let whole = |number: u32| Val::from(number as usize);
    let (year, second) = (
        Val::from(time.year() as isize),
        seconds(time.second().into(), time.nanosecond()),
    );
    let days = [time.weekday().num_days_from_sunday(), time.ordinal0()].map(whole);
    [year]
        .into_iter()
        .chain([time.month0(), time.day(), time.hour(), time.minute()].map(whole))
        .chain([second])
        .chain(days)
        .collect()
}

fn seconds(whole: i64, nanos: u32) -> Val {
    Val::Num(if nanos == 0 {
        Num::from_integral(whole)
    } else {
        Num::Float(whole as f64 + f64::from(nanos) / 1e9)
    })
}

fn format(time: Val, format: Val) -> ValR {
    let mut text = String::new();
    time_of(&time)?
        .format(text_of(&format)?)
        .write_to(&mut text)
        .map_err(|_| Error::typ(format.clone(), "format of a time"))?;
    Ok(Val::utf8_str(text))
}

fn read(text: &Val, format: &str) -> Result<DateTime<Utc>, Error> {
    let mut parsed = Parsed::new();
    let time = parse(&mut parsed, text_of(text)?, StrftimeItems::new(format)).and_then(|()| {
        // What the format lacks is as in C. Setting a field that it has fails, and changes nothing.
        let _ = parsed.set_offset(0);
        if parsed.timestamp().is_none() {
            let _ = (parsed.set_hour(0), parsed.set_minute(0));
            if parsed.to_naive_date().is_err() {
                let _ = (
                    parsed
                        .year_mod_100()
                        .is_none()
                        .then(|| parsed.set_year(1900)),
                    parsed.set_month(1),
                    parsed.set_day(1),
                );
            }
        }
        parsed.to_datetime()
    });
    time.map(|it| it.to_utc()).map_err(|error| {
        Error::str(format!(
            "{text} does not match the format `{format}`: {error}"
        ))
    })
}
