//! Validates peers against the metadata. Rejects a replaced disk, another broker's disk, an older copy of a disk, a
//! removed broker on its old disk, and a broker that cannot read the metadata format.

use std::sync::{Arc, Weak};

use broker::Broker;
use metadata::format::{
    ACCESS_SINCE, CATALOG_SINCE, FORMAT_VERSION_RELEASED, PACED_QUEUES_SINCE, QUEUES_SINCE,
    RABBITMQ_SINCE, SESSIONS_SINCE, TRANSACTIONS_SINCE,
};
use peers::{Hello, PeerPolicy};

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
        let (reads, needed) = (metadata_format(peer), broker.metadata_version());
        if reads < needed {
            let cause = match needed {
                ACCESS_SINCE => "it was closed or got its first user, rule or quota",
                QUEUES_SINCE => "its first queue, exchange or share group was declared",
                PACED_QUEUES_SINCE => "a queue had to change a great many messages at once",
                SESSIONS_SINCE => "a user first signed in with a password",
                TRANSACTIONS_SINCE => "its first compaction or transactional producer started",
                CATALOG_SINCE => "it got its first schema, transform or validating topic",
                RABBITMQ_SINCE => {
                    "it got its first imported user, permission, hash exchange or setting of a vhost"
                }
                _ => "a throttle or a further Kafka listener was set",
            };
            return Err(format!(
                "broker {} reads version {reads} of the metadata's format, and the cluster uses version {needed} since \
                 {cause}; upgrade it",
                peer.broker
            ));
        }
        let Some(member) = peer.standing.member() else {
            return Ok(());
        };
        let start = (peer.start_counter, peer.epoch);
        let judged = broker.judge_peer(peer.broker, peer.disk, start, member.replica);
        judged.map_err(|refusal| refusal.to_string())
    }
}

/// The newest metadata format version that a peer reads.
pub(super) fn metadata_format(peer: &Hello) -> u8 {
    let said = u8::try_from(peer.metadata_format).unwrap_or(u8::MAX);
    said.max(FORMAT_VERSION_RELEASED)
}
