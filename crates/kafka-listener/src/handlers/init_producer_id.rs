//! Issues ids to idempotent producers.

use std::time::Duration;

use kafka_wire::ErrorCode;
use kafka_wire::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use model::access::{Operation, Resource};

use super::KafkaHandler;
use crate::call::KafkaRequestContext;

impl KafkaHandler for InitProducerIdRequest {
    fn patience(response: &Self::Response, call: &KafkaRequestContext) -> Option<Duration> {
        if response.error_code != i16::from(ErrorCode::CoordinatorLoadInProgress) {
            return None;
        }
        (call.broker).client_patience(&[call.broker.coordinator_candidates()])
    }

    async fn handle(self, call: &KafkaRequestContext) -> InitProducerIdResponse {
        let refused = |code: ErrorCode| InitProducerIdResponse {
            error_code: code.into(),
            ..InitProducerIdResponse::default()
        };
        if let Some(id) = &self.transactional_id {
            // The check only audits: without transactions, the code is the same either way. FindCoordinator normally
            // rejects transactional producers first.
            let _ = call
                .caller
                .check(Operation::Write, Resource::transactional_id(id));
            return refused(ErrorCode::TransactionalIdAuthorizationFailed);
        }
        if call.caller.check_idempotent_write().is_err() {
            return refused(ErrorCode::ClusterAuthorizationFailed);
        }
        // A request for a new epoch gets a new id instead, which is equivalent and needs no state.
        match call.broker.init_producer().await {
            Ok(id) => InitProducerIdResponse {
                // Ids never exceed Kafka's signed field.
                producer_id: i64::try_from(id.get()).unwrap_or(i64::MAX),
                ..InitProducerIdResponse::default()
            },
            // This code makes clients retry here; on others, some look for a transaction coordinator.
            Err(_) => refused(ErrorCode::CoordinatorLoadInProgress),
        }
    }
}
