use super::*;

const LIMIT: usize = 10_000;

fn framed(messages: &[&[u8]]) -> Bytes {
    let mut stream = Vec::new();
    for message in messages {
        stream.push(0);
        stream.extend(u32::try_from(message.len()).unwrap().to_be_bytes());
        stream.extend(*message);
    }
    stream.into()
}

/// The messages of a stream that arrives in these parts, and whether it may end there.
fn parsed<'a>(
    mut parser: MessageParser,
    parts: impl IntoIterator<Item = &'a [u8]>,
) -> (Vec<Bytes>, Result<(), BadMessage>) {
    let mut found = Vec::new();
    for part in parts {
        parser.feed(Bytes::copy_from_slice(part));
        while let Some(message) = parser.take().unwrap() {
            found.push(message);
        }
        assert!(parser.rest.is_empty());
    }
    (found, parser.end())
}

#[test]
fn the_same_messages_are_found_wherever_the_stream_is_cut() {
    let large = vec![9; LIMIT];
    let messages: [&[u8]; 6] = [b"", b"one", &large, b"", b"two", &large];
    let stream = framed(&messages);
    let parsers = || {
        let parser = || MessageParser::new(LIMIT);
        [parser(), parser().reserving_whole_messages()]
    };
    for part in [1, 2, 3, 5, 7, 4_096, 10_005, stream.len()] {
        for parser in parsers() {
            let found = parsed(parser, stream.chunks(part));
            assert_eq!(
                found,
                (messages.map(Bytes::copy_from_slice).to_vec(), Ok(()))
            );
        }
    }
    for cut in 0..=stream.len() {
        let (first, second) = stream.split_at(cut);
        let found = parsed(MessageParser::new(LIMIT), [first, second]);
        assert!(found.0 == messages && found.1.is_ok(), "cut at {cut}");
    }
}

#[test]
fn a_stream_that_ends_early_gives_its_whole_messages_and_an_error() {
    let messages: [&[u8]; 4] = [b"one", b"", &[9; 5_000], b"two"];
    let ends = [0, 8, 13, 5_018, 5_026];
    let stream = framed(&messages);
    assert_eq!(stream.len(), ends[4]);
    for cut in 0..=stream.len() {
        let whole = ends.iter().filter(|end| **end <= cut).count() - 1;
        let (found, end) = parsed(MessageParser::new(LIMIT), [&stream[..cut]]);
        assert_eq!(found, messages[..whole], "cut at {cut}");
        assert_eq!(end.is_ok(), ends.contains(&cut), "cut at {cut}");
    }
}

#[test]
fn a_large_message_is_a_slice_of_its_part_even_where_its_prefix_came_before() {
    let stream = framed(&[&[1; 5_000], &[2; 5_000]]);
    let mut parser = MessageParser::new(LIMIT);
    parser.feed(stream.slice(..5_010));
    let first = parser.take().unwrap().unwrap();
    assert_eq!(first.as_ptr(), stream[5..].as_ptr());
    assert_eq!(parser.take(), Ok(None));
    parser.feed(stream.slice(5_010..));
    let second = parser.take().unwrap().unwrap();
    assert_eq!(second.as_ptr(), stream[5_010..].as_ptr());
}

#[test]
fn a_bad_prefix_is_refused_before_its_message_arrives() {
    let refused = |prefix: &'static [u8]| {
        let mut parser = MessageParser::new(8);
        parser.feed(Bytes::from_static(prefix));
        parser.take().unwrap_err()
    };
    let (bytes, limit) = (9, 8);
    assert_eq!(
        refused(&[0, 0, 0, 0, 9]),
        BadMessage::TooLarge { bytes, limit }
    );
    assert_eq!(refused(&[1, 0, 0, 0, 1]), BadMessage::Compressed);
}

#[test]
fn a_promised_length_takes_no_memory_unless_the_caller_has_taken_it() {
    let begun = |mut parser: MessageParser| {
        parser.feed(Bytes::from_static(&[0, 0, 100, 0, 0, 7]));
        assert_eq!(parser.take(), Ok(None));
        parser.partial.capacity()
    };
    let parser = || MessageParser::new(100 << 16);
    assert!(begun(parser()) < 1_000);
    assert!(begun(parser().reserving_whole_messages()) >= 100 << 16);
}

#[test]
fn bounds_stop_after_each_prefix_and_each_message() {
    let stream = framed(&[b"one", b"", &[9; 300]]);
    for part in [1, 2, 4, 6, 9, stream.len()] {
        let (mut bounds, mut begun) = (MessageBounds::default(), Vec::new());
        for mut part in stream.chunks(part) {
            while !part.is_empty() {
                let (stepped, prefix) = bounds.step(part);
                part = &part[stepped..];
                begun.extend(prefix.map(|prefix| prefix.message_bytes));
            }
        }
        assert_eq!(begun, [3, 0, 300], "parts of {part}");
        assert_eq!(bounds.missing(), 0);
    }
    let mut bounds = MessageBounds::default();
    let mut steps = Vec::new();
    let mut rest = &stream[..];
    while !rest.is_empty() {
        let (stepped, _) = bounds.step(rest);
        rest = &rest[stepped..];
        steps.push(stepped);
    }
    assert_eq!(steps, [5, 3, 5, 5, 300]);
}
