//! Metrics of the peer network.

use peers::PeerStats;
use ports::metric_text::{MetricWriter, label};

/// A per-peer metric: name, type, help and accessor.
type PeerMetric = (
    &'static str,
    &'static str,
    &'static str,
    fn(&PeerStats) -> u64,
);

const OF_PEER: [PeerMetric; 8] = [
    (
        "strandline_peer_connected",
        "gauge",
        "1 where requests can be sent to the broker.",
        |peer| u64::from(peer.connected),
    ),
    (
        "strandline_peer_sent_bytes_total",
        "counter",
        "Bytes sent to the broker.",
        |peer| peer.bytes_sent,
    ),
    (
        "strandline_peer_received_bytes_total",
        "counter",
        "Bytes received from the broker.",
        |peer| peer.bytes_received,
    ),
    (
        "strandline_peer_sent_frames_total",
        "counter",
        "Frames sent to the broker.",
        |peer| peer.frames_sent,
    ),
    (
        "strandline_peer_received_frames_total",
        "counter",
        "Frames received from the broker.",
        |peer| peer.frames_received,
    ),
    (
        "strandline_peer_queue_bytes",
        "gauge",
        "Bytes of requests to the broker that are queued or unanswered.",
        |peer| peer.queue_bytes,
    ),
    (
        "strandline_peer_connections_total",
        "counter",
        "Streams to the broker that have begun; all but the first are reconnects.",
        |peer| peer.connections,
    ),
    (
        "strandline_peer_failures_total",
        "counter",
        "Attempts to reach the broker that have failed or been refused.",
        |peer| peer.failures,
    ),
];

pub(super) fn render(text: &mut String, peers: &[PeerStats]) {
    for (name, kind, help, of) in OF_PEER {
        let mut series = MetricWriter::begin(text, name, kind, help);
        for peer in peers {
            series.add(&label("peer", &peer.broker.to_string()), of(peer));
        }
    }
}
