//! Splits a stream into frames, sized by the first byte. The parsed messages must not depend on the frame size.

use bytes::Bytes;
use peer_rpc::framing::MessageParser;

const MESSAGE_BYTES_MAX: usize = 1 << 10;

/// One input.
pub fn run(data: &[u8]) {
    let Some((frame_bytes, stream)) = data.split_first() else {
        return;
    };
    let in_one = messages(stream, stream.len());
    let in_frames = messages(stream, usize::from(*frame_bytes));
    assert_eq!(in_one, in_frames);
    let bytes: usize = in_one.iter().map(|message| 5 + message.len()).sum();
    assert!(bytes <= stream.len(), "more was found than there is");
}

/// The messages before the first bad one.
fn messages(stream: &[u8], frame_bytes: usize) -> Vec<Bytes> {
    let mut parser = MessageParser::new(MESSAGE_BYTES_MAX);
    let mut found = Vec::new();
    for frame in stream.chunks(frame_bytes.max(1)) {
        parser.feed(Bytes::copy_from_slice(frame));
        loop {
            match parser.take() {
                Ok(Some(message)) => found.push(message),
                Ok(None) => break,
                Err(_) => return found,
            }
        }
    }
    found
}
