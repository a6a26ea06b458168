//! How a value holds a schema's decimal.
//!
//! A program computes with a decimal exactly, and with a fraction of JSON in doubles, as jq does. jaq holds both as
//! text, so a decimal's text ends in a mark. The mark is an exponent of zero, which every parser of numbers takes.

use apache_avro::BigDecimal;
use jaq_json::{Num, Val};

/// What ends the text of a decimal. An error that quotes a value contains it.
pub const MARK: &str = "E-000";

/// The number as a value with which programs compute exactly.
pub fn exact(number: &BigDecimal) -> Val {
    Val::Num(Num::Dec((number.to_plain_string() + MARK).into()))
}

/// The digits of a `Num::Dec` as they are written.
pub fn unmarked(digits: &str) -> &str {
    digits.strip_suffix(MARK).unwrap_or(digits)
}

/// Whether [`exact`] has made the number.
pub fn is_marked(number: &Num) -> bool {
    matches!(number, Num::Dec(digits) if digits.ends_with(MARK))
}
