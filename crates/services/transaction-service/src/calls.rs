//! The calls between brokers. A head is `u8 16`, then the call or its reply in postcard, by position.

use std::ops::RangeInclusive;
use std::sync::{Arc, Weak};
use std::time::Duration;

use broker::{Broker, FetchOffsets, NamedPartition};
use model::{BrokerId, GroupName, ReplicaId, TransactionalId};
use replication::process::spawn_on;
use replication::{PeerService, ServiceCallError, ServiceMessage, ServiceReply};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio::time::timeout;

use crate::markers::{TransactionDecision, write_here};
use crate::offsets::{TransactionOffsets, add_here};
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
    /// Its reply is the result of [`Broker::stable_offsets`], with the error as text.
    Offsets(GroupName, Option<Vec<NamedPartition>>),
    /// Its reply is the result of [`add_here`].
    AddOffsets(TransactionOffsets),
}

/// Why a call to a broker has no result.
#[derive(Debug, Serialize, Deserialize)]
pub struct CallFailure {
    /// For people.
    pub reason: String,
    /// False if that broker is too old for the call, or the call or its reply is too large.
    pub is_transient: bool,
}

impl CallFailure {
    pub(crate) fn transient(reason: String) -> Self {
        Self {
            reason,
            is_transient: true,
        }
    }
}

impl From<ServiceCallError> for CallFailure {
    fn from(error: ServiceCallError) -> Self {
        Self {
            reason: error.to_string(),
            is_transient: !matches!(
                error,
                ServiceCallError::Refused { .. } | ServiceCallError::TooLarge { .. }
            ),
        }
    }
}

/// Calls a broker, which may be this one. After an error the call may have taken effect.
pub(crate) async fn call<R: DeserializeOwned>(
    broker: &Broker,
    to: Option<BrokerId>,
    call: TransactionCall,
) -> Result<R, CallFailure> {
    let to = broker
        .state(|state| Some(state.broker(to?)?.replica))
        .ok_or_else(|| CallFailure::transient("no leader is known".to_owned()))?;
    let request = ServiceMessage::encode(FORMAT, &call);
    let queued = broker.replication().call_service(to, request, CALL_TIMEOUT);
    let reply = queued.await?.await?;
    // A broker whose only service is the queues replies in their format.
    reply.decode(FORMAT).ok_or_else(|| CallFailure {
        reason: format!("malformed response from replica {to}"),
        is_transient: false,
    })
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
            // Dropped, not refused: the caller should try its successor.
            return;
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
                    TransactionCall::AddOffsets(offsets) => {
                        ServiceMessage::encode(FORMAT, &add_here(&broker, offsets).await)
                    }
                    TransactionCall::Offsets(group, partitions) => {
                        let found = broker
                            .stable_offsets(FetchOffsets { group, partitions })
                            .await;
                        ServiceMessage::encode(FORMAT, &found.map_err(|error| error.to_string()))
                    }
                }
            };
            if let Ok(answer) = timeout(CALL_TIMEOUT, answering).await {
                reply.send(answer);
            }
        });
    }
}
