//! AMQP's tables as JSON.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use strandline_client::{AmqpTable, AmqpValue};

/// Converts each value by [`value_from_json`].
pub fn from_json(object: Map<String, Value>) -> AmqpTable {
    let entries = object.into_iter();
    entries
        .map(|(key, value)| (key, value_from_json(value)))
        .collect()
}

/// The broker compares integers regardless of their width, so 64 bits match whatever a client sends.
pub fn value_from_json(value: Value) -> AmqpValue {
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
pub fn to_json(table: &AmqpTable) -> Value {
    let entries = table
        .iter()
        .map(|(key, value)| (key.clone(), value_to_json(value)));
    Value::Object(entries.collect())
}

/// See [`to_json`].
pub fn value_to_json(value: &AmqpValue) -> Value {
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
