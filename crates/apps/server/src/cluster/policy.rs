//! Validates peers against the metadata. Rejects a replaced disk, another broker's disk, an older copy of a disk, a
//! removed broker on its old disk, and a broker that is too old.

use std::sync::{Arc, Weak};

use broker::Broker;
use metadata::format::FORMAT_VERSION_RELEASED;
use peers::{Hello, PEER_FORMAT, PeerPolicy};

/// A peer policy backed by the broker's metadata. Accepts every peer once the broker is dropped.
pub(super) struct MetadataPeerPolicy {
    broker: Weak<Broker>,
}

impl MetadataPeerPolicy {
    pub(super) fn new(broker: &Arc<Broker>) -> Self {
        Self {
            broker: Arc::downgrade(broker),
        }
    }
}

impl PeerPolicy for MetadataPeerPolicy {
    fn judge(&self, peer: &Hello) -> Result<(), String> {
        let Some(broker) = self.broker.upgrade() else {
            return Ok(());
        };
        let (id, reads, needed) = (
            peer.broker,
            metadata_format(peer),
            broker.metadata_version(),
        );
        if reads < FORMAT_VERSION_RELEASED || peer.peer_format < PEER_FORMAT {
            return Err(format!(
                "broker {id} is older than 0.3.0, from which a rolling upgrade starts; stop all brokers, and start each with this version"
            ));
        }
        if reads < needed {
            return Err(format!(
                "broker {id} reads version {reads} of the metadata's format, and the cluster uses version {needed}; upgrade it"
            ));
        }
        let Some(member) = peer.status.member() else {
            return Ok(());
        };
        let judged = broker.judge_peer(
            peer.broker,
            peer.disk,
            peer.start_counter,
            peer.epoch,
            member.replica,
        );
        judged.map_err(|refusal| refusal.to_string())
    }
}

/// The newest metadata format version that a peer reads.
pub(super) fn metadata_format(peer: &Hello) -> u8 {
    u8::try_from(peer.metadata_format).unwrap_or(u8::MAX)
}
