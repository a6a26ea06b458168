//! Transactions as one partition sees them, for operators.

use std::sync::Arc;

use boxed::boxed;
use broker::{Broker, LocalPartition, PartitionError, ProduceBatchError};
use model::batch::TransactionMarker;
use model::{PartitionIndex, ProducerIdAndEpoch, Timestamp, TopicName, TransactionOutcome};
use replication::ProducerOverview;
use replication::process::blocking;

use crate::PartitionId;

/// `None` if there is no such partition that clients may write to.
pub fn partition_id(
    broker: &Broker,
    topic: &TopicName,
    partition: PartitionIndex,
) -> Option<PartitionId> {
    broker.state(|state| {
        let known = state.topic_named(topic)?;
        known.partition(partition)?;
        let topic = known.id();
        (!state.is_internal(topic)).then_some(PartitionId { topic, partition })
    })
}

/// The producers of a partition that this broker leads. Each comes with the time of its last batch, if that can be read.
#[boxed]
pub async fn describe_producers(
    broker: &Broker,
    topic: &TopicName,
    partition: PartitionIndex,
) -> Result<Vec<(ProducerOverview, Option<Timestamp>)>, PartitionError> {
    let led = confirmed(broker, topic, partition).await?;
    let described = blocking(move || {
        let time_at = |offset| Some(led.group.header_at(offset)?.max_timestamp());
        led.group
            .producers()
            .into_iter()
            .map(|it| (it, time_at(it.last_offset)))
            .collect()
    });
    described.await.map_err(|_| PartitionError::ShuttingDown)
}

/// Aborts a transaction in one partition, without its coordinator: the last resort for one that no coordinator knows.
/// Returns false if the producer has one open under another epoch.
#[boxed]
pub async fn abort_in_partition(
    broker: &Broker,
    topic: &TopicName,
    partition: PartitionIndex,
    producer: ProducerIdAndEpoch,
) -> Result<bool, ProduceBatchError> {
    let led = confirmed(broker, topic, partition).await?;
    let open = led
        .group
        .producer(producer.id)
        .filter(|it| it.open_from.is_some());
    if open.is_none_or(|open| open.producer != producer) {
        return Ok(open.is_none());
    }
    let marker = TransactionMarker {
        producer,
        outcome: TransactionOutcome::Abort,
        number: None,
        first_offset: None,
    };
    let written = led.group.write_marker(marker).await;
    tracing::warn!(%topic, %partition, producer = %producer.id, outcome = ?written, "an operator aborts a transaction in one partition");
    written
        .map(|()| true)
        .map_err(|error| led.not_proposed(error))
}

async fn confirmed(
    broker: &Broker,
    topic: &TopicName,
    partition: PartitionIndex,
) -> Result<Arc<LocalPartition>, PartitionError> {
    let led = broker.locate(topic, partition).await?.partition;
    led.latest().await?;
    Ok(led)
}
