//! Tracks plain connections between brokers, so that closing the cluster can cut them.

use std::io;
use std::net::Shutdown;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::watch;

/// What a broker knows about whether its cluster is closed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClosedKnowledge {
    /// The applied state, once the broker is registered. It overrides the other two.
    pub applied: Option<bool>,
    /// Whether the data directory suggests a closed cluster.
    pub is_assumed: bool,
    /// Whether a registered, authenticated broker reports a closed cluster.
    pub is_reported: bool,
}

impl ClosedKnowledge {
    fn is_closed(self) -> bool {
        self.applied.unwrap_or(self.is_assumed || self.is_reported)
    }
}

#[derive(Default)]
pub(crate) struct PlainSockets {
    /// Changes only under the lock of `open`, so that no socket is added after the others were cut.
    knowledge: watch::Sender<ClosedKnowledge>,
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
        self.knowledge.borrow().is_closed()
    }

    pub(crate) fn is_only_assumed_closed(&self) -> bool {
        let known = *self.knowledge.borrow();
        known.is_assumed && known.applied.is_none() && !known.is_reported
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<ClosedKnowledge> {
        self.knowledge.subscribe()
    }

    pub(crate) fn update(&self, change: impl FnOnce(&mut ClosedKnowledge)) {
        let mut open = self.open.lock();
        self.knowledge.send_if_modified(|known| {
            let before = *known;
            change(known);
            *known != before
        });
        if self.is_closed() {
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
