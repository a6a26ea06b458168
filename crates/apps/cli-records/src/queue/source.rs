//! Messages or leases, from arguments or from lines of input, in batches that fit one request.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use clap::Args;
use model::limits::BATCH_BYTES_LIMIT;

use crate::failure::CliError;
use crate::output::notice;
use crate::produce::input::InputReader;
use crate::produce::lines::{LineError, LineSplitter};
use crate::produce::text::TextArgs;

const LINES_PER_BATCH_MAX: usize = 2_000;

/// The bodies of the messages to send or publish.
#[derive(Debug, Args)]
pub struct BodiesArgs {
    /// One message each [default: each line of the input]
    #[arg(value_name = "MESSAGE", conflicts_with_all = ["file", "raw"])]
    messages: Vec<String>,
    /// The input file [default: stdin]
    #[arg(long, short, value_name = "FILE")]
    file: Option<PathBuf>,
    #[command(flatten)]
    text: TextArgs,
}

impl BodiesArgs {
    pub(crate) fn open(self) -> Result<LineBatches, CliError> {
        LineBatches::open(self.messages, self.file.as_deref(), self.text)
    }
}

#[derive(Debug)]
pub(crate) struct LineBatches {
    /// `None` once the input has ended.
    input: Option<(InputReader, LineSplitter)>,
    lines: std::vec::IntoIter<Bytes>,
}

impl LineBatches {
    /// Yields `words` or, if there are none, the lines of `file` or stdin.
    pub(super) fn open(
        words: Vec<String>,
        file: Option<&Path>,
        text: TextArgs,
    ) -> Result<Self, CliError> {
        let mut input = None;
        if words.is_empty() {
            let reader = InputReader::open(file, text)?;
            if reader.is_typed {
                notice("reading lines from the terminal; Ctrl-D ends");
            }
            input = Some((reader, LineSplitter::new(BATCH_BYTES_LIMIT as usize, text)));
        }
        let lines: Vec<_> = words.into_iter().map(Bytes::from).collect();
        Ok(Self {
            input,
            lines: lines.into_iter(),
        })
    }

    /// Returns the lines that have arrived, at least one; `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<Bytes>>, CliError> {
        let failure = |error: LineError| error.into_failure(None);
        while self.lines.as_slice().is_empty() {
            let Some((reader, splitter)) = &mut self.input else {
                return Ok(None);
            };
            let mut lines = Vec::new();
            let chunk = reader.next().await;
            match chunk {
                Some(chunk) => {
                    let mut chunk = chunk.map_err(|error| {
                        CliError::failed("INPUT", format!("cannot read the input: {error}"))
                    })?;
                    while let Some(line) = splitter.next(&mut chunk).map_err(failure)? {
                        lines.push(line);
                    }
                }
                None => {
                    if let Some((_, splitter)) = self.input.take() {
                        lines.extend(splitter.finish().map_err(failure)?);
                    }
                }
            }
            self.lines = lines.into_iter();
        }
        Ok(Some(
            self.lines.by_ref().take(LINES_PER_BATCH_MAX).collect(),
        ))
    }
}

/// Counts the outcomes of a command's messages, and keeps the first refusal.
#[derive(Debug, Default)]
pub(crate) struct StoredCount {
    seen: u64,
    pub(crate) stored: u64,
    first_failure: Option<CliError>,
}

impl StoredCount {
    /// Notes the next message's outcome.
    pub(crate) fn note(&mut self, outcome: Result<(), CliError>) {
        self.seen += 1;
        match outcome {
            Ok(()) => self.stored += 1,
            Err(error) if self.first_failure.is_none() => {
                let words = format!("message {} is the first that was not confirmed", self.seen);
                self.first_failure =
                    Some(error.with("message_number", self.seen).followed_by(&words));
            }
            Err(_) => {}
        }
    }

    /// Fails if any message did.
    pub(crate) fn check(&mut self) -> Result<(), CliError> {
        match self.first_failure.take() {
            Some(error) => {
                let words = format!("{} confirmed", self.stored);
                Err(error.with("confirmed", self.stored).followed_by(&words))
            }
            None => Ok(()),
        }
    }

    /// Treats the failure of a whole request as that of the next message, unless it was the first request.
    pub(crate) fn failed(&mut self, error: CliError) -> Result<(), CliError> {
        if self.seen == 0 {
            return Err(error);
        }
        self.note(Err(error));
        self.check()
    }
}
