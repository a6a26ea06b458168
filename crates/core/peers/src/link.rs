//! The outbound side of one peer: maintains a stream to it and reads the replies.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::{StreamExt, stream};
use model::{BrokerId, ReplicaId};
use parking_lot::Mutex;
use peer_rpc::framing::request_body;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};
use tonic::body::Body;

use crate::Hello;
use crate::authentication::until_tls_works;
use crate::closed::ClosedExchange;
use crate::dial::{self, Dialled, Jitter, PeerDialError};
use crate::network::PeerContext;
use crate::outbox::Outbox;
use crate::stats::Counters;
use crate::stream::{HeartbeatTimer, Incoming, PeerStreamError, RequestStream};
use crate::wakes::deferring_wakes;
use crate::wire::PeerFrame;

/// An attempt or stream that lasts this long resets the backoff.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(1);
/// For this long after a stream has ended, failed attempts are not logged, because the peer may just be stopping.
const STOPPING_MAX: Duration = Duration::from_secs(1);

/// The reason given to remaining callers of a removed peer.
const FORGOTTEN: &str = "its broker is disconnected and not a member of the cluster";

pub(crate) struct PeerLink {
    pub(crate) broker: BrokerId,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) counters: Arc<Counters>,
    /// Cuts the backoff short, as when the peer has a new address or has just made contact.
    pub(crate) wake: Notify,
    /// Notified when the peer is removed; stops dialling.
    pub(crate) forgotten: Notify,
    /// The number of inbound streams from this peer.
    pub(crate) inbound: AtomicUsize,
    /// The number of inbound streams that do not use the cluster key.
    pub(crate) plain_inbound: AtomicUsize,
    /// Whether the outbound stream uses the cluster key; set before the outbox is up.
    is_encrypted: AtomicBool,
    /// The peer's replica id, if it is a member.
    pub(crate) replica: Mutex<Option<ReplicaId>>,
}

/// How a connection attempt or a stream ended.
enum LinkEnd {
    Failed(String),
    /// This broker or the peer refused the connection. Only an operator can remove the cause.
    Refused(String),
    Stopped,
    Forgotten,
}

/// Decides which failures of a link are logged: each reason once, and none that only a stopping peer causes.
#[derive(Default)]
struct LinkFailureLog {
    logged: String,
    stream_ended: Option<Instant>,
    has_attempt_failed: bool,
}

impl LinkFailureLog {
    /// Returns whether to log this failure. A stopping peer drops the connection in progress as it closes its port,
    /// which looks the same as a peer with another cluster key. So after a stream has ended, only attempts that keep
    /// failing are logged.
    fn admits(&mut self, reason: &str, was_up: bool, now: Instant) -> bool {
        if was_up {
            // Unless the previous stream ended only a moment ago, this is a new outage: log it even if the reason
            // repeats.
            if self
                .stream_ended
                .is_some_and(|ended| now - ended >= STOPPING_MAX)
            {
                self.logged.clear();
            }
            self.stream_ended = Some(now);
            self.has_attempt_failed = false;
        } else if let Some(ended) = self.stream_ended {
            let is_first = !std::mem::replace(&mut self.has_attempt_failed, true);
            if is_first || now - ended < STOPPING_MAX {
                return false;
            }
        }
        let is_new = reason != self.logged;
        reason.clone_into(&mut self.logged);
        is_new
    }
}

impl PeerLink {
    pub(crate) fn new(broker: BrokerId, shared: &PeerContext) -> Arc<Self> {
        Arc::new(Self {
            broker,
            outbox: Arc::new(Outbox::new(&shared.settings.limits)),
            counters: Arc::default(),
            wake: Notify::new(),
            forgotten: Notify::new(),
            inbound: AtomicUsize::new(0),
            plain_inbound: AtomicUsize::new(0),
            is_encrypted: AtomicBool::new(false),
            replica: Mutex::new(None),
        })
    }

    /// Whether the outbound stream is up, and it and all inbound ones use the cluster key.
    pub(crate) fn is_authenticated(&self) -> bool {
        self.outbox.is_up()
            && self.is_encrypted.load(Ordering::Acquire)
            && self.plain_inbound.load(Ordering::Acquire) == 0
    }

    /// Maintains a stream to the peer until the network stops or the peer is removed.
    pub(crate) async fn run(self: Arc<Self>, shared: Arc<PeerContext>) {
        let limits = &shared.settings.limits;
        let mut stopped = shared.stop.subscribe();
        let mut jitter = Jitter::new(shared.settings.jitter_seed ^ u64::from(self.broker.get()));
        let mut wait = limits.backoff_min;
        let mut log = LinkFailureLog::default();
        loop {
            let began = Instant::now();
            let ended = tokio::select! {
                ended = self.attempt(&shared) => ended,
                _ = stopped.wait_for(|stop| *stop) => LinkEnd::Stopped,
                () = self.forgotten.notified() => LinkEnd::Forgotten,
            };
            let (reason, next) = match ended {
                LinkEnd::Stopped => {
                    self.down(&shared, "this broker is shutting down");
                    return;
                }
                LinkEnd::Forgotten => return self.outbox.down(&FORGOTTEN.into()),
                LinkEnd::Failed(reason) => {
                    if began.elapsed() > BACKOFF_RESET_AFTER {
                        wait = limits.backoff_min;
                    }
                    let next = jitter.of(wait);
                    wait = (wait * 2).min(limits.backoff_max);
                    (reason, next)
                }
                LinkEnd::Refused(reason) => {
                    *shared.last_refused.lock() = Some((self.broker, reason.clone()));
                    (reason, jitter.of(limits.refused_wait))
                }
            };
            self.counters.failures.fetch_add(1, Ordering::Relaxed);
            let was_up = self.outbox.is_up();
            self.down(&shared, &reason);
            if log.admits(&reason, was_up, Instant::now()) {
                tracing::warn!(broker = %self.broker, reason, "no connection");
            }
            tokio::select! {
                () = sleep(next) => {}
                () = self.wake.notified() => {}
                _ = stopped.wait_for(|stop| *stop) => return,
                () = self.forgotten.notified() => return self.outbox.down(&FORGOTTEN.into()),
            }
        }
    }

    /// Tries each address in turn, and serves the first stream that opens until it ends.
    async fn attempt(&self, shared: &Arc<PeerContext>) -> LinkEnd {
        let limits = &shared.settings.limits;
        let mut last = LinkEnd::Failed(format!("no address of broker {} is known", self.broker));
        for address in shared.book.addresses_of(self.broker) {
            let resolved = match dial::resolve(&address, limits.connect_timeout).await {
                Ok(resolved) => resolved,
                Err(error) => {
                    last = LinkEnd::Failed(error.to_string());
                    continue;
                }
            };
            for socket in resolved {
                let stream = shared.next_stream();
                self.outbox.dialling(stream);
                let dialled = dial::dial(socket, self.body(shared, stream), &shared.settings).await;
                last = match dialled {
                    Ok(dialled) => match self.check_hello(shared, &dialled.hello) {
                        Ok(()) => return self.serve(shared, stream, socket, dialled).await,
                        Err(ended) => {
                            if dialled.hello.broker != self.broker {
                                shared.book.remove_discovered(self.broker, &address);
                            }
                            ended
                        }
                    },
                    Err(PeerDialError::Refused { reason, .. }) => LinkEnd::Refused(reason),
                    Err(error) => LinkEnd::Failed(error.to_string()),
                };
            }
        }
        last
    }

    fn body(&self, shared: &PeerContext, stream: u64) -> Body {
        let requests = RequestStream {
            outbox: self.outbox.clone(),
            stream,
            gather: HeartbeatTimer::new(shared.settings.limits.heartbeat_gather),
            leaders: shared.leaders.clone(),
            peer: self.broker,
            counters: self.counters.clone(),
        };
        request_body(stream::iter([dial::hello(shared.me())]).chain(requests))
    }

    /// Checks that the expected broker answered and that it is acceptable.
    fn check_hello(&self, shared: &Arc<PeerContext>, hello: &Hello) -> Result<(), LinkEnd> {
        if hello.broker != self.broker {
            // Record the other broker under its own advertised address.
            if shared.check_peer(hello).is_ok() {
                shared.record_hello(hello.clone());
            }
            return Err(LinkEnd::Failed(format!(
                "broker {} answers where broker {} was expected",
                hello.broker, self.broker
            )));
        }
        shared.check_peer(hello).map_err(LinkEnd::Refused)?;
        shared.record_hello(hello.clone());
        Ok(())
    }

    async fn serve(
        &self,
        shared: &Arc<PeerContext>,
        stream: u64,
        address: SocketAddr,
        dialled: Dialled,
    ) -> LinkEnd {
        let Dialled {
            hello,
            incoming,
            channel,
            is_encrypted,
        } = dialled;
        let closed = ClosedExchange::begin(shared, is_encrypted, &hello);
        self.is_encrypted.store(is_encrypted, Ordering::Release);
        self.counters.connections.fetch_add(1, Ordering::Relaxed);
        (shared.last_refused.lock()).take_if(|(refuser, _)| *refuser == self.broker);
        shared.leaders.begin(self.broker);
        shared.leaders.set_connected(self.broker, true);
        shared.roster.connected(self.broker, true);
        self.outbox.up(stream);
        tracing::info!(broker = %self.broker, at = hello.advertised_peer, tls = is_encrypted, "connected");
        // The membership status may have changed since the `Hello` was written.
        self.outbox.send_control(PeerFrame::Standing {
            status: shared.me().status,
            ballot: None,
        });
        let mut gossip = shared.leaders.watch();
        let gather = shared.settings.limits.gossip_gather;
        let gossiping = async {
            loop {
                next_change(&mut gossip, gather).await;
                self.outbox.gossip();
            }
        };
        let may_upgrade = !is_encrypted && shared.settings.tls.has_cluster_key();
        let reading = pin!(self.read(shared, &hello, incoming, closed));
        let ended = tokio::select! {
            ended = deferring_wakes(reading) => ended,
            () = gossiping => LinkEnd::Stopped,
            () = until_tls_works(&shared.settings, self.broker, address), if may_upgrade => {
                LinkEnd::Failed("it now accepts the cluster key, reconnecting with TLS".to_owned())
            }
        };
        drop(channel);
        ended
    }

    async fn read(
        &self,
        shared: &PeerContext,
        hello: &Hello,
        mut incoming: Incoming,
        mut closed: ClosedExchange,
    ) -> LinkEnd {
        let mut recheck = shared.recheck.subscribe();
        loop {
            tokio::select! {
                message = incoming.next() => match message {
                    Ok(message) => {
                        self.counters.received(incoming.frame_bytes as u64);
                        if let Err(ended) = self.take(message, &mut closed) {
                            return ended;
                        }
                    }
                    Err(PeerStreamError::Closed) => {
                        return LinkEnd::Failed("the peer closed the connection".to_owned());
                    }
                    Err(error) => return LinkEnd::Failed(error.to_string()),
                },
                me = closed.next_hello() => self.outbox.send_control(PeerFrame::Hello(me)),
                _ = recheck.changed() => {
                    let known = shared.roster.hello_of(self.broker);
                    if let Err(reason) = shared.check_peer(known.as_ref().unwrap_or(hello)) {
                        return LinkEnd::Refused(reason);
                    }
                }
            }
        }
    }

    fn take(&self, message: PeerFrame, closed: &mut ClosedExchange) -> Result<(), LinkEnd> {
        match message {
            PeerFrame::Reply(number, answer) => self.outbox.answered(number, answer),
            PeerFrame::HeartbeatReplies(replies) => {
                for (number, answer) in replies {
                    self.outbox.answered(number, answer);
                }
            }
            PeerFrame::Hello(hello) if closed.is_encrypted() => closed.record(hello.is_closed),
            PeerFrame::Refusal { reason } => return Err(LinkEnd::Refused(reason)),
            other => {
                // Report only the frame's kind, because its content may include records.
                let frame = format!("{other:?}");
                let kind = frame.split(['(', ' ']).next().unwrap_or_default();
                return Err(LinkEnd::Failed(format!(
                    "unexpected frame on a reply stream: {kind}"
                )));
            }
        }
        Ok(())
    }

    fn down(&self, shared: &PeerContext, reason: &str) {
        let was_up = self.outbox.is_up();
        self.outbox.down(&reason.into());
        if was_up {
            shared.leaders.end(self.broker);
            shared.leaders.set_connected(self.broker, false);
            shared.roster.connected(self.broker, false);
        }
    }
}

/// Waits for a change, then for `gather` to coalesce further changes.
async fn next_change(watch: &mut tokio::sync::watch::Receiver<u64>, gather: Duration) {
    if watch.changed().await.is_err() {
        std::future::pending::<()>().await;
    }
    sleep(gather).await;
    watch.mark_unchanged();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_connections_are_logged_only_if_they_outlast_a_stop() {
        let mut log = LinkFailureLog::default();
        let now = Instant::now();
        assert!(log.admits("refused", false, now));
        assert!(log.admits("closed", true, now));
        assert!(!log.admits("dropped: another key?", false, now));
        assert!(!log.admits("dropped: another key?", false, now));
        let later = now + STOPPING_MAX;
        assert!(log.admits("dropped: another key?", false, later));
        assert!(!log.admits("dropped: another key?", false, later));

        // The first attempt may wait in the backlog of a peer that stops slowly.
        assert!(log.admits("closed", true, later));
        assert!(!log.admits("dropped: another key?", false, later + STOPPING_MAX));
        assert!(log.admits("refused", false, later + STOPPING_MAX));
    }
}
