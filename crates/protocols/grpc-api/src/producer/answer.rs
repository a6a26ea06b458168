//! Builds produce results: the batch's requested position, topic and partition, plus the outcome.

use broker::{At, CommittedBatch, ProduceBatchError, ProduceResult};
use rpc::{Reason, v1, wire_offset};
use tonic::Status;

use crate::failure;
use crate::forward::{ForwardTarget, LeaderHints};

/// The tag of a session's result slot.
pub(super) enum ProduceSlotTag {
    /// The broker's outcome completes it.
    Pending(v1::ProduceResult),
    /// A final result, from the leader or from local validation.
    Final(v1::ProduceResult),
    /// The stream ends here, for this reason.
    Broken(Status),
}

impl ProduceSlotTag {
    /// The message for the client; `Err` ends the stream.
    pub(super) fn result(
        slot: ProduceResult<Self>,
        hints: &LeaderHints,
    ) -> Result<v1::ProduceResult, Status> {
        match (slot.tag, slot.outcome) {
            (Self::Pending(asked), Some(Ok(produced))) => Ok(acknowledged(asked, &produced)),
            (Self::Pending(asked), Some(Err(error))) => Ok(refused(asked, &error, hints)),
            (Self::Pending(asked), None) => Ok(outcome_unknown(asked)),
            (Self::Final(result), _) => Ok(result),
            (Self::Broken(status), _) => Err(status),
        }
    }
}

/// A result without an outcome for the batch at this zero-based position in the request or stream.
pub(super) fn blank_result(position: usize, batch: &v1::ProduceBatch) -> v1::ProduceResult {
    let topic = batch.topic.chars();
    v1::ProduceResult {
        batch: i64::try_from(position).unwrap_or(i64::MAX),
        // Truncate: an invalid name may be arbitrarily long.
        topic: topic.take(model::name::TOPIC_NAME_BYTES_MAX).collect(),
        partition: batch.partition.unwrap_or_default(),
        ..v1::ProduceResult::default()
    }
}

fn acknowledged(asked: v1::ProduceResult, produced: &CommittedBatch) -> v1::ProduceResult {
    v1::ProduceResult {
        base_offset: wire_offset(produced.base_offset),
        records: i32::try_from(produced.records).unwrap_or(i32::MAX),
        durability: v1::Durability::from(produced.durability).into(),
        duplicate: produced.duplicate,
        ..asked
    }
}

fn refused(
    asked: v1::ProduceResult,
    error: &At<ProduceBatchError>,
    hints: &LeaderHints,
) -> v1::ProduceResult {
    failed(asked, hints.complete(failure::produce(error)))
}

pub(super) fn failed(asked: v1::ProduceResult, error: v1::Error) -> v1::ProduceResult {
    v1::ProduceResult {
        error: Some(error),
        ..asked
    }
}

/// The result of a forwarded batch.
pub(super) fn forwarded_result(
    asked: v1::ProduceResult,
    said: v1::ProduceResult,
    leader: &ForwardTarget,
    hints: &LeaderHints,
) -> v1::ProduceResult {
    v1::ProduceResult {
        batch: asked.batch,
        topic: asked.topic,
        partition: asked.partition,
        error: said.error.map(|error| hints.complete(error)),
        leader: leader.to_leader(),
        ..said
    }
}

pub(super) fn outcome_unknown(asked: v1::ProduceResult) -> v1::ProduceResult {
    let message = format!(
        "whether the batch for topic `{}` was written was not known when the call had to be answered; a producer with \
         sequence numbers may safely send it again",
        asked.topic
    );
    let error = v1::Error::new(Reason::OutcomeUnknown, message)
        .with("topic", &asked.topic)
        .with("partition", asked.partition);
    failed(asked, error)
}
