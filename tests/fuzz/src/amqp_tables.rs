//! Parses an AMQP field table. What is accepted must decode completely, and stay valid through every edit.

use amqp_wire::{FieldTable, FieldValue, parse_amqplain};
use bytes::Bytes;

/// One input.
pub fn run(data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    let login = parse_amqplain(&bytes);
    let Ok(table) = FieldTable::parse(bytes) else {
        assert!(login.is_err());
        return;
    };
    // Encoding again may change bytes, such as the type `L` to `l`, but no length.
    let rebuilt: FieldTable = table.iter().collect();
    assert_eq!(rebuilt.as_bytes().len(), data.len());
    assert_eq!(rebuilt.to_string(), table.to_string());
    assert_eq!(table.sorted().as_bytes().len(), data.len());

    let key = table.iter().last().map(|(key, _)| key).unwrap_or_default();
    let with = table.with(&key, FieldValue::Table(table.clone()));
    let without = table.without(&key);
    assert!(with.get_by_bytes(&key).is_some());
    assert_eq!(without.get_by_bytes(&key), None);
    assert_eq!(with.without(&key), without);
    for edited in [rebuilt, table.sorted(), with, without] {
        assert_eq!(FieldTable::parse(edited.as_bytes().clone()), Ok(edited));
    }
}
