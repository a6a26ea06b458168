//! Turns the bytes of a file into text. A byte order mark selects UTF-8 or UTF-16 and is dropped. Without one the bytes
//! pass unchanged, so that no Latin-1 or binary record is altered.

use std::io::Read;

use encoding_rs_io::DecodeReaderBytesBuilder;
use thiserror::Error;

/// A file that must be text has other bytes.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
#[error("line {line} is not UTF-8; save it as UTF-8")]
pub struct NotText {
    /// The first line with such bytes, counted from 1.
    pub line: usize,
}

/// Decodes a stream. The first read waits for three bytes, the length of a mark, or for the end.
pub fn decoding(source: impl Read) -> impl Read {
    DecodeReaderBytesBuilder::new()
        .strip_bom(true)
        .utf8_passthru(true)
        .build(source)
}

/// Decodes a whole file.
///
/// # Errors
/// Fails if the result is not UTF-8.
pub fn decode(file: &[u8]) -> Result<String, NotText> {
    String::from_utf8(decoded_bytes(file)).map_err(|error| {
        let valid = error.utf8_error().valid_up_to();
        let before = error.as_bytes().iter().take(valid);
        let line = 1 + before.filter(|byte| **byte == b'\n').count();
        NotText { line }
    })
}

/// Like [`decode`], for a format such as PEM, whose comments may have any encoding.
pub fn decode_lossy(file: &[u8]) -> String {
    String::from_utf8_lossy(&decoded_bytes(file)).into_owned()
}

fn decoded_bytes(file: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(file.len());
    // Reading a slice does not fail.
    let _ = decoding(file).read_to_end(&mut bytes);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_byte_order_mark_selects_the_encoding_and_is_dropped() {
        for text in ["", "a", "a😀\r\n語ü\n"] {
            let marked = format!("\u{feff}{text}");
            let utf16 = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect();
            let files: [Vec<u8>; 4] = [
                text.into(),
                marked.clone().into(),
                utf16(u16::to_le_bytes),
                utf16(u16::to_be_bytes),
            ];
            for file in files {
                assert_eq!(decode(&file).as_deref(), Ok(text), "{file:?}");
            }
        }
    }

    #[test]
    fn without_a_mark_no_byte_changes() {
        for file in [&b"M\xfcller"[..], b"a\0b\0", b"\xff", b"\0\xff\xfe"] {
            assert_eq!(decoded_bytes(file), file);
        }
        assert_eq!(decoded_bytes(b"\xef\xbb\xbfM\xfcller"), b"M\xfcller");
    }

    #[test]
    fn a_refusal_names_the_line() {
        assert_eq!(decode(b"a\r\nM\xfcller\n"), Err(NotText { line: 2 }));
    }
}
