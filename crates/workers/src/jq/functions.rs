//! `emit`, `hash` and `mask`, and jq's functions for text and mathematics.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use bytes::Bytes;
use formats::{Val, json};
use jaq_core::native::{bome, unary, v};
use jaq_json::{Error, Map, ValR};
use jaq_std::ValT;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode, percent_encode};
use ring::hmac;

use super::{JqFunction, text_of, text_or_bytes};

/// What RFC 3986 reserves.
const URI_ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~');

/// The only key of `emit`'s result. It is random, so that no record can route itself.
static EMITTED: LazyLock<[u8; 16]> = LazyLock::new(rand::random);

thread_local! {
    static HASH_KEY: RefCell<Option<hmac::Key>> = const { RefCell::new(None) };
}

macro_rules! real {
    ($name:literal, $function:expr) => {
        ($name, v(0), |(_, value)| {
            bome(number(&value).map($function).map(Val::from))
        })
    };
}

pub(super) fn all() -> Vec<JqFunction> {
    vec![
        ("emit", v(1), |call| unary(call, emit)),
        ("hash", v(0), |(_, value)| bome(hash(value))),
        ("mask", v(1), |call| unary(call, mask)),
        ("tostring", v(0), |(_, value)| {
            bome(bytes_of(value).map(Val::utf8_str))
        }),
        ("tojson", v(0), |(_, value)| {
            bome(json::to_text(&value).map(Val::utf8_str).map_err(Error::str))
        }),
        ("fromjson", v(0), |(_, value)| {
            bome(
                value
                    .try_as_bytes_owned()
                    .and_then(|text| json::parse(&text).map_err(Error::str)),
            )
        }),
        ("tonumber", v(0), |(_, value)| bome(to_number(value))),
        ("encode_base64", v(0), |(_, value)| {
            bome(bytes_of(value).map(|it| Val::utf8_str(STANDARD.encode(it))))
        }),
        ("decode_base64", v(0), |(_, value)| {
            let decoded = text_of(&value).and_then(|text| {
                STANDARD_NO_PAD
                    .decode(text.trim_end_matches('='))
                    .map_err(Error::str)
            });
            bome(decoded.map(|bytes| text_or_bytes(&bytes.into())))
        }),
        ("encode_uri", v(0), |(_, value)| {
            bome(
                bytes_of(value)
                    .map(|it| Val::utf8_str(percent_encode(&it, URI_ESCAPED).to_string())),
            )
        }),
        ("decode_uri", v(0), |(_, value)| {
            bome(bytes_of(value).map(|it| text_or_bytes(&percent_decode(&it).collect())))
        }),
        ("pow", v(2), |(mut arguments, _)| {
            let (exponent, base) = (arguments.pop_var(), arguments.pop_var());
            bome(number(&base).and_then(|base| Ok(base.powf(number(&exponent)?).into())))
        }),
        real!("sqrt", f64::sqrt),
        real!("fabs", f64::abs),
        real!("trunc", f64::trunc),
        real!("log", f64::ln),
        real!("log2", f64::log2),
        real!("log10", f64::log10),
        real!("exp", f64::exp),
        real!("exp2", f64::exp2),
        real!("exp10", |it| 10_f64.powf(it)),
        real!("sin", f64::sin),
        real!("cos", f64::cos),
        real!("tan", f64::tan),
        real!("asin", f64::asin),
        real!("acos", f64::acos),
        real!("atan", f64::atan),
    ]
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
        .as_isize()
        .and_then(|it| usize::try_from(it).ok())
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

/// Unlike JSON, it takes `007` and `+1`.
fn to_number(value: Val) -> ValR {
    match &value {
        Val::Num(_) => Ok(value),
        text => {
            let digits = text_of(text)
                .ok()
                .map(str::trim)
                .filter(|it| it.parse::<f64>().is_ok_and(f64::is_finite));
            jaq_core::ValT::from_num(digits.ok_or_else(|| Error::typ(text.clone(), "number"))?)
        }
    }
}

pub(super) fn number(value: &Val) -> Result<f64, Error> {
    value
        .as_f64()
        .ok_or_else(|| Error::typ(value.clone(), "number"))
}
