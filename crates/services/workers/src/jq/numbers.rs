//! Arithmetic, rounding and the printed form of numbers.
//!
//! jq computes in doubles, and so do we, except where a double would lose digits that count:
//! - integers have any size;
//! - a schema's decimal makes an operation exact, and its result is such a decimal again;
//! - so does a number with more digits than a double has, unless the other operand is a double already.

use std::cmp::Ordering;
use std::rc::Rc;

use bigdecimal::{BigDecimal, RoundingMode, Zero};
use formats::{Val, decimal};
use jaq_core::native::{bome, v};
use jaq_core::ops::Math;
use jaq_json::{Error, Num, ValR};
use jaq_std::ValT;

use super::{JqFunction, exceeds_jq};

/// A double holds every integer up to this one.
const DOUBLE_INTEGER_MAX: usize = 1 << 53;
/// No double is printed with more digits.
const DOUBLE_DIGITS_MAX: usize = 17;
/// How many more digits than its dividend a quotient has, if it does not end. No field holds them all, so a program must round it.
const QUOTIENT_DIGITS: u64 = 40;
/// The scale of the finest decimals in common databases.
const SCALE_MAX: i64 = 38;
/// A double has this many digits right, as 1.1400000000000001 has of `1 + 0.14`.
const DOUBLE_DIGITS_MIN: u64 = 15;
/// Adding to `1e999999999` would compute all its digits.
const EXPONENT_MAX: u64 = 1 << 15;

pub(super) fn all() -> Vec<JqFunction> {
    vec![
        ("floor", v(0), |(_, value)| {
            bome(whole(value, RoundingMode::Floor, f64::floor))
        }),
        ("ceil", v(0), |(_, value)| {
            bome(whole(value, RoundingMode::Ceiling, f64::ceil))
        }),
        ("round", v(0), |(_, value)| {
            bome(whole(value, RoundingMode::HalfUp, f64::round))
        }),
        ("trunc", v(0), |(_, value)| {
            bome(whole(value, RoundingMode::Down, f64::trunc))
        }),
        ("fabs", v(0), |(_, value)| {
            bome(as_number(&value).map(|number| match number {
                _ if is_exact(number) => {
                    exceeds_jq();
                    absolute(number)
                }
                Num::Dec(_) => double(number).abs().into(),
                _ => absolute(number),
            }))
        }),
        ("nan", v(0), |_| bome(Ok(f64::NAN.into()))),
        ("infinite", v(0), |_| bome(Ok(f64::INFINITY.into()))),
        ("isnan", v(0), |(_, value)| satisfies(&value, f64::is_nan)),
        ("isinfinite", v(0), |(_, value)| {
            satisfies(&value, f64::is_infinite)
        }),
        ("isnormal", v(0), |(_, value)| {
            satisfies(&value, f64::is_normal)
        }),
    ]
}

pub(super) fn calculate(left: &Num, operator: Math, right: &Num) -> ValR {
    let has_double = matches!(left, Num::Float(_)) || matches!(right, Num::Float(_));
    let divides_by_zero = match operator {
        Math::Div => compare(right, &Num::Int(0)) == Some(Ordering::Equal),
        // A remainder is that of the integral parts. NaN has none, whatever the divisor.
        Math::Rem => {
            let is_beyond = |bound, order| compare(right, &Num::Int(bound)) == Some(order);
            is_beyond(-1, Ordering::Greater)
                && is_beyond(1, Ordering::Less)
                && !double(left).is_nan()
        }
        _ => false,
    };
    if divides_by_zero {
        let (left, right) = (printed(left), printed(right));
        let reason = format!("{left} and {right} cannot be divided because the divisor is zero");
        return Err(Error::str(reason));
    }
    if is_integer(left) && is_integer(right) {
        return Ok(Val::Num(in_integers(left, operator, right)));
    }
    let has_decimal = decimal::is_marked(left) || decimal::is_marked(right);
    if (has_decimal || !has_double && (is_long(left) || is_long(right)))
        && let (Some(left), Some(right)) = (as_decimal(left), as_decimal(right))
    {
        exceeds_jq();
        let result = in_decimals(&left, operator, &right);
        if has_decimal || operator != Math::Div || &result * &right == left {
            return Ok(decimal::exact(&result.normalized()));
        }
    }
    let (left, right) = (double(left), double(right));
    Ok(match operator {
        Math::Rem if left.is_nan() || right.is_nan() => f64::NAN.into(),
        Math::Rem => Val::Num(Num::from_integral((left as i64).wrapping_rem(right as i64))),
        _ => operator.run(left, right).into(),
    })
}

pub(super) fn negate(number: &Num) -> Val {
    match number {
        Num::Float(real) => (-real).into(),
        // Only a double has a negative zero.
        _ if double(number) == 0.0 && as_decimal(number).is_some_and(|it| it.is_zero()) => {
            exceeds_jq();
            absolute(number)
        }
        _ => Val::Num(-number.clone()),
    }
}

/// It keeps the digits.
pub(super) fn absolute(number: &Num) -> Val {
    let is_negative = double(number).is_sign_negative();
    Val::Num(if is_negative {
        -number.clone()
    } else {
        number.clone()
    })
}

/// `None` if both are NaN, which is less than any other number.
pub(super) fn compare(left: &Num, right: &Num) -> Option<Ordering> {
    match (left, right) {
        (Num::Int(left), Num::Int(right)) => Some(left.cmp(right)),
        (Num::Float(one), Num::Float(other)) if one.is_nan() && other.is_nan() => None,
        (Num::Float(_), _) | (_, Num::Float(_)) => Some(left.cmp(right)),
        // jaq compares digits as doubles, in which different numbers may be equal.
        _ => Some(left.cmp(right).then_with(|| {
            let both = as_decimal(left).zip(as_decimal(right));
            both.map_or(Ordering::Equal, |(left, right)| left.cmp(&right))
        })),
    }
}

/// The value with each number in the form that jq prints, for functions that make text.
pub(super) fn as_printed(value: Val) -> Val {
    match value {
        Val::Num(Num::Float(real)) if real.is_nan() => Val::Null,
        Val::Num(number @ (Num::Float(_) | Num::Dec(_))) => {
            Val::Num(Num::Dec(printed(&number).into()))
        }
        Val::Arr(items) => {
            let items = Rc::unwrap_or_clone(items).into_iter();
            items.map(as_printed).collect()
        }
        Val::Obj(mut fields) => {
            for field in Rc::make_mut(&mut fields).values_mut() {
                *field = as_printed(std::mem::take(field));
            }
            Val::Obj(fields)
        }
        other => other,
    }
}

pub(super) fn double(number: &Num) -> f64 {
    match number {
        Num::Int(whole) => *whole as f64,
        Num::Float(real) => *real,
        other => Val::Num(other.clone()).as_f64().unwrap_or(f64::NAN),
    }
}

pub(super) fn as_number(value: &Val) -> Result<&Num, Error> {
    match value {
        Val::Num(number) => Ok(number),
        other => Err(Error::typ(other.clone(), "number")),
    }
}

fn satisfies<'a>(value: &Val, test: fn(f64) -> bool) -> jaq_core::ValXs<'a, Val> {
    bome(Ok(value.as_f64().is_some_and(test).into()))
}

fn in_integers(left: &Num, operator: Math, right: &Num) -> Num {
    let zero = Num::Int(0);
    let result = match operator {
        Math::Div if left.clone() % right.clone() != zero => left.clone() / right.clone(),
        Math::Div => match (left, right) {
            (Num::Int(left), Num::Int(right)) => Num::from_integral(*left as i128 / *right as i128),
            _ => as_decimal(left).zip(as_decimal(right)).map_or_else(
                || left.clone() / right.clone(),
                |(left, right)| Num::big_int(integral(&left) / integral(&right)),
            ),
        },
        _ => operator.run(left.clone(), right.clone()),
    };
    let is_negative_zero = || {
        matches!(operator, Math::Mul | Math::Div)
            && result == zero
            && (*left < zero || *right < zero)
    };
    if cfg!(test) && (is_long(left) || is_long(right) || is_long(&result) || is_negative_zero()) {
        exceeds_jq();
    }
    result
}

fn in_decimals(left: &BigDecimal, operator: Math, right: &BigDecimal) -> BigDecimal {
    match operator {
        Math::Add => left + right,
        Math::Sub => left - right,
        Math::Mul => left * right,
        Math::Div => match left / right {
            quotient if &quotient * right == *left => quotient,
            quotient => quotient.with_prec(left.digits() + QUOTIENT_DIGITS),
        },
        Math::Rem => (integral(left) % integral(right)).into(),
    }
}

fn integral(number: &BigDecimal) -> bigdecimal::num_bigint::BigInt {
    number.with_scale(0).into_bigint_and_exponent().0
}

fn whole(value: Val, mode: RoundingMode, round: fn(f64) -> f64) -> ValR {
    let number = as_number(&value)?;
    if is_exact(number) {
        exceeds_jq();
    }
    if is_integer(number) {
        return Ok(value);
    }
    if is_exact(number)
        && let Some(number) = as_decimal(number)
    {
        // The last digits of a quotient are rounded, so `. / 3 * 3` is a little less than `.`.
        let number = if number.fractional_digit_count() > SCALE_MAX {
            number.with_scale_round(SCALE_MAX - 8, RoundingMode::HalfEven)
        } else {
            number
        };
        return Ok(decimal::exact(&number.with_scale_round(0, mode)));
    }
    let rounded = round(double(number));
    let is_large = rounded.abs() > DOUBLE_INTEGER_MAX as f64;
    if is_large || rounded == 0.0 && rounded.is_sign_negative() {
        exceeds_jq();
    }
    Ok(if !rounded.is_finite() {
        rounded.into()
    } else if is_large {
        // These are the digits that jq prints, and readers of integers take no exponent.
        Val::Num(Num::from_str_radix(&rounded.to_string(), 10).unwrap_or(Num::Float(rounded)))
    } else {
        Val::Num(Num::from_integral(rounded as i64))
    })
}

fn is_integer(number: &Num) -> bool {
    matches!(number, Num::Int(_) | Num::BigInt(_))
}

fn is_exact(number: &Num) -> bool {
    decimal::is_marked(number) || is_long(number)
}

/// Whether the number has more digits than a double.
fn is_long(number: &Num) -> bool {
    match number {
        Num::Float(_) => false,
        Num::Dec(text) if text.len() <= DOUBLE_DIGITS_MAX => false,
        Num::Dec(text) => {
            let digits = text.split(['e', 'E']).next().unwrap_or_default();
            let digits = digits.trim_matches(['-', '0', '.']).bytes();
            digits.filter(u8::is_ascii_digit).count() > DOUBLE_DIGITS_MAX
        }
        whole => whole
            .as_isize()
            .is_none_or(|it| it.unsigned_abs() > DOUBLE_INTEGER_MAX),
    }
}

/// A double loses its doubtful digits. If those may be cents it has no decimal, and what is computed from it stays a double.
fn as_decimal(number: &Num) -> Option<BigDecimal> {
    let mut exact: BigDecimal = number.to_string().parse().ok()?;
    if let Num::Float(real) = number
        && exact.normalized().digits() > DOUBLE_DIGITS_MIN
    {
        let rounded = format!("{real:.*e}", DOUBLE_DIGITS_MIN as usize - 1);
        exact = rounded.parse().ok().filter(|_| real.abs() < 1e9)?;
    }
    Some(exact).filter(|it| it.fractional_digit_count().unsigned_abs() < EXPONENT_MAX)
}

fn printed(number: &Num) -> String {
    match number {
        Num::Float(real) if real.is_nan() => "null".to_owned(),
        Num::Float(real) => printed_double(real.clamp(f64::MIN, f64::MAX)),
        Num::Dec(text) if decimal::is_marked(number) => decimal::unmarked(text).to_owned(),
        Num::Dec(text) => printed_literal(text).unwrap_or_else(|| text.to_string()),
        whole => whole.to_string(),
    }
}

/// The fewest digits that name it, with an exponent instead of more than 3 leading or 15 trailing zeros.
fn printed_double(real: f64) -> String {
    let scientific = format!("{real:e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or_default();
    let exponent: isize = exponent.parse().unwrap_or_default();
    let count = digits.bytes().filter(u8::is_ascii_digit).count() as isize;
    if (-4..count + 15).contains(&exponent) {
        real.to_string()
    } else {
        format!("{digits}e{exponent:+03}")
    }
}

/// A number that was only read keeps its digits, in the scientific string of the General Decimal Arithmetic.
fn printed_literal(text: &str) -> Option<String> {
    let (digits, scale) = text.parse::<BigDecimal>().ok()?.into_bigint_and_exponent();
    let sign = if text.starts_with('-') { "-" } else { "" };
    let digits = digits.magnitude().to_string();
    let exponent = (digits.len() as i64 - 1).checked_sub(scale)?;
    let is_plain = scale >= 0 && exponent >= -6;
    let (fraction_digits, suffix) = if is_plain {
        (scale as usize, String::new())
    } else {
        (digits.len() - 1, format!("E{exponent:+}"))
    };
    let zeros = "0".repeat((fraction_digits + 1).saturating_sub(digits.len()));
    let digits = zeros + &digits;
    let (whole, fraction) = digits.split_at(digits.len() - fraction_digits);
    let point = if fraction.is_empty() { "" } else { "." };
    Some(format!("{sign}{whole}{point}{fraction}{suffix}"))
}
