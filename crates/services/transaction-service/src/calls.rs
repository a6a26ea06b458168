//! The calls between brokers. A head is `u8 16`, then the call or its reply in postcard, by position.

use std::time::Duration;

use broker::{Broker, FetchOffsets, NamedPartition, StartingBroker};
use groups::StableOffsets;
use model::{BrokerId, GroupName, TransactionalId};
use replication::{PeerCall, ServiceCallError, ServiceReply, peer_calls};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::markers::{MarkerResult, TransactionDecision, write_here};
use crate::offsets::{TransactionOffsets, add_here};
use crate::{Participant, TransactionAction, TransactionError, TransactionGrant, coordinate};

const FORMAT: u8 = 16;

/// After this long another broker may lead.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(3);

peer_calls! {
    format = FORMAT;
    enum TransactionCall {
        Act(ActOnTransaction) -> Result<TransactionGrant, TransactionError>,
        Mark(WriteMarkers) -> Vec<MarkerResult>,
        Offsets(ReadStableOffsets) -> Result<StableOffsets, String>,
        AddOffsets(TransactionOffsets) -> Result<(), CallFailure>,
    }
}

/// Asks the id's coordinator to [`coordinate`] an action.
#[derive(Serialize, Deserialize)]
pub(crate) struct ActOnTransaction {
    pub(crate) id: TransactionalId,
    pub(crate) action: TransactionAction,
}

/// Asks the participants' leader to write their markers. The reply has one result for each, in the same order.
#[derive(Serialize, Deserialize)]
pub(crate) struct WriteMarkers {
    pub(crate) decision: TransactionDecision,
    pub(crate) participants: Vec<Participant>,
}

/// Asks the group's coordinator for [`Broker::stable_offsets`].
#[derive(Serialize, Deserialize)]
pub(crate) struct ReadStableOffsets {
    pub(crate) group: GroupName,
    pub(crate) partitions: Option<Vec<NamedPartition>>,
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
pub(crate) async fn call<C: PeerCall>(
    broker: &Broker,
    to: Option<BrokerId>,
    call: C,
) -> Result<C::Reply, CallFailure> {
    let to = broker
        .state(|state| Some(state.broker(to?)?.replica))
        .ok_or_else(|| CallFailure::transient("no leader is known".to_owned()))?;
    let reply = broker
        .replication()
        .call_peer(to, call, CALL_TIMEOUT)
        .await?;
    // A broker whose only service is the queues replies in their format.
    reply.ok_or_else(|| CallFailure {
        reason: format!("malformed response from replica {to}"),
        is_transient: false,
    })
}

pub(crate) fn register(starting: &mut StartingBroker) {
    starting.answer_peer_calls(FORMAT..=31, |broker, call, _, reply| async move {
        // The timeout drops `reply`, which reports an unknown outcome.
        let _ = timeout(CALL_TIMEOUT, answer(&broker, call, reply)).await;
    });
}

async fn answer(broker: &Broker, call: TransactionCall, reply: ServiceReply) {
    match call {
        TransactionCall::Act(call) => {
            let reply = reply.to(&call);
            reply.send(coordinate(broker, &call.id, call.action).await);
        }
        TransactionCall::Mark(call) => {
            let reply = reply.to(&call);
            reply.send(write_here(broker, call.decision, call.participants).await);
        }
        TransactionCall::Offsets(call) => {
            let reply = reply.to(&call);
            let ReadStableOffsets { group, partitions } = call;
            let found = broker.stable_offsets(FetchOffsets { group, partitions });
            reply.send(found.await.map_err(|error| error.to_string()));
        }
        TransactionCall::AddOffsets(call) => reply.to(&call).send(add_here(broker, call).await),
    }
}
