//! `fromjson` and `tonumber`. jq reads more numbers than JSON has, such as `007`, `+1`, `.5` and Python's `NaN`.

use bytes::Bytes;
use formats::{Val, json};
use jaq_json::{Error, Map, ValR};

use crate::jq::text_of;

const BLANKS: [char; 4] = [' ', '\t', '\r', '\n'];

pub(super) fn to_number(value: Val) -> ValR {
    match &value {
        Val::Num(_) => Ok(value),
        other => (text_of(other).ok().and_then(number)).ok_or_else(|| Error::typ(value, "number")),
    }
}

pub(super) fn from_json(value: &Val) -> ValR {
    let text = value.try_as_bytes_owned()?;
    json::parse(&text).or_else(|error| {
        let mut rest = str::from_utf8(&text).unwrap_or_default();
        rest = rest.strip_prefix('\u{feff}').unwrap_or(rest);
        lenient_value(&mut rest, json::DEPTH_MAX)
            .filter(|_| rest.trim_matches(BLANKS).is_empty())
            .ok_or_else(|| Error::str(error))
    })
}

/// The number keeps its digits, as one in a record does.
fn number(text: &str) -> Option<Val> {
    let real: f64 = text.parse().ok()?;
    if !text.contains(|it: char| it.is_ascii_digit()) {
        return Some(real.into());
    }
    let sign = if text.starts_with('-') { "-" } else { "" };
    let digits = text.trim_start_matches(['+', '-']).trim_start_matches('0');
    let (digits, exponent) = digits.split_at(digits.find(['e', 'E']).unwrap_or(digits.len()));
    let zero = if digits.starts_with(|it: char| it.is_ascii_digit()) {
        ""
    } else {
        "0"
    };
    let strict = [sign, zero, digits.trim_end_matches('.'), exponent].concat();
    json::parse(&strict.into()).ok()
}

fn lenient_value(rest: &mut &str, depth: usize) -> Option<Val> {
    if punctuation(rest, '[') {
        let mut items = Vec::new();
        while !punctuation(rest, ']') {
            (items.is_empty() || punctuation(rest, ',')).then_some(())?;
            items.push(lenient_value(rest, depth.checked_sub(1)?)?);
        }
        return Some(Val::Arr(items.into()));
    }
    if punctuation(rest, '{') {
        let (mut fields, depth) = (Map::default(), depth.checked_sub(1)?);
        while !punctuation(rest, '}') {
            (fields.is_empty() || punctuation(rest, ',')).then_some(())?;
            let name = lenient_value(rest, depth)?;
            (matches!(name, Val::TStr(_)) && punctuation(rest, ':')).then_some(())?;
            fields.insert(name, lenient_value(rest, depth)?);
        }
        return Some(Val::obj(fields));
    }
    let length = match rest.strip_prefix('"') {
        Some(inside) => {
            let mut is_escaped = false;
            2 + inside.find(|it| {
                let ends = it == '"' && !is_escaped;
                is_escaped = it == '\\' && !is_escaped;
                ends
            })?
        }
        None => (rest.find(|it| BLANKS.contains(&it) || ",:]}".contains(it))).unwrap_or(rest.len()),
    };
    let token;
    (token, *rest) = rest.split_at(length);
    number(token).or_else(|| json::parse(&Bytes::copy_from_slice(token.as_bytes())).ok())
}

/// Skips blanks, and then `wanted` if it is next.
fn punctuation(rest: &mut &str, wanted: char) -> bool {
    *rest = rest.trim_start_matches(BLANKS);
    rest.strip_prefix(wanted).map(|it| *rest = it).is_some()
}
