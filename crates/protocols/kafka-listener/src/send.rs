//! Sends a response's chunks with vectored writes, and file-backed chunks with `sendfile` unless they must be
//! encrypted.

mod from_file;

use std::collections::{HashMap, VecDeque};
use std::io::{self, ErrorKind, IoSlice};
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};

use broker::{FetchPermit, FetchedPartition, FilePart};
use bytes::{Buf, Bytes};
use futures_util::FutureExt;
use tls::Socket;
use tokio::task::yield_now;
use tokio::time::{Instant, timeout};

use crate::closed::KafkaCloseReason;
use crate::listener::KafkaProtocolListener;
use crate::settings::bytes_due_in;
pub(crate) use from_file::CAN_SEND;
use from_file::send_from_file;

/// Maximum chunks per vectored write.
const PIECES_MAX: usize = 64;

/// The size from which `sendfile` is cheaper than copying. Runs that the broker has not paged in are at least this
/// large.
const FILE_BYTES_MIN: usize = 16 << 10;

/// The bytes to encrypt before the core's other tasks get a turn.
const ENCRYPTED_RUN_BYTES: usize = 512 << 10;

/// Maps a chunk's memory address to its file location.
#[derive(Default)]
pub(crate) struct SendfileSources(HashMap<usize, FilePart>);

impl SendfileSources {
    /// Registers a partition's runs that qualify for `sendfile`.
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

/// The memory that a response holds until it is sent.
#[derive(Default)]
pub(crate) struct ResponseMemory {
    /// Bytes other than batches.
    pub(crate) bytes: usize,
    /// The permit for the batches.
    pub(crate) permit: FetchPermit,
}

/// Sends all chunks at the client's pace. As in Kafka, any progress resets the timeout, unless others need the memory.
pub(crate) async fn send(
    stream: &Socket,
    pieces: Vec<Bytes>,
    files: &SendfileSources,
    kept: ResponseMemory,
    is_queued_memory_needed: impl Fn() -> bool,
    listener: &KafkaProtocolListener,
) -> Result<(), KafkaCloseReason> {
    let sent = AtomicUsize::new(0);
    let mut sending = pin!(send_all(stream, pieces, files, &sent));
    // Usually the socket accepts everything at once, so no timer is needed.
    if let Some(done) = sending.as_mut().now_or_never() {
        return done;
    }
    let (room, idle_max) = (&listener.settings.memory, listener.settings.idle_max);
    let share = room
        .try_keep(kept.bytes)
        .ok_or(KafkaCloseReason::NoMemory(kept.bytes))?;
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
            || is_queued_memory_needed()
            || (kept.permit.holds_memory() && listener.broker.is_short_of_fetch_memory());
        if is_in_the_way && moved < bytes_due_in(interval) {
            let what = "read a response too slowly, while others need its memory,";
            return Err(KafkaCloseReason::Stalled(what, interval));
        }
        if moved > 0 {
            moved_at = Instant::now();
        } else if moved_at.elapsed() >= idle_max {
            return Err(KafkaCloseReason::Stalled("not read a response", idle_max));
        }
    }
}

/// Adds the bytes sent to `progress`.
async fn send_all(
    stream: &Socket,
    pieces: Vec<Bytes>,
    files: &SendfileSources,
    progress: &AtomicUsize,
) -> Result<(), KafkaCloseReason> {
    let mut pieces = VecDeque::from(pieces);
    // Under TLS the fetch has paged its batches in: see `KafkaRequestContext::can_send_files`.
    let is_encrypted = stream.is_encrypted();
    let mut run_bytes = 0;
    while let Some(first) = pieces.front() {
        if !is_encrypted && let Some(file) = files.of(first) {
            send_from_file(stream, file, first.len(), progress).await?;
            pieces.pop_front();
            continue;
        }
        let in_memory = |piece: &&Bytes| is_encrypted || files.of(piece).is_none();
        let mut slices = [IoSlice::new(&[]); PIECES_MAX];
        let filled = slices.iter_mut().zip(pieces.iter().take_while(in_memory));
        let count = filled
            .map(|(slice, piece)| *slice = IoSlice::new(piece))
            .count();
        let sent = stream.try_write_vectored(slices.get(..count).unwrap_or_default());
        if let Some(sent) = or_wait(stream, sent).await? {
            progress.fetch_add(sent, Ordering::Relaxed);
            pass(&mut pieces, sent);
            run_bytes += sent;
        }
        if is_encrypted && run_bytes >= ENCRYPTED_RUN_BYTES {
            run_bytes = 0;
            yield_now().await;
        }
    }
    Ok(stream.flushed().await?)
}

/// Returns the write's result. On `WouldBlock`, waits until the socket is writable and returns `None`.
async fn or_wait<T>(stream: &Socket, sent: io::Result<T>) -> Result<Option<T>, KafkaCloseReason> {
    match sent {
        Ok(sent) => Ok(Some(sent)),
        Err(error) if error.kind() == ErrorKind::WouldBlock => {
            stream.writable().await?;
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

/// Drops `sent` bytes and any empty chunks from the front.
fn pass(pieces: &mut VecDeque<Bytes>, mut sent: usize) {
    while let Some(piece) = pieces.front_mut() {
        if piece.len() > sent {
            return piece.advance(sent);
        }
        sent -= piece.len();
        pieces.pop_front();
    }
}
