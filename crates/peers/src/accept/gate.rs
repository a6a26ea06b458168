//! Limits the number and age of connections without a `Hello`.
//!
//! Anything that reaches the port can connect and stay silent, or speak HTTP/2 and never send a `Hello`. Such a
//! connection holds one of [`HANDSHAKES_MAX`] permits until its `Hello` is accepted, and is closed if that takes too
//! long. A connection carries one stream and is closed when that stream ends.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, sleep_until};
use tonic::transport::server::Connected;

/// Limit on connections without an accepted `Hello`. It exceeds what the brokers of a large cluster open at once during
/// discovery.
const HANDSHAKES_MAX: usize = 256;
/// Time allowed for sending a stream's last frames.
const CLOSE_GRACE: Duration = Duration::from_secs(1);

/// Admits new connections.
#[derive(Clone)]
pub(super) struct HandshakeLimiter {
    permits: Arc<Semaphore>,
    handshake_timeout: Duration,
}

impl HandshakeLimiter {
    /// The handshake deadline is twice `connect_timeout`.
    pub(super) fn new(connect_timeout: Duration) -> Self {
        Self {
            permits: Arc::new(Semaphore::new(HANDSHAKES_MAX)),
            handshake_timeout: connect_timeout * 2,
        }
    }

    /// Returns `None` if too many other connections have not completed the handshake.
    pub(super) fn enter(&self) -> Option<Arc<ConnectionDeadline>> {
        let place = self.permits.clone().try_acquire_owned().ok()?;
        Some(Arc::new(ConnectionDeadline {
            permit: Mutex::new(Some(place)),
            ends: watch::Sender::new(Some(Instant::now() + self.handshake_timeout)),
        }))
    }
}

/// Holds the deadline at which a connection is closed.
pub(crate) struct ConnectionDeadline {
    /// Held until the handshake completes.
    permit: Mutex<Option<OwnedSemaphorePermit>>,
    /// `None`: no deadline.
    ends: watch::Sender<Option<Instant>>,
}

impl ConnectionDeadline {
    /// Releases the permit and clears the deadline after an accepted `Hello`.
    pub(super) fn open(&self) {
        drop(self.permit.lock().take());
        self.ends.send_replace(None);
    }

    /// Schedules the close of a connection whose stream has ended.
    pub(super) fn close(&self) {
        self.ends.send_replace(Some(Instant::now() + CLOSE_GRACE));
    }
}

/// A TCP stream whose reads time out at its gate's deadline.
pub(super) struct DeadlineStream {
    stream: TcpStream,
    gate: Arc<ConnectionDeadline>,
    ending: Pin<Box<dyn Future<Output = ()> + Send>>,
}

impl DeadlineStream {
    pub(super) fn new(stream: TcpStream, gate: Arc<ConnectionDeadline>) -> Self {
        let ending = Box::pin(ended(gate.ends.subscribe()));
        Self {
            stream,
            gate,
            ending,
        }
    }
}

/// Resolves at the connection's deadline.
async fn ended(mut ends: watch::Receiver<Option<Instant>>) {
    loop {
        let until = *ends.borrow_and_update();
        let over = async {
            match until {
                Some(until) => sleep_until(until).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            // The sender lives as long as the connection.
            changed = ends.changed() => if changed.is_err() { return },
            () = over => return,
        }
    }
}

impl Connected for DeadlineStream {
    type ConnectInfo = Arc<ConnectionDeadline>;

    fn connect_info(&self) -> Arc<ConnectionDeadline> {
        self.gate.clone()
    }
}

impl AsyncRead for DeadlineStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        if read.is_pending() && self.ending.as_mut().poll(context).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        read
    }
}

impl AsyncWrite for DeadlineStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
