//! Traffic counters per peer.

use std::sync::atomic::{AtomicU64, Ordering};

use model::BrokerId;

/// The traffic with one peer since startup, including requests and replies in both directions.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerStats {
    pub broker: BrokerId,
    /// Whether requests can be sent to the peer at this moment.
    pub connected: bool,
    pub bytes_sent: u64,
    pub bytes_received: u64,
    pub frames_sent: u64,
    pub frames_received: u64,
    /// Bytes of requests that are queued or unanswered.
    pub queue_bytes: u64,
    /// Outbound streams opened; all but the first are reconnects.
    pub connections: u64,
    /// Outbound attempts and streams that failed or were refused.
    pub failures: u64,
}

/// The live counters for [`PeerStats`].
#[derive(Debug, Default)]
pub(crate) struct Counters {
    pub(crate) bytes_sent: AtomicU64,
    pub(crate) bytes_received: AtomicU64,
    pub(crate) frames_sent: AtomicU64,
    pub(crate) frames_received: AtomicU64,
    pub(crate) connections: AtomicU64,
    pub(crate) failures: AtomicU64,
}

impl Counters {
    pub(crate) fn sent(&self, frames: u64, bytes: u64) {
        self.frames_sent.fetch_add(frames, Ordering::Relaxed);
        self.bytes_sent.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn received(&self, bytes: u64) {
        self.frames_received.fetch_add(1, Ordering::Relaxed);
        self.bytes_received.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn show(&self, broker: BrokerId, connected: bool, queue_bytes: u64) -> PeerStats {
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        PeerStats {
            broker,
            connected,
            bytes_sent: get(&self.bytes_sent),
            bytes_received: get(&self.bytes_received),
            frames_sent: get(&self.frames_sent),
            frames_received: get(&self.frames_received),
            queue_bytes,
            connections: get(&self.connections),
            failures: get(&self.failures),
        }
    }
}
