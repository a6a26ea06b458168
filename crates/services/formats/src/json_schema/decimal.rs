//! `multipleOf` on numbers as they are written. As doubles, 19.99 is no multiple of 0.01.

use jaq_json::Val;
use jsonschema::json::{JsonNumber, Node};
use jsonschema::paths::Location;
use jsonschema::{Keyword, ValidationError};
use serde_json::{Map, Value};

use super::instance::ParsedJson;

/// The magnitude of a JSON number: its digits times a power of ten.
pub(super) struct DecimalDigits<'a> {
    /// Does not end in a zero, and may hold the decimal point. Empty for zero.
    digits: &'a str,
    exponent: i64,
}

/// The keyword. Its divisor is `factor` times a power of ten.
pub(super) struct MultipleOf {
    factor: u128,
    exponent: i64,
    written: String,
}

impl<'a> DecimalDigits<'a> {
    pub(super) fn of(number: &'a str) -> Self {
        let (all, power) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
        let huge = if power.starts_with('-') {
            i32::MIN
        } else {
            i32::MAX
        };
        let all = all.trim_start_matches('-');
        let digits = all.trim_end_matches(['0', '.']);
        let point = all.find('.').unwrap_or(all.len());
        let shift = point as i64 - digits.len() as i64 + i64::from(point < digits.len());
        Self {
            digits,
            exponent: i64::from(power.parse().unwrap_or(huge)) + shift,
        }
    }

    pub(super) fn is_integer(&self) -> bool {
        self.digits.is_empty() || self.exponent >= 0
    }

    fn each(&self) -> impl Iterator<Item = u128> {
        let digits = self.digits.chars().filter_map(|it| it.to_digit(10));
        digits.map(u128::from)
    }
}

impl MultipleOf {
    pub(super) fn compile<'a>(
        _: &'a Map<String, Value>,
        divisor: &'a Value,
        _: Location,
    ) -> Result<Box<dyn for<'i> Keyword<'i, ParsedJson>>, ValidationError<'a>> {
        if divisor.as_f64().is_none_or(|it| it <= 0.0) {
            return Err(ValidationError::schema(
                "`multipleOf` must be a number above 0",
            ));
        }
        // A schema's number has at most 20 digits.
        let written = divisor.to_string();
        let decimal = DecimalDigits::of(&written);
        Ok(Box::new(Self {
            factor: decimal.each().fold(0, |number, digit| 10 * number + digit),
            exponent: decimal.exponent,
            written,
        }))
    }

    fn divides(&self, number: &DecimalDigits<'_>) -> bool {
        let Ok(zeros) = usize::try_from(number.exponent - self.exponent) else {
            return number.digits.is_empty();
        };
        // `factor` is below 2^64, so further zeros add no 2 or 5 that it lacks.
        let digits = number.each().chain(std::iter::repeat_n(0, zeros.min(64)));
        digits.fold(0, |rest, digit| (10 * rest + digit) % self.factor) == 0
    }
}

impl<'i> Keyword<'i, ParsedJson> for MultipleOf {
    fn validate(&self, value: &'i Val) -> Result<(), ValidationError<'i>> {
        match self.is_valid(value) {
            true => Ok(()),
            false => Err(ValidationError::custom(format!(
                "the value is not a multiple of {}",
                self.written
            ))),
        }
    }

    fn is_valid(&self, value: &'i Val) -> bool {
        let number = Node::<ParsedJson>::as_number(&value);
        number.is_none_or(|it| self.divides(&DecimalDigits::of(&it.as_str())))
    }
}
