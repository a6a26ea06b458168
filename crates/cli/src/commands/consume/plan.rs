//! Resolves the start and end offsets of each partition.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Offset, PartitionIndex, Timestamp};
use strandline_client::{CallError, OffsetPosition, OffsetsError, TopicPartition};

use crate::arguments::topic_name;
use crate::failure::CliError;
use crate::retry::retry_transient;
use crate::session::CliSession;

/// Where reading begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConsumeStart {
    Beginning,
    End,
    At(Offset),
    AtTime(Timestamp),
}

impl ConsumeStart {
    /// Whether there is anything to read between the resolved start `from` and `end`, which was fetched earlier.
    fn leaves_unread(self, from: Offset, end: Offset) -> bool {
        match self {
            // An offset past the end is still requested, so that the broker reports the error.
            Self::At(_) => from != end,
            // Records may have been written or deleted between the two lookups.
            Self::Beginning | Self::End | Self::AtTime(_) => from < end,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ConsumeSelection<'a> {
    pub(crate) topic: &'a str,
    /// `None` selects all partitions.
    pub(crate) partition: Option<u32>,
    pub(crate) start: ConsumeStart,
    pub(crate) until_end: bool,
    /// How long to retry unreachable brokers or a partition without a leader.
    pub(crate) retry_for: Duration,
}

/// Each partition's start offset and optional end offset (exclusive).
#[derive(Debug)]
pub(crate) struct ConsumePlan {
    pub(crate) starts: Vec<(TopicPartition, Offset)>,
    pub(crate) ends: Option<BTreeMap<TopicPartition, Offset>>,
}

impl ConsumePlan {
    /// Total number of offsets to read, if there are end offsets.
    pub(crate) fn records(&self) -> Option<u64> {
        let ends = self.ends.as_ref()?;
        let lengths = self
            .starts
            .iter()
            .filter_map(|(partition, start)| Some(ends.get(partition)?.since(*start)));
        Some(lengths.sum())
    }

    /// Fetches the offsets. With `until_end`, omits partitions that have nothing to read.
    pub(crate) async fn make(
        session: &CliSession,
        wanted: ConsumeSelection<'_>,
    ) -> Result<Self, CliError> {
        let ConsumeSelection {
            start, until_end, ..
        } = wanted;
        let partitions = partitions(session, wanted).await?;
        let admin = session.admin();
        let offsets = async |position| {
            let ask = async || admin.list_offsets(&partitions, position).await;
            retry_transient(wanted.retry_for, OffsetsError::is_transient, ask).await
        };
        let (from_end, from_time) = (
            start == ConsumeStart::End,
            matches!(start, ConsumeStart::AtTime(_)),
        );
        // A time after the last record resolves to the end offset.
        let ends = if until_end || from_end || from_time {
            known(offsets(OffsetPosition::Latest).await?)
        } else {
            Vec::new()
        };
        let starts = match start {
            ConsumeStart::Beginning => known(offsets(OffsetPosition::Earliest).await?),
            ConsumeStart::End => ends.clone(),
            ConsumeStart::At(offset) => vec![offset; partitions.len()],
            ConsumeStart::AtTime(time) => {
                let found = offsets(OffsetPosition::AtTime(time)).await?;
                found
                    .into_iter()
                    .zip(&ends)
                    .map(|(found, end)| found.unwrap_or(*end))
                    .collect()
            }
        };
        let starts: Vec<_> = partitions.iter().cloned().zip(starts).collect();
        if !until_end {
            return Ok(Self { starts, ends: None });
        }
        let ends: BTreeMap<_, _> = partitions.into_iter().zip(ends).collect();
        let unread = |(partition, from): &(TopicPartition, Offset)| {
            ends.get(partition)
                .is_some_and(|end| start.leaves_unread(*from, *end))
        };
        Ok(Self {
            starts: starts.into_iter().filter(unread).collect(),
            ends: Some(ends),
        })
    }
}

/// The earliest and latest offsets always exist.
fn known(offsets: Vec<Option<Offset>>) -> Vec<Offset> {
    offsets.into_iter().map(Option::unwrap_or_default).collect()
}

async fn partitions(
    session: &CliSession,
    wanted: ConsumeSelection<'_>,
) -> Result<Vec<TopicPartition>, CliError> {
    let name = topic_name(wanted.topic)?;
    let of = |partition| TopicPartition {
        topic: name.clone(),
        partition,
    };
    if let Some(only) = wanted.partition {
        return Ok(vec![of(PartitionIndex::new(only))]);
    }
    let admin = session.admin();
    let ask = async || admin.get_topic(wanted.topic).await;
    let topic = retry_transient(wanted.retry_for, CallError::is_transient, ask).await?;
    Ok(topic
        .partitions
        .iter()
        .map(|partition| of(partition.partition))
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_that_retention_has_moved_past_the_end_leaves_nothing_to_wait_for() {
        let (from, end) = (Offset::new(9), Offset::new(5));
        assert!(!ConsumeStart::Beginning.leaves_unread(from, end));
        assert!(!ConsumeStart::AtTime(Timestamp::from_millis(1)).leaves_unread(from, end));
        assert!(ConsumeStart::At(from).leaves_unread(from, end));
        assert!(ConsumeStart::Beginning.leaves_unread(end, from));
        assert!(!ConsumeStart::Beginning.leaves_unread(end, end));
    }
}
