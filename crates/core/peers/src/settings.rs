//! Settings of the peer network.

use std::time::Duration;

use model::limits::BATCH_BYTES_LIMIT;
use model::{BrokerId, DiskEpoch, DiskId};
use tls::BrokerTls;

use crate::{Hello, MembershipStatus, RequestKind};

/// A frame of this size holds the largest batch that a topic can allow, and its envelope.
const LARGE_FRAME_BYTES: usize = BATCH_BYTES_LIMIT as usize + (4 << 20);

/// Every broker that reads this metadata format also reads frames of [`LARGE_FRAME_BYTES`].
const LARGE_FRAME_METADATA_FORMAT: u32 = 15;

/// This broker's identity, its seeds and its connection limits.
#[derive(Clone, Debug)]
pub struct PeerSettings {
    /// The newest metadata format that this broker reads.
    pub metadata_format: u32,
    /// Peers with a different cluster name are refused.
    pub cluster_name: String,
    /// This broker's id.
    pub broker: BrokerId,
    /// The id of this broker's data directory.
    pub disk: DiskId,
    /// The number of starts on that data directory, including this one.
    pub start_counter: u64,
    /// Identifies this start among the disk's starts that the cluster has registered.
    pub epoch: DiskEpoch,
    /// The membership status stored in the directory.
    pub status: MembershipStatus,
    /// Brokers `0..initial_brokers` form the cluster.
    pub initial_brokers: u32,
    /// `host:port` where other brokers reach this one.
    pub advertised_peer: String,
    /// `host:port` where clients reach this one.
    pub advertised_grpc: String,
    /// The addresses to probe for other brokers.
    pub seeds: Seeds,
    /// Connection limits and timeouts.
    pub limits: PeerLimits,
    /// Seeds the reconnect jitter; any number that differs between brokers.
    pub jitter_seed: u64,
    /// Authenticates and encrypts the connections, if this broker has a cluster key.
    pub tls: BrokerTls,
}

/// The addresses to probe for other brokers. They may include this broker's own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Seeds {
    /// `host:port` of each initial broker's peer listener, in any order.
    List(Vec<String>),
    /// `host:port` with a DNS name that resolves to all initial brokers.
    Name(String),
}

/// Limits and timeouts of connections between brokers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerLimits {
    /// Bytes of requests to one peer that are queued or unanswered; callers wait beyond it. Default 68 MiB, so that
    /// the largest batch does not wait for long polls to end.
    pub queue_bytes_max: usize,
    /// Bytes of one group's requests to one peer that are queued or unanswered, so that one group cannot fill the
    /// queue. Default 16 MiB.
    pub group_bytes_max: usize,
    /// The largest request or reply. Default 20 MiB: a 16 MiB message plus overhead. A frame that can carry batches may
    /// exceed this limit to hold the largest one.
    pub frame_bytes_max: usize,
    /// Batching delay for heartbeats. Default 5 ms.
    pub heartbeat_gather: Duration,
    /// Batching delay for gossip. Default 20 ms.
    pub gossip_gather: Duration,
    /// Timeout for connecting, including the handshake. Default 3 s.
    pub connect_timeout: Duration,
    /// A connection is closed if a ping stays unanswered for this long. Default 3 s.
    pub keepalive_timeout: Duration,
    /// How often a peer is pinged. Default 2 s.
    pub keepalive_interval: Duration,
    /// The wait before the second attempt to connect; it doubles, with jitter. Default 50 ms.
    pub backoff_min: Duration,
    /// The longest wait between attempts to connect. Default 2 s.
    pub backoff_max: Duration,
    /// The wait before the next attempt after a refused connection. Default 10 s.
    pub refused_wait: Duration,
    /// A broker that the cluster does not know is removed after being disconnected for this long. Default 30 s.
    pub forget_after: Duration,
}

impl PeerLimits {
    /// The largest frame that this broker reads.
    pub(crate) fn incoming_bytes_max(&self) -> usize {
        self.frame_bytes_max.max(LARGE_FRAME_BYTES)
    }

    /// The largest request of this kind, or reply to one, that may be sent to `peer`. An older broker gets no large
    /// frame, because it would close the stream and so fail the requests of all groups.
    pub(crate) fn outgoing_bytes_max(&self, kind: RequestKind, peer: &Hello) -> usize {
        let carries_batches = matches!(
            kind,
            RequestKind::Append | RequestKind::ReadEntries | RequestKind::Service
        );
        if carries_batches && peer.metadata_format >= LARGE_FRAME_METADATA_FORMAT {
            self.incoming_bytes_max()
        } else {
            self.frame_bytes_max
        }
    }
}

impl Default for PeerLimits {
    fn default() -> Self {
        Self {
            queue_bytes_max: LARGE_FRAME_BYTES,
            group_bytes_max: 16 << 20,
            frame_bytes_max: 20 << 20,
            heartbeat_gather: Duration::from_millis(5),
            gossip_gather: Duration::from_millis(20),
            connect_timeout: Duration::from_secs(3),
            keepalive_timeout: Duration::from_secs(3),
            keepalive_interval: Duration::from_secs(2),
            backoff_min: Duration::from_millis(50),
            backoff_max: Duration::from_secs(2),
            refused_wait: Duration::from_secs(10),
            forget_after: Duration::from_secs(30),
        }
    }
}
