//! Turns the text of a schema, as Java's parser takes it, into JSON.

use std::borrow::Cow;
use std::sync::LazyLock;

use jaq_json::Val;
use regex::{Captures, Regex};

use crate::{Misfit, json};

/// A string, whose content stays as it is; a comment; or a number that JSON lacks.
static TOKENS: LazyLock<Result<Regex, regex::Error>> = LazyLock::new(|| {
    Regex::new(r#"(?s)"(?:[^"\\]|\\.)*"|(//[^\r\n]*|/\*.*?\*/)|(NaN|-?Infinity)"#)
});

/// Drops comments, and makes strings of NaN and infinity, as Java prints them.
pub(crate) fn parse(text: &str) -> Result<Val, Misfit> {
    json::parse_text(text).or_else(|_| json::parse_text(&as_json(text)?))
}

fn as_json(text: &str) -> Result<Cow<'_, str>, Misfit> {
    let tokens = TOKENS.as_ref().map_err(Misfit::new)?;
    Ok(tokens.replace_all(text, |token: &Captures<'_>| {
        match (token.get(1), token.get(2)) {
            // An error must still name the right line.
            (Some(comment), _) => {
                format!(" {}", "\n".repeat(comment.as_str().matches('\n').count()))
            }
            (_, Some(number)) => format!("\"{}\"", number.as_str()),
            _ => token[0].to_owned(),
        }
    }))
}
