//! The numbers and bytes of Avro and Protobuf as values, and back.

use apache_avro::BigDecimal;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use jaq_json::{Map, Num, Val};

use crate::json::{as_str, string};
use crate::{Misfit, decimal};

const NOT_FINITE: [(&str, f64); 3] = [
    ("NaN", f64::NAN),
    ("Infinity", f64::INFINITY),
    ("-Infinity", f64::NEG_INFINITY),
];

pub(crate) fn expected(wanted: &str, found: &Val) -> Misfit {
    let found = match found {
        Val::Null => "null",
        Val::Bool(_) => "a boolean",
        Val::Num(Num::Dec(digits)) => decimal::unmarked(digits),
        Val::Num(number) => &number.to_string(),
        Val::TStr(_) => "a string",
        Val::BStr(_) => "bytes",
        Val::Arr(_) => "an array",
        Val::Obj(_) => "an object",
    };
    Misfit::new(format!("expected {wanted}, found {found}"))
}

pub(crate) fn not_a_name(name: &Val) -> Misfit {
    match name {
        Val::BStr(_) => {
            Misfit::new("a field's name is not a string; `emit` must be a program's last step")
        }
        other => expected("a string as a field's name", other),
    }
}

pub(crate) fn as_name(name: &Val) -> Result<&str, Misfit> {
    as_str(name).map_err(|_| not_a_name(name))
}

pub(crate) fn as_object(value: &Val) -> Result<&Map, Misfit> {
    match value {
        Val::Obj(fields) => Ok(fields),
        other => Err(expected("an object", other)),
    }
}

pub(crate) fn as_array(value: &Val) -> Result<&[Val], Misfit> {
    match value {
        Val::Arr(items) => Ok(items),
        other => Err(expected("an array", other)),
    }
}

pub(crate) fn as_bool(value: &Val) -> Result<bool, Misfit> {
    match value {
        Val::Bool(flag) => Ok(*flag),
        other => Err(expected("a boolean", other)),
    }
}

pub(crate) fn from_integer(number: impl Into<i128>) -> Val {
    Val::Num(Num::from_integral(number.into()))
}

pub(crate) fn as_integer<T: TryFrom<i128>>(value: &Val, wanted: &str) -> Result<T, Misfit> {
    let whole = match value {
        Val::Num(Num::Int(number)) => Some(*number as i128),
        other => as_decimal(other)
            .ok()
            .filter(BigDecimal::is_integer)
            .and_then(|it| {
                it.with_scale(0)
                    .into_bigint_and_exponent()
                    .0
                    .try_into()
                    .ok()
            }),
    };
    whole
        .and_then(|it| it.try_into().ok())
        .ok_or_else(|| expected(wanted, value))
}

pub(crate) fn put_zigzag(number: i64, out: &mut Vec<u8>) {
    prost::encoding::encode_varint(((number << 1) ^ (number >> 63)) as u64, out);
}

pub(crate) fn as_decimal(value: &Val) -> Result<BigDecimal, Misfit> {
    let number = matches!(value, Val::Num(_)).then(|| value.to_string().parse::<BigDecimal>().ok());
    // Scaling `1e999999999` would compute all its digits.
    number
        .flatten()
        .filter(|it| it.fractional_digit_count().unsigned_abs() < 1 << 15)
        .ok_or_else(|| expected("a decimal number", value))
}

/// What JSON cannot hold becomes a string, as in Protobuf's JSON.
pub(crate) fn from_double(number: f64) -> Val {
    let named = NOT_FINITE
        .iter()
        .find(|(_, it)| *it == number || (it.is_nan() && number.is_nan()));
    named.map_or(number.into(), |(name, _)| string(name))
}

/// With the fewest digits that name it, so that 0.1 stays 0.1.
pub(crate) fn from_float(number: f32) -> Val {
    // By way of a double, 7.038531e-26 would be rounded twice and name the next float.
    let short = number.to_string().parse::<f64>().ok();
    from_double((short.filter(|it| *it as f32 == number)).unwrap_or(number.into()))
}

/// Whether a double has more than the 15 digits that it holds exactly, so that it may stand for another amount.
pub(crate) fn is_doubtful(number: f64) -> bool {
    number.abs() >= 1e15 || format!("{number:.14e}").parse::<f64>() != Ok(number)
}

pub(crate) fn as_double(value: &Val) -> Result<f64, Misfit> {
    let number = match value {
        Val::Num(Num::Float(number)) => Some(*number),
        Val::Num(number) => number
            .to_string()
            .parse()
            .ok()
            .filter(|it: &f64| it.is_finite()),
        Val::TStr(text) => NOT_FINITE
            .iter()
            .find(|(name, _)| **text == *name)
            .map(|(_, number)| *number),
        _ => None,
    };
    number.ok_or_else(|| expected("a number", value))
}

pub(crate) fn as_float(value: &Val) -> Result<f32, Misfit> {
    let number = as_double(value)?;
    Some(number as f32)
        .filter(|it| it.is_finite() == number.is_finite())
        .ok_or_else(|| expected("a float", value))
}

pub(crate) fn from_bytes(bytes: &[u8]) -> Val {
    Val::utf8_str(STANDARD.encode(bytes))
}

pub(crate) fn as_bytes(value: &Val) -> Result<Vec<u8>, Misfit> {
    let bytes = match value {
        Val::BStr(bytes) => Some(bytes.to_vec()),
        Val::TStr(text) => STANDARD.decode(&**text).ok(),
        _ => None,
    };
    bytes.ok_or_else(|| expected("bytes in base64", value))
}

/// Protobuf's standard JSON may also have the alphabet for URLs, and no padding.
pub(crate) fn as_any_base64(value: &Val) -> Result<Vec<u8>, Misfit> {
    as_bytes(value).or_else(|misfit| {
        let text = as_str(value).map_err(|_| misfit.clone())?;
        let mut alphabets = [STANDARD_NO_PAD, URL_SAFE_NO_PAD].into_iter();
        let bytes = alphabets.find_map(|it| it.decode(text.trim_end_matches('=')).ok());
        bytes.ok_or(misfit)
    })
}
