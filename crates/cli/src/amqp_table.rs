//! AMQP's tables as JSON, and as `K=V` on the command line.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use strandline_client::{AmqpTable, AmqpValue};

use crate::arguments::KeyValueArg;
use crate::failure::{CliError, ExitKind};
use crate::output::escaped;

/// A value that is valid JSON has that type, and any other is text.
pub(crate) fn from_pairs(pairs: Vec<KeyValueArg>) -> AmqpTable {
    let entry = |KeyValueArg { key, value }| match serde_json::from_str(&value) {
        Ok(json) => (key, value_from_json(json)),
        Err(_) => (key, AmqpValue::Text(value)),
    };
    pairs.into_iter().map(entry).collect()
}

/// Adds the entry that `option` stands for. Fails if a pair gives its key another value.
pub(crate) fn insert_option(
    table: &mut AmqpTable,
    option: &str,
    key: &str,
    value: AmqpValue,
) -> Result<(), CliError> {
    if table.get(key).is_some_and(|given| *given != value) {
        let message = format!("{option} and `{key}` give two values; keep one");
        return Err(CliError::new(ExitKind::Usage, "USAGE", message));
    }
    table.insert(key.to_owned(), value);
    Ok(())
}

pub(crate) fn from_json(object: Map<String, Value>) -> AmqpTable {
    let entries = object.into_iter();
    entries
        .map(|(key, value)| (key, value_from_json(value)))
        .collect()
}

/// The broker compares integers regardless of their width, so 64 bits match whatever a client sends.
fn value_from_json(value: Value) -> AmqpValue {
    match value {
        Value::Null => AmqpValue::Void,
        Value::Bool(flag) => AmqpValue::Flag(flag),
        Value::Number(number) => match number.as_i64() {
            Some(integer) => AmqpValue::Integer(integer),
            None => number.as_f64().map_or(AmqpValue::Void, AmqpValue::Number),
        },
        Value::String(text) => AmqpValue::Text(text),
        Value::Array(values) => AmqpValue::Array(values.into_iter().map(value_from_json).collect()),
        Value::Object(object) => AmqpValue::Table(from_json(object)),
    }
}

/// A byte array becomes `{"base64": …}`, and a timestamp its seconds.
pub(crate) fn to_json(table: &AmqpTable) -> Value {
    let entries = table
        .iter()
        .map(|(key, value)| (key.clone(), value_to_json(value)));
    Value::Object(entries.collect())
}

fn value_to_json(value: &AmqpValue) -> Value {
    match value {
        AmqpValue::Void => Value::Null,
        AmqpValue::Text(text) => json!(text),
        AmqpValue::Integer(number) => json!(number),
        AmqpValue::Number(number) => json!(number),
        AmqpValue::Flag(flag) => json!(flag),
        AmqpValue::Binary(bytes) => json!({"base64": STANDARD.encode(bytes)}),
        AmqpValue::Timestamp(seconds) => json!(seconds),
        AmqpValue::Table(table) => to_json(table),
        AmqpValue::Array(values) => Value::Array(values.iter().map(value_to_json).collect()),
    }
}

/// `K=V K=V`, with text in quotes only where [`from_pairs`] would read another type.
pub(crate) fn to_text(table: &AmqpTable) -> String {
    let pair = |(key, value): (&String, &AmqpValue)| match value {
        AmqpValue::Text(text) if serde_json::from_str::<Value>(text).is_err() => {
            format!("{key}={text}")
        }
        _ => format!("{key}={}", value_to_json(value)),
    };
    escaped(&table.iter().map(pair).collect::<Vec<_>>().join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::assignment;

    #[test]
    fn a_pair_has_the_type_that_it_looks_like_and_prints_as_it_was_typed() {
        for (text, value) in [
            ("k=5", AmqpValue::Integer(5)),
            ("k=1.5", AmqpValue::Number(1.5)),
            ("k=true", AmqpValue::Flag(true)),
            ("k=quorum", "quorum".into()),
            ("k=007", "007".into()),
            ("k=", "".into()),
            ("k=\"5\"", "5".into()),
            ("k=[\"a\"]", AmqpValue::Array(vec!["a".into()])),
        ] {
            let table = from_pairs(vec![assignment(text).unwrap()]);
            assert_eq!(table["k"], value);
            assert_eq!(to_text(&table), text);
        }
    }
}
