//! Reads a file or stdin on a separate thread.

use std::fs::File;
use std::io::{self, ErrorKind, IsTerminal, Read};
use std::path::Path;

use boxed::boxed;
use bytes::Bytes;
use model::text::{decode, decoding};
use tokio::sync::mpsc;

use super::text::TextArgs;
use crate::failure::{CliError, ExitKind};

const CHUNK_BYTES: usize = 256 << 10;
/// Chunks read ahead.
const CHUNKS_AHEAD: usize = 2;
const SMALL_BYTES_MAX: usize = 1 << 20;

/// Receives the chunks that its thread reads.
#[derive(Debug)]
pub struct InputReader {
    chunks: mpsc::Receiver<io::Result<Bytes>>,
    /// The input's size in bytes, if known.
    pub(crate) length: Option<u64>,
    /// Whether the input is a terminal.
    pub(crate) is_typed: bool,
}

impl InputReader {
    /// Starts reading `file`, or stdin.
    pub fn open(file: Option<&Path>, text: TextArgs) -> Result<Self, CliError> {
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
        text: TextArgs,
        length: Option<u64>,
        is_typed: bool,
    ) -> Self {
        let (sender, chunks) = mpsc::channel(CHUNKS_AHEAD);
        // Not a runtime thread, because a terminal read can block indefinitely.
        std::thread::spawn(move || {
            // A terminal sends no byte order mark, and waiting for one would hold back a short first line.
            if text.raw || is_typed {
                read_all(source, &sender);
            } else {
                read_all(decoding(source), &sender);
            }
        });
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

    /// Reads until the input ends, or until the result has more than `bytes_max` bytes.
    #[boxed]
    pub async fn read_up_to(&mut self, bytes_max: usize) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        while bytes.len() <= bytes_max
            && let Some(chunk) = self.next().await
        {
            bytes.extend_from_slice(&chunk?);
        }
        Ok(bytes)
    }
}

/// A small file, or stdin for `-`. Text gives the same bytes whatever its encoding and line ends, and other content is
/// unchanged. Fails if the file is empty.
#[boxed]
pub async fn read_all_of(path: &Path) -> Result<Vec<u8>, CliError> {
    let file = Some(path).filter(|it| *it != "-");
    let mut input = InputReader::open(file, TextArgs::default())?;
    let read = input.read_up_to(SMALL_BYTES_MAX).await;
    let bytes = read.map_err(|error| unusable(path, &error.to_string()))?;
    if bytes.len() > SMALL_BYTES_MAX {
        return Err(unusable(
            path,
            &format!("it has more than {} MiB", SMALL_BYTES_MAX >> 20),
        ));
    }
    match str::from_utf8(&bytes) {
        Ok("") => Err(unusable(path, "it is empty")),
        // The comments of jq and Protobuf end only at a line feed.
        Ok(text) => Ok(text.replace("\r\n", "\n").replace('\r', "\n").into()),
        Err(_) => Ok(bytes),
    }
}

/// Like [`read_all_of`], for a file that must be text.
#[boxed]
pub async fn read_text(path: &Path) -> Result<String, CliError> {
    decode(&read_all_of(path).await?).map_err(|error| unusable(path, &error.to_string()))
}

fn unusable(path: &Path, reason: &str) -> CliError {
    CliError::new(
        ExitKind::Refused,
        "INPUT",
        format!("cannot use {}: {reason}", path.display()),
    )
}

fn read_all(mut source: impl Read, chunks: &mpsc::Sender<io::Result<Bytes>>) {
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        let chunk = match source.read(&mut buffer) {
            Ok(0) => return,
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            read => read.map(|length| buffer.get(..length).unwrap_or_default()),
        };
        let has_failed = chunk.is_err();
        let sent = chunks.blocking_send(chunk.map(Bytes::copy_from_slice));
        if sent.is_err() || has_failed {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn read_back(bytes: &[u8]) -> Vec<u8> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), bytes).unwrap();
        read_all_of(file.path()).await.unwrap()
    }

    #[tokio::test]
    async fn a_program_or_a_key_is_the_same_however_it_was_saved() {
        let clean = "# no cards\ndel(.card)\n";
        let windows = format!("\u{feff}{}", clean.replace('\n', "\r\n"));
        let files: [Vec<u8>; 4] = [
            clean.into(),
            clean.replace('\n', "\r").into(),
            windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            windows.into(),
        ];
        for file in files {
            assert_eq!(read_back(&file).await, clean.as_bytes(), "{file:?}");
        }
    }

    #[tokio::test]
    async fn a_binary_key_is_unchanged() {
        let key = b"\x80\r\n\0\r";
        assert_eq!(read_back(key).await, key);
    }
}
