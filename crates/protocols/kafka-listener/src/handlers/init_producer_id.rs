//! Issues ids to idempotent and transactional producers.

use std::time::Duration;

use kafka_wire::ErrorCode;
use kafka_wire::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use model::ProducerIdAndEpoch;
use model::access::Operation;
use transaction_service::{TransactionAction, coordinate};

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::{failure, numbers, rights};

/// First version with `ProducerFenced`.
const FENCED_SINCE: i16 = 4;

impl KafkaHandler for InitProducerIdRequest {
    fn patience(response: &Self::Response, call: &KafkaRequestContext) -> Option<Duration> {
        if response.error_code != i16::from(ErrorCode::CoordinatorLoadInProgress) {
            return None;
        }
        (call.broker).client_patience(&[call.broker.coordinator_candidates()])
    }

    async fn handle(self, call: &KafkaRequestContext) -> InitProducerIdResponse {
        let mut response = InitProducerIdResponse::default();
        match init(self, call).await {
            Ok(ProducerIdAndEpoch { id, epoch }) => {
                (response.producer_id, response.producer_epoch) =
                    (numbers::wire_producer(id), epoch)
            }
            Err(code) => response.error_code = code.into(),
        }
        response
    }
}

async fn init(
    request: InitProducerIdRequest,
    call: &KafkaRequestContext,
) -> Result<ProducerIdAndEpoch, ErrorCode> {
    if let Some(id) = &request.transactional_id {
        let id = rights::transactional_id(call, Operation::Write, id)?;
        let action = TransactionAction::Init {
            timeout_ms: numbers::non_negative(request.transaction_timeout_ms),
            current: numbers::producer(request.producer_id, request.producer_epoch).ok(),
        };
        let granted = coordinate(&call.broker, &id, action)
            .await
            .map(|grant| grant.producer);
        return granted.map_err(|error| failure::transaction(&error, call.version >= FENCED_SINCE));
    }
    if call.caller.check_idempotent_write().is_err() {
        return Err(ErrorCode::ClusterAuthorizationFailed);
    }
    // A request for a new epoch gets a new id instead, which is equivalent and needs no state.
    match call.broker.init_producer().await {
        Ok(id) => Ok(ProducerIdAndEpoch { id, epoch: 0 }),
        // This code makes clients retry here; on others, some look for a transaction coordinator.
        Err(_) => Err(ErrorCode::CoordinatorLoadInProgress),
    }
}
