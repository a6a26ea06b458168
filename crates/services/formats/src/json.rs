//! JSON as RFC 8259 defines it. jaq's own reader and writer take a superset, and any depth.

mod fields;

use std::borrow::Cow;
use std::io::Write;

use bytes::Bytes;
use hifijson::num::LexWrite;
use hifijson::str::LexAlloc;
use hifijson::token::Lex;
use hifijson::{Error, Expect, SliceLexer};
use jaq_json::{Map, Num, Val};

pub use self::fields::parse_fields;
use crate::{Misfit, decimal, scalar};

/// How deep arrays and objects may nest.
pub const DEPTH_MAX: usize = 256;

/// UTF-8, borrowed if it had no escape.
type JsonString<'a> = Cow<'a, [u8]>;

/// Reads one value. Numbers keep their digits, objects their order, and strings share `text`.
pub fn parse(text: &Bytes) -> Result<Val, Misfit> {
    only_value(text, |next, lexer| value(next, lexer, text, DEPTH_MAX))
}

/// Appends a value without any layout. Byte strings become base64.
pub fn write(value: &Val, out: &mut Vec<u8>) -> Result<(), Misfit> {
    write_within(value, out, DEPTH_MAX)
}

/// Like [`write`].
pub fn to_text(value: &Val) -> Result<String, Misfit> {
    let mut out = Vec::new();
    write(value, &mut out)?;
    String::from_utf8(out).map_err(Misfit::new)
}

/// A string value.
pub fn string(text: &str) -> Val {
    Val::utf8_str(Bytes::copy_from_slice(text.as_bytes()))
}

/// The text of a string value.
pub fn as_str(value: &Val) -> Result<&str, Misfit> {
    match value {
        Val::TStr(text) => str::from_utf8(text).map_err(|_| Misfit::new("a string is not UTF-8")),
        other => Err(scalar::expected("a string", other)),
    }
}

/// The same value for libraries that take serde's, whose objects are sorted.
pub(crate) fn to_serde(value: &Val) -> Result<serde_json::Value, Misfit> {
    Ok(match value {
        Val::Null => serde_json::Value::Null,
        Val::Bool(flag) => (*flag).into(),
        Val::Num(Num::Int(number)) => (*number).into(),
        Val::TStr(_) => as_str(value)?.into(),
        Val::Num(_) | Val::BStr(_) => {
            serde_json::from_str(&to_text(value)?).map_err(Misfit::new)?
        }
        Val::Arr(items) => items.iter().map(to_serde).collect::<Result<_, _>>()?,
        Val::Obj(fields) => fields
            .iter()
            .map(|(name, value)| Ok((as_str(name)?, to_serde(value)?)))
            .collect::<Result<_, Misfit>>()?,
    })
}

/// Reads a text that a person has written, so an error names its line.
pub(crate) fn parse_text(text: &str) -> Result<Val, Misfit> {
    let text = Bytes::copy_from_slice(text.as_bytes());
    let line = |read: &[u8]| format!("in line {}", read.split(|it| *it == b'\n').count());
    located_value(&text, line, |next, lexer| {
        value(next, lexer, &text, DEPTH_MAX)
    })
}

pub(crate) fn too_deep() -> Misfit {
    Misfit::new(format!(
        "nested more than {DEPTH_MAX} levels deep, which is the limit"
    ))
}

fn only_value(
    text: &[u8],
    read: impl FnOnce(u8, &mut SliceLexer<'_>) -> Result<Val, Error>,
) -> Result<Val, Misfit> {
    located_value(text, |read| format!("at byte {}", read.len()), read)
}

/// `locate` describes the position of an error, given the text before it.
fn located_value(
    text: &[u8],
    locate: fn(&[u8]) -> String,
    read: impl FnOnce(u8, &mut SliceLexer<'_>) -> Result<Val, Error>,
) -> Result<Val, Misfit> {
    let mut lexer = SliceLexer::new(text);
    let parsed = lexer.exactly_one(Lex::ws_peek, read);
    parsed.map_err(|error| match error {
        Error::Depth => too_deep(),
        _ => Misfit::new(format!(
            "not JSON: {error} {}",
            locate(text.split_at(text.len() - lexer.as_slice().len()).0)
        )),
    })
}

fn value(next: u8, lexer: &mut SliceLexer<'_>, text: &Bytes, depth: usize) -> Result<Val, Error> {
    Ok(match next {
        b'"' => shared(quoted(lexer)?, text),
        b'0'..=b'9' | b'-' => {
            let (digits, parts) = lexer.num_string().validated()?;
            // An integer has no negative zero.
            let whole = (parts.is_int() && digits != "-0")
                .then(|| Num::from_str_radix(digits, 10))
                .flatten();
            Val::Num(whole.unwrap_or_else(|| Num::Dec(digits.to_owned().into())))
        }
        b'[' | b'{' if depth == 0 => return Err(Error::Depth),
        b'[' => {
            let mut items = Vec::new();
            lexer.discarded().seq(b']', Lex::ws_peek, |next, lexer| {
                value(next, lexer, text, depth - 1).map(|item| items.push(item))
            })?;
            Val::Arr(items.into())
        }
        b'{' => {
            // Most records are one object of some size, which would otherwise grow three times.
            let mut fields = Map::with_capacity_and_hasher(
                if depth == DEPTH_MAX { 14 } else { 0 },
                Default::default(),
            );
            lexer.discarded().seq(b'}', Lex::ws_peek, |next, lexer| {
                let (name, next) = field_name(next, lexer)?;
                fields.insert(shared(name, text), value(next, lexer, text, depth - 1)?);
                Ok::<_, Error>(())
            })?;
            Val::obj(fields)
        }
        _ => lexer
            .null_or_bool()
            .ok_or(Expect::Value)?
            .map_or(Val::Null, Val::Bool),
    })
}

/// Also returns the first byte of the field's value.
#[inline(always)]
fn field_name<'a>(next: u8, lexer: &mut SliceLexer<'a>) -> Result<(JsonString<'a>, u8), Error> {
    if next != b'"' {
        return Err(Expect::String.into());
    }
    let name = quoted(lexer)?;
    lexer.expect(Lex::ws_peek, b':').ok_or(Expect::Colon)?;
    Ok((name, lexer.ws_peek().ok_or(Expect::Value)?))
}

#[inline(always)]
fn quoted<'a>(lexer: &mut SliceLexer<'a>) -> Result<JsonString<'a>, Error> {
    let rest = lexer.discarded().as_slice();
    if let (plain, [b'"', after @ ..]) = rest.split_at(plain_length(rest)) {
        *lexer = SliceLexer::new(after);
        return Ok(Cow::Borrowed(plain));
    }
    Ok(match lexer.str_string()? {
        Cow::Borrowed(plain) => Cow::Borrowed(plain.as_bytes()),
        Cow::Owned(unescaped) => Cow::Owned(unescaped.into()),
    })
}

fn shared(string: JsonString<'_>, text: &Bytes) -> Val {
    match string {
        Cow::Borrowed(plain) => Val::utf8_str(text.slice_ref(plain)),
        Cow::Owned(unescaped) => Val::utf8_str(unescaped),
    }
}

/// How many of the first bytes are ASCII that needs no escape. It looks at eight at a time.
#[inline(always)]
fn plain_length(text: &[u8]) -> usize {
    const ONES: u64 = u64::MAX / 255;
    let (words, rest) = text.as_chunks();
    for (index, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        // A subtraction sets the top bit of a smaller byte. Its borrow reaches only the bytes after that.
        let equal = |byte: u8| (word ^ (ONES * u64::from(byte))).wrapping_sub(ONES);
        let found =
            (word | word.wrapping_sub(ONES * 0x20) | equal(b'"') | equal(b'\\')) & (ONES << 7);
        if found != 0 {
            return 8 * index + found.trailing_zeros() as usize / 8;
        }
    }
    let is_plain = |byte: &&u8| matches!(byte, 0x20..0x80) && !matches!(byte, b'"' | b'\\');
    8 * words.len() + rest.iter().take_while(is_plain).count()
}

fn write_within(value: &Val, out: &mut Vec<u8>, depth: usize) -> Result<(), Misfit> {
    match value {
        Val::Null => out.extend(b"null"),
        Val::Bool(flag) => out.extend(if *flag { "true" } else { "false" }.as_bytes()),
        Val::Num(number) => write_number(number, out)?,
        Val::TStr(text) if plain_length(text) == text.len() => write_quoted(text, out),
        Val::TStr(_) => serde_json::to_writer(out, as_str(value)?).map_err(Misfit::new)?,
        Val::BStr(bytes) => write_within(&scalar::from_bytes(bytes), out, depth)?,
        Val::Arr(_) | Val::Obj(_) if depth == 0 => return Err(too_deep()),
        Val::Arr(items) => {
            out.push(b'[');
            for (index, item) in items.iter().enumerate() {
                out.extend((index > 0).then_some(b','));
                write_within(item, out, depth - 1).map_err(|it| it.in_element(index))?;
            }
            out.push(b']');
        }
        Val::Obj(fields) => {
            out.push(b'{');
            for (index, (name, value)) in fields.iter().enumerate() {
                out.extend((index > 0).then_some(b','));
                let Val::TStr(text) = name else {
                    let unread = fields::unread(name, value);
                    out.extend(unread.ok_or_else(|| scalar::not_a_name(name))?);
                    continue;
                };
                write_within(name, out, depth)?;
                out.push(b':');
                write_within(value, out, depth - 1)
                    .map_err(|it| it.in_field(&String::from_utf8_lossy(text)))?;
            }
            out.push(b'}');
        }
    }
    Ok(())
}

#[inline(always)]
fn write_quoted(escaped: &[u8], out: &mut Vec<u8>) {
    out.push(b'"');
    out.extend_from_slice(escaped);
    out.push(b'"');
}

fn write_number(number: &Num, out: &mut Vec<u8>) -> Result<(), Misfit> {
    match number {
        Num::Int(whole) => return serde_json::to_writer(out, whole).map_err(Misfit::new),
        Num::Float(real) if !real.is_finite() => {
            return Err(Misfit::new(format!("JSON cannot hold the number {real}")));
        }
        // As jq does, so that `4 / 2` is `2`.
        Num::Float(real) if real.fract() == 0.0 && real.abs() < 1e17 => write!(out, "{real:.0}"),
        // A program's literal may have a form that JSON lacks, such as `01.5`.
        Num::Dec(digits) if serde_json::from_str::<serde::de::IgnoredAny>(digits).is_err() => {
            return write_number(&Num::from_dec_str(digits), out);
        }
        Num::Dec(digits) => out.write_all(decimal::unmarked(digits).as_bytes()),
        other => write!(out, "{other}"),
    }
    .map_err(Misfit::new)
}
