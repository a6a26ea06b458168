//! Resolves the start and end offsets of each partition.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Offset, PartitionIndex, Timestamp};
use strandline_client::{CallError, OffsetPosition, OffsetsError, TopicPartition};

use crate::failure::CliError;
use crate::output::{notice, quantity};
use crate::parsers::topic_name;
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

/// Where partitions end, in the order of the request.
#[derive(Debug, Default)]
pub(super) struct ReadableEnds {
    /// The end offsets for the session's isolation level.
    pub(super) readable: Vec<Offset>,
    /// The high watermarks just before. They are higher only where a transaction is open.
    written: Vec<Offset>,
}

impl ReadableEnds {
    pub(super) async fn find(
        session: &CliSession,
        partitions: &[TopicPartition],
    ) -> Result<Self, OffsetsError> {
        let (all, admin) = (session.client.read_uncommitted().admin(), session.admin());
        let written = known(all.list_offsets(partitions, OffsetPosition::Latest).await?);
        let readable = known(
            admin
                .list_offsets(partitions, OffsetPosition::Latest)
                .await?,
        );
        Ok(Self { readable, written })
    }

    /// A read that stops at the readable ends would otherwise pass for a complete one.
    pub(super) fn warn_of_open_transactions(&self, partitions: &[TopicPartition]) {
        let ends = self.readable.iter().zip(&self.written);
        for (partition, (readable, written)) in partitions.iter().zip(ends) {
            if let held @ 1.. = written.since(*readable) {
                notice(&format!(
                    "warning: {partition} is read up to an open transaction at offset {readable}, which holds back {}; see `strand transaction list`",
                    quantity(held, "offset")
                ));
            }
        }
    }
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
        let mut written = Vec::new();
        let ends = if until_end {
            let ask = async || ReadableEnds::find(session, &partitions).await;
            let ends = retry_transient(wanted.retry_for, OffsetsError::is_transient, ask).await?;
            ends.warn_of_open_transactions(&partitions);
            written = ends.written;
            ends.readable
        } else if from_end || from_time {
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
        let mut unread = Vec::new();
        for ((partition, from), (end, written)) in starts.into_iter().zip(ends.iter().zip(written))
        {
            let is_held_back = (*end..=written).contains(&from);
            if start.leaves_unread(from, *end) && !is_held_back {
                unread.push((partition, from));
            }
        }
        Ok(Self {
            starts: unread,
            ends: Some(partitions.into_iter().zip(ends).collect()),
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
