//! Every method against golden bytes.

use amqp_wire::{AmqpDecodeError, AmqpFieldError, AmqpMethod, FramePayload, ReplyCode, put_method};
use bytes::{Bytes, BytesMut};

use crate::{framed, golden, split_one};

/// Each method's payload and its `Debug` text.
fn samples() -> Vec<(Bytes, &'static str)> {
    let lines: Vec<_> = include_str!("methods.txt").lines().collect();
    lines
        .chunks(2)
        .map(|pair| (golden(pair[0]), pair[1].trim()))
        .collect()
}

fn decode(payload: &[u8]) -> Result<AmqpMethod, AmqpDecodeError> {
    match split_one(1, payload)?.payload {
        FramePayload::Method(method) => Ok(method),
        other => panic!("{other:?}"),
    }
}

#[test]
fn every_method_matches_its_golden_bytes() {
    let mut with_content = Vec::new();
    for (payload, shown) in samples() {
        let method = decode(&payload).unwrap();
        assert_eq!(format!("{method:?}"), shown);
        let mut out = BytesMut::new();
        put_method(&mut out, 1, &method);
        assert_eq!(out, framed(1, &payload), "{shown}");
        with_content.extend(method.has_content().then(|| method.name()));
    }
    assert_eq!(
        with_content,
        [
            "basic.publish",
            "basic.return",
            "basic.deliver",
            "basic.get-ok"
        ]
    );
}

#[test]
fn all_other_ids_are_unknown() {
    let samples = samples();
    for class in 0..128_u16 {
        for method in 0..128_u16 {
            let ids = [class.to_be_bytes(), method.to_be_bytes()].concat();
            if !samples.iter().any(|(payload, _)| payload.starts_with(&ids)) {
                let error = decode(&ids).unwrap_err();
                assert_eq!(error.reply_code(), ReplyCode::NotImplemented, "{error}");
                assert_eq!(error.method_ids(), Some((class, method)));
            }
        }
    }
}

#[test]
fn a_method_cut_at_any_byte_or_with_one_more_is_refused() {
    for (payload, _) in samples() {
        let method = decode(&payload).unwrap();
        let refused = |cause| {
            Err(AmqpDecodeError::Method {
                ids: method.ids(),
                name: method.name(),
                cause,
            })
        };
        for end in 4..payload.len() {
            assert_eq!(decode(&payload[..end]), refused(AmqpFieldError::Truncated));
        }
        let longer = [&payload[..], &[0]].concat();
        assert_eq!(decode(&longer), refused(AmqpFieldError::TrailingBytes(1)));
    }
}

#[test]
fn reserved_fields_and_spare_bits_are_ignored() {
    for (used, plain) in [
        ("003c 0046 0001 01 'q' fe", "003c 0046 0000 01 'q' 00"),
        ("000a 0028 01 '/' 01 'c' 01", "000a 0028 01 '/' 00 00"),
    ] {
        assert_eq!(
            decode(&golden(used)).unwrap(),
            decode(&golden(plain)).unwrap()
        );
    }
}

#[test]
fn bad_names_and_tables_are_frame_errors_that_name_the_method() {
    for (notation, cause) in [
        (
            "0032 000a 0000 01 ff 00 00000000",
            "a short string is not UTF-8",
        ),
        (
            "0032 000a 0000 00 00 00000002 00 07",
            "unknown field type '\\x07'",
        ),
        ("0032 000a 0000 00 00 ffffffff", "a field is cut short"),
    ] {
        let error = decode(&golden(notation)).unwrap_err();
        assert_eq!(
            error.to_string(),
            format!("malformed queue.declare: {cause}")
        );
        assert_eq!(error.reply_code().number(), 501);
        assert_eq!(error.method_ids(), Some((50, 10)));
        assert!(!error.loses_framing());
    }
}

/// `Debug` hides these fields, so the golden text does not cover them.
#[test]
fn logins_decode_to_their_fields() {
    let start_ok = AmqpMethod::ConnectionStartOk {
        client_properties: Default::default(),
        mechanism: "m".into(),
        response: "r".into(),
        locale: "l".into(),
    };
    assert_eq!(
        decode(&golden("000a 000b 00000000 01 'm' 00000001 'r' 01 'l'")),
        Ok(start_ok)
    );
}
