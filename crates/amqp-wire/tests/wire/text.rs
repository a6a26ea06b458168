//! Short strings, reply codes and AMQPLAIN.

use std::collections::{BTreeSet, HashSet};

use amqp_wire::{AmqpDecodeError, ReplyCode, ShortText, parse_amqplain};

use crate::golden;

#[test]
fn short_text_of_every_length_behaves_as_its_str() {
    let texts: Vec<_> = (0..=255)
        .flat_map(|length| ["b".repeat(length), "é".repeat(length / 2)])
        .collect();
    let hashed: HashSet<ShortText> = texts.iter().map(|text| text.as_str().into()).collect();
    let ordered: BTreeSet<ShortText> = hashed.iter().cloned().collect();
    assert!(texts.iter().all(|text| hashed.contains(text.as_str())));
    let expected: BTreeSet<_> = texts.iter().map(String::as_str).collect();
    assert!(ordered.iter().map(ShortText::as_str).eq(expected));
}

#[test]
fn long_text_is_cut_at_a_character_boundary() {
    assert_eq!(ShortText::from("a".repeat(256)), *"a".repeat(255));
    assert_eq!(ShortText::from("é".repeat(200)), *"é".repeat(127));
}

#[test]
fn only_hard_errors_close_the_connection() {
    let (hard, soft): (Vec<_>, Vec<_>) = (0..1000)
        .filter_map(ReplyCode::from_number)
        .partition(|code| code.closes_connection());
    let numbers =
        |codes: Vec<ReplyCode>| codes.into_iter().map(ReplyCode::number).collect::<Vec<_>>();
    assert_eq!(
        numbers(hard),
        [320, 402, 501, 502, 503, 504, 505, 506, 530, 540, 541]
    );
    assert_eq!(numbers(soft), [200, 311, 312, 313, 403, 404, 405, 406]);
    assert_eq!(ReplyCode::NotFound.to_string(), "NOT_FOUND");
}

#[test]
fn amqplain_needs_a_user_and_a_password() {
    let response = golden("08 'PASSWORD' 'S' 00000002 ff00 05 'LOGIN' 'S' 00000005 'guest'");
    assert_eq!(
        parse_amqplain(&response),
        Ok(("guest".into(), golden("ff00")))
    );
    for end in 0..response.len() {
        assert!(parse_amqplain(&response.slice(..end)).is_err(), "{end}");
    }
    let error = parse_amqplain(&golden("05 'LOGIN' 'S' 00000000 08 'PASSWORD' 'V'")).unwrap_err();
    assert_eq!(error, AmqpDecodeError::MissingLoginField("PASSWORD"));
    assert_eq!(error.reply_code(), ReplyCode::SyntaxError);
}
