//! Tracks the open connections of one port and picks one to evict when the port is full.
//!
//! A full port evicts an idle connection instead of refusing the new one, so idle clients cannot lock others out.

use std::collections::HashMap;
use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::task::{Context, Poll};
use std::time::Duration;

use boxed::boxed;
use futures_util::task::AtomicWaker;
use parking_lot::Mutex;
use tls::Socket;
use tokio::net::TcpListener;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

/// Backoff after `accept` fails for lack of file descriptors or memory.
pub(crate) const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

/// Interval of [`Connections::sweep`].
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// Connection limit and timeouts of a port.
#[derive(Clone, Copy, Debug)]
pub struct ConnectionLimits {
    /// Maximum number of open connections.
    pub open_max: usize,
    /// Timeout for the first request or the protocol preface, including a TLS handshake before it.
    pub handshake_timeout: Duration,
    /// Idle time after which a full port may evict a connection that has completed its handshake.
    pub idle_after: Duration,
}

/// The open connections of one port. Clones share the state.
#[derive(Clone)]
pub struct Connections {
    open: Arc<Mutex<HashMap<ConnectionKey, Arc<ConnectionActivity>>>>,
    limits: ConnectionLimits,
}

/// The client's address, and a serial number: the address is unique only for one port and one local address.
type ConnectionKey = (SocketAddr, u64);

static NEXT_SERIAL: AtomicU64 = AtomicU64::new(0);

/// Activity counters of one connection.
#[derive(Debug)]
pub struct ConnectionActivity {
    opened: Instant,
    /// Time of the last read or write, in milliseconds since `opened`.
    last_millis: AtomicU64,
    has_handshake: AtomicBool,
    is_closed: AtomicBool,
    task: AtomicWaker,
    /// Open gRPC calls.
    pub(crate) calls: AtomicUsize,
    /// Console pages and streams in progress.
    pub responses: Arc<AtomicUsize>,
    /// Responses that wait for the client to read buffered data.
    pub(crate) blocked_responses: AtomicUsize,
    /// Bytes sent since the counter was last reset.
    pub sent_bytes: AtomicUsize,
}

/// A connection's slot in its port, released on drop.
pub(crate) struct ConnectionSlot {
    pub(crate) activity: Arc<ConnectionActivity>,
    pub(crate) client: SocketAddr,
    serial: u64,
    connections: Connections,
}

impl ConnectionLimits {
    /// Limits for a client-facing port.
    pub(crate) fn for_clients(connections_max: u64) -> Self {
        Self {
            open_max: usize::try_from(connections_max).unwrap_or(usize::MAX),
            handshake_timeout: Duration::from_secs(10),
            // Longer than a consumer's heartbeat interval.
            idle_after: Duration::from_secs(6),
        }
    }
}

impl Connections {
    /// Creates the empty set of connections of a port with these limits.
    pub fn new(limits: ConnectionLimits) -> Self {
        Self {
            open: Arc::default(),
            limits,
        }
    }

    /// Returns the next connection that gets a slot and closes the others at once. Cancel safe.
    pub(crate) async fn accept(
        &self,
        listener: &TcpListener,
    ) -> (tokio::net::TcpStream, ConnectionSlot) {
        loop {
            let (stream, client) = match listener.accept().await {
                Ok(accepted) => accepted,
                Err(error) if is_connection_error(&error) => continue,
                Err(error) => {
                    tracing::error!(%error, "cannot accept connections");
                    sleep(ACCEPT_BACKOFF).await;
                    continue;
                }
            };
            match self.admit(client) {
                // `set_nodelay` fails only on a closed socket.
                Some(slot) if stream.set_nodelay(true).is_ok() => return (stream, slot),
                Some(_) => {}
                None => {
                    metrics::counter!("strandline_connections_refused_total").increment(1);
                    tracing::debug!(%client, "connection refused: connections_max is reached and no connection is idle");
                }
            }
        }
    }

    /// Periodically closes connections that miss the handshake timeout. Never returns.
    #[boxed]
    pub async fn sweep(&self) {
        self.sweep_with(|_| false).await;
    }

    /// Periodically closes connections that miss the handshake timeout or match `is_in_the_way`. Never returns.
    pub(crate) async fn sweep_with(&self, is_in_the_way: impl Fn(&ConnectionActivity) -> bool) {
        let mut ticks = interval(SWEEP_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            self.open.lock().retain(|(client, _), activity| {
                let is_late = !activity.has_handshake.load(Relaxed)
                    && activity.opened.elapsed() > self.limits.handshake_timeout;
                let goes = is_late || is_in_the_way(activity);
                if goes {
                    activity.close(*client);
                }
                !goes
            });
        }
    }

    fn admit(&self, client: SocketAddr) -> Option<ConnectionSlot> {
        let mut open = self.open.lock();
        if open.len() >= self.limits.open_max {
            let victim = self.victim(&open, client.ip())?;
            open.remove(&victim)?.close(victim.0);
        }
        let activity = Arc::new(ConnectionActivity::new());
        let serial = NEXT_SERIAL.fetch_add(1, Relaxed);
        open.insert((client, serial), activity.clone());
        Some(ConnectionSlot {
            activity,
            client,
            serial,
            connections: self.clone(),
        })
    }

    /// Picks the connection to evict. A host is large if it holds over a quarter of the slots; a connection is mute
    /// before its handshake. Order: idle or mute on a large host, then any idle, then any on a large host. Ties go to one
    /// that has been silent for a second, then a mute one, then the longest idle. An active connection is evicted only for
    /// a newcomer from a small host, and one with a console response in progress only if there is no other.
    /// Where connections count as idle at once, being mute counts only after that second.
    fn victim(
        &self,
        open: &HashMap<ConnectionKey, Arc<ConnectionActivity>>,
        newcomer: IpAddr,
    ) -> Option<ConnectionKey> {
        let mut hosts: HashMap<IpAddr, usize> = HashMap::new();
        for (client, _) in open.keys() {
            *hosts.entry(client.ip()).or_default() += 1;
        }
        let is_large = |host| {
            hosts
                .get(&host)
                .is_some_and(|count| *count > self.limits.open_max / 4)
        };
        let (now, is_newcomer_small) = (Instant::now(), !is_large(newcomer));
        let candidates = open.iter().filter_map(|(key @ (client, _), activity)| {
            let (is_large, silent) = (is_large(client.ip()), activity.idle_for(now));
            let is_mute = !activity.has_handshake.load(Relaxed);
            // A new connection gets time for its handshake.
            let is_stale = silent >= SWEEP_INTERVAL;
            let is_idle = silent >= self.limits.idle_after || (is_mute && is_stale);
            let may_go = is_idle || is_mute || (is_large && is_newcomer_small);
            let floods = is_large && (is_idle || is_mute);
            let is_free = activity.responses.load(Relaxed) == 0;
            let yields = is_mute && (is_stale || !is_idle);
            let rank = (is_free, floods, is_idle, is_large, is_stale, yields);
            may_go.then_some((rank, silent, *key))
        });
        candidates.max().map(|(.., key)| key)
    }
}

impl ConnectionActivity {
    pub(crate) fn new() -> Self {
        Self {
            opened: Instant::now(),
            last_millis: AtomicU64::new(0),
            has_handshake: AtomicBool::new(false),
            is_closed: AtomicBool::new(false),
            task: AtomicWaker::new(),
            calls: AtomicUsize::new(0),
            responses: Arc::default(),
            blocked_responses: AtomicUsize::new(0),
            // A new connection does not count as slow.
            sent_bytes: AtomicUsize::new(usize::MAX / 2),
        }
    }

    /// Records activity at the current time.
    pub(crate) fn touch(&self) {
        let millis = u64::try_from(self.opened.elapsed().as_millis());
        self.last_millis.store(millis.unwrap_or(u64::MAX), Relaxed);
    }

    /// Records that the client has completed the handshake.
    pub(crate) fn complete_handshake(&self) {
        self.has_handshake.store(true, Relaxed);
    }

    /// Ready once the connection is evicted; its task must then close it.
    pub(crate) fn poll_closed(&self, context: &Context<'_>) -> Poll<()> {
        self.task.register(context.waker());
        match self.is_closed.load(Relaxed) {
            true => Poll::Ready(()),
            false => Poll::Pending,
        }
    }

    fn idle_for(&self, now: Instant) -> Duration {
        let last = self.opened + Duration::from_millis(self.last_millis.load(Relaxed));
        now.saturating_duration_since(last)
    }

    /// Evicts the connection.
    pub fn close(&self, client: SocketAddr) {
        metrics::counter!("strandline_connections_evicted_total").increment(1);
        tracing::debug!(%client, "closing an idle or slow connection");
        self.is_closed.store(true, Relaxed);
        self.task.wake();
    }
}

impl ConnectionSlot {
    /// Waits for `accepted`, which may run a TLS handshake; `None` if it fails or the connection is evicted. TLS alone
    /// counts neither as activity nor as the port's handshake, so it gives a client no more hold on its slot.
    pub(crate) async fn negotiate(
        &self,
        accepted: impl Future<Output = io::Result<Socket>>,
    ) -> Option<Socket> {
        let accepted = tokio::select! {
            accepted = accepted => accepted,
            () = poll_fn(|context| self.activity.poll_closed(context)) => return None,
        };
        if let Err(error) = &accepted {
            tracing::debug!(client = %self.client, %error, "connection closed before its first request");
        }
        accepted.ok()
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let mut open = self.connections.open.lock();
        open.remove(&(self.client, self.serial));
    }
}

/// Whether the error affects only one connection, such as a disconnect before `accept`.
fn is_connection_error(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionAborted
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::ConnectionRefused
            | io::ErrorKind::Interrupted
    )
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    fn client(host: u8, port: u16) -> SocketAddr {
        ([10, 0, 0, host], port).into()
    }

    fn closed(slots: &[ConnectionSlot]) -> Vec<u16> {
        let closed = slots
            .iter()
            .filter(|slot| slot.activity.is_closed.load(Relaxed));
        closed.map(|slot| slot.client.port()).collect()
    }

    /// A full port with eight connections from one host, opened 0.1 s apart. All but the last have completed the
    /// handshake.
    async fn full() -> (Connections, Vec<ConnectionSlot>) {
        let connections = Connections::new(ConnectionLimits::for_clients(8));
        let mut slots = Vec::new();
        for port in 0..8 {
            slots.extend(connections.admit(client(1, port)));
            sleep(Duration::from_millis(100)).await;
        }
        slots[..7]
            .iter()
            .for_each(|slot| slot.activity.complete_handshake());
        (connections, slots)
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_port_closes_the_mute_first_then_the_longest_silent_and_none_in_use() {
        let (connections, slots) = full().await;
        let newcomer = connections.admit(client(1, 8)).unwrap();
        newcomer.activity.complete_handshake();
        assert_eq!(closed(&slots), [7]);
        assert!(connections.admit(client(1, 9)).is_none());
        sleep(Duration::from_secs(10)).await;
        slots[0].activity.touch();
        assert!(connections.admit(client(1, 9)).is_some());
        assert_eq!(closed(&slots), [1, 7]);
    }

    #[tokio::test(start_paused = true)]
    async fn newcomers_do_not_close_each_other_while_there_are_idle_connections() {
        let (connections, slots) = full().await;
        sleep(Duration::from_secs(10)).await;
        let _newcomers = [8, 9].map(|port| connections.admit(client(1, port)));
        assert_eq!(closed(&slots), [0, 7]);
    }

    #[tokio::test(start_paused = true)]
    async fn idle_tabs_make_room_before_a_live_stream_or_a_probe_that_has_not_asked_yet() {
        let connections = Connections::new(ConnectionLimits {
            idle_after: Duration::ZERO,
            ..ConnectionLimits::for_clients(4)
        });
        let mut slots = Vec::new();
        for port in 0..3 {
            slots.extend(connections.admit(client(1, port)));
            slots[usize::from(port)].activity.complete_handshake();
            sleep(Duration::from_secs(2)).await;
        }
        slots[0].activity.responses.store(1, Relaxed);
        slots.extend((3..6).filter_map(|port| connections.admit(client(1, port))));
        assert_eq!(closed(&slots), [1, 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_burst_of_tabs_does_not_close_a_probe_that_has_not_asked_yet() {
        let (mut connections, slots) = full().await;
        connections.limits.idle_after = Duration::ZERO;
        assert!(connections.admit(client(1, 8)).is_some());
        assert_eq!(closed(&slots), [0]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_host_with_more_than_a_quarter_makes_room_for_another() {
        let (connections, slots) = full().await;
        slots[7].activity.complete_handshake();
        assert!(connections.admit(client(2, 0)).is_some());
        assert_eq!(closed(&slots), [0]);
    }

    #[tokio::test(start_paused = true)]
    async fn two_connections_from_one_address_take_two_slots() {
        let connections = Connections::new(ConnectionLimits::for_clients(2));
        let slots = [0, 0].map(|port| connections.admit(client(1, port)).unwrap());
        for slot in &slots {
            slot.activity.complete_handshake();
        }
        assert!(connections.admit(client(1, 1)).is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_that_does_not_greet_is_closed_after_ten_seconds() {
        let (connections, slots) = full().await;
        let sweep = |seconds| timeout(Duration::from_secs(seconds), connections.sweep());
        assert!(sweep(9).await.is_err() && closed(&slots).is_empty());
        assert!(sweep(3).await.is_err());
        assert_eq!(closed(&slots), [7]);
    }
}
