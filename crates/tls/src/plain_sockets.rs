//! Tracks plain connections between brokers, so that closing the cluster can cut them.

use std::io;
use std::net::Shutdown;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::net::TcpStream;

#[derive(Default)]
pub(crate) struct PlainSockets {
    /// Changes only under the lock of `open`, so that no socket is added after the others were cut.
    is_closed: AtomicBool,
    open: Mutex<Vec<Weak<SocketCutoff>>>,
}

/// Owned by a tracked socket.
pub(crate) struct SocketCutoff {
    /// A second descriptor. Shutting it down wakes the socket's task and tells the other end, at no cost before.
    duplicate: std::net::TcpStream,
    /// Keeps the socket from reading what the kernel has already received.
    is_cut: AtomicBool,
}

impl PlainSockets {
    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }

    pub(crate) fn set_closed(&self, is_closed: bool) {
        let mut open = self.open.lock();
        self.is_closed.store(is_closed, Ordering::Release);
        if is_closed {
            for cutoff in open.drain(..).filter_map(|cutoff| cutoff.upgrade()) {
                cutoff.is_cut.store(true, Ordering::Release);
                // This fails only if the connection has already ended.
                let _ = cutoff.duplicate.shutdown(Shutdown::Both);
            }
        }
    }

    /// Fails while the cluster is closed.
    pub(crate) fn track(&self, stream: &TcpStream) -> io::Result<Arc<SocketCutoff>> {
        let cutoff = Arc::new(SocketCutoff {
            duplicate: stream.as_fd().try_clone_to_owned()?.into(),
            is_cut: AtomicBool::new(false),
        });
        let mut open = self.open.lock();
        if self.is_closed() {
            return Err(cut());
        }
        open.retain(|cutoff| cutoff.strong_count() > 0);
        open.push(Arc::downgrade(&cutoff));
        Ok(cutoff)
    }
}

impl SocketCutoff {
    pub(crate) fn check(&self) -> io::Result<()> {
        if self.is_cut.load(Ordering::Acquire) {
            return Err(cut());
        }
        Ok(())
    }
}

fn cut() -> io::Error {
    let reason =
        "the cluster was closed, and this connection between brokers does not use the cluster key";
    io::Error::new(io::ErrorKind::PermissionDenied, reason)
}
