//! Sends what is written in pieces, without putting them together; those that stand in a file go from there to the socket, and
//! nobody copies them.

mod from_file;

use std::collections::{HashMap, VecDeque};
use std::io::{self, ErrorKind, IoSlice};
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};

use broker::{FetchPermit, FetchedPartition, FilePart};
use bytes::{Buf, Bytes};
use futures_util::FutureExt;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use crate::closed::Closed;
use crate::listener::Listener;
use crate::settings::bytes_due_in;
pub(crate) use from_file::CAN_SEND;
use from_file::send_from_file;

/// How many pieces go to the kernel at a time.
const PIECES_MAX: usize = 64;

/// From how many bytes on it is cheaper to let the kernel send a piece from its file than to copy it. Runs that the broker has not
/// read in are no smaller.
const FILE_BYTES_MIN: usize = 16 << 10;

/// Where pieces stand in files, by where they are in memory.
#[derive(Default)]
pub(crate) struct Files(HashMap<usize, FilePart>);

impl Files {
    /// Takes note of what was read of a partition.
    pub(crate) fn add(&mut self, read: &FetchedPartition) {
        for (run, file) in read.batches.iter().zip(&read.files) {
            if let Some(file) = file
                .as_ref()
                .filter(|_| CAN_SEND && run.len() >= FILE_BYTES_MIN)
            {
                self.0.insert(run.as_ptr().addr(), file.clone());
            }
        }
    }

    fn of(&self, piece: &Bytes) -> Option<&FilePart> {
        self.0.get(&piece.as_ptr().addr())
    }
}

/// The memory that a response keeps until it is sent.
#[derive(Default)]
pub(crate) struct Kept {
    /// Beside that of batches, in bytes.
    pub(crate) bytes: usize,
    /// That of batches.
    pub(crate) permit: FetchPermit,
}

/// Sends all pieces, as fast as the client takes them. As in Kafka, any progress counts, unless others need the memory.
pub(crate) async fn send(
    stream: &TcpStream,
    pieces: Vec<Bytes>,
    files: &Files,
    kept: Kept,
    listener: &Listener,
) -> Result<(), Closed> {
    let sent = AtomicUsize::new(0);
    let mut sending = pin!(send_all(stream, pieces, files, &sent));
    // Most of the time the socket takes all of it at once: no timer is set for that.
    if let Some(done) = sending.as_mut().now_or_never() {
        return done;
    }
    let (room, idle_max) = (&listener.settings.room, listener.settings.idle_max);
    let share = room
        .try_keep(kept.bytes)
        .ok_or(Closed::NoMemory(kept.bytes))?;
    // A socket takes more only once a third of its buffer is free: a slow reader shows no progress for seconds.
    let interval = listener.settings.silence_max();
    let mut moved_at = Instant::now();
    loop {
        sent.store(0, Ordering::Relaxed);
        if let Ok(done) = timeout(interval.min(idle_max), sending.as_mut()).await {
            return done;
        }
        let moved = sent.load(Ordering::Relaxed);
        let is_in_the_way = (share.is_some() && room.is_short_for_responses())
            || (kept.permit.holds_memory() && listener.broker.is_short_of_fetch_memory());
        if is_in_the_way && moved < bytes_due_in(interval) {
            let what = "taken too little of a response, whose memory others need,";
            return Err(Closed::Stalled(what, interval));
        }
        if moved > 0 {
            moved_at = Instant::now();
        } else if moved_at.elapsed() >= idle_max {
            return Err(Closed::Stalled("not taken a response", idle_max));
        }
    }
}

/// Adds what is sent to `progress`.
async fn send_all(
    stream: &TcpStream,
    pieces: Vec<Bytes>,
    files: &Files,
    progress: &AtomicUsize,
) -> Result<(), Closed> {
    let mut pieces = VecDeque::from(pieces);
    while let Some(first) = pieces.front() {
        if let Some(file) = files.of(first) {
            send_from_file(stream, file, first.len(), progress).await?;
            pieces.pop_front();
            continue;
        }
        let in_memory = |piece: &&Bytes| files.of(piece).is_none();
        let mut slices = [IoSlice::new(&[]); PIECES_MAX];
        let filled = slices.iter_mut().zip(pieces.iter().take_while(in_memory));
        let count = filled
            .map(|(slice, piece)| *slice = IoSlice::new(piece))
            .count();
        let sent = stream.try_write_vectored(slices.get(..count).unwrap_or_default());
        if let Some(sent) = or_wait(stream, sent).await? {
            progress.fetch_add(sent, Ordering::Relaxed);
            pass(&mut pieces, sent);
        }
    }
    Ok(())
}

/// What was sent; `None` where the socket was full, and no longer is.
async fn or_wait<T>(stream: &TcpStream, sent: io::Result<T>) -> Result<Option<T>, Closed> {
    match sent {
        Ok(sent) => Ok(Some(sent)),
        Err(error) if error.kind() == ErrorKind::WouldBlock => {
            stream.writable().await?;
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

/// Drops so many bytes from the front, and pieces that are empty.
fn pass(pieces: &mut VecDeque<Bytes>, mut sent: usize) {
    while let Some(piece) = pieces.front_mut() {
        if piece.len() > sent {
            return piece.advance(sent);
        }
        sent -= piece.len();
        pieces.pop_front();
    }
}
