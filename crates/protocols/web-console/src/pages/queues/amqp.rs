//! AMQP's tables as short text.

use std::collections::HashMap;

use readable::format_millis;
use rpc::v1::{self, amqp_value::Kind};

use crate::address::FormFields;
use crate::parts::text::shortened;
use crate::records::parse_headers;
use crate::reply::PageError;

/// `a=1, b="text"`, sorted by key and cut after `chars_max`.
pub(super) fn table_text(table: &HashMap<String, v1::AmqpValue>, chars_max: usize) -> String {
    let mut entries: Vec<_> = table.iter().collect();
    entries.sort_by_key(|(key, _)| *key);
    let entries = entries.into_iter();
    let entries = entries.map(|(key, value)| format!("{key}={}", value_text(value, chars_max)));
    shortened(&entries.collect::<Vec<_>>().join(", "), chars_max)
}

fn value_text(value: &v1::AmqpValue, chars_max: usize) -> String {
    match &value.kind {
        None => "null".to_owned(),
        Some(Kind::Text(text)) => format!("\"{text}\""),
        Some(Kind::Integer(number)) => number.to_string(),
        Some(Kind::Number(number)) => number.to_string(),
        Some(Kind::Flag(flag)) => flag.to_string(),
        Some(Kind::Binary(bytes)) => {
            let pairs = bytes
                .iter()
                .take(chars_max)
                .map(|byte| format!("{byte:02x}"));
            format!("0x{}", pairs.collect::<Vec<_>>().concat())
        }
        Some(Kind::TimestampS(seconds)) => match i64::try_from(seconds.saturating_mul(1_000)) {
            Ok(millis) => format_millis(millis),
            Err(_) => seconds.to_string(),
        },
        Some(Kind::Table(table)) => format!("{{{}}}", table_text(&table.entries, chars_max)),
        Some(Kind::Array(array)) => {
            let values = array.values.iter().map(|one| value_text(one, chars_max));
            format!("[{}]", values.collect::<Vec<_>>().join(", "))
        }
    }
}

/// A field's lines of `name: value`, with [`parse_value`]'s types.
pub(super) fn parse_table(
    fields: &FormFields,
    field: &str,
) -> Result<HashMap<String, v1::AmqpValue>, PageError> {
    let mut table = HashMap::new();
    let renamed = |error: PageError| {
        PageError::invalid(
            error
                .message
                .replacen("the headers", &format!("the {field}"), 1),
        )
    };
    for header in parse_headers(&fields.text(field).replace("\r\n", "\n")).map_err(renamed)? {
        let (key, value) = (
            String::from_utf8_lossy(&header.key),
            String::from_utf8_lossy(header.value()),
        );
        if table.insert(key.to_string(), parse_value(&value)).is_some() {
            return Err(PageError::invalid(format!(
                "`{key}` is given twice; keep one"
            )));
        }
    }
    Ok(table)
}

/// `--argument` for each entry. `None` for a table with other types than [`parse_value`]'s.
pub(super) fn argument_flags(table: &HashMap<String, v1::AmqpValue>) -> Option<Vec<String>> {
    let flag = |(key, value): (&String, &v1::AmqpValue)| {
        let json = match value.kind.as_ref().filter(|_| !key.contains('='))? {
            Kind::Text(text) if !text.contains(char::is_control) => {
                format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
            }
            Kind::Number(number) => format!("{number:?}"),
            Kind::Integer(_) | Kind::Flag(_) => value_text(value, usize::MAX),
            _ => return None,
        };
        Some(format!("--argument={key}={json}"))
    };
    let mut flags = table.iter().map(flag).collect::<Option<Vec<_>>>()?;
    flags.sort();
    Some(flags)
}

/// A typed value: an integer, a decimal, `true` or `false`, or else text. Quotes force text.
fn parse_value(text: &str) -> v1::AmqpValue {
    let is_exact = |shown: String| shown == text;
    let unquoted = text
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'));
    let kind = match (text.parse::<i64>(), text.parse::<f64>(), text.parse()) {
        (Ok(number), ..) if is_exact(number.to_string()) => Kind::Integer(number),
        (_, Ok(number), _) if number.is_finite() && text.contains('.') => Kind::Number(number),
        (.., Ok(flag)) => Kind::Flag(flag),
        _ => Kind::Text(unquoted.unwrap_or(text).to_owned()),
    };
    v1::AmqpValue { kind: Some(kind) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_has_the_type_that_it_looks_like() {
        for (text, kind) in [
            ("3", Kind::Integer(3)),
            ("1.5", Kind::Number(1.5)),
            ("true", Kind::Flag(true)),
            ("007", Kind::Text("007".to_owned())),
            ("\"3\"", Kind::Text("3".to_owned())),
        ] {
            assert_eq!(parse_value(text).kind, Some(kind), "{text}");
        }
    }

    #[test]
    fn a_table_is_sorted_and_cut_between_characters() {
        let table = [("b", "äöü"), ("a", "1")];
        let table = HashMap::from(table.map(|(key, text)| (key.to_owned(), parse_value(text))));
        assert_eq!(table_text(&table, 100), "a=1, b=\"äöü\"");
        assert_eq!(table_text(&table, 9), "a=1, b=\"ä…");
    }
}
