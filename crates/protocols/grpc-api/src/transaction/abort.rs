//! An operator's ways to end a transaction.

use std::time::Duration;

use broker::At;
use model::access::{Operation, Resource};
use model::{PartitionIndex, TopicName, TransactionNumber};
use rpc::{InvalidField, Reason, v1};
use transaction_service::{
    TransactionAction, TransactionError, abort_in_partition, coordinate, hanging_among,
};

use super::describe::unknown_id;
use super::{TransactionRpcService, allowed_id};
use crate::access::GrpcCaller;
use crate::deadline::Deadline;
use crate::failure;

/// How long the coordinators may take to confirm that a transaction hangs.
const CONFIRM_WAIT_MAX: Duration = Duration::from_secs(3);

impl TransactionRpcService {
    pub(super) async fn abort(
        &self,
        caller: &GrpcCaller,
        request: v1::AbortTransactionRequest,
        deadline: Deadline,
    ) -> Result<v1::AbortTransactionResponse, v1::Error> {
        let id = allowed_id(caller, Operation::Write, &request.transactional_id).await?;
        let number = request.number.map(|number| {
            u64::try_from(number).map_err(|_| InvalidField::new("number", number, "0 or more"))
        });
        let action = TransactionAction::Abort(number.transpose()?.map(TransactionNumber));
        let resource = Resource::transactional_id(id.as_str());
        let change = caller.begin_change(format!("aborted the transaction of {resource}"));
        if let Some(hop) = self.hop_for(caller, &id) {
            let forwarded = hop.call(request, deadline, |mut api, request| async move {
                api.abort_transaction(request).await
            });
            return change.finish_with(forwarded.await);
        }
        change.finish_with(match coordinate(&self.broker, &id, action).await {
            Ok(_) => Ok(v1::AbortTransactionResponse {}),
            Err(TransactionError::UnknownProducer(_)) => Err(unknown_id(&id)),
            Err(error @ TransactionError::NotOngoing(_)) => Err(v1::Error {
                message: format!("the transaction of `{id}` is not ongoing: it has not begun, or its outcome is decided already"),
                ..failure::transaction(&error)
            }),
            Err(error) => Err(failure::transaction(&error)),
        })
    }

    pub(super) async fn abort_hanging(
        &self,
        caller: &GrpcCaller,
        request: v1::AbortHangingTransactionRequest,
        deadline: Deadline,
    ) -> Result<v1::AbortHangingTransactionResponse, v1::Error> {
        let topic = TopicName::new(&request.topic)?;
        let (partition, producer) = (
            rpc::partition("partition", request.partition)?,
            request.producer_id,
        );
        let change = caller.begin_change(format!(
            "aborted the transaction of producer {producer} in partition {partition} of topic `{topic}`"
        ));
        if let Some(hop) = self.hop_to(caller, self.broker.leader_of(&topic, partition)) {
            let forwarded = hop.call(request, deadline, |mut api, request| async move {
                api.abort_hanging_transaction(request).await
            });
            return change.finish_with(forwarded.await);
        }
        change.finish_with(self.abort_hanging_here(&topic, partition, producer).await)?;
        Ok(v1::AbortHangingTransactionResponse {})
    }

    /// Refuses a transaction that has a coordinator: it could commit in its other partitions.
    async fn abort_hanging_here(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        producer: i64,
    ) -> Result<(), v1::Error> {
        let not_led = |error| failure::partition(&At::new(topic, partition, error));
        let found = self
            .broker
            .locate(topic, partition)
            .await
            .map_err(not_led)?;
        found.partition.latest().await.map_err(not_led)?;
        let Some(hanging) = hanging_among(&self.broker, vec![found], CONFIRM_WAIT_MAX).await else {
            let message =
                "not every coordinator has confirmed that the transaction hangs; try again";
            return Err(v1::Error::new(Reason::NotCoordinator, message));
        };
        let meant = hanging
            .iter()
            .find(|it| rpc::wire_producer(it.producer.id) == producer);
        if let Some(meant) = meant {
            let aborted = abort_in_partition(&self.broker, topic, partition, meant.producer).await;
            if aborted.map_err(|error| failure::produce(&At::new(topic, partition, error)))? {
                return Ok(());
            }
        }
        let message = format!(
            "producer {producer} has no hanging transaction there; abort one that `strand transaction list` shows by its id"
        );
        Err(v1::Error::new(Reason::InvalidTransactionState, message).in_partition(topic, partition))
    }
}
