//! What a batch is answered: its position, topic and partition as they were asked for, and the outcome.

use broker::{At, ProduceError, ProduceResult, Produced};
use rpc::{Reason, v1, wire_offset};
use tonic::Status;

use crate::failure;
use crate::forward::{Hints, Target};

/// What stands in a session's slots.
pub(super) enum Answer {
    /// The broker's outcome completes it.
    Asked(v1::ProduceResult),
    /// By another broker, or refused before the broker saw it.
    Given(v1::ProduceResult),
    /// The stream ends here, for this reason.
    Broken(Status),
}

impl Answer {
    /// The message for the client; `Err` ends the stream.
    pub(super) fn result(
        slot: ProduceResult<Self>,
        hints: &Hints,
    ) -> Result<v1::ProduceResult, Status> {
        match (slot.tag, slot.outcome) {
            (Self::Asked(asked), Some(Ok(produced))) => Ok(acknowledged(asked, &produced)),
            (Self::Asked(asked), Some(Err(error))) => Ok(refused(asked, &error, hints)),
            (Self::Asked(asked), None) => Ok(outcome_unknown(asked)),
            (Self::Given(result), _) => Ok(result),
            (Self::Broken(status), _) => Err(status),
        }
    }
}

/// The answer to the batch at this position of the request or the stream, counted from 0, without an outcome.
pub(super) fn asked(position: usize, batch: &v1::ProduceBatch) -> v1::ProduceResult {
    let topic = batch.topic.chars();
    v1::ProduceResult {
        batch: i64::try_from(position).unwrap_or(i64::MAX),
        // What is no topic's name is not repeated at any length.
        topic: topic.take(model::name::TOPIC_NAME_BYTES_MAX).collect(),
        partition: batch.partition.unwrap_or_default(),
        ..v1::ProduceResult::default()
    }
}

fn acknowledged(asked: v1::ProduceResult, produced: &Produced) -> v1::ProduceResult {
    v1::ProduceResult {
        base_offset: wire_offset(produced.base_offset),
        records: i32::try_from(produced.records).unwrap_or(i32::MAX),
        durability: v1::Durability::from(produced.durability).into(),
        duplicate: produced.duplicate,
        ..asked
    }
}

fn refused(asked: v1::ProduceResult, error: &At<ProduceError>, hints: &Hints) -> v1::ProduceResult {
    failed(asked, hints.complete(failure::produce(error)))
}

/// The answer where there is an error.
pub(super) fn failed(asked: v1::ProduceResult, error: v1::Error) -> v1::ProduceResult {
    v1::ProduceResult {
        error: Some(error),
        ..asked
    }
}

/// The answer as the leader gives it.
pub(super) fn passed_on(
    asked: v1::ProduceResult,
    said: v1::ProduceResult,
    leader: &Target,
    hints: &Hints,
) -> v1::ProduceResult {
    v1::ProduceResult {
        batch: asked.batch,
        topic: asked.topic,
        partition: asked.partition,
        error: said.error.map(|error| hints.complete(error)),
        leader: leader.told(),
        ..said
    }
}

/// The answer where nobody knows.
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
