//! Property lists.

use amqp_wire::{AmqpDecodeError, AmqpFieldError, BasicProperties, FieldTable, FieldValue};
use bytes::Bytes;

use crate::golden;

type SetProperty = fn(&mut BasicProperties);

/// In the order of their flags, from bit 15 down.
const PROPERTIES: [(&str, SetProperty); 14] = [
    ("03 'a/b'", |p| p.content_type = Some("a/b".into())),
    ("04 'gzip'", |p| p.content_encoding = Some("gzip".into())),
    ("00000003 01 'k' 'V'", |p| {
        p.headers = Some(FieldTable::from_iter([("k", FieldValue::Void)]))
    }),
    ("02", |p| p.delivery_mode = Some(2)),
    ("09", |p| p.priority = Some(9)),
    ("02 ff00", |p| p.correlation_id = Some(golden("ff00"))),
    ("01 'r'", |p| p.reply_to = Some("r".into())),
    ("02 '60'", |p| p.expiration = Some("60".into())),
    ("01 'm'", |p| p.message_id = Some("m".into())),
    ("0000000100000002", |p| p.timestamp = Some(0x1_0000_0002)),
    ("01 't'", |p| p.kind = Some("t".into())),
    ("01 'u'", |p| p.user_id = Some("u".into())),
    ("01 'a'", |p| p.app_id = Some("a".into())),
    ("00", |p| p.cluster_id = Some(Bytes::new())),
];

fn sample(flags: u16) -> (BasicProperties, Bytes) {
    let mut properties = BasicProperties::default();
    let mut encoded = flags.to_be_bytes().to_vec();
    for (index, (notation, set)) in PROPERTIES.into_iter().enumerate() {
        if flags & (0x8000 >> index) != 0 {
            set(&mut properties);
            encoded.extend(golden(notation));
        }
    }
    (properties, encoded.into())
}

#[test]
fn every_combination_of_properties_matches_its_golden_bytes() {
    for flags in (0..=u16::MAX).step_by(4) {
        let (properties, encoded) = sample(flags);
        assert_eq!(properties.encode(), encoded);
        assert_eq!(BasicProperties::decode(&encoded), Ok(properties));
    }
}

#[test]
fn decoding_copies_nothing() {
    let (_, encoded) = sample(0xfffc);
    let properties = BasicProperties::decode(&encoded).unwrap();
    let within = encoded.as_ptr_range();
    assert!(within.contains(&properties.content_type.unwrap().as_ptr()));
    assert!(within.contains(&properties.headers.unwrap().as_bytes().as_ptr()));
}

#[test]
fn malformed_properties_are_refused() {
    let refused = |cause| Err(AmqpDecodeError::Properties(cause));
    let (_, encoded) = sample(0xfffc);
    for end in 0..encoded.len() {
        assert_eq!(
            BasicProperties::decode(&encoded.slice(..end)),
            refused(AmqpFieldError::Truncated)
        );
    }
    for (notation, cause) in [
        ("0000 00", AmqpFieldError::TrailingBytes(1)),
        ("0001 0000", AmqpFieldError::UnknownProperty(1)),
        ("0002", AmqpFieldError::UnknownProperty(2)),
        ("2000 00000002 00 'Z'", AmqpFieldError::UnknownType(b'Z')),
    ] {
        assert_eq!(BasicProperties::decode(&golden(notation)), refused(cause));
    }
}

#[test]
fn an_overlong_string_is_cut_instead_of_corrupting_the_list() {
    let properties = |length| BasicProperties {
        reply_to: Some(vec![b'r'; length].into()),
        timestamp: Some(7),
        ..BasicProperties::default()
    };
    assert_eq!(
        BasicProperties::decode(&properties(300).encode()),
        Ok(properties(255))
    );
}
