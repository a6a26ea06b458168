//! Reads a file or stdin on a separate thread.

use std::fs::File;
use std::io::{self, ErrorKind, IsTerminal, Read};
use std::path::Path;

use bytes::Bytes;
use tokio::sync::mpsc;

use super::text::{Recoder, TextArgs};
use crate::failure::{CliError, ExitKind};
use crate::output::notice;

const CHUNK_BYTES: usize = 256 << 10;
/// Chunks read ahead.
const CHUNKS_AHEAD: usize = 2;
const SMALL_BYTES_MAX: usize = 1 << 20;

#[derive(Debug)]
pub(crate) struct InputReader {
    chunks: mpsc::Receiver<io::Result<Bytes>>,
    /// The input's size in bytes, if known.
    pub(crate) length: Option<u64>,
    /// Whether the input is a terminal.
    pub(crate) is_typed: bool,
}

impl InputReader {
    /// Starts reading `file`, or stdin.
    pub(crate) fn open(file: Option<&Path>, text: TextArgs) -> Result<Self, CliError> {
        Self::open_with(file, Some(text))
    }

    /// Like [`Self::open`], without conversions or warnings.
    pub(crate) fn open_raw(file: Option<&Path>) -> Result<Self, CliError> {
        Self::open_with(file, None)
    }

    fn open_with(file: Option<&Path>, text: Option<TextArgs>) -> Result<Self, CliError> {
        let Some(path) = file else {
            let stdin = io::stdin();
            let is_typed = stdin.is_terminal();
            return Ok(Self::read(stdin, text, None, is_typed));
        };
        let opened = File::open(path).and_then(|file| Ok((file.metadata()?, file)));
        let (metadata, file) = opened.map_err(|error| {
            let (exit, reason) = match error.kind() {
                ErrorKind::NotFound => (ExitKind::NotFound, "FILE_NOT_FOUND"),
                _ => (ExitKind::Failed, "INPUT"),
            };
            CliError::new(
                exit,
                reason,
                format!("cannot read {}: {error}", path.display()),
            )
        })?;
        let length = metadata.is_file().then_some(metadata.len());
        Ok(Self::read(file, text, length, false))
    }

    fn read(
        source: impl Read + Send + 'static,
        text: Option<TextArgs>,
        length: Option<u64>,
        is_typed: bool,
    ) -> Self {
        let (sender, chunks) = mpsc::channel(CHUNKS_AHEAD);
        // Not a runtime thread, because a terminal read can block indefinitely.
        std::thread::spawn(move || read_all(source, text.map(Recoder::new), &sender));
        Self {
            chunks,
            length,
            is_typed,
        }
    }

    /// The next chunk; `None` at the end. Cancel safe.
    pub(crate) async fn next(&mut self) -> Option<io::Result<Bytes>> {
        self.chunks.recv().await
    }
}

/// A small file, or stdin for `-`. Fails if it is empty.
pub(crate) async fn read_all_of(path: &Path) -> Result<Vec<u8>, CliError> {
    let (mut input, mut bytes) = (
        InputReader::open_raw(Some(path).filter(|it| *it != "-"))?,
        Vec::new(),
    );
    while let Some(chunk) = input.next().await {
        bytes.extend(chunk.map_err(|error| unusable(path, &error.to_string()))?);
        if bytes.len() > SMALL_BYTES_MAX {
            return Err(unusable(
                path,
                &format!("it has more than {} MiB", SMALL_BYTES_MAX >> 20),
            ));
        }
    }
    Some(bytes)
        .filter(|it| !it.is_empty())
        .ok_or_else(|| unusable(path, "it is empty"))
}

/// Like [`read_all_of`], for text. It drops a byte order mark.
pub(crate) async fn read_text(path: &Path) -> Result<String, CliError> {
    let text = String::from_utf8(read_all_of(path).await?)
        .map_err(|_| unusable(path, "it is not UTF-8"))?;
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

fn unusable(path: &Path, reason: &str) -> CliError {
    CliError::new(
        ExitKind::Refused,
        "INPUT",
        format!("cannot use {}: {reason}", path.display()),
    )
}

fn read_all(
    mut source: impl Read,
    mut recoder: Option<Recoder>,
    chunks: &mpsc::Sender<io::Result<Bytes>>,
) {
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        let read = match source.read(&mut buffer) {
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            read => read.map(|length| buffer.get(..length).unwrap_or_default()),
        };
        let is_end = read.as_ref().is_ok_and(|read| read.is_empty());
        let chunk = read.and_then(|read| match &mut recoder {
            Some(recoder) => recoder.recode(read, is_end),
            None => Ok(read.to_vec()),
        });
        for warning in recoder.iter_mut().flat_map(Recoder::take_warnings) {
            notice(&format!("warning: {warning}"));
        }
        let is_last = is_end || chunk.is_err();
        if chunks.blocking_send(chunk.map(Bytes::from)).is_err() || is_last {
            return;
        }
    }
}
