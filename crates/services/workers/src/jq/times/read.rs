//! C's `strptime`. As there, what the format lacks is zero, the day too, and an offset is read but not applied.

use std::ops::RangeInclusive;

use chrono::format::{Parsed, StrftimeItems, parse_and_remainder};

use super::{CivilTime, DAY_SECONDS, MONTHS, WEEKDAYS, expansion, extension};

/// What jq gives for a time without a date.
const NO_WEEKDAY: i64 = 8;
const NO_YEARDAY: i64 = 367;

#[derive(Default)]
struct TimeReader<'a> {
    rest: &'a str,
    time: CivilTime,
    /// Whether the weekday and the yearday follow from the date.
    has_date: bool,
    month: Option<i64>,
    day: Option<i64>,
    weekday: Option<i64>,
    yearday: Option<i64>,
    century: Option<i64>,
    has_short_year: bool,
    week: Option<i64>,
    /// 0 if weeks begin on Sunday, and 1 for Monday.
    week_start: i64,
    has_half_days: bool,
    is_afternoon: bool,
}

/// Also returns the rest of the text, which is empty or begins with a blank.
pub(super) fn parsed<'a>(text: &'a str, format: &str) -> Option<(CivilTime, &'a str)> {
    let mut reader = TimeReader {
        rest: text,
        time: CivilTime {
            year: 1900,
            weekday: NO_WEEKDAY,
            yearday: NO_YEARDAY,
            ..CivilTime::default()
        },
        ..TimeReader::default()
    };
    reader.read(format)?;
    let rest = Some(reader.rest).filter(|it| it.is_empty() || it.starts_with(is_blank))?;
    Some((reader.completed(), rest))
}

fn is_blank(character: char) -> bool {
    matches!(character, ' ' | '\t'..='\r')
}

impl TimeReader<'_> {
    fn read(&mut self, mut format: &str) -> Option<()> {
        while let Some(first) = format.chars().next() {
            if let Some(conversion) = extension(format) {
                self.extension(conversion)?;
                format = &format[conversion.len()..];
                continue;
            }
            format = &format[first.len_utf8()..];
            if first == '%' {
                let bare = format.trim_start_matches(['_', '-', '0', '^', '#']);
                let bare = bare.trim_start_matches(|it: char| it.is_ascii_digit());
                let mut rest = bare.strip_prefix(['E', 'O']).unwrap_or(bare).chars();
                self.convert(rest.next()?)?;
                format = rest.as_str();
            } else if is_blank(first) {
                self.skip(is_blank);
            } else {
                self.rest = self.rest.strip_prefix(first)?;
            }
        }
        Some(())
    }

    fn convert(&mut self, conversion: char) -> Option<()> {
        if let Some(format) = expansion(conversion) {
            return self.read(format);
        }
        self.has_date |= "YyCmbBhde".contains(conversion);
        match conversion {
            'Y' => (self.time.year, self.has_short_year) = (self.number(0..=9999)?, false),
            'y' => {
                let year = self.number(0..=99)?;
                self.time.year = year + if year < 69 { 2000 } else { 1900 };
                self.has_short_year = true;
            }
            'C' => self.century = Some(self.number(0..=99)?),
            'm' => self.month = Some(self.number(1..=12)? - 1),
            'b' | 'B' | 'h' => self.month = Some(self.name(&MONTHS)?),
            'd' | 'e' => self.day = Some(self.number(1..=31)?),
            'j' => self.yearday = Some(self.number(1..=366)? - 1),
            'U' | 'W' => {
                self.week = Some(self.number(0..=53)?);
                self.week_start = (conversion == 'W').into();
            }
            'a' | 'A' => self.weekday = Some(self.name(&WEEKDAYS)?),
            'u' => self.weekday = Some(self.number(1..=7)? % 7),
            'w' => self.weekday = Some(self.number(0..=6)?),
            'H' | 'k' => (self.time.hour, self.has_half_days) = (self.number(0..=23)?, false),
            'I' | 'l' => (self.time.hour, self.has_half_days) = (self.number(1..=12)? % 12, true),
            'p' => self.is_afternoon = self.name(&["AM", "PM"])? == 1,
            'M' => self.time.minute = self.number(0..=59)?,
            'S' => self.time.second = self.number(0..=61)?,
            's' => {
                self.time = CivilTime::at(self.digits()?.parse().ok()?);
                (self.month, self.day) = (None, None);
                i32::try_from(self.time.year).ok()?;
            }
            'G' => _ = self.digits()?,
            'g' => _ = self.number(0..=99)?,
            'V' => _ = self.number(0..=53)?,
            'z' => self.offset()?,
            'Z' => {
                self.skip(is_blank);
                self.skip(|it| !is_blank(it));
            }
            'n' | 't' => self.skip(is_blank),
            '%' => self.rest = self.rest.strip_prefix('%')?,
            _ => return None,
        }
        Some(())
    }

    /// These conversions apply their offset, as they did in stored programs.
    fn extension(&mut self, conversion: &str) -> Option<()> {
        let mut parsed = Parsed::new();
        self.rest =
            parse_and_remainder(&mut parsed, self.rest, StrftimeItems::new(conversion)).ok()?;
        let seconds = match (parsed.to_datetime(), parsed.offset()) {
            (Ok(whole), _) => Some(whole.timestamp()),
            (_, offset) => offset.map(|it| self.completed().seconds() - i64::from(it)),
        };
        let nanos = parsed.nanosecond().unwrap_or(self.time.nanos);
        if let Some(seconds) = seconds {
            *self = Self {
                rest: self.rest,
                time: CivilTime::at(seconds),
                ..Self::default()
            };
        }
        self.time.nanos = nanos;
        Some(())
    }

    fn skip(&mut self, is_skipped: fn(char) -> bool) {
        self.rest = self.rest.trim_start_matches(is_skipped);
    }

    fn digits(&mut self) -> Option<&str> {
        let before = self.rest;
        self.skip(|it| it.is_ascii_digit());
        Some(&before[..before.len() - self.rest.len()]).filter(|it| !it.is_empty())
    }

    /// Reads digits while another might be within the range.
    fn number(&mut self, range: RangeInclusive<i64>) -> Option<i64> {
        self.skip(is_blank);
        let mut number = None;
        for _ in 0..=range.end().ilog10() {
            let tens = number.unwrap_or(0) * 10;
            match self.rest.bytes().next() {
                Some(digit @ b'0'..=b'9') if tens <= *range.end() => {
                    (number, self.rest) = (Some(tens + i64::from(digit - b'0')), &self.rest[1..]);
                }
                _ => break,
            }
        }
        number.filter(|it| range.contains(it))
    }

    /// The index of the next name, which may be cut to three letters.
    fn name(&mut self, names: &[&str]) -> Option<i64> {
        let forms = names
            .iter()
            .zip(0..)
            .flat_map(|(&name, index)| [(name, index), (name.get(..3).unwrap_or(name), index)]);
        for (form, index) in forms {
            if let Some((start, rest)) = self.rest.split_at_checked(form.len())
                && start.eq_ignore_ascii_case(form)
            {
                self.rest = rest;
                return Some(index);
            }
        }
        None
    }

    /// Reads `Z`, `+01`, `+0100` or `+01:00`.
    fn offset(&mut self) -> Option<()> {
        self.skip(is_blank);
        let length = match self.rest.as_bytes() {
            [b'Z', ..] => 1,
            [b'+' | b'-', b'0'..=b'9', b'0'..=b'9', after @ ..] => {
                let minutes = after.strip_prefix(b":").unwrap_or(after);
                let before = self.rest.len() - minutes.len();
                match minutes {
                    [b'0'..=b'5', b'0'..=b'9', ..] => before + 2,
                    [b'0'..=b'9', ..] => return None,
                    _ => before,
                }
            }
            _ => return None,
        };
        self.rest = &self.rest[length..];
        Some(())
    }

    fn completed(&self) -> CivilTime {
        let mut time = CivilTime {
            month: self.month.unwrap_or(self.time.month),
            day: self.day.unwrap_or(self.time.day),
            weekday: self.weekday.unwrap_or(self.time.weekday),
            yearday: self.yearday.unwrap_or(self.time.yearday),
            ..self.time
        };
        if self.has_half_days && self.is_afternoon {
            time.hour += 12;
        }
        if let Some(century) = self.century {
            time.year = century * 100
                + if self.has_short_year {
                    time.year % 100
                } else {
                    0
                };
        }
        let new_year = CivilTime {
            month: 0,
            day: 1,
            ..time
        }
        .days();
        let on = |days: i64| CivilTime::at(days * DAY_SECONDS);
        if self.has_date && self.yearday.is_none() {
            time.yearday = time.days() - new_year;
        }
        let in_week = self.week.zip(self.weekday);
        if let (Some((week, weekday)), None) = (in_week, self.yearday) {
            let first_week = (7 + self.week_start - on(new_year).weekday) % 7;
            time.yearday = first_week + (week - 1) * 7 + (7 + weekday - self.week_start) % 7;
        }
        let infers_weekday = self.has_date && self.weekday.is_none();
        if in_week.is_some() || (infers_weekday && self.yearday.is_some()) {
            let date = on(new_year + time.yearday);
            time.month = self
                .month
                .unwrap_or(date.month + 12 * (date.year - time.year));
            time.day = self.day.unwrap_or(date.day);
        }
        if infers_weekday {
            time.weekday = on(time.days()).weekday;
        }
        time
    }
}
