//! Parsers for topic names, sizes, durations, `K=V` pairs and separators.

use std::time::Duration;

use model::TopicName;
use model::vocabulary::{self, WordError};

use crate::failure::{CliError, ExitKind};

pub use model::vocabulary::size as byte_count;

/// `K=V`, split at the first `=`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyValueArg {
    /// Never empty.
    pub key: String,
    /// May be empty or contain `=`.
    pub value: String,
}

/// The bytes between a key and its value; never empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Separator(pub(crate) Vec<u8>);

/// Parses `K=V`; the value may be empty or contain `=`.
pub fn assignment(text: &str) -> Result<KeyValueArg, String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok(KeyValueArg {
            key: key.to_owned(),
            value: value.to_owned(),
        }),
        _ => Err(format!("`{text}` is not KEY=VALUE")),
    }
}

/// Not a parser for clap: an invalid name exits with 4, as when a broker refuses it.
pub fn topic_name(text: &str) -> Result<TopicName, CliError> {
    TopicName::new(text)
        .map_err(|error| CliError::new(ExitKind::Refused, "INVALID_TOPIC_NAME", error.to_string()))
}

/// Parses a duration; a bare number counts seconds. It is cut to what the API carries, which a deadline can also hold.
pub fn duration(text: &str) -> Result<Duration, WordError> {
    let longest = Duration::from_millis(i64::MAX.unsigned_abs());
    Ok(vocabulary::duration(text, Some(Duration::from_secs(1)))?.min(longest))
}

/// Parses a separator; `\t`, `\0` and `\xHH` are escapes for a tab, a NUL and any byte.
pub(crate) fn separator(text: &str) -> Result<Separator, String> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let Some((first, behind)) = rest.split_first() {
        let (byte, behind) = match (first, behind) {
            (b'\\', [b't', behind @ ..]) => (b'\t', behind),
            (b'\\', [b'0', behind @ ..]) => (0, behind),
            (b'\\', [b'x', high, low, behind @ ..]) => (hex_byte(*high, *low)?, behind),
            _ => (*first, behind),
        };
        bytes.push(byte);
        rest = behind;
    }
    match bytes.as_slice() {
        [] => Err("a separator must not be empty".to_owned()),
        bytes if bytes.contains(&b'\n') => {
            Err("a separator cannot contain a line feed, which ends the record".to_owned())
        }
        _ => Ok(Separator(bytes)),
    }
}

fn hex_byte(high: u8, low: u8) -> Result<u8, String> {
    let digit = |byte: u8| char::from(byte).to_digit(16);
    match (digit(high), digit(low)) {
        (Some(high), Some(low)) => Ok((high * 16 + low) as u8),
        _ => Err("`\\x` must be followed by two hexadecimal digits".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separators_may_be_any_bytes_but_a_line_feed() {
        let bytes = |text| separator(text).map(|Separator(bytes)| bytes);
        assert_eq!(bytes(r"\t"), Ok(vec![b'\t']));
        assert_eq!(bytes(r"\xff\0"), Ok(vec![0xff, 0]));
        assert_eq!(bytes(r"\"), Ok(vec![b'\\']));
        assert_eq!(bytes("::"), Ok(b"::".to_vec()));
        assert!(
            bytes("").is_err()
                && bytes("a\nb").is_err()
                && bytes(r"\x0a").is_err()
                && bytes(r"\xg0").is_err()
        );
    }

    #[test]
    fn an_assignment_is_split_at_its_first_equals_sign() {
        let expected = KeyValueArg {
            key: "a".to_owned(),
            value: "b=c".to_owned(),
        };
        assert_eq!(assignment("a=b=c"), Ok(expected));
        assert!(assignment("=b").is_err() && assignment("ab").is_err());
    }
}
