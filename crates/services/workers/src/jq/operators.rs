//! The functions that `rewrite` puts in the place of operators and of object construction.
//!
//! A binary operator is named by its sign, and takes its right operand first: jq's outer loop is over that one.

use std::cmp::Ordering;
use std::rc::Rc;

use formats::Val;
use jaq_core::native::{bome, v};
use jaq_core::ops::Math;
use jaq_core::{Cv, ValXs};
use jaq_json::{Error, Num, ValR};

use super::{JqData, JqFunction, numbers, order};

/// Negates its input.
pub(super) const NEGATE: &str = "!negate";
/// Takes an object, a name and a value.
pub(super) const INSERT: &str = "!insert";

/// jq's limit for a repeated string.
const STRING_BYTES_MAX: f64 = i32::MAX as f64;

pub(super) fn all() -> Vec<JqFunction> {
    vec![
        ("+", v(2), |call| math(call, Math::Add)),
        ("-", v(2), |call| math(call, Math::Sub)),
        ("*", v(2), |call| math(call, Math::Mul)),
        ("/", v(2), |call| math(call, Math::Div)),
        ("%", v(2), |call| math(call, Math::Rem)),
        ("<", v(2), |call| ordered(call, Ordering::is_lt)),
        ("<=", v(2), |call| ordered(call, Ordering::is_le)),
        (">", v(2), |call| ordered(call, Ordering::is_gt)),
        (">=", v(2), |call| ordered(call, Ordering::is_ge)),
        ("==", v(2), |call| {
            binary(call, |left, right| Ok(order::equal(&left, &right).into()))
        }),
        ("!=", v(2), |call| {
            binary(
                call,
                |left, right| Ok((!order::equal(&left, &right)).into()),
            )
        }),
        (NEGATE, v(0), |(_, value)| {
            bome(numbers::as_number(&value).map(numbers::negate))
        }),
        (INSERT, v(3), |(mut arguments, _)| {
            let (value, name) = (arguments.pop_var(), arguments.pop_var());
            bome(insert(arguments.pop_var(), name, value))
        }),
    ]
}

pub(super) fn insert(mut object: Val, name: Val, value: Val) -> ValR {
    let (Val::Obj(fields), Val::TStr(_) | Val::BStr(_)) = (&mut object, &name) else {
        return Err(Error::typ(name, "object key"));
    };
    Rc::make_mut(fields).insert(name, value);
    Ok(object)
}

fn binary<'a>(
    (mut arguments, input): Cv<'a, JqData>,
    apply: impl FnOnce(Val, Val) -> ValR,
) -> ValXs<'a, Val> {
    // `. + [$item]` appends in place only if nothing else holds the array.
    drop(input);
    let (left, right) = (arguments.pop_var(), arguments.pop_var());
    bome(apply(left, right))
}

fn ordered<'a>(call: Cv<'a, JqData>, holds: fn(Ordering) -> bool) -> ValXs<'a, Val> {
    binary(call, |left, right| {
        Ok(holds(order::compare(&left, &right)).into())
    })
}

fn math<'a>(call: Cv<'a, JqData>, operator: Math) -> ValXs<'a, Val> {
    binary(call, |left, right| match (left, operator, right) {
        (Val::Num(left), _, Val::Num(right)) => numbers::calculate(&left, operator, &right),
        (Val::Arr(items), Math::Sub, Val::Arr(unwanted)) => Ok(without(items, &unwanted)),
        (Val::TStr(text), Math::Mul, Val::Num(times))
        | (Val::Num(times), Math::Mul, Val::TStr(text)) => repeated(&text, &times),
        (left, _, right) => operator.run(left, right),
    })
}

fn without(mut items: Rc<Vec<Val>>, unwanted: &[Val]) -> Val {
    let mut unwanted: Vec<_> = unwanted.iter().collect();
    unwanted.sort_by(|one, other| order::total(one, other));
    Rc::make_mut(&mut items).retain(|item| {
        let found = unwanted.binary_search_by(|it| order::total(it, item));
        !found.is_ok_and(|at| order::equal(unwanted[at], item))
    });
    Val::Arr(items)
}

fn repeated(text: &[u8], times: &Num) -> ValR {
    let times = numbers::double(times);
    if times < 0.0 || times.is_nan() {
        Ok(Val::Null)
    } else if times.trunc() * text.len() as f64 >= STRING_BYTES_MAX {
        Err(Error::str("a repeated string must be shorter than 2 GiB"))
    } else {
        Ok(Val::utf8_str(text.repeat(times as usize)))
    }
}
