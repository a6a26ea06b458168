//! AddPartitionsToTxn, AddOffsetsToTxn and EndTxn, which share what a connection knows of its transaction.

use std::collections::BTreeSet;

use broker::{Broker, NextTransactions};
use kafka_wire::ErrorCode;
use kafka_wire::messages::add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use kafka_wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, TxnPartitionResult, TxnTopicResult,
};
use kafka_wire::messages::end_txn::{EndTxnRequest, EndTxnResponse};
use model::access::Operation;
use model::{ProducerIdAndEpoch, TransactionNumber, TransactionOutcome, TransactionalId};
use transaction_service::{
    EndOrigin, Participant, TicketSession, TransactionAction, TransactionError, coordinate,
    partition_id,
};

use super::encode;
use crate::call::KafkaRequestContext;
use crate::closed::KafkaCloseReason;
use crate::reply::KafkaReply;
use crate::{failure, numbers, rights};

/// First version of all three with `ProducerFenced`.
const FENCED_SINCE: i16 = 2;

/// First version of EndTxn that raises the epoch.
const RAISES_EPOCH_SINCE: i16 = 5;

type TransactionOwner = (TransactionalId, ProducerIdAndEpoch);

pub(crate) struct ConnectionTransactions {
    pub(super) tickets: TicketSession,
    /// See [`EndOrigin::Connection`].
    since: NextTransactions,
    added: Option<TransactionNumber>,
}

impl ConnectionTransactions {
    pub(crate) fn new(broker: &Broker) -> Self {
        Self {
            tickets: TicketSession::default(),
            since: broker.next_transactions(),
            added: None,
        }
    }

    /// Adds all partitions or none.
    pub(super) async fn add_partitions(
        &mut self,
        request: AddPartitionsToTxnRequest,
        call: &KafkaRequestContext,
    ) -> Result<KafkaReply, KafkaCloseReason> {
        let owner = owner(
            call,
            &request.transactional_id,
            request.producer_id,
            request.producer_epoch,
        );
        let mut checked = Vec::new();
        for topic in &request.topics {
            let name = owner
                .clone()
                .and_then(|_| Ok(rights::topic(call, Operation::Write, &topic.name)?));
            checked.extend(topic.partitions.iter().map(|index| {
                let name = name.clone()?;
                let found =
                    numbers::partition(*index).and_then(|it| partition_id(&call.broker, &name, it));
                found
                    .map(Participant::Partition)
                    .ok_or(ErrorCode::UnknownTopicOrPartition)
            }));
        }
        let added = match (owner, checked.iter().cloned().collect()) {
            (Ok(owner), Ok(participants)) => self.add(owner, participants, call).await,
            _ => Err(ErrorCode::OperationNotAttempted),
        };
        let mut codes = checked.into_iter().map(|one| wire_code(one.and(added)));
        let topics = request.topics.into_iter().map(|topic| TxnTopicResult {
            name: topic.name,
            partitions: (topic.partitions.into_iter().zip(&mut codes))
                .map(|(partition_index, error_code)| TxnPartitionResult {
                    partition_index,
                    error_code,
                })
                .collect(),
        });
        let response = AddPartitionsToTxnResponse {
            throttle_time_ms: 0,
            topics: topics.collect(),
        };
        encode::<AddPartitionsToTxnRequest>(response, call)
    }

    pub(super) async fn add_offsets(
        &mut self,
        request: AddOffsetsToTxnRequest,
        call: &KafkaRequestContext,
    ) -> Result<KafkaReply, KafkaCloseReason> {
        let adding = async {
            let owner = owner(
                call,
                &request.transactional_id,
                request.producer_id,
                request.producer_epoch,
            )?;
            let group = rights::group(call, Operation::Read, &request.group_id)?;
            self.add(owner, [Participant::Group(group)].into(), call)
                .await
        };
        let response = AddOffsetsToTxnResponse {
            throttle_time_ms: 0,
            error_code: wire_code(adding.await),
        };
        encode::<AddOffsetsToTxnRequest>(response, call)
    }

    pub(super) async fn end(
        &self,
        request: EndTxnRequest,
        call: &KafkaRequestContext,
    ) -> Result<KafkaReply, KafkaCloseReason> {
        let origin = |id: &TransactionalId| match call.version >= RAISES_EPOCH_SINCE {
            true => EndOrigin::Epoch,
            false => EndOrigin::Connection {
                since: self.since.of(id),
                added: self.added,
            },
        };
        let outcome = match request.committed {
            true => TransactionOutcome::Commit,
            false => TransactionOutcome::Abort,
        };
        let ended = match owner(
            call,
            &request.transactional_id,
            request.producer_id,
            request.producer_epoch,
        ) {
            Ok((id, producer)) => {
                let action = TransactionAction::End(producer, outcome, origin(&id));
                match coordinate(&call.broker, &id, action).await {
                    Err(error @ TransactionError::StaleConnection(_)) => {
                        return Err(KafkaCloseReason::StaleEnd(error));
                    }
                    ended => ended.map_err(|error| {
                        failure::transaction(&error, call.version >= FENCED_SINCE)
                    }),
                }
            }
            Err(code) => Err(code),
        };
        let response = EndTxnResponse {
            throttle_time_ms: 0,
            error_code: wire_code(ended.map(drop)),
            producer_id: ended.map_or(-1, |it| numbers::wire_producer(it.producer.id)),
            producer_epoch: ended.map_or(-1, |it| it.producer.epoch),
        };
        encode::<EndTxnRequest>(response, call)
    }

    async fn add(
        &mut self,
        (id, producer): TransactionOwner,
        participants: BTreeSet<Participant>,
        call: &KafkaRequestContext,
    ) -> Result<(), ErrorCode> {
        let added = coordinate(
            &call.broker,
            &id,
            TransactionAction::Add(producer, participants),
        )
        .await;
        let grant =
            added.map_err(|error| failure::transaction(&error, call.version >= FENCED_SINCE))?;
        self.added = Some(grant.number);
        Ok(())
    }
}

/// Parses a request's transactional id and producer, and checks Write on the id.
pub(super) fn owner(
    call: &KafkaRequestContext,
    id: &str,
    producer: i64,
    epoch: i16,
) -> Result<TransactionOwner, ErrorCode> {
    Ok((
        rights::transactional_id(call, Operation::Write, id)?,
        numbers::producer(producer, epoch)?,
    ))
}

pub(super) fn wire_code(result: Result<(), ErrorCode>) -> i16 {
    result.err().unwrap_or(ErrorCode::None).into()
}
