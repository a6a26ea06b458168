//! The registration request of a broker that joins late or rejoins. The response carries its replica id.

use std::sync::Arc;
use std::time::Duration;

use broker::{Broker, BrokerIdentity, registered_replica, registration};
use bytes::Bytes;
use model::ReplicaId;
use peers::{JoinCodec, PeerNetwork, announce};

/// Time for the metadata leader to find a returning broker before the broker asks other members.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(2);

/// Requests a replica id from the metadata group.
pub(super) struct ReplicaIdRequest {
    identity: BrokerIdentity,
    current_replica: Option<ReplicaId>,
}

impl ReplicaIdRequest {
    pub(super) fn new(identity: BrokerIdentity) -> Self {
        Self {
            identity,
            current_replica: None,
        }
    }
}

/// Asks any member to register this broker's current address, until the local metadata shows the registration. The
/// metadata leader dials only registered addresses and seeds. Without this, a broker that has moved and whose seeds do
/// not include the leader would never connect to it.
pub(crate) async fn announce_until_registered(
    network: Arc<PeerNetwork>,
    broker: Arc<Broker>,
    replica: ReplicaId,
) {
    let asking = ReplicaIdRequest {
        identity: broker.settings().identity.clone(),
        current_replica: Some(replica),
    };
    loop {
        tokio::time::sleep(ANNOUNCE_INTERVAL).await;
        if broker.is_registered() {
            return;
        }
        if let Err(reason) = announce(&network, &asking).await {
            tracing::info!(reason, "this start is not registered yet, retrying");
        }
    }
}

impl JoinCodec for ReplicaIdRequest {
    fn command(&self) -> Bytes {
        // Encoding fails only for an overlong address, which the settings reject.
        registration(&self.identity, self.current_replica).unwrap_or_default()
    }

    fn replica(&self, answer: &[u8]) -> Result<ReplicaId, String> {
        registered_replica(answer).map_err(|error| error.to_string())
    }
}
