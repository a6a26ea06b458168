//! AMQP's tables as `K=V` on the command line.

use cli_records::failure::CliError;
use cli_records::output::escaped;
use cli_records::parsers::KeyValueArg;
pub(crate) use definitions::table::to_json;
use definitions::table::{value_from_json, value_to_json};
use serde_json::Value;
use strandline_client::{AmqpTable, AmqpValue};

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
        return Err(CliError::usage(message));
    }
    table.insert(key.to_owned(), value);
    Ok(())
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
    use cli_records::parsers::assignment;

    use super::*;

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
