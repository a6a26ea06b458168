//! Writes to stdout on a thread of its own, so that a reader who is slow holds up nothing but itself.

use std::io::{self, Write};
use std::thread::JoinHandle;

use tokio::sync::{mpsc, oneshot};

use super::pipe::PipeReader;

/// Pieces written ahead.
const PIECES_AHEAD: usize = 4;

/// Bytes to write and, where the caller waits until they are taken, where their last record begins.
type Piece = (Vec<u8>, Option<(usize, oneshot::Sender<()>)>);

/// Stdout, written to by a thread. Everything is flushed at once.
#[derive(Debug)]
pub(super) struct Sink {
    pieces: mpsc::Sender<Piece>,
    writer: JoinHandle<io::Result<()>>,
}

impl Sink {
    /// `ends`: whether the run ends by itself.
    pub(super) fn open(ends: bool) -> Self {
        let (pieces, queue) = mpsc::channel(PIECES_AHEAD);
        let writer = std::thread::spawn(move || write_all(queue, ends));
        Self { pieces, writer }
    }

    /// Hands bytes on; `false` where nobody reads any more, or they cannot be written.
    pub(super) async fn write(&self, piece: Vec<u8>) -> bool {
        self.pieces.send((piece, None)).await.is_ok()
    }

    /// Writes records, the last of which begins at `last`, and waits until the reader has taken them all; `false` where it has
    /// ended before, or they cannot be written.
    pub(super) async fn write_through(&self, piece: Vec<u8>, last: usize) -> bool {
        let (done, taken) = oneshot::channel();
        self.pieces.send((piece, Some((last, done)))).await.is_ok() && taken.await.is_ok()
    }

    /// Waits until all is written. A reader that has gone away is no error.
    pub(super) async fn close(self) -> io::Result<()> {
        drop(self.pieces);
        let joined = tokio::task::spawn_blocking(|| self.writer.join()).await;
        match joined {
            Ok(Ok(Err(error))) if error.kind() != io::ErrorKind::BrokenPipe => Err(error),
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(io::Error::other("the thread that writes has ended")),
        }
    }
}

fn write_all(mut queue: mpsc::Receiver<Piece>, ends: bool) -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    let mut reader = PipeReader::of(&stdout, ends);
    while let Some((piece, waiting)) = queue.blocking_recv() {
        let Some((last, done)) = waiting else {
            stdout.write_all(&piece)?;
            // What has come with it is on its way too: one flush for all.
            if queue.is_empty() {
                stdout.flush()?;
            }
            continue;
        };
        // `head` reads a whole buffer and drops most of it. A reader that comes back for the last record has used all before it.
        let (most, last) = piece.split_at(last);
        for part in [most, last] {
            stdout.write_all(part)?;
            stdout.flush()?;
            reader.wait_until_read(&stdout, part.len())?;
        }
        // The caller may have stopped waiting.
        let _ = done.send(());
    }
    stdout.flush()
}
