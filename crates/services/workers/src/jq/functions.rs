//! `emit`, `hash` and `mask`, and what jq's functions for text and mathematics share.

mod encodings;
mod maths;
mod reading;

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::LazyLock;

use bytes::Bytes;
use formats::{Val, json};
use jaq_core::box_iter::flat_map_then_with;
use jaq_core::native::{bome, unary, v};
use jaq_core::{Bind, Cv, ValXs};
use jaq_json::{Error, Map, ValR};
use jaq_std::ValT;
use ring::hmac;

use super::{JqData, JqFunction, text_of};

/// The only key of `emit`'s result. It is random, so that no record can route itself.
static EMITTED: LazyLock<[u8; 16]> = LazyLock::new(rand::random);

thread_local! {
    static HASH_KEY: RefCell<Option<hmac::Key>> = const { RefCell::new(None) };
}

pub(super) fn all() -> Vec<JqFunction> {
    let own: Vec<JqFunction> = vec![
        ("emit", v(1), |call| unary(call, emit)),
        ("hash", v(0), |(_, value)| bome(hash(value))),
        ("mask", v(1), |call| unary(call, mask)),
        ("fromjson", v(0), |(_, value)| {
            bome(reading::from_json(&value))
        }),
        ("tonumber", v(0), |(_, value)| {
            bome(reading::to_number(value))
        }),
    ];
    [own, encodings::all(), maths::all()].concat()
}

/// The parameters of a function that runs its two arguments itself, by [`with_pairs`].
pub(super) fn two_filters() -> Box<[Bind]> {
    [Bind::Fun(()), Bind::Fun(())].into()
}

/// Calls `function` with the input and each pair of the arguments' outputs. In jq's native functions the last argument
/// changes slowest, and in jaq's the first.
pub(super) fn with_pairs<'a>(
    (mut arguments, input): Cv<'a, JqData>,
    function: impl Fn(&Val, Val, Val) -> ValXs<'a, Val> + Copy + 'a,
) -> ValXs<'a, Val> {
    let ((last, last_scope), (first, first_scope)) = (arguments.pop_fun(), arguments.pop_fun());
    let lasts = last.run((last_scope, input.clone()));
    flat_map_then_with(lasts, (first_scope, input), move |last, (scope, input)| {
        let firsts = first.run((scope, input.clone()));
        flat_map_then_with(firsts, (input, last), move |first, (input, last)| {
            function(&input, first, last)
        })
    })
}

/// Sets the secret of `hash` for the following runs on this thread.
pub(crate) fn set_hash_key(secret: Option<&[u8]>) {
    HASH_KEY.set(secret.map(|it| hmac::Key::new(hmac::HMAC_SHA256, it)));
}

/// An output's value, and the options if it comes from `emit`.
pub(crate) fn split_emitted(output: Val) -> (Val, Option<Rc<Map>>) {
    if let Val::Obj(fields) = &output
        && let (1, Some((Val::BStr(name), Val::Arr(parts)))) = (fields.len(), fields.first())
        && let [value, Val::Obj(options)] = &parts[..]
        && name[..] == *EMITTED
    {
        return (value.clone(), Some(options.clone()));
    }
    (output, None)
}

fn emit(value: Val, options: Val) -> ValR {
    if !matches!(options, Val::Obj(_)) {
        return Err(Error::str("emit takes an object, as in emit({to: \"eu\"})"));
    }
    Ok(Val::obj(Map::from_iter([(
        Val::byte_str(&EMITTED[..]),
        Val::from_iter([value, options]),
    )])))
}

fn hash(value: Val) -> ValR {
    if matches!(value, Val::Null) {
        return Ok(value);
    }
    let bytes = bytes_of(value)?;
    let tag = HASH_KEY
        .with_borrow(|key| Some(hmac::sign(key.as_ref()?, &bytes)))
        .ok_or_else(|| Error::str("only a transform has a secret for `hash`"))?;
    let digits = tag
        .as_ref()
        .iter()
        .flat_map(|byte| [byte >> 4, byte & 15])
        .map(|digit| b"0123456789abcdef"[usize::from(digit)]);
    Ok(Val::utf8_str(Vec::from_iter(digits)))
}

fn mask(value: Val, kept: Val) -> ValR {
    let kept = kept
        .as_f64()
        .filter(|it| *it >= 0.0 && it.fract() == 0.0)
        .map(|it| it as usize)
        .ok_or_else(|| Error::typ(kept.clone(), "number of characters"))?;
    let text = match value {
        Val::Null => return Ok(value),
        Val::Num(_) => Val::utf8_str(bytes_of(value)?),
        other => other,
    };
    let text = text_of(&text)?;
    let hidden = text.chars().count().saturating_sub(kept);
    Ok(Val::utf8_str(String::from_iter(
        std::iter::repeat_n('*', hidden).chain(text.chars().skip(hidden)),
    )))
}

/// A string's own bytes, or else JSON.
fn bytes_of(value: Val) -> Result<Bytes, Error> {
    match value {
        Val::TStr(bytes) | Val::BStr(bytes) => Ok(*bytes),
        other => json::to_text(&other).map(Bytes::from).map_err(Error::str),
    }
}

pub(super) fn number(value: &Val) -> Result<f64, Error> {
    value
        .as_f64()
        .ok_or_else(|| Error::typ(value.clone(), "number"))
}

#[cfg(test)]
pub(super) mod tests;
