//! Makes text of values: `tostring`, `join`, `implode` and the formats, such as `@csv`.

use base64::Engine;
use base64::alphabet::STANDARD as ALPHABET;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD, STANDARD};
use bytes::Bytes;
use formats::{Val, json};
use jaq_core::native::{bome, unary, v};
use jaq_json::{Error, ValR};
use jaq_std::ValT;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode, percent_encode};

use super::{bytes_of, number};
use crate::jq::numbers::as_printed;
use crate::jq::{JqFunction, text_of, text_or_bytes};

/// What RFC 3986 reserves.
const URI_ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~');
const LENIENT_BASE64: GeneralPurpose =
    GeneralPurpose::new(&ALPHABET, NO_PAD.with_decode_allow_trailing_bits(true));

/// Each byte that a format replaces, with its replacement.
type Escapes = &'static [(u8, &'static str)];

/// How a format writes an array.
struct RowFormat {
    separator: &'static str,
    quote: &'static str,
    escapes: Escapes,
    null: &'static str,
}

const CSV: RowFormat = RowFormat {
    separator: ",",
    quote: "\"",
    escapes: &[(b'"', "\"\"")],
    null: "",
};
const TSV: RowFormat = RowFormat {
    separator: "\t",
    quote: "",
    escapes: &[
        (b'\t', r"\t"),
        (b'\r', r"\r"),
        (b'\n', r"\n"),
        (b'\\', r"\\"),
    ],
    null: "",
};
const SHELL: RowFormat = RowFormat {
    separator: " ",
    quote: "'",
    escapes: &[(b'\'', r"'\''")],
    null: "null",
};
const HTML: Escapes = &[
    (b'&', "&amp;"),
    (b'<', "&lt;"),
    (b'>', "&gt;"),
    (b'\'', "&apos;"),
    (b'"', "&quot;"),
];

macro_rules! formats {
    ($($name:literal),*) => {
        [$((concat!("@", $name), v(0), |(_, value)| bome(format(value, $name)))),*]
    };
}

pub(super) fn all() -> Vec<JqFunction> {
    let formats: [JqFunction; _] = formats!(
        "text", "json", "html", "uri", "urid", "csv", "tsv", "sh", "base64", "base64d"
    );
    let others: [JqFunction; _] = [
        ("format", v(1), |call| {
            unary(call, |value, name| format(value, text_of(&name)?))
        }),
        ("tostring", v(0), |(_, value)| bome(format(value, "text"))),
        ("tojson", v(0), |(_, value)| bome(format(value, "json"))),
        ("join", v(1), |call| unary(call, join)),
        ("implode", v(0), |(_, value)| bome(implode(&value))),
        // Stored programs may have jaq's names. Unlike the formats, these decode bytes that are no UTF-8.
        ("encode_base64", v(0), |(_, value)| {
            bome(format(value, "base64"))
        }),
        ("decode_base64", v(0), |(_, value)| {
            bome(from_base64(value).map(|it| text_or_bytes(&it.into())))
        }),
        ("encode_uri", v(0), |(_, value)| bome(format(value, "uri"))),
        ("decode_uri", v(0), |(_, value)| {
            bome(printed(value).map(|it| text_or_bytes(&percent_decode(&it).collect())))
        }),
    ];
    formats.into_iter().chain(others).collect()
}

fn format(value: Val, name: &str) -> ValR {
    Ok(Val::utf8_str(match name {
        "text" => printed(value)?,
        "json" => to_json(value)?,
        "html" => escaped(&printed(value)?, HTML).into(),
        "uri" => percent_encode(&printed(value)?, URI_ESCAPED)
            .to_string()
            .into(),
        "urid" => from_uri(value)?.into(),
        "csv" => row(items(&value)?, &CSV)?,
        "tsv" => row(items(&value)?, &TSV)?,
        "sh" => match &value {
            Val::Arr(words) => row(words, &SHELL)?,
            word => row(std::slice::from_ref(word), &SHELL)?,
        },
        "base64" => STANDARD.encode(printed(value)?).into(),
        "base64d" => String::from_utf8(from_base64(value)?)
            .unwrap_or_else(|error| repaired(error.as_bytes()))
            .into(),
        _ => return Err(Error::str(format!("there is no format `{name}`"))),
    }))
}

/// A string's own bytes, or else JSON as jq writes it.
fn printed(value: Val) -> Result<Bytes, Error> {
    match value {
        Val::TStr(_) | Val::BStr(_) => bytes_of(value),
        other => to_json(other),
    }
}

fn to_json(value: Val) -> Result<Bytes, Error> {
    let text = json::to_text(&as_printed(value)).map_err(Error::str)?;
    // jq escapes DEL too, which can only be in a string.
    Ok(match text.contains('\x7f') {
        true => text.replace('\x7f', r"\u007f").into(),
        false => text.into(),
    })
}

fn items(value: &Val) -> Result<&[Val], Error> {
    match value {
        Val::Arr(items) => Ok(items),
        other => Err(Error::typ(other.clone(), "array")),
    }
}

fn escaped(text: &[u8], escapes: Escapes) -> Vec<u8> {
    let mut out = Vec::with_capacity(text.len());
    for &byte in text {
        match escapes.iter().find(|(it, _)| *it == byte) {
            Some((_, replacement)) => out.extend(replacement.as_bytes()),
            None if byte == 0 => out.extend(br"\0"),
            None => out.push(byte),
        }
    }
    out
}

fn row(cells: &[Val], format: &RowFormat) -> Result<Bytes, Error> {
    let (mut out, quote) = (Vec::new(), format.quote.as_bytes());
    for (index, cell) in cells.iter().enumerate() {
        if index > 0 {
            out.extend(format.separator.as_bytes());
        }
        match cell {
            Val::TStr(text) | Val::BStr(text) => {
                out.extend([quote, &escaped(text, format.escapes), quote].concat());
            }
            _ if matches!(cell, Val::Null) || cell.as_f64().is_some_and(f64::is_nan) => {
                out.extend(format.null.as_bytes());
            }
            other => out.extend(scalar(other)?),
        }
    }
    Ok(out.into())
}

fn scalar(value: &Val) -> Result<Bytes, Error> {
    match value {
        Val::Arr(_) | Val::Obj(_) => Err(Error::typ(value.clone(), "string, number or boolean")),
        other => printed(other.clone()),
    }
}

fn join(parts: Val, separator: Val) -> ValR {
    let mut out = Vec::new();
    for (index, part) in jaq_core::ValT::values(parts).enumerate() {
        if index > 0 && !matches!(separator, Val::Null) {
            out.extend(separator.try_as_bytes()?);
        }
        match part? {
            Val::Null => {}
            other => out.extend_from_slice(&scalar(&other)?),
        }
    }
    Ok(Val::utf8_str(out))
}

fn implode(codes: &Val) -> ValR {
    let character = |code: &Val| match number(code)? {
        real if real.is_nan() => Err(Error::typ(code.clone(), "character")),
        real => {
            let valid = u32::try_from(real as i64).ok().and_then(char::from_u32);
            Ok(valid.unwrap_or(char::REPLACEMENT_CHARACTER))
        }
    };
    let text: Result<String, Error> = items(codes)?.iter().map(character).collect();
    text.map(Val::utf8_str)
}

fn from_uri(value: Val) -> Result<String, Error> {
    let text = printed(value)?;
    let is_escape = |after: &[u8]| {
        after
            .get(..2)
            .is_some_and(|it| it.iter().all(u8::is_ascii_hexdigit))
    };
    let is_whole = text.split(|it| *it == b'%').skip(1).all(is_escape);
    let decoded = String::from_utf8(percent_decode(&text).collect()).ok();
    decoded
        .filter(|_| is_whole)
        .ok_or_else(|| Error::typ(Val::utf8_str(text), "percent-encoded UTF-8"))
}

/// jq ignores all that follows the first `=`.
fn from_base64(value: Val) -> Result<Vec<u8>, Error> {
    let text = printed(value)?;
    let digits = text.split(|it| *it == b'=').next().unwrap_or_default();
    let decoded = LENIENT_BASE64.decode(digits);
    decoded.map_err(|_| Error::typ(Val::utf8_str(text), "base64"))
}

/// Replaces each sequence that is no UTF-8. jq's sequences are as long as their first byte announces, unlike Rust's.
fn repaired(mut bytes: &[u8]) -> String {
    let mut text = String::new();
    while let Some(first) = bytes.first() {
        let announced = match first {
            0xc2..=0xf4 => first.leading_ones() as usize,
            _ => 1,
        };
        let length = bytes.get(1..announced).map_or(bytes.len(), |rest| {
            1 + rest.iter().take_while(|it| it.leading_ones() == 1).count()
        });
        let (sequence, rest) = bytes.split_at(length);
        text.push_str(str::from_utf8(sequence).unwrap_or("\u{fffd}"));
        bytes = rest;
    }
    text
}
