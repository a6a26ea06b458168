//! Lists the transactional ids that this broker coordinates.

use std::collections::BTreeSet;
use std::time::Duration;

use broker::NamePattern;
use kafka_wire::ErrorCode;
use kafka_wire::messages::list_transactions::{
    ListTransactionsRequest, ListTransactionsResponse, ListedTransaction,
};
use model::TransactionOutcome::{Abort, Commit};
use model::access::{Operation, Resource, ResourceType};
use transaction_service::TransactionPhase;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::numbers;

/// Kafka's states. The last two do not occur here.
const STATES: [&str; 8] = [
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "Dead",
    "PrepareEpochFence",
];

impl KafkaHandler for ListTransactionsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> ListTransactionsResponse {
        let states = BTreeSet::from_iter(self.state_filters);
        let producers = BTreeSet::from_iter(self.producer_id_filters);
        let mut response = ListTransactionsResponse {
            unknown_state_filters: states
                .iter()
                .filter(|it| !STATES.contains(&it.as_str()))
                .cloned()
                .collect(),
            ..ListTransactionsResponse::default()
        };
        if !call
            .caller
            .may_on_any(Operation::Describe, ResourceType::TransactionalId)
        {
            return response;
        }
        let pattern = self.transactional_id_pattern.filter(|it| !it.is_empty());
        let Ok(pattern) = pattern.as_deref().map(for_whole_ids).transpose() else {
            response.error_code = ErrorCode::InvalidRegularExpression.into();
            return response;
        };
        let Ok(all) = call.broker.list_transactions().await else {
            response.error_code = ErrorCode::CoordinatorLoadInProgress.into();
            return response;
        };
        let age_min = u64::try_from(self.duration_filter)
            .ok()
            .map(Duration::from_millis);
        let begun_before = age_min.map(|age| call.broker.clock().now().minus(age));
        for (id, record) in all {
            let (state, producer_id) = (
                state_name(record.phase),
                numbers::wire_producer(record.producer.id),
            );
            if (states.is_empty() || states.contains(state))
                && (producers.is_empty() || producers.contains(&producer_id))
                && begun_before.is_none_or(|time| record.is_open() && record.since < time)
                && pattern.as_ref().is_none_or(|it| it.matches(id.as_str()))
                && call
                    .caller
                    .may(Operation::Describe, Resource::transactional_id(id.as_str()))
            {
                response.transaction_states.push(ListedTransaction {
                    transactional_id: id.to_string(),
                    producer_id,
                    transaction_state: state.to_owned(),
                });
            }
        }
        response
    }
}

/// Kafka matches a pattern against the whole id (KIP-1152).
fn for_whole_ids(pattern: &str) -> Result<NamePattern, String> {
    // The parentheses below would complete a pattern such as `a)(b`.
    NamePattern::new(pattern)?;
    NamePattern::new(&format!("^(?:{pattern})$"))
}

pub(super) const fn state_name(phase: TransactionPhase) -> &'static str {
    match phase {
        TransactionPhase::Empty => "Empty",
        TransactionPhase::Ongoing => "Ongoing",
        TransactionPhase::Ending(Commit, _) => "PrepareCommit",
        TransactionPhase::Ending(Abort, _) => "PrepareAbort",
        TransactionPhase::Ended(Commit) => "CompleteCommit",
        TransactionPhase::Ended(Abort) => "CompleteAbort",
    }
}
