//! Splits chunks of bytes into lines. A line ends at `\n` or `\r\n`, which is not part of it.

use bytes::{Buf, Bytes, BytesMut};
use thiserror::Error;

use super::text::TextArgs;

/// A line that is longer than a record may be.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
#[error("the line has more than {limit} bytes, which is the limit of a record")]
pub(crate) struct LineTooLong {
    pub(crate) limit: usize,
}

/// Buffers at most one incomplete line.
#[derive(Debug)]
pub(crate) struct LineSplitter {
    unended: BytesMut,
    line_bytes_max: usize,
    /// Whether `\r` before `\n` belongs to the line.
    keeps_return: bool,
}

impl LineSplitter {
    pub(crate) fn new(line_bytes_max: usize, text: TextArgs) -> Self {
        Self {
            unended: BytesMut::new(),
            line_bytes_max,
            keeps_return: text.raw,
        }
    }

    /// Splits the next complete line, possibly empty, off `chunk`; `None` if the chunk ends inside a line.
    pub(crate) fn next(&mut self, chunk: &mut Bytes) -> Result<Option<Bytes>, LineTooLong> {
        let end = chunk.iter().position(|byte| *byte == b'\n');
        let mut part = chunk.split_to(end.unwrap_or(chunk.len()));
        let has_return = !self.keeps_return && part.last().or(self.unended.last()) == Some(&b'\r');
        let length = self.unended.len() + part.len() - usize::from(has_return);
        if length > self.line_bytes_max {
            return Err(LineTooLong {
                limit: self.line_bytes_max,
            });
        }
        if end.is_none() {
            self.unended.extend_from_slice(&part);
            return Ok(None);
        }
        chunk.advance(1);
        if !self.unended.is_empty() {
            self.unended.extend_from_slice(&part);
            part = self.unended.split().freeze();
        }
        part.truncate(length);
        Ok(Some(part))
    }

    /// Returns the last line if it has no line feed.
    pub(crate) fn finish(self) -> Option<Bytes> {
        (!self.unended.is_empty()).then(|| self.unended.freeze())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn split(input: &[u8], cuts: &[usize], raw: bool) -> Vec<Vec<u8>> {
        let mut splitter = LineSplitter::new(usize::MAX >> 1, TextArgs { raw });
        let mut lines = Vec::new();
        let mut rest = Bytes::copy_from_slice(input);
        let mut cuts = cuts.iter().cycle();
        while !rest.is_empty() {
            let length = cuts
                .next()
                .map_or(rest.len(), |cut| (*cut).clamp(1, rest.len()));
            let mut chunk = rest.split_to(length);
            while let Some(line) = splitter.next(&mut chunk).unwrap() {
                lines.push(line.to_vec());
            }
        }
        lines.extend(splitter.finish().map(|line| line.to_vec()));
        lines
    }

    #[test]
    fn empty_lines_count_and_an_unended_last_line_is_one() {
        assert_eq!(split(b"", &[], false), Vec::<Vec<u8>>::new());
        assert_eq!(split(b"\n", &[], false), [b""]);
        assert_eq!(split(b"a\r\n\nb", &[], false), [&b"a"[..], b"", b"b"]);
    }

    #[test]
    fn a_line_over_the_limit_is_refused_before_it_is_kept() {
        let mut splitter = LineSplitter::new(3, TextArgs::default());
        let mut chunk = Bytes::from_static(b"abc\r\nab");
        assert_eq!(
            splitter.next(&mut chunk),
            Ok(Some(Bytes::from_static(b"abc")))
        );
        assert_eq!(splitter.next(&mut chunk), Ok(None));
        let mut chunk = Bytes::from_static(b"cd\n");
        assert_eq!(splitter.next(&mut chunk), Err(LineTooLong { limit: 3 }));
    }

    proptest! {
        #[test]
        fn any_bytes_in_any_chunks_come_out_as_the_lines_that_went_in(
            input in prop::collection::vec(prop_oneof![Just(b'\n'), Just(b'\r'), any::<u8>()], 0..400),
            cuts in prop::collection::vec(1_usize..50, 1..20),
            raw: bool,
        ) {
            let mut expected: Vec<Vec<u8>> = input.split(|byte| *byte == b'\n').map(<[u8]>::to_vec).collect();
            let unended = expected.pop();
            for line in &mut expected {
                line.pop_if(|last| !raw && *last == b'\r');
            }
            // The text after the last line feed is a line only if it is not empty.
            expected.extend(unended.filter(|line| !line.is_empty()));
            prop_assert_eq!(split(&input, &cuts, raw), expected);
        }
    }
}
