//! Finds the earliest offset, the latest, or the first at a timestamp.

mod by_time;
mod known_gaps;
mod record_from;

use std::sync::Arc;

use boxed::boxed;
use futures_util::future::join_all;
use model::{Isolation, Offset, PartitionIndex, Term, Timestamp, TopicName};

pub(crate) use known_gaps::KnownGaps;
pub use record_from::GapEnd;

use crate::partitions::LocalPartition;
use crate::{At, Broker, ListOffsetsError};

/// A request for one offset of a partition.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetQuery {
    pub topic: TopicName,
    pub partition: PartitionIndex,
    pub at: OffsetAt,
    pub isolation: Isolation,
}

/// The offset to find. A quorum confirms the leadership first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetAt {
    /// The log start.
    Earliest,
    /// The high watermark, or for a reader of committed records the last stable offset.
    Latest,
    /// The first record with this timestamp or a later one.
    Timestamp(Timestamp),
    /// The first record that has the largest timestamp.
    LargestTimestamp,
    /// The first record with this offset or a later one. The result has the base timestamp of that record's batch.
    RecordFrom(Offset),
}

/// An offset that was found.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FoundOffset {
    pub offset: Offset,
    /// The record's timestamp, or its batch's for `OffsetAt::RecordFrom`. `None` for the earliest and latest offsets.
    pub timestamp: Option<Timestamp>,
    /// The leader epoch of that record, or of the next one; `None` if no longer known.
    pub leader_epoch: Option<Term>,
}

impl Broker {
    /// Finds offsets, with one result per query in request order. A result is `Ok(None)` if no record matches.
    #[boxed]
    pub async fn list_offsets(
        &self,
        queries: Vec<OffsetQuery>,
    ) -> Vec<Result<Option<FoundOffset>, At<ListOffsetsError>>> {
        let found = join_all(queries.iter().map(|query| self.list_offset(query))).await;
        let answers = found.into_iter().zip(&queries).map(|(found, query)| {
            found.map_err(|error| At::new(&query.topic, query.partition, error))
        });
        answers.collect()
    }

    async fn list_offset(
        &self,
        query: &OffsetQuery,
    ) -> Result<Option<FoundOffset>, ListOffsetsError> {
        let partition = self.locate(&query.topic, query.partition).await?.partition;
        let found = self
            .find_offset(partition.clone(), query.at, query.isolation)
            .await?;
        Ok(found.map(|found| FoundOffset {
            leader_epoch: partition.group.log().term_of(found.offset),
            ..found
        }))
    }

    /// Finds an offset in a partition that the caller has looked up. The result has no leader epoch.
    pub(crate) async fn find_offset(
        &self,
        partition: Arc<LocalPartition>,
        at: OffsetAt,
        isolation: Isolation,
    ) -> Result<Option<FoundOffset>, ListOffsetsError> {
        let latest = partition.latest().await?;
        let latest = latest.min(partition.group.ends().end_for(isolation));
        let found = |offset| {
            Some(FoundOffset {
                offset,
                timestamp: None,
                leader_epoch: None,
            })
        };
        let topic = partition.topic.clone();
        let index = partition.partition;
        match at {
            OffsetAt::Earliest => Ok(found(partition.group.status().log_start)),
            OffsetAt::Latest => Ok(found(latest)),
            OffsetAt::RecordFrom(wanted) => match partition.skip_gap(self, isolation, wanted).await
            {
                Ok(GapEnd {
                    offset: reached,
                    header: None,
                }) if wanted < reached && reached < latest => {
                    Err(ListOffsetsError::Unfinished { reached })
                }
                Ok(GapEnd { offset, header }) => Ok(header.map(|header| FoundOffset {
                    offset,
                    timestamp: Some(header.base_timestamp()),
                    leader_epoch: None,
                })),
                Err(error) => Err(self.repair_on_damage(&topic, index, error).into()),
            },
            OffsetAt::Timestamp(_) | OffsetAt::LargestTimestamp => {
                let wanted = match at {
                    OffsetAt::Timestamp(wanted) => Some(wanted),
                    _ => None,
                };
                let found = by_time::first_at(self, partition, wanted).await;
                let is_visible = |it: &FoundOffset| {
                    isolation == Isolation::ReadUncommitted || it.offset < latest
                };
                let found = found.map(|found| found.filter(is_visible));
                found.map_err(|error| match error {
                    ListOffsetsError::Read(error) => {
                        self.repair_on_damage(&topic, index, error).into()
                    }
                    other => other,
                })
            }
        }
    }
}
