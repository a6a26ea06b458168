//! Sends part of a file with `sendfile`.

use std::io;
use std::os::fd::BorrowedFd;
use std::sync::atomic::{AtomicUsize, Ordering};

use broker::FilePart;
use rustix::io::Errno;
use tls::Socket;
use tokio::io::Interest;
use tokio::net::TcpStream;

use super::or_wait;
use crate::closed::KafkaCloseReason;

/// Whether this platform supports it. Others send from the memory map.
pub(crate) const CAN_SEND: bool = cfg!(target_os = "linux");

/// Sends `bytes` bytes of a file at the client's pace. The socket must be plain.
pub(super) async fn send_from_file(
    stream: &Socket,
    file: &FilePart,
    bytes: usize,
    progress: &AtomicUsize,
) -> Result<(), KafkaCloseReason> {
    let tcp = stream.tcp();
    let mut position = file.position();
    let end = position + bytes as u64;
    while position < end {
        let left = usize::try_from(end - position).unwrap_or(usize::MAX);
        let sent = tcp.try_io(Interest::WRITABLE, || {
            let source = file.descriptor();
            source.map_or(Ok(0), |source| send(tcp, source, &mut position, left))
        });
        if let Err(error) = &sent
            && Errno::from_io_error(error) == Some(Errno::IO)
        {
            // `EIO` comes from the disk, never from a socket.
            file.mark_unreadable(error);
        }
        progress.fetch_add(*sent.as_ref().unwrap_or(&0), Ordering::Relaxed);
        if or_wait(stream, sent).await? == Some(0) {
            // Cannot happen: served bytes are never truncated.
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
    }
    Ok(())
}

#[cfg(target_os = "linux")]
fn send(to: &TcpStream, from: BorrowedFd<'_>, at: &mut u64, most: usize) -> io::Result<usize> {
    Ok(rustix::fs::sendfile(to, from, Some(at), most)?)
}

#[cfg(not(target_os = "linux"))]
fn send(_: &TcpStream, _: BorrowedFd<'_>, _: &mut u64, _: usize) -> io::Result<usize> {
    Err(io::ErrorKind::Unsupported.into())
}
