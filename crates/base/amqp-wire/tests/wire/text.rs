//! Short strings, reply codes and AMQPLAIN.

use amqp_wire::{AmqpDecodeError, ReplyCode, ShortText, parse_amqplain};

use crate::golden;

#[test]
fn short_text_of_every_length_behaves_as_its_str() {
    let texts: Vec<_> = (0..=255)
        .flat_map(|length| ["b".repeat(length), "é".repeat(length / 2)])
        .collect();
    let pair = |text: &String| (ShortText::from(text.as_str()), text.clone());
    let pairs: Vec<_> = texts.iter().map(pair).collect();
    for (short, text) in &pairs {
        assert_eq!(short.as_str(), text);
        for (other_short, other) in &pairs {
            assert_eq!(short == other_short, text == other);
        }
    }
}

#[test]
fn long_text_is_cut_at_a_character_boundary() {
    assert_eq!(ShortText::from("a".repeat(256)), *"a".repeat(255));
    assert_eq!(ShortText::from("é".repeat(200)), *"é".repeat(127));
}

#[test]
fn only_hard_errors_close_the_connection() {
    use ReplyCode::*;
    for soft in [
        NoRoute,
        AccessRefused,
        NotFound,
        ResourceLocked,
        PreconditionFailed,
    ] {
        assert!(!soft.closes_connection(), "{soft}");
    }
    for hard in [
        ConnectionForced,
        FrameError,
        SyntaxError,
        CommandInvalid,
        ChannelError,
        UnexpectedFrame,
        ResourceError,
        NotAllowed,
        NotImplemented,
        InternalError,
    ] {
        assert!(hard.closes_connection(), "{hard}");
    }
    assert_eq!(NotFound.to_string(), "NOT_FOUND");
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
