//! Tells a broker that is not registered yet that its cluster is *closed*: it enforces access rules, and refuses peers
//! without the cluster key.
//!
//! A broker on a new or restored disk would otherwise accept plaintext peers and relay their requests over its own
//! authenticated streams. Each TLS stream repeats the `Hello` when [`Hello::is_closed`] may have changed; versions that
//! would reject a second `Hello` have no TLS. A report expires `forget_after` after the last stream stopped making it.
//! A report from just before the cluster was opened therefore cannot keep a broker from peers without the cluster key
//! for good.

use std::sync::Arc;

use parking_lot::Mutex;
use tls::ClosedKnowledge;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::network::PeerContext;
use crate::{Hello, PeerSettings};

/// Counts the streams whose peer reports a closed cluster. The lock also orders the calls of `set_reported_closed`.
#[derive(Default)]
pub(crate) struct ClosedReports(Mutex<ClosedReportsState>);

#[derive(Default)]
struct ClosedReportsState {
    /// How many streams report a closed cluster.
    streams: usize,
    /// When a stream last stopped reporting a closed cluster.
    withdrawn: Option<Instant>,
}

impl ClosedReports {
    /// Withdraws the report of a closed cluster once no stream has made it for `forget_after`.
    pub(crate) fn expire(&self, settings: &PeerSettings) {
        let state = self.0.lock();
        let is_old = |at: Instant| at.elapsed() >= settings.limits.forget_after;
        if state.streams == 0 && state.withdrawn.is_some_and(is_old) {
            settings.tls.set_reported_closed(false);
        }
    }
}

/// One stream's exchange of [`Hello::is_closed`]. It does nothing in plaintext.
pub(crate) struct ClosedExchange {
    shared: Arc<PeerContext>,
    is_encrypted: bool,
    is_reported: bool,
    own: watch::Receiver<ClosedKnowledge>,
}

impl ClosedExchange {
    /// Starts the exchange. Call this with an accepted peer's `Hello`, before the stream carries any request.
    pub(crate) fn begin(shared: &Arc<PeerContext>, is_encrypted: bool, peer: &Hello) -> Self {
        let mut own = shared.settings.tls.closed_knowledge();
        // Repeat this broker's `Hello` once, because its state may have changed since the first one was written.
        own.mark_changed();
        let mut exchange = Self {
            shared: shared.clone(),
            is_encrypted,
            is_reported: false,
            own,
        };
        exchange.record(is_encrypted && peer.is_closed);
        exchange
    }

    /// Whether the stream uses TLS. Only then may the peer repeat its `Hello`.
    pub(crate) fn is_encrypted(&self) -> bool {
        self.is_encrypted
    }

    /// Records whether the authenticated peer currently reports a closed cluster.
    pub(crate) fn record(&mut self, is_closed: bool) {
        if std::mem::replace(&mut self.is_reported, is_closed) == is_closed {
            return;
        }
        let mut reports = self.shared.closed_reports.0.lock();
        if is_closed {
            reports.streams += 1;
            self.shared.settings.tls.set_reported_closed(true);
        } else {
            reports.streams -= 1;
            reports.withdrawn = Some(Instant::now());
        }
    }

    /// Waits until this broker's `Hello` must be sent again, and returns it. Cancel safe.
    pub(crate) async fn next_hello(&mut self) -> Hello {
        if !self.is_encrypted || self.own.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
        self.shared.me()
    }
}

impl Drop for ClosedExchange {
    fn drop(&mut self) {
        self.record(false);
    }
}
