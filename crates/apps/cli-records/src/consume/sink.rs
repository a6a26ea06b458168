//! Writes to stdout on a separate thread, so that a slow reader does not block the runtime.

use std::io::{self, Write};
use std::thread::JoinHandle;

use tokio::sync::{mpsc, oneshot};

use super::pipe::PipeReader;
use crate::failure::CliError;
use crate::output::checked_write;

/// Capacity of the write queue.
const PIECES_AHEAD: usize = 4;

/// Bytes to write. If the caller waits until they are read, also the position of their last record and a notifier.
type OutputChunk = (Vec<u8>, Option<(usize, oneshot::Sender<bool>)>);

/// Handle to the thread that writes stdout. It flushes whenever its queue is empty.
#[derive(Debug)]
pub(crate) struct Sink {
    pieces: mpsc::Sender<OutputChunk>,
    writer: JoinHandle<io::Result<()>>,
}

impl Sink {
    /// `ends` is true if the run is finite.
    pub(crate) fn open(ends: bool) -> Self {
        let (pieces, queue) = mpsc::channel(PIECES_AHEAD);
        let writer = std::thread::spawn(move || write_all(queue, ends));
        Self { pieces, writer }
    }

    /// Queues bytes; returns `false` if stdout is closed or a write failed.
    pub(crate) async fn write(&self, piece: Vec<u8>) -> bool {
        self.pieces.send((piece, None)).await.is_ok()
    }

    /// Writes records, the last of which starts at `last`, and waits until the reader has read them all. Returns
    /// `false` if it has not.
    pub(crate) async fn write_through(&self, piece: Vec<u8>, last: usize) -> bool {
        self.offer(piece, last).await == Some(true)
    }

    /// Like [`Sink::write_through`]. Returns `Some(false)` if the reader is idle and may read later, and `None` if it
    /// exits first or a write fails.
    pub(crate) async fn offer(&self, piece: Vec<u8>, last: usize) -> Option<bool> {
        let (done, taken) = oneshot::channel();
        self.pieces.send((piece, Some((last, done)))).await.ok()?;
        taken.await.ok()
    }

    /// Waits until everything is written. A closed pipe is not an error.
    pub(crate) async fn close(self) -> Result<(), CliError> {
        drop(self.pieces);
        let joined = tokio::task::spawn_blocking(|| self.writer.join()).await;
        let ended = || Err(io::Error::other("the output thread ended unexpectedly"));
        checked_write(joined.ok().and_then(Result::ok).unwrap_or_else(ended))
    }
}

fn write_all(mut queue: mpsc::Receiver<OutputChunk>, ends: bool) -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    let mut reader = PipeReader::of(&stdout, ends);
    while let Some((piece, waiting)) = queue.blocking_recv() {
        let Some((last, done)) = waiting else {
            stdout.write_all(&piece)?;
            // Flush once for all queued writes.
            if queue.is_empty() {
                stdout.flush()?;
            }
            continue;
        };
        // `head` reads a whole buffer and drops most of it. A reader that comes back for the last record has consumed
        // all earlier ones.
        let (most, last) = piece.split_at(last);
        let mut is_read = false;
        for part in [most, last] {
            stdout.write_all(part)?;
            stdout.flush()?;
            is_read = reader.wait_until_read(&stdout, part.len())?;
        }
        // The caller may have stopped waiting.
        let _ = done.send(is_read);
    }
    stdout.flush()
}
