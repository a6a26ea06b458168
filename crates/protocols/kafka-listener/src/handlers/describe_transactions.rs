//! Describes transactional ids.

use std::collections::{BTreeMap, BTreeSet};

use kafka_wire::ErrorCode;
use kafka_wire::messages::add_partitions_to_txn::TxnTopic;
use kafka_wire::messages::describe_transactions::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, DescribedTransaction,
};
use model::access::Operation;
use transaction_service::Participant;

use super::KafkaHandler;
use super::list_transactions::state_name;
use crate::call::KafkaRequestContext;
use crate::{failure, numbers, rights};

impl KafkaHandler for DescribeTransactionsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DescribeTransactionsResponse {
        rights::allow_empty(call, &self.transactional_ids);
        let mut response = DescribeTransactionsResponse::default();
        for id in BTreeSet::from_iter(self.transactional_ids) {
            let described = describe(&id, call)
                .await
                .unwrap_or_else(|code| DescribedTransaction {
                    error_code: code.into(),
                    transactional_id: id,
                    ..DescribedTransaction::default()
                });
            response.transaction_states.push(described);
        }
        response
    }
}

async fn describe(id: &str, call: &KafkaRequestContext) -> Result<DescribedTransaction, ErrorCode> {
    let id = rights::transactional_id(call, Operation::Describe, id)?;
    let record = call.broker.describe_transaction(&id).await;
    let record = record.map_err(|error| failure::transaction(&error, true))?;
    let record = record.ok_or(ErrorCode::TransactionalIdNotFound)?;
    let mut by_topic = BTreeMap::<_, Vec<_>>::new();
    for participant in &*record.participants {
        if let Participant::Partition(of) = participant {
            by_topic
                .entry(of.topic)
                .or_default()
                .push(numbers::wire_partition(of.partition));
        }
    }
    let topics = by_topic.into_iter().filter_map(|(id, partitions)| {
        let name = call.broker.topic_of_id(id)?.to_string();
        rights::is_visible(call, &name).then_some(TxnTopic { name, partitions })
    });
    Ok(DescribedTransaction {
        error_code: ErrorCode::None.into(),
        transactional_id: id.to_string(),
        transaction_state: state_name(record.phase).to_owned(),
        transaction_timeout_ms: i32::try_from(record.timeout.as_millis()).unwrap_or(i32::MAX),
        transaction_start_time_ms: match record.is_open() {
            true => record.since.as_millis(),
            false => -1,
        },
        producer_id: numbers::wire_producer(record.producer.id),
        producer_epoch: record.producer.epoch,
        topics: topics.collect(),
    })
}
