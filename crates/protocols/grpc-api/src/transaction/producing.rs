//! The calls of a transactional producer.

use std::collections::BTreeSet;

use model::access::{Operation, Resource};
use model::{ProducerIdAndEpoch, TransactionOutcome, TransactionalId};
use rpc::{InvalidField, Reason, v1};
use transaction_service::{
    EndOrigin, Enlistment, Participant, PendingCommitError, TransactionAction, commit_offsets,
    coordinate, enable, partition_id, transaction_timeout,
};

use super::{TransactionRpcService, allowed_id};
use crate::access::GrpcCaller;
use crate::deadline::Deadline;
use crate::failure;
use crate::group::requests;

/// Kafka's default.
const TIMEOUT_MS_DEFAULT: u32 = 60_000;

impl TransactionRpcService {
    pub(super) async fn init(
        &self,
        caller: &GrpcCaller,
        request: v1::InitTransactionsRequest,
        deadline: Deadline,
    ) -> Result<v1::InitTransactionsResponse, v1::Error> {
        let id = allowed_id(caller, Operation::Write, &request.transactional_id).await?;
        let timeout_ms = match rpc::millis("timeout_ms", request.timeout_ms)?.is_zero() {
            true => TIMEOUT_MS_DEFAULT,
            false => request.timeout_ms.unsigned_abs(),
        };
        let current = request.current.as_ref().map(incarnation).transpose();
        let current = current.map_err(|error| error.within("current"))?;
        // An invalid request must not end the way back to older versions.
        transaction_timeout(timeout_ms).map_err(|error| failure::transaction(&error))?;
        enable(&self.broker, &id)
            .await
            .map_err(|error| rpc_errors::change(&error))?;
        if let Some(hop) = self.hop_for(caller, &id) {
            return hop
                .call(request, deadline, |mut api, request| async move {
                    api.init_transactions(request).await
                })
                .await;
        }
        let action = TransactionAction::Init {
            timeout_ms,
            current,
        };
        let producer = Some(self.act(&id, action).await?);
        Ok(v1::InitTransactionsResponse { producer })
    }

    pub(super) async fn enlist(
        &self,
        caller: &GrpcCaller,
        request: v1::AddPartitionsRequest,
        deadline: Deadline,
    ) -> Result<v1::AddPartitionsResponse, v1::Error> {
        let (id, producer) = owner(caller, request.producer.as_ref()).await?;
        let named = requests::topic_partitions("partitions", &request.partitions)?;
        for (topic, _) in &named {
            caller
                .check(Operation::Write, Resource::topic(topic.as_str()))
                .await?;
        }
        if let Some(hop) = self.hop_for(caller, &id) {
            return hop
                .call(request, deadline, |mut api, request| async move {
                    api.add_partitions(request).await
                })
                .await;
        }
        let mut participants = BTreeSet::new();
        for (topic, partition) in named {
            let find = || partition_id(&self.broker, &topic, partition);
            if find().is_none() {
                self.broker.refresh_metadata().await;
            }
            participants.insert(Participant::Partition(find().ok_or_else(|| {
                v1::Error::new(
                    Reason::UnknownPartition,
                    "it does not exist; create it first",
                )
                .in_partition(&topic, partition)
            })?));
        }
        self.act(&id, TransactionAction::Add(producer, participants))
            .await?;
        Ok(v1::AddPartitionsResponse {})
    }

    pub(super) async fn commit_offsets(
        &self,
        caller: &GrpcCaller,
        request: v1::AddOffsetsRequest,
        deadline: Deadline,
    ) -> Result<v1::AddOffsetsResponse, v1::Error> {
        let (id, producer) = owner(caller, request.producer.as_ref()).await?;
        let missing = || InvalidField::missing("commit", "a group and its offsets");
        let commit = requests::commit(request.commit.as_ref().ok_or_else(missing)?)?;
        crate::group::rights::allowed_group(caller, Operation::Read, commit.group.as_str()).await?;
        for ((topic, _), _) in &commit.offsets {
            caller
                .check(Operation::Read, Resource::topic(topic.as_str()))
                .await?;
        }
        if let Some(hop) = self.hop_to(caller, self.broker.coordinator_of(&commit.group)) {
            return hop
                .call(request, deadline, |mut api, request| async move {
                    api.add_offsets(request).await
                })
                .await;
        }
        let results =
            commit_offsets(&self.broker, &id, producer, Enlistment::Implicit, commit).await;
        let results = results.map_err(|error| match error {
            PendingCommitError::Transaction(error) => failure::transaction(&error),
            PendingCommitError::Group(error) => failure::group(&error),
        })?;
        match results.into_iter().find_map(Result::err) {
            Some(error) => Err(failure::commit(&error)),
            None => Ok(v1::AddOffsetsResponse {}),
        }
    }

    pub(super) async fn end(
        &self,
        caller: &GrpcCaller,
        request: v1::EndTransactionRequest,
        deadline: Deadline,
    ) -> Result<v1::EndTransactionResponse, v1::Error> {
        let (id, producer) = owner(caller, request.producer.as_ref()).await?;
        let outcome = match request.commit {
            Some(true) => TransactionOutcome::Commit,
            Some(false) => TransactionOutcome::Abort,
            None => return Err(InvalidField::missing("commit", "true, or false to abort").into()),
        };
        if let Some(hop) = self.hop_for(caller, &id) {
            return hop
                .call(request, deadline, |mut api, request| async move {
                    api.end_transaction(request).await
                })
                .await;
        }
        let action = TransactionAction::End(producer, outcome, EndOrigin::Epoch);
        let producer = Some(self.act(&id, action).await?);
        Ok(v1::EndTransactionResponse { producer })
    }

    async fn act(
        &self,
        id: &TransactionalId,
        action: TransactionAction,
    ) -> Result<v1::TransactionalProducer, v1::Error> {
        let granted = coordinate(&self.broker, id, action).await;
        let producer = granted
            .map_err(|error| failure::transaction(&error))?
            .producer;
        Ok(v1::TransactionalProducer {
            transactional_id: id.to_string(),
            producer_id: rpc::wire_producer(producer.id),
            epoch: producer.epoch.into(),
        })
    }
}

/// Validates a request's producer, and checks Write on its id.
async fn owner(
    caller: &GrpcCaller,
    producer: Option<&v1::TransactionalProducer>,
) -> Result<(TransactionalId, ProducerIdAndEpoch), v1::Error> {
    let expected = "the one from InitTransactions or the last EndTransaction";
    let producer = producer.ok_or_else(|| InvalidField::missing("producer", expected))?;
    let id = allowed_id(caller, Operation::Write, &producer.transactional_id).await?;
    Ok((
        id,
        incarnation(producer).map_err(|error| error.within("producer"))?,
    ))
}

fn incarnation(producer: &v1::TransactionalProducer) -> Result<ProducerIdAndEpoch, InvalidField> {
    let stamp = rpc::producer_stamp(&v1::ProducerSequence {
        producer_id: producer.producer_id,
        epoch: producer.epoch,
        base_sequence: 0,
    })?;
    Ok(ProducerIdAndEpoch {
        id: stamp.id,
        epoch: stamp.epoch,
    })
}
