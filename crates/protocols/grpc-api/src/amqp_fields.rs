//! Converts AMQP's names, field tables and properties. Whatever a request brings must fit an AMQP client's frame.

use std::collections::HashMap;
use std::sync::Arc;

use amqp_wire::{BasicProperties, FieldTable, FieldValue, SHORT_STRING_BYTES_MAX, TABLE_DEPTH_MAX};
use bytes::Bytes;
use queue_service::{DEFAULT_VHOST, ExchangePath, QueuePath};
use rpc::v1::amqp_value::Kind;
use rpc::{InvalidField, v1};

/// The largest encoded table or property list: a frame of 128 KiB, less its header.
const ENCODED_BYTES_MAX: usize = (128 << 10) - 20;

/// The queue of a share group has the names of the group and of a topic, so it may exceed AMQP's limit.
const QUEUE_NAME_BYTES_MAX: usize = 1_024;

/// One byte of an encoded table takes at most about this much memory as protobuf values.
pub(crate) const DECODED_GROWTH: usize = 64;

pub(crate) type WireTable = HashMap<String, v1::AmqpValue>;

/// Text of at most 255 bytes.
pub fn short_text<'a>(field: &str, text: &'a str) -> Result<&'a str, InvalidField> {
    match text.len() {
        ..=SHORT_STRING_BYTES_MAX => Ok(text),
        bytes => {
            let expected = format!("at most {SHORT_STRING_BYTES_MAX} bytes");
            Err(InvalidField::new(
                field,
                format!("{bytes} bytes long"),
                expected,
            ))
        }
    }
}

/// A name of 1 to 255 bytes.
pub fn name<'a>(field: &str, name: &'a str) -> Result<&'a str, InvalidField> {
    match name {
        "" => Err(InvalidField::missing(field, "a name")),
        name => short_text(field, name),
    }
}

/// A name for something new. AMQP's methods drop line breaks from names, so no AMQP client could use one that has them.
pub fn check_new_name(field: &str, name: &str) -> Result<(), InvalidField> {
    match name.contains(['\r', '\n']) {
        true => Err(InvalidField::new(
            field,
            name.escape_debug(),
            "a name without line breaks",
        )),
        false => Ok(()),
    }
}

/// Checks the field `vhost`; empty means the default.
pub fn vhost(vhost: &str) -> Result<Arc<str>, InvalidField> {
    match vhost {
        "" => Ok(DEFAULT_VHOST.into()),
        vhost => short_text("vhost", vhost).map(Arc::from),
    }
}

/// Checks the two names of a queue.
pub fn queue_path(in_vhost: &str, queue: &str) -> Result<QueuePath, InvalidField> {
    if !(1..=QUEUE_NAME_BYTES_MAX).contains(&queue.len()) {
        let length = format!("{} bytes long", queue.len());
        return Err(InvalidField::new("queue", length, "the name of a queue"));
    }
    Ok(QueuePath::new(vhost(in_vhost)?, queue))
}

/// Checks the names of a vhost and an exchange.
pub fn exchange_path(in_vhost: &str, exchange: &str) -> Result<ExchangePath, InvalidField> {
    Ok(ExchangePath {
        vhost: vhost(in_vhost)?,
        name: short_text("exchange", exchange)?.into(),
    })
}

pub(crate) fn octet(field: &str, number: i32) -> Result<u8, InvalidField> {
    u8::try_from(number).map_err(|_| InvalidField::new(field, number, "0 to 255"))
}

/// Sorts the keys, so that equal requests give equal tables.
pub fn read_table(field: &str, entries: WireTable) -> Result<FieldTable, InvalidField> {
    let table = table_within(field, entries, TABLE_DEPTH_MAX - 1)?;
    check_size(field, table.as_bytes())?;
    Ok(table)
}

/// The values may have `levels` further levels.
fn table_within(
    field: &str,
    entries: WireTable,
    levels: usize,
) -> Result<FieldTable, InvalidField> {
    let mut entries: Vec<_> = entries.into_iter().collect();
    entries.sort_unstable_by(|one, other| one.0.cmp(&other.0));
    let entry = |(key, value): (String, v1::AmqpValue)| {
        short_text("key", &key).map_err(|error| error.within(field))?;
        Ok((key, read_value(field, value, levels)?))
    };
    entries.into_iter().map(entry).collect()
}

fn read_value(
    field: &str,
    value: v1::AmqpValue,
    levels: usize,
) -> Result<FieldValue, InvalidField> {
    let below = || {
        levels.checked_sub(1).ok_or_else(|| {
            let expected = format!("at most {TABLE_DEPTH_MAX} levels of tables and arrays");
            InvalidField::new(field, "nested too deep", expected)
        })
    };
    Ok(match value.kind {
        None => FieldValue::Void,
        Some(Kind::Text(text)) => text.into(),
        Some(Kind::Integer(number)) => FieldValue::I64(number),
        Some(Kind::Number(number)) => FieldValue::F64(number),
        Some(Kind::Flag(flag)) => FieldValue::Bool(flag),
        Some(Kind::Binary(bytes)) => FieldValue::Bytes(bytes),
        Some(Kind::TimestampS(seconds)) => FieldValue::Timestamp(seconds),
        Some(Kind::Table(table)) => table_within(field, table.entries, below()?)?.into(),
        Some(Kind::Array(array)) => {
            let below = below()?;
            let values = array.values.into_iter();
            let values = values.map(|value| read_value(field, value, below));
            FieldValue::Array(values.collect::<Result<_, _>>()?)
        }
    })
}

fn check_size(field: &str, encoded: &[u8]) -> Result<(), InvalidField> {
    match encoded.len() {
        ..=ENCODED_BYTES_MAX => Ok(()),
        bytes => {
            let expected = format!("at most {ENCODED_BYTES_MAX} bytes in AMQP's encoding");
            Err(InvalidField::new(
                field,
                format!("{bytes} bytes large"),
                expected,
            ))
        }
    }
}

/// Of repeated keys the first counts, as in [`FieldTable::get`].
pub fn show_table(table: &FieldTable) -> WireTable {
    let mut entries = WireTable::new();
    for (key, value) in table.iter() {
        entries
            .entry(lossy(&key))
            .or_insert_with(|| show_value(value));
    }
    entries
}

fn show_value(value: FieldValue) -> v1::AmqpValue {
    let kind = match value {
        FieldValue::Text(bytes) => Some(match str::from_utf8(&bytes) {
            Ok(text) => Kind::Text(text.to_owned()),
            Err(_) => Kind::Binary(bytes.clone()),
        }),
        FieldValue::Bytes(bytes) => Some(Kind::Binary(bytes)),
        FieldValue::Bool(flag) => Some(Kind::Flag(flag)),
        FieldValue::Timestamp(seconds) => Some(Kind::TimestampS(seconds)),
        FieldValue::Table(table) => Some(Kind::Table(v1::AmqpTable {
            entries: show_table(&table),
        })),
        FieldValue::Array(values) => Some(Kind::Array(v1::AmqpArray {
            values: values.into_iter().map(show_value).collect(),
        })),
        // A number, or void.
        other => (other.as_i64().map(Kind::Integer)).or(other.as_f64().map(Kind::Number)),
    };
    v1::AmqpValue { kind }
}

/// The flags and the property list of a header frame.
pub fn read_properties(given: v1::AmqpProperties) -> Result<Bytes, InvalidField> {
    let text = |field: &str, text: Option<String>| {
        short_text(field, text.as_deref().unwrap_or_default())?;
        Ok::<_, InvalidField>(text.map(Bytes::from))
    };
    let number = |field: &str, given: Option<i32>| given.map(|one| octet(field, one)).transpose();
    let headers = read_table("headers", given.headers)?;
    let properties = BasicProperties {
        content_type: text("content_type", given.content_type)?,
        content_encoding: text("content_encoding", given.content_encoding)?,
        headers: Some(headers).filter(|headers| !headers.is_empty()),
        delivery_mode: number("delivery_mode", given.delivery_mode)?,
        priority: number("priority", given.priority)?,
        correlation_id: text("correlation_id", given.correlation_id)?,
        reply_to: text("reply_to", given.reply_to)?,
        expiration: text("expiration", given.expiration)?,
        message_id: text("message_id", given.message_id)?,
        timestamp: given.timestamp_s,
        kind: text("type", given.r#type)?,
        user_id: text("user_id", given.user_id)?,
        app_id: text("app_id", given.app_id)?,
        cluster_id: text("cluster_id", given.cluster_id)?,
    };
    let encoded = properties.encode();
    check_size("properties", &encoded)?;
    Ok(encoded)
}

/// `None` if they are malformed, or far larger than a frame: any producer can write them into a window's topic.
pub(crate) fn show_properties(encoded: &Bytes) -> Option<v1::AmqpProperties> {
    if encoded.len() > 2 * ENCODED_BYTES_MAX {
        return None;
    }
    let properties = BasicProperties::decode(encoded).ok()?;
    let text = |bytes: Option<Bytes>| bytes.as_deref().map(lossy);
    Some(v1::AmqpProperties {
        content_type: text(properties.content_type),
        content_encoding: text(properties.content_encoding),
        headers: show_table(&properties.headers.unwrap_or_default()),
        delivery_mode: properties.delivery_mode.map(i32::from),
        priority: properties.priority.map(i32::from),
        correlation_id: text(properties.correlation_id),
        reply_to: text(properties.reply_to),
        expiration: text(properties.expiration),
        message_id: text(properties.message_id),
        timestamp_s: properties.timestamp,
        r#type: text(properties.kind),
        user_id: text(properties.user_id),
        app_id: text(properties.app_id),
        cluster_id: text(properties.cluster_id),
    })
}

pub(crate) fn lossy(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(kind: Kind) -> WireTable {
        [("key".to_owned(), v1::AmqpValue { kind: Some(kind) })].into()
    }

    /// A table of this many levels, itself included.
    fn nested(levels: usize) -> WireTable {
        let wrap = |entries, _| table(Kind::Table(v1::AmqpTable { entries }));
        (1..levels).fold(table(Kind::Integer(7)), wrap)
    }

    #[test]
    fn every_kind_of_value_reads_back() {
        let values = vec![v1::AmqpValue::default()];
        for kind in [
            Kind::Text("größe".to_owned()),
            Kind::Integer(i64::MIN),
            Kind::Number(2.0),
            Kind::Flag(true),
            Kind::Binary(Bytes::from_static(b"\xff")),
            Kind::TimestampS(17),
            Kind::Array(v1::AmqpArray { values }),
        ] {
            let read = read_table("t", table(kind.clone())).unwrap();
            assert_eq!(show_table(&read), table(kind));
        }
    }

    #[test]
    fn a_table_past_a_limit_is_refused_and_not_cut() {
        let deepest = read_table("t", nested(TABLE_DEPTH_MAX)).unwrap();
        assert_eq!(show_table(&deepest), nested(TABLE_DEPTH_MAX));
        assert!(read_table("t", nested(TABLE_DEPTH_MAX + 1)).is_err());
        assert!(read_table("t", table(Kind::Text("x".repeat(128 << 10)))).is_err());
        let long_key = [("k".repeat(256), v1::AmqpValue::default())].into();
        assert_eq!(read_table("t", long_key).unwrap_err().field, "t.key");
    }
}
