//! Lets the kernel send a part of a file.

use std::io;
use std::os::fd::BorrowedFd;
use std::sync::atomic::{AtomicUsize, Ordering};

use broker::FilePart;
use rustix::io::Errno;
use tokio::io::Interest;
use tokio::net::TcpStream;

use super::or_wait;
use crate::closed::Closed;

/// Whether this system can. Elsewhere the bytes are sent from the map.
pub(crate) const CAN_SEND: bool = cfg!(target_os = "linux");

/// Sends so many bytes of a file, as fast as the client takes them.
pub(super) async fn send_from_file(
    stream: &TcpStream,
    file: &FilePart,
    bytes: usize,
    progress: &AtomicUsize,
) -> Result<(), Closed> {
    let mut position = file.position();
    let end = position + bytes as u64;
    while position < end {
        let left = usize::try_from(end - position).unwrap_or(usize::MAX);
        let sent = stream.try_io(Interest::WRITABLE, || {
            let source = file.descriptor();
            source.map_or(Ok(0), |source| send(stream, source, &mut position, left))
        });
        if let Err(error) = &sent
            && Errno::from_io_error(error) == Some(Errno::IO)
        {
            // A bad sector: no socket fails like this.
            file.mark_unreadable(error);
        }
        progress.fetch_add(*sent.as_ref().unwrap_or(&0), Ordering::Relaxed);
        if or_wait(stream, sent).await? == Some(0) {
            // What is served stays in its file: this cannot be.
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
