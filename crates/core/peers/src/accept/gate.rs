//! Limits the number and age of connections without a `Hello`.
//!
//! Anything that reaches the port can connect and stay silent, or speak TLS or HTTP/2 and never send a `Hello`. Such a
//! connection is closed at a deadline. Beyond [`HANDSHAKES_MAX`], the host with the most pending connections loses its
//! oldest, so that a flood displaces only its own: refusing the newest instead would let silent connections keep
//! brokers out. A connection carries one stream and is closed when that stream ends.

use std::collections::{HashMap, VecDeque};
use std::io;
use std::net::{IpAddr, Ipv6Addr};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use model::BrokerId;
use tls::Socket;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use tonic::transport::server::Connected;

use crate::authentication::certified_broker;

/// Limit on connections without an accepted `Hello`. It exceeds what the brokers of a large cluster open at once during
/// discovery.
pub(super) const HANDSHAKES_MAX: usize = 256;
/// Time allowed for sending a stream's last frames.
const CLOSE_GRACE: Duration = Duration::from_secs(1);

/// Admits new connections.
pub(super) struct HandshakeLimiter {
    /// Oldest first. Connections that have since ended or completed their handshake are removed by the next `enter`.
    pending: VecDeque<PendingHandshake>,
    handshake_timeout: Duration,
}

struct PendingHandshake {
    host: IpAddr,
    gate: Weak<ConnectionDeadline>,
}

impl HandshakeLimiter {
    /// The handshake deadline is twice `connect_timeout`.
    pub(super) fn new(connect_timeout: Duration) -> Self {
        Self {
            pending: VecDeque::new(),
            handshake_timeout: connect_timeout * 2,
        }
    }

    /// Admits a connection, and closes a pending one if there are too many.
    pub(super) fn enter(&mut self, from: IpAddr) -> Arc<ConnectionDeadline> {
        let is_pending = |gate: Arc<ConnectionDeadline>| !gate.is_open.load(Ordering::Acquire);
        (self.pending).retain(|pending| pending.gate.upgrade().is_some_and(is_pending));
        if self.pending.len() >= HANDSHAKES_MAX
            && let Some(oldest) = self.remove_oldest_of_busiest_host()
        {
            tracing::debug!("too many peer handshakes are pending, closing one");
            oldest.evict();
        }
        let gate = Arc::new(ConnectionDeadline {
            is_open: AtomicBool::new(false),
            ends: watch::Sender::new(Some(Instant::now() + self.handshake_timeout)),
        });
        self.pending.push_back(PendingHandshake {
            host: host_of(from),
            gate: Arc::downgrade(&gate),
        });
        gate
    }

    fn remove_oldest_of_busiest_host(&mut self) -> Option<Arc<ConnectionDeadline>> {
        let mut counts: HashMap<IpAddr, usize> = HashMap::new();
        for pending in &self.pending {
            *counts.entry(pending.host).or_default() += 1;
        }
        let most = counts.values().max();
        let oldest = (self.pending.iter()).position(|it| counts.get(&it.host) == most)?;
        self.pending.remove(oldest)?.gate.upgrade()
    }
}

/// The host that an address counts against. An IPv6 host may own a whole /64, so only that prefix is used.
fn host_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into(),
        address @ IpAddr::V4(_) => address,
    }
}

/// Holds the deadline at which a connection is closed.
pub(crate) struct ConnectionDeadline {
    /// Whether the handshake has completed.
    is_open: AtomicBool,
    /// The deadline; `None` if the connection has none.
    ends: watch::Sender<Option<Instant>>,
}

impl ConnectionDeadline {
    /// Marks the handshake as complete after an accepted `Hello`. The connection then has no deadline, and no longer
    /// counts as pending.
    pub(super) fn open(&self) {
        self.is_open.store(true, Ordering::Release);
        self.ends.send_replace(None);
    }

    /// Moves the deadline to now, unless the handshake has just completed.
    fn evict(&self) {
        (self.ends).send_modify(|ends| *ends = ends.map(|_| Instant::now()));
    }

    /// Resolves at the deadline.
    pub(super) async fn passed(&self) {
        ended(self.ends.subscribe()).await;
    }

    /// Schedules the close of a connection whose stream has ended.
    pub(super) fn close(&self) {
        self.ends.send_replace(Some(Instant::now() + CLOSE_GRACE));
    }
}

/// The details of a connection that its request handler needs.
#[derive(Clone)]
pub(super) struct PeerConnectInfo {
    pub(super) gate: Arc<ConnectionDeadline>,
    /// The broker named by the peer's certificate; `None` on a plaintext connection.
    pub(super) certified: Option<BrokerId>,
}

/// A socket whose reads time out at the connection's deadline.
pub(super) struct DeadlineStream {
    stream: Socket,
    gate: Arc<ConnectionDeadline>,
    ending: Pin<Box<dyn Future<Output = ()> + Send>>,
}

impl DeadlineStream {
    pub(super) fn new(stream: Socket, gate: Arc<ConnectionDeadline>) -> Self {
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
    type ConnectInfo = PeerConnectInfo;

    fn connect_info(&self) -> PeerConnectInfo {
        PeerConnectInfo {
            gate: self.gate.clone(),
            certified: certified_broker(&self.stream),
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_from_one_host_displaces_only_its_own_connections() {
        let mut limiter = HandshakeLimiter::new(Duration::from_secs(600));
        let broker = limiter.enter(IpAddr::from([192, 0, 2, 1]));
        let flooder = |at: usize| IpAddr::from([0x2001, 0xdb8, 0, 0, 0, 0, 0, at as u16]);
        let flood: Vec<_> = (0..HANDSHAKES_MAX)
            .map(|at| limiter.enter(flooder(at)))
            .collect();
        let is_evicted = |gate: &ConnectionDeadline| *gate.ends.borrow() <= Some(Instant::now());
        assert!(is_evicted(&flood[0]) && !is_evicted(&flood[1]) && !is_evicted(&broker));
    }
}
