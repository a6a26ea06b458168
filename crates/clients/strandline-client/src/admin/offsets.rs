//! Looks up the earliest offset, the end offset, or an offset by timestamp.

use model::{Offset, Timestamp};
use rpc::v1;
use rpc::v1::offset_query::Position;
use thiserror::Error;

use super::Admin;
use crate::call_error::CallError;
use crate::refusal::Refusal;
use crate::topic_partition::TopicPartition;
use crate::unary::Consumers;
use crate::wire;

/// The offset to look up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetPosition {
    /// The first available offset.
    Earliest,
    /// End offset of the readable records (exclusive).
    Latest,
    /// The first record with this timestamp or a later one.
    AtTime(Timestamp),
}

/// Why an offset lookup failed.
#[derive(Clone, Debug, Error)]
pub enum OffsetsError {
    /// The whole call failed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The broker refused one partition.
    #[error("{partition}: {refusal}")]
    Partition {
        /// The partition.
        partition: TopicPartition,
        /// The broker's error.
        refusal: Refusal,
    },
}

impl OffsetsError {
    /// Whether the error is transient, so that a retry may succeed.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Call(error) => error.is_transient(),
            Self::Partition { refusal, .. } => refusal.is_transient(),
        }
    }
}

impl Admin {
    /// Returns one offset per partition, in request order; `None` if no record is at or after the timestamp.
    ///
    /// # Errors
    /// The call's error or the first refused partition. Some errors, such as a missing leader, are transient: see
    /// [`OffsetsError::is_transient`].
    pub async fn list_offsets(
        &self,
        partitions: &[TopicPartition],
        position: OffsetPosition,
    ) -> Result<Vec<Option<Offset>>, OffsetsError> {
        let found = self.find_offsets(partitions, position).await?;
        found.into_iter().collect()
    }

    /// Like `list_offsets`, with a separate result per partition.
    pub(crate) async fn find_offsets(
        &self,
        partitions: &[TopicPartition],
        position: OffsetPosition,
    ) -> Result<Vec<Result<Option<Offset>, OffsetsError>>, CallError> {
        let position = match position {
            OffsetPosition::Earliest => Position::Earliest(v1::Earliest {}),
            OffsetPosition::Latest => Position::Latest(v1::Latest {}),
            OffsetPosition::AtTime(time) => Position::TimestampMs(time.as_millis()),
        };
        let queries = partitions.iter().map(|of| v1::OffsetQuery {
            topic: of.topic.as_str().to_owned(),
            partition: rpc::wire_partition(of.partition),
            position: Some(position),
        });
        let request = v1::ListOffsetsRequest {
            queries: queries.collect(),
            isolation: self.client.isolation.into(),
        };
        let answer = self.idempotent(request, Consumers::list_offsets).await?;
        let results = self.checked(wire::each(partitions.len(), answer.results))?;
        let read = |(result, partition): (v1::OffsetResult, &TopicPartition)| match result.error {
            Some(error) => Err(OffsetsError::Partition {
                partition: partition.clone(),
                refusal: Refusal::from(error),
            }),
            None => result
                .offset
                .map(|offset| wire::offset("offset", offset))
                .transpose()
                .map_err(|problem| self.client.malformed(problem).into()),
        };
        let results = results.into_iter().zip(partitions);
        let results: Vec<_> = results.map(read).collect();
        let is_for_another = |result: &Result<_, _>| matches!(result, Err(OffsetsError::Partition { refusal, .. }) if refusal.should_fail_over());
        if results.iter().any(is_for_another) {
            // The broker may be cut off from the others.
            self.client
                .discover_and_fail_over(&self.client.address(), true)
                .await;
        }
        Ok(results)
    }
}
