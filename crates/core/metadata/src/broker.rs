//! A registered broker.

use std::fmt;

use model::{BrokerId, DiskEpoch, DiskId, ReplicaId};

/// A broker's registration and state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerRecord {
    /// The id assigned by the operator.
    pub id: BrokerId,
    /// The data directory it last registered with.
    pub disk: DiskId,
    /// The Raft node id issued for that (broker, disk).
    pub replica: ReplicaId,
    /// Number of starts on this disk at the last registration. Never decreases.
    pub start_counter: u64,
    /// The disk's last registered epoch.
    pub epoch: DiskEpoch,
    /// `host:port` of the gRPC listener.
    pub grpc_address: String,
    /// `host:port` of the peer listener.
    pub peer_address: String,
    /// `host:port` of the Kafka listener, if one is registered.
    pub kafka_address: Option<String>,
    /// The failure domain, if configured.
    pub rack: Option<String>,
    /// The administrative state.
    pub state: BrokerAdminState,
}

/// A broker's administrative state. Says nothing about liveness.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BrokerAdminState {
    /// Hosts and leads replicas.
    #[default]
    Active,
    /// Transfers its leaderships away until it restarts.
    Draining {
        /// The start counter when the drain was requested. A later start ends the drain.
        start_counter: u64,
    },
    /// Its replicas are moving to other brokers permanently.
    Decommissioning,
    /// Hosts no replicas and cannot rejoin with the same disk.
    Decommissioned,
}

impl BrokerAdminState {
    /// Whether the broker is decommissioning or decommissioned.
    pub const fn is_leaving(self) -> bool {
        matches!(self, Self::Decommissioning | Self::Decommissioned)
    }

    /// Whether the broker is eligible for leadership.
    pub const fn may_lead(self) -> bool {
        matches!(self, Self::Active)
    }
}

impl fmt::Display for BrokerAdminState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Active => "active",
            Self::Draining { .. } => "draining",
            Self::Decommissioning => "decommissioning",
            Self::Decommissioned => "decommissioned",
        })
    }
}
