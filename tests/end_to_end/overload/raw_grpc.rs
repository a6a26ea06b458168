//! gRPC calls as bytes on a connection, for clients that send too little or read nothing (RFC 9113, RFC 7541).

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// The bytes that a client sends for `count` calls of a method, each with this body.
pub(super) fn calls(method: &str, count: u32, body: &[u8], is_whole: bool) -> Vec<u8> {
    let path = format!("/strandline.v1.{method}");
    let mut headers = Vec::new();
    for (name, value) in [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", &path),
        (":authority", "broker"),
        ("content-type", "application/grpc"),
    ] {
        // A literal that is not indexed.
        headers.push(0);
        for text in [name, value] {
            headers.push(u8::try_from(text.len()).unwrap());
            headers.extend(text.bytes());
        }
    }
    let mut bytes = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    bytes.extend(frame(SETTINGS, 0, 0, &[]));
    for stream in (0..count).map(|number| 2 * number + 1) {
        bytes.extend(frame(HEADERS, END_HEADERS, stream, &headers));
        if !body.is_empty() {
            bytes.extend(frame(
                DATA,
                if is_whole { END_STREAM } else { 0 },
                stream,
                body,
            ));
        }
    }
    bytes
}

/// The prefix of a message of this length, and these bytes of it.
pub(super) fn message(length: usize, bytes: &[u8]) -> Vec<u8> {
    [
        &[0][..],
        &u32::try_from(length).unwrap().to_be_bytes(),
        bytes,
    ]
    .concat()
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}
