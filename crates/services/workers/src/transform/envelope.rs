//! Keeps an AMQP message whole when a program gives its record another key.

use amqp_wire::{ENVELOPE_HEADER, RecordEnvelope};
use formats::Misfit;

use crate::{PlainRecord, jq};

/// A message's properties travel in one frame, usually of 128 KiB.
const MESSAGE_KEY_BYTES_MAX: usize = 4 << 10;

/// Replaces the copy of the key that a message has among its properties, and removes its routing key.
pub(super) fn follow_key(record: &mut PlainRecord) -> Result<(), Misfit> {
    let header = record
        .headers
        .iter()
        .find(|(name, _)| name == ENVELOPE_HEADER);
    let envelope = header.and_then(|(_, value)| RecordEnvelope::decode(value.as_ref()?));
    record.headers.retain(|(name, _)| !jq::is_envelope(name));
    let Some(envelope) = envelope else {
        return Ok(());
    };
    let bytes = record.key.as_ref().map_or(0, |key| key.len());
    if bytes > MESSAGE_KEY_BYTES_MAX {
        return Err(Misfit::new(format!(
            "emit: the key has {bytes} bytes, and that of an AMQP message at most {MESSAGE_KEY_BYTES_MAX}; shorten it, \
             or give `headers` too, which replace the message's properties"
        )));
    }
    let header = envelope.with_partition_key(record.key.clone());
    record.headers.insert(0, (ENVELOPE_HEADER.into(), header));
    Ok(())
}

#[cfg(test)]
mod tests {
    use amqp_wire::{BasicProperties, FieldTable, FieldValue, PARTITION_KEY};
    use bytes::Bytes;
    use model::{Offset, Timestamp};

    use super::*;

    fn envelope(routing_key: &[u8], key: Option<&'static str>) -> Option<Bytes> {
        let key = key.map(|key| (PARTITION_KEY, FieldValue::Text(key.into())));
        let headers = [("attempt", FieldValue::I64(2))].into_iter().chain(key);
        let properties = BasicProperties {
            headers: Some(FieldTable::from_iter(headers)),
            reply_to: Some("answers".into()),
            ..BasicProperties::default()
        };
        let properties = properties.encode();
        Some(RecordEnvelope::encode(b"orders", routing_key, &properties))
    }

    fn record(key: Option<Bytes>) -> PlainRecord {
        PlainRecord {
            partition: 0,
            offset: Offset::ZERO,
            timestamp: Timestamp::from_millis(0),
            key,
            value: None,
            headers: vec![(ENVELOPE_HEADER.into(), envelope(b"by.old", Some("old")))],
        }
    }

    #[test]
    fn a_message_keeps_all_but_its_old_keys() {
        for key in [Some("new"), None] {
            let mut record = record(key.map(Bytes::from));
            follow_key(&mut record).unwrap();
            assert_eq!(record.headers[0].1, envelope(b"", key));
        }
    }

    #[test]
    fn a_key_that_would_not_fit_a_frame_is_an_error() {
        let key = vec![b'k'; MESSAGE_KEY_BYTES_MAX + 1];
        assert!(follow_key(&mut record(Some(key.into()))).is_err());
    }
}
