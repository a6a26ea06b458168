//! The calls between brokers. A head is `u8 16`, then the call or its reply in postcard, by position.

use std::ops::RangeInclusive;
use std::sync::{Arc, Weak};
use std::time::Duration;

use broker::Broker;
use model::{BrokerId, ReplicaId, TransactionalId};
use replication::process::spawn_on;
use replication::{PeerService, ServiceMessage, ServiceReply};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio::time::timeout;

use crate::markers::{TransactionDecision, write_here};
use crate::{Participant, TransactionAction, coordinate};

const FORMAT: u8 = 16;
pub(crate) const FORMATS: RangeInclusive<u8> = FORMAT..=31;

/// After this long another broker may lead.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Serialize, Deserialize)]
pub(crate) enum TransactionCall {
    /// Its reply is the result of [`coordinate`].
    Act(TransactionalId, TransactionAction),
    /// Its reply has a result for each participant, in the same order.
    Mark(TransactionDecision, Vec<Participant>),
}

/// Calls a broker, which may be this one. After an error the call may have taken effect.
pub(crate) async fn call<R: DeserializeOwned>(
    broker: &Broker,
    to: Option<BrokerId>,
    call: TransactionCall,
) -> Result<R, String> {
    let to = broker
        .state(|state| Some(state.broker(to?)?.replica))
        .ok_or("no leader is known")?;
    let queued =
        broker
            .replication()
            .call_service(to, ServiceMessage::encode(FORMAT, &call), CALL_TIMEOUT);
    let reply = async { queued.await?.await }
        .await
        .map_err(|error| error.to_string())?;
    reply
        .decode(FORMAT)
        .ok_or_else(|| format!("malformed response from replica {to}"))
}

pub(crate) struct TransactionPeerService {
    broker: Weak<Broker>,
    runtime: Handle,
}

impl TransactionPeerService {
    pub(crate) fn new(broker: &Arc<Broker>) -> Self {
        Self {
            broker: Arc::downgrade(broker),
            runtime: Handle::current(),
        }
    }
}

impl PeerService for TransactionPeerService {
    fn request(&self, _from: ReplicaId, request: ServiceMessage, reply: ServiceReply) {
        let Some(call) = request.decode(FORMAT) else {
            return reply.refuse("this broker cannot read the call; upgrade it");
        };
        let Some(broker) = self.broker.upgrade() else {
            return reply.refuse("the broker is shutting down");
        };
        spawn_on(&self.runtime, async move {
            let answering = async {
                match call {
                    TransactionCall::Act(id, action) => {
                        ServiceMessage::encode(FORMAT, &coordinate(&broker, &id, action).await)
                    }
                    TransactionCall::Mark(decision, to) => {
                        ServiceMessage::encode(FORMAT, &write_here(&broker, decision, to).await)
                    }
                }
            };
            if let Ok(answer) = timeout(CALL_TIMEOUT, answering).await {
                reply.send(answer);
            }
        });
    }
}
