//! The handshake message, and the checks that refuse a peer.

use model::{BrokerId, DiskEpoch, DiskId};

use crate::{MembershipStatus, PeerSettings};

/// Version of the peer protocol.
pub(crate) const PROTOCOL: u32 = 1;

/// The newest [`Hello::peer_format`].
pub const PEER_FORMAT: u32 = 5;

/// A broker's self-description: the first frame of every stream, in both directions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// Version of the peer protocol.
    pub protocol: u32,
    /// The version of the requests that the broker supports.
    pub peer_format: u32,
    /// The newest metadata format that the broker reads.
    pub metadata_format: u32,
    /// The configured cluster name.
    pub cluster_name: String,
    /// The broker id.
    pub broker: BrokerId,
    /// The id of the broker's data directory.
    pub disk: DiskId,
    /// The number of times that a broker has started on that data directory.
    pub start_counter: u64,
    /// Identifies this start among the disk's starts that the cluster has registered. It exposes an older copy of the
    /// disk.
    pub epoch: DiskEpoch,
    /// The membership status.
    pub status: MembershipStatus,
    /// The configured number of initial brokers.
    pub initial_brokers: u32,
    /// The `host:port` at which other brokers reach this broker.
    pub advertised_peer: String,
    /// The `host:port` at which gRPC clients reach this broker.
    pub advertised_grpc: String,
    /// Whether the broker is registered and its applied metadata says that the cluster is closed. This is never set
    /// from an assumption or from another broker's report.
    pub is_closed: bool,
}

/// Checks peers against the cluster's metadata, for example for an older copy of a disk or a replaced disk. Called for
/// every peer that is a member, on each inbound and outbound connection.
pub trait PeerPolicy: Send + Sync + 'static {
    /// Accepts or refuses the peer. An error gives the reason and the remedy, for the operators of both brokers.
    fn judge(&self, peer: &Hello) -> Result<(), String>;
}

impl Hello {
    pub(crate) fn of(settings: &PeerSettings, status: MembershipStatus) -> Self {
        Self {
            protocol: PROTOCOL,
            peer_format: PEER_FORMAT,
            metadata_format: settings.metadata_format,
            cluster_name: settings.cluster_name.clone(),
            broker: settings.broker,
            disk: settings.disk,
            start_counter: settings.start_counter,
            epoch: settings.epoch,
            status,
            initial_brokers: settings.initial_brokers,
            advertised_peer: settings.advertised_peer.clone(),
            advertised_grpc: settings.advertised_grpc.clone(),
            is_closed: false,
        }
    }

    /// Whether both come from the same process, as when a broker dials one of its own addresses.
    pub(crate) fn is_same_process(&self, other: &Self) -> bool {
        self.broker == other.broker
            && self.disk == other.disk
            && self.start_counter == other.start_counter
            && self.epoch == other.epoch
    }

    /// Checks that two brokers are compatible. The check is symmetric; an error names both brokers and the remedy.
    pub(crate) fn check_compatible(&self, peer: &Self) -> Result<(), String> {
        let a = self.name();
        let b = peer.name();
        if self.protocol != peer.protocol {
            return Err(format!(
                "{a} speaks version {} of the protocol between brokers, {b} version {}; run the same version on both",
                self.protocol, peer.protocol
            ));
        }
        if self.cluster_name != peer.cluster_name {
            return Err(format!(
                "{a} belongs to cluster name `{}`, {b} to `{}`; correct the peer addresses, or the cluster name",
                self.cluster_name, peer.cluster_name
            ));
        }
        if self.broker == peer.broker {
            return Err(format!(
                "{a} on disk {} and {b} on disk {} have the same number; give each broker its own",
                self.disk, peer.disk
            ));
        }
        if self.disk == peer.disk {
            return Err(format!(
                "{a} and {b} run on the same disk id {}: one is a copy of the other's data directory; empty the copy",
                self.disk
            ));
        }
        if let (Some(ours), Some(theirs)) = (self.status.member(), peer.status.member()) {
            if ours.cluster != theirs.cluster {
                return Err(format!(
                    "{a} is a member of cluster {}, {b} of cluster {}; correct the peer addresses, or empty the data \
                     directory of the one that is to join",
                    ours.cluster, theirs.cluster
                ));
            }
            if ours.replica == theirs.replica {
                return Err(format!(
                    "{a} and {b} both say that they are replica {}; empty the data directory of the wrong one",
                    ours.replica
                ));
            }
        }
        Ok(())
    }

    /// Names the broker in a refusal.
    fn name(&self) -> String {
        format!("broker {} ({})", self.broker, self.advertised_peer)
    }
}

#[cfg(test)]
mod tests {
    use model::{ClusterId, ReplicaId};

    use super::*;
    use crate::ClusterMembership;

    fn hello(broker: u32) -> Hello {
        Hello {
            protocol: PROTOCOL,
            peer_format: PEER_FORMAT,
            metadata_format: 0,
            cluster_name: "sea".to_owned(),
            broker: BrokerId::new(broker),
            disk: DiskId::from_bytes([broker as u8; 16]),
            start_counter: 1,
            epoch: DiskEpoch::default(),
            status: MembershipStatus::Empty,
            initial_brokers: 3,
            advertised_peer: format!("host-{broker}:7701"),
            advertised_grpc: String::new(),
            is_closed: false,
        }
    }

    fn member(broker: u32, cluster: u8, replica: u64) -> Hello {
        Hello {
            status: MembershipStatus::Member(ClusterMembership {
                cluster: ClusterId::from_bytes([cluster; 16]),
                replica: ReplicaId::new(replica),
                initial_brokers: None,
            }),
            ..hello(broker)
        }
    }

    #[test]
    fn a_late_handshake_does_not_take_back_a_membership_but_a_new_disk_does() {
        let roster = crate::roster::Roster::default();
        let known = || roster.hello_of(BrokerId::new(1)).unwrap();
        roster.record_hello(member(1, 1, 1));
        roster.record_hello(hello(1));
        assert_eq!(known(), member(1, 1, 1));
        let replaced = Hello {
            disk: DiskId::from_bytes([9; 16]),
            ..hello(1)
        };
        roster.record_hello(replaced.clone());
        assert_eq!(known(), replaced);
    }

    #[test]
    fn members_of_one_cluster_and_joining_brokers_are_compatible() {
        assert_eq!(hello(0).check_compatible(&hello(1)), Ok(()));
        assert_eq!(member(0, 1, 0).check_compatible(&hello(1)), Ok(()));
        assert_eq!(member(0, 1, 0).check_compatible(&member(1, 1, 1)), Ok(()));
    }

    #[test]
    fn a_refusal_names_both_brokers_and_is_symmetric() {
        let strangers = [
            Hello {
                cluster_name: "lake".to_owned(),
                ..hello(1)
            },
            Hello {
                protocol: PROTOCOL + 1,
                ..hello(1)
            },
            Hello {
                disk: DiskId::from_bytes([9; 16]),
                ..hello(0)
            },
            Hello {
                disk: hello(0).disk,
                ..hello(1)
            },
            member(1, 2, 1),
            member(1, 1, 0),
        ];
        let me = member(0, 1, 0);
        for stranger in strangers {
            let reason = me.check_compatible(&stranger).unwrap_err();
            assert!(stranger.check_compatible(&me).is_err(), "{reason}");
            for name in ["broker 0 (host-0:7701)", &stranger.name()] {
                assert!(reason.contains(name), "{reason}");
            }
        }
    }
}
