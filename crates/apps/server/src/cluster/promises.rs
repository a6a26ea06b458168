//! Stores cluster bootstrap promises in the identity file.

use std::io;
use std::sync::Arc;

use peers::{ClusterMembership, MembershipStatus, Promise, PromiseStore};

use crate::data_directory::{ClusterBinding, StoredIdentity};

/// Persists the broker's membership status.
pub(super) struct IdentityFile(pub(super) Arc<StoredIdentity>);

impl PromiseStore for IdentityFile {
    fn load(&mut self) -> io::Result<MembershipStatus> {
        Ok(status(self.0.bond()))
    }

    fn keep(&mut self, status: &MembershipStatus) -> io::Result<()> {
        self.0.bind(bond(status))
    }
}

/// Converts the stored binding to a membership status.
pub(super) fn status(bond: ClusterBinding) -> MembershipStatus {
    match bond {
        ClusterBinding::None => MembershipStatus::Empty,
        ClusterBinding::Promised {
            cluster,
            initial_brokers,
        } => MembershipStatus::Promised(Promise {
            cluster,
            initial_brokers,
        }),
        ClusterBinding::Member {
            cluster,
            replica,
            initial_brokers,
        } => MembershipStatus::Member(ClusterMembership {
            cluster,
            replica,
            initial_brokers,
        }),
    }
}

fn bond(status: &MembershipStatus) -> ClusterBinding {
    match *status {
        MembershipStatus::Empty => ClusterBinding::None,
        MembershipStatus::Promised(Promise {
            cluster,
            initial_brokers,
        }) => ClusterBinding::Promised {
            cluster,
            initial_brokers,
        },
        MembershipStatus::Member(ClusterMembership {
            cluster,
            replica,
            initial_brokers,
        }) => ClusterBinding::Member {
            cluster,
            replica,
            initial_brokers,
        },
    }
}

#[cfg(test)]
mod tests {
    use model::{ClusterId, ReplicaId};

    use super::*;

    #[test]
    fn what_is_kept_is_what_is_loaded() {
        let cluster = ClusterId::from_bytes([7; 16]);
        let member = |initial_brokers| {
            MembershipStatus::Member(ClusterMembership {
                cluster,
                replica: ReplicaId::new(4),
                initial_brokers,
            })
        };
        let promised = MembershipStatus::Promised(Promise {
            cluster,
            initial_brokers: 3,
        });
        for kept in [
            MembershipStatus::Empty,
            promised,
            member(Some(3)),
            member(None),
        ] {
            assert_eq!(status(bond(&kept)), kept);
        }
    }
}
