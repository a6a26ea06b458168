//! C's `strftime`, with glibc's flags and widths, as in `%-d` and `%^10a`.

use chrono::{Datelike, Timelike};
use jaq_json::Error;

use super::{CivilTime, MONTHS, WEEKDAYS, expansion, extension, in_first_cycle};

const WIDTH_MAX: usize = 1024;

enum TimeField {
    Number { value: i64, width: usize, pad: char },
    Text(String),
}

pub(super) fn formatted(time: &CivilTime, format: &str) -> Result<String, Error> {
    let (mut out, mut rest) = (String::new(), format);
    while let Some(start) = rest.find('%') {
        out.push_str(&rest[..start]);
        rest = &rest[start..];
        let length = match extension(rest) {
            Some(conversion) => {
                let moment = in_first_cycle(time.seconds()).with_nanosecond(time.nanos);
                let dated = moment.and_then(|it| it.with_year(time.year as i32));
                let moment = dated.or(moment).unwrap_or_default().and_utc();
                out.push_str(&moment.format(conversion).to_string());
                conversion.len()
            }
            None => convert(time, rest, &mut out)?,
        };
        rest = &rest[length..];
    }
    Ok(out + rest)
}

/// Writes the conversion at the start of `format`, and returns its length. An unknown one stands for itself.
fn convert(time: &CivilTime, format: &str, out: &mut String) -> Result<usize, Error> {
    let after_flags = format[1..].trim_start_matches(['_', '-', '0', '^', '#']);
    let after_width = after_flags.trim_start_matches(|it: char| it.is_ascii_digit());
    let flags = &format[1..format.len() - after_flags.len()];
    let wanted = match &after_flags[..after_flags.len() - after_width.len()] {
        "" => 0,
        digits => (digits.parse().ok().filter(|it| *it <= WIDTH_MAX)).ok_or_else(|| {
            Error::str(format!(
                "a field of a time is at most {WIDTH_MAX} wide, not {digits}"
            ))
        })?,
    };
    let mut rest = after_width
        .strip_prefix(['E', 'O'])
        .unwrap_or(after_width)
        .chars();
    let conversion = rest.next().unwrap_or_default();
    let length = format.len() - rest.as_str().len();
    // These are the conversions for which a locale may have an era or other digits.
    let is_known = match after_width.chars().next() {
        Some('E') => "cCnpPrRstTuxXyYzZ%".contains(conversion),
        Some('O') => !"aAcDFxXY".contains(conversion),
        _ => true,
    };
    let field = match expansion(conversion).filter(|_| is_known) {
        Some(inner) => Some(TimeField::Text(formatted(time, inner)?)),
        None => field(time, conversion).filter(|_| is_known),
    };
    let padding = flags.chars().rfind(|it| "_-0".contains(*it));
    out.push_str(
        &match field.unwrap_or_else(|| TimeField::Text(format[..length].to_owned())) {
            TimeField::Number { value, width, pad } => {
                let sign = if conversion == 'z' { "+" } else { "" };
                let width = if padding == Some('-') {
                    wanted
                } else {
                    width.max(wanted)
                };
                match padding.unwrap_or(pad) {
                    '0' => format!("{sign}{value:0width$}"),
                    _ => format!("{sign}{value:width$}"),
                }
            }
            TimeField::Text(text) => match (cased(text, conversion, flags), padding) {
                (text, Some('0')) => format!("{text:0>wanted$}"),
                (text, _) => format!("{text:>wanted$}"),
            },
        },
    );
    Ok(length)
}

/// `^` asks for capitals, and `#` for the other case.
fn cased(text: String, conversion: char, flags: &str) -> String {
    match (conversion, flags.contains('#')) {
        ('P', _) | ('p' | 'Z', true) => text.to_ascii_lowercase(),
        ('a' | 'A' | 'b' | 'B' | 'h', true) => text.to_ascii_uppercase(),
        _ if flags.contains('^') => text.to_ascii_uppercase(),
        _ => text,
    }
}

fn field(time: &CivilTime, conversion: char) -> Option<TimeField> {
    let zeroed = |value, width| TimeField::Number {
        value,
        width,
        pad: '0',
    };
    let spaced = |value, width| TimeField::Number {
        value,
        width,
        pad: ' ',
    };
    let text = |it: &str| TimeField::Text(it.to_owned());
    let (weekday, month) = (WEEKDAYS[time.weekday as usize], MONTHS[time.month as usize]);
    let (since_monday, half_day_hour) = ((time.weekday + 6) % 7, (time.hour + 11) % 12 + 1);
    let date = || in_first_cycle(time.seconds());
    let week_year = || time.year + i64::from(date().iso_week().year() - date().year());
    Some(match conversion {
        'Y' => zeroed(time.year, 1),
        'C' => zeroed(time.year.div_euclid(100), 1),
        'y' => zeroed(time.year.rem_euclid(100), 2),
        'G' => zeroed(week_year(), 1),
        'g' => zeroed(week_year().rem_euclid(100), 2),
        'm' => zeroed(time.month + 1, 2),
        'B' => text(month),
        'b' | 'h' => text(&month[..3]),
        'V' => zeroed(date().iso_week().week().into(), 2),
        'U' => zeroed((time.yearday - time.weekday + 7) / 7, 2),
        'W' => zeroed((time.yearday - since_monday + 7) / 7, 2),
        'j' => zeroed(time.yearday + 1, 3),
        'd' => zeroed(time.day, 2),
        'e' => spaced(time.day, 2),
        'A' => text(weekday),
        'a' => text(&weekday[..3]),
        'u' => zeroed(since_monday + 1, 1),
        'w' => zeroed(time.weekday, 1),
        'H' => zeroed(time.hour, 2),
        'k' => spaced(time.hour, 2),
        'I' => zeroed(half_day_hour, 2),
        'l' => spaced(half_day_hour, 2),
        'p' | 'P' => text(if time.hour < 12 { "AM" } else { "PM" }),
        'M' => zeroed(time.minute, 2),
        'S' => zeroed(time.second, 2),
        's' => text(&time.seconds().to_string()),
        'z' => zeroed(0, 4),
        'Z' => text("GMT"),
        'n' => text("\n"),
        't' => text("\t"),
        '%' => text("%"),
        _ => return None,
    })
}
