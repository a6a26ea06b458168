//! Splits chunks of bytes into lines. A line ends at `\n` or `\r\n`, which is not part of it.

use bytes::{Buf, Bytes, BytesMut};
use thiserror::Error;

use super::text::TextArgs;
use crate::failure::{CliError, ExitKind};

/// Why the input cannot be split into records.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub(crate) enum LineError {
    #[error(
        "the line has more than {limit} bytes, which is the limit of a record; split it, or send it with a client library"
    )]
    TooLong { limit: usize },
    #[error(
        "the input's lines end in CR alone, not in LF or CRLF; convert it with `tr '\\r' '\\n'`, or send it as one record with --raw"
    )]
    ReturnAlone,
}

impl LineError {
    /// The command's failure; `line` is the number of the line, if the command counts lines.
    pub(crate) fn into_failure(self, line: Option<u64>) -> CliError {
        let Self::TooLong { limit } = self else {
            return CliError::new(ExitKind::Refused, "INPUT", self.to_string());
        };
        let too_large = |message: String| {
            CliError::new(ExitKind::OverLimit, "MESSAGE_TOO_LARGE", message).with("limit", limit)
        };
        match line {
            Some(line) => too_large(format!("line {line}: {self}")).with("line", line),
            None => too_large(self.to_string()),
        }
    }
}

/// Buffers at most one incomplete line.
#[derive(Debug)]
pub(crate) struct LineSplitter {
    unended: BytesMut,
    line_bytes_max: usize,
    /// Whether `\r` before `\n` belongs to the line.
    keeps_return: bool,
    has_line_feed: bool,
}

impl LineSplitter {
    pub(crate) fn new(line_bytes_max: usize, text: TextArgs) -> Self {
        Self {
            unended: BytesMut::new(),
            line_bytes_max,
            keeps_return: text.raw,
            has_line_feed: false,
        }
    }

    /// Splits the next complete line, possibly empty, off `chunk`; `None` if the chunk ends inside a line.
    pub(crate) fn next(&mut self, chunk: &mut Bytes) -> Result<Option<Bytes>, LineError> {
        let end = chunk.iter().position(|byte| *byte == b'\n');
        self.has_line_feed |= end.is_some();
        let mut part = chunk.split_to(end.unwrap_or(chunk.len()));
        let has_return = !self.keeps_return && part.last().or(self.unended.last()) == Some(&b'\r');
        let length = self.unended.len() + part.len() - usize::from(has_return);
        if length > self.line_bytes_max {
            self.check_line_ends(&part)?;
            return Err(LineError::TooLong {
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
    pub(crate) fn finish(self) -> Result<Option<Bytes>, LineError> {
        self.check_line_ends(&[])?;
        Ok((!self.unended.is_empty()).then(|| self.unended.freeze()))
    }

    /// Refuses input that has a `\r` and no `\n` up to the end of `rest`, because all its lines would become one record.
    /// No line of such input has been returned, so the converted input can be sent whole.
    fn check_line_ends(&self, rest: &[u8]) -> Result<(), LineError> {
        let is_data = self.keeps_return || self.has_line_feed;
        if !is_data && (self.unended.contains(&b'\r') || rest.contains(&b'\r')) {
            return Err(LineError::ReturnAlone);
        }
        Ok(())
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
        lines.extend(splitter.finish().unwrap().map(|line| line.to_vec()));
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
        assert_eq!(
            splitter.next(&mut chunk),
            Err(LineError::TooLong { limit: 3 })
        );
    }

    #[test]
    fn lines_that_end_in_cr_alone_are_named_also_beyond_the_limit() {
        let mut splitter = LineSplitter::new(3, TextArgs::default());
        let mut chunk = Bytes::from_static(b"a\rb\r\r");
        assert_eq!(splitter.next(&mut chunk), Err(LineError::ReturnAlone));
    }

    proptest! {
        #[test]
        fn any_bytes_in_any_chunks_come_out_as_the_lines_that_went_in(
            input in prop::collection::vec(prop_oneof![Just(b'\n'), Just(b'\r'), any::<u8>()], 0..400),
            cuts in prop::collection::vec(1_usize..50, 1..20),
            raw: bool,
        ) {
            // Text with returns and no line feed is refused.
            let raw = raw || !input.contains(&b'\n');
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
