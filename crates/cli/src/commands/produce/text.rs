//! Handles byte order marks, `\r` and UTF-16 from Windows and spreadsheets. Each is converted on request and otherwise
//! causes a warning.

use std::io::{self, ErrorKind};
use std::mem;

use clap::Args;

const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";
const LITTLE_ENDIAN_MARK: &[u8] = b"\xff\xfe";
const BIG_ENDIAN_MARK: &[u8] = b"\xfe\xff";

/// Bytes needed to detect the encoding.
const HEAD_BYTES: usize = 4;

/// Input conversions.
#[derive(Clone, Copy, Debug, Default, Args)]
pub(crate) struct TextArgs {
    /// Strip a leading UTF-8 byte order mark
    #[arg(long)]
    strip_bom: bool,
    /// Treat \r\n, and \r alone, as a line ending
    #[arg(long)]
    crlf: bool,
    /// Convert UTF-16 input to UTF-8 and strip its byte order mark
    #[arg(long)]
    utf16: bool,
}

impl TextArgs {
    /// Every conversion that text beginning with `head` needs.
    pub(crate) fn for_text(head: &[u8]) -> Self {
        Self {
            strip_bom: true,
            crlf: true,
            utf16: looks_like_utf16(head),
        }
    }
}

fn has_utf16_mark(head: &[u8]) -> bool {
    head.starts_with(LITTLE_ENDIAN_MARK) || head.starts_with(BIG_ENDIAN_MARK)
}

fn looks_like_utf16(head: &[u8]) -> bool {
    has_utf16_mark(head)
        || matches!(
            head,
            [1..128, 0, 1..128, 0, ..] | [0, 1..128, 0, 1..128, ..]
        )
}

/// Converts input independently of chunk boundaries.
#[derive(Debug, Default)]
pub(crate) struct Recoder {
    args: TextArgs,
    /// The first bytes until the encoding is detected; then an incomplete UTF-16 character.
    held: Vec<u8>,
    is_past_head: bool,
    is_big_endian: bool,
    /// Whether the last byte was `\r`.
    is_after_return: bool,
    is_warned: bool,
    warnings: Vec<&'static str>,
}

impl Recoder {
    pub(crate) fn new(args: TextArgs) -> Self {
        Self {
            args,
            ..Self::default()
        }
    }

    pub(crate) fn recode(&mut self, chunk: &[u8], is_end: bool) -> io::Result<Vec<u8>> {
        let mut bytes = mem::take(&mut self.held);
        bytes.extend_from_slice(chunk);
        if !self.is_past_head {
            // A short typed line is sent at once.
            if bytes.len() < HEAD_BYTES && !is_end && !bytes.contains(&b'\n') {
                self.held = bytes;
                return Ok(Vec::new());
            }
            self.is_past_head = true;
            bytes.drain(..self.read_head(&bytes));
        }
        if self.args.utf16 {
            bytes = self.decode(&bytes, is_end)?;
        }
        if self.args.crlf {
            self.end_lines(&mut bytes);
        } else if !self.is_warned && bytes.contains(&b'\r') {
            self.is_warned = true;
            let warning = "the input has \\r, which stays in the records; --crlf takes it as the end of a line";
            self.warnings.push(warning);
        }
        Ok(bytes)
    }

    /// Returns each warning once.
    pub(crate) fn take_warnings(&mut self) -> Vec<&'static str> {
        mem::take(&mut self.warnings)
    }

    /// Detects the encoding and returns the number of leading bytes to strip.
    fn read_head(&mut self, head: &[u8]) -> usize {
        let has_mark = has_utf16_mark(head);
        if self.args.utf16 {
            self.is_big_endian = head.starts_with(BIG_ENDIAN_MARK) || head.starts_with(&[0]);
            return if has_mark { BIG_ENDIAN_MARK.len() } else { 0 };
        }
        if looks_like_utf16(head) {
            self.is_warned = true;
            let warning = "the input looks like UTF-16, whose characters are cut at line feeds; --utf16 converts it to UTF-8";
            self.warnings.push(warning);
        } else if head.starts_with(UTF8_MARK) {
            if self.args.strip_bom {
                return UTF8_MARK.len();
            }
            let warning = "the input begins with a byte order mark, which stays in the first record; --strip-bom leaves it out";
            self.warnings.push(warning);
        }
        0
    }

    fn decode(&mut self, bytes: &[u8], is_end: bool) -> io::Result<Vec<u8>> {
        let unit = match self.is_big_endian {
            true => u16::from_be_bytes,
            false => u16::from_le_bytes,
        };
        let mut units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
        // The first half of a surrogate pair waits for the second.
        units.pop_if(|last| (0xd800..0xdc00).contains(last));
        self.held = bytes.get(2 * units.len()..).unwrap_or_default().to_vec();
        match String::from_utf16(&units) {
            Ok(text) if !is_end || self.held.is_empty() => Ok(text.into_bytes()),
            _ => Err(io::Error::new(
                ErrorKind::InvalidData,
                "it is not UTF-16; omit --utf16",
            )),
        }
    }

    fn end_lines(&mut self, bytes: &mut Vec<u8>) {
        bytes.retain_mut(|byte| {
            let is_second = *byte == b'\n' && self.is_after_return;
            self.is_after_return = *byte == b'\r';
            if self.is_after_return {
                *byte = b'\n';
            }
            !is_second
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: TextArgs = TextArgs {
        strip_bom: true,
        crlf: true,
        utf16: false,
    };
    const UTF16: TextArgs = TextArgs { utf16: true, ..ALL };

    /// The output and the warnings, which are the same however the input is cut.
    fn recoded(input: &[u8], args: TextArgs) -> (Vec<u8>, String) {
        let in_chunks = |bytes: usize| {
            let mut recoder = Recoder::new(args);
            let chunks = input.chunks(bytes).chain([&[][..]]);
            let output = chunks.flat_map(|chunk| recoder.recode(chunk, chunk.is_empty()).unwrap());
            (output.collect(), recoder.take_warnings().join("\n"))
        };
        let whole = in_chunks(input.len());
        (1..input.len()).for_each(|bytes| assert_eq!(in_chunks(bytes), whole));
        whole
    }

    fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn without_options_bytes_stay_and_each_oddity_names_its_option() {
        for (input, options) in [
            (b"plain\n".to_vec(), &[][..]),
            (
                b"\xef\xbb\xbfa\r\nb\r\n".to_vec(),
                &["--strip-bom", "--crlf"],
            ),
            (utf16("\u{feff}a\r\n", u16::to_le_bytes), &["--utf16"]),
            (utf16("ab\n", u16::to_be_bytes), &["--utf16"]),
        ] {
            let (output, warnings) = recoded(&input, TextArgs::default());
            assert_eq!(output, input);
            assert_eq!(warnings.lines().count(), options.len(), "{warnings}");
            assert!(options.iter().all(|option| warnings.contains(option)));
        }
    }

    #[test]
    fn with_options_every_form_gives_the_same_lines() {
        let text = "a😀\r\n\r\nü\rc\n";
        let marked = format!("\u{feff}{text}");
        for (input, args) in [
            (marked.clone().into_bytes(), ALL),
            (utf16(&marked, u16::to_le_bytes), UTF16),
            (utf16(&marked, u16::to_be_bytes), UTF16),
            (utf16(text, u16::to_le_bytes), UTF16),
            (utf16(text, u16::to_be_bytes), UTF16),
        ] {
            assert_eq!(
                recoded(&input, args),
                ("a😀\n\nü\nc\n".into(), String::new())
            );
        }
    }

    #[test]
    fn half_a_character_at_the_end_is_an_error() {
        assert!(Recoder::new(UTF16).recode(b"a\0b\0c", true).is_err());
    }
}
