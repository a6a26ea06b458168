//! openraft's reads of a segment log. A read that races a truncation or purge returns consecutive entries or none.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds, RangeInclusive};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use std::vec;

use futures_util::stream::{self, StreamExt};
use model::LogIndex;
use openraft::storage::RaftLogReader;
use segment_log::{HeaderAt, Log, LogEnds, ReadLogError};
use thiserror::Error;

use super::entry;
use super::network::GroupLinks;
use super::pace::CatchUpLimiter;
use super::shared::{GroupShared, GroupVotes, HEADERS_AT_ONCE, blocking};
use super::types::{Payload, RaftLogEntry, RaftLogId, Types, Vote, to_raft};

/// Byte limit of one append; a single larger entry is still sent.
const ENTRIES_BYTES_MAX: usize = 1 << 20;

/// The most entries in a replayed probe. openraft bisects down to this many.
const REPLAYED_AT_ONCE: u64 = 16;

/// Delay before retrying a transient read error.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Limit on retries of a read that races a purge or truncation.
const READS_MAX: usize = 1_000;

/// Reads one group's log.
#[derive(Clone)]
pub(crate) struct LogReader {
    log: Log,
    votes: GroupVotes,
    /// Entries below this index were already applied when the group was opened or last hibernated.
    opened_at: LogIndex,
    /// A header cache: at startup openraft scans the log in small steps, in both directions.
    near: Option<HeaderCache>,
    /// Whether a read also caches the neighbouring headers. False for a state group, whose cache would hold a whole
    /// segment of commands.
    reads_around: bool,
    stopping: Arc<AtomicBool>,
    pace: Arc<CatchUpLimiter>,
    moves_in_term: Arc<AtomicU64>,
    committed: Arc<parking_lot::Mutex<Option<RaftLogId>>>,
    links: Arc<GroupLinks>,
}

/// Consecutive headers, and the log's ends when they were read. The cache is valid while the ends are unchanged,
/// because the same last entry implies the same log.
#[derive(Clone)]
struct HeaderCache {
    headers: Arc<[HeaderAt]>,
    ends: LogEnds,
}

impl LogReader {
    pub(crate) fn new(shared: &GroupShared) -> Self {
        Self {
            log: shared.log.clone(),
            votes: shared.votes.clone(),
            opened_at: *shared.opened_at.lock(),
            near: None,
            reads_around: !shared.is_state_group(),
            stopping: shared.stopping.clone(),
            pace: shared.pace.clone(),
            moves_in_term: shared.moves_in_term.clone(),
            committed: shared.committed.clone(),
            links: shared.links.clone(),
        }
    }

    /// The headers of `range`, as far as the log has them.
    async fn headers(&mut self, range: Range<LogIndex>) -> io::Result<Vec<HeaderAt>> {
        let recent = self.log.recent_headers(range.clone(), HEADERS_AT_ONCE);
        if recent.len() as u64 == range.end.since(range.start) {
            return Ok(recent);
        }
        let ends = self.log.ends();
        let range = range.start.max(ends.first_index)..range.end.min(ends.end_index);
        if let Some(near) = self.near.as_ref().filter(|near| near.ends == ends)
            && let Some(found) = near.get(&range)
        {
            return Ok(found.to_vec());
        }
        let wide = match self.reads_around {
            true => around(&range),
            false => range.clone(),
        };
        let wide = wide.start.max(self.opened_at.min(range.start))..wide.end;
        let read = move |log: &Log| read_all(log, wide.clone());
        let headers = read_with_retry(&self.log, &self.stopping, read)
            .await?
            .into();
        let near = self.near.insert(HeaderCache { headers, ends });
        Ok(near.get(&range).unwrap_or_default().to_vec())
    }

    /// Builds entries that have only their ids, from the term table. At startup openraft needs nothing else from old
    /// segments, so those need not be read, or even intact.
    fn ids(&self, range: Range<LogIndex>) -> Vec<RaftLogEntry> {
        let indices = (range.start.get()..range.end.get()).map(LogIndex::new);
        let entries = indices.filter_map(|index| {
            let term = self.log.term_at(index)?;
            let log_id = to_raft(model::LogId { term, index });
            let payload = Payload::Blank;
            Some(openraft::Entry { log_id, payload })
        });
        entries.collect()
    }
}

impl HeaderCache {
    /// The headers of `range`; `None` if not all of them are here.
    fn get(&self, range: &Range<LogIndex>) -> Option<&[HeaderAt]> {
        let first = self.headers.first()?.index;
        let from = range.start.get().checked_sub(first.get())?;
        let from = usize::try_from(from).ok()?;
        let count = usize::try_from(range.end.since(range.start)).ok()?;
        self.headers.get(from..from.checked_add(count)?)
    }
}

/// Widens the range to aligned bounds, so that neighbouring reads share it.
fn around(range: &Range<LogIndex>) -> Range<LogIndex> {
    let step = HEADERS_AT_ONCE as u64;
    let start = range.start.get() / step * step;
    let end = range.end.get().next_multiple_of(step);
    LogIndex::new(start)..LogIndex::new(end)
}

/// Reads on a blocking thread and retries transient errors until the group stops, because every error is fatal to
/// openraft.
async fn read_with_retry<T: Send + 'static>(
    log: &Log,
    stopping: &AtomicBool,
    read: impl Fn(&Log) -> Result<T, RaftReadError> + Clone + Send + 'static,
) -> io::Result<T> {
    loop {
        let log = log.clone();
        let read = read.clone();
        let path = log.path().to_owned();
        match blocking(move || Ok(read(&log))).await? {
            Ok(found) => return Ok(found),
            Err(RaftReadError::Stored(error))
                if error.is_transient() && !stopping.load(Ordering::Acquire) =>
            {
                tracing::warn!(log = %path.display(), %error, "log read failed, retrying in 100 ms");
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
            Err(error) => return Err(io::Error::other(error)),
        }
    }
}

#[derive(Debug, Error)]
pub(super) enum RaftReadError {
    #[error(transparent)]
    Stored(#[from] ReadLogError),
    #[error("entry {0} cannot be read")]
    CutAcross(LogIndex),
}

fn read_all(log: &Log, mut range: Range<LogIndex>) -> Result<Vec<HeaderAt>, RaftReadError> {
    range.start = range.start.max(log.ends().first_index);
    let mut found: Vec<HeaderAt> = Vec::new();
    while range.start < range.end {
        let some = read_there(log, &range)?;
        let Some(last) = some.last() else { break };
        range.start = last.index.next();
        found.extend(some);
    }
    Ok(found)
}

/// Headers from the start of `range`, at least one if that entry exists. Retries a read that races a purge or
/// truncation, which returns nothing even for retained entries.
pub(super) fn read_there(
    log: &Log,
    range: &Range<LogIndex>,
) -> Result<Vec<HeaderAt>, RaftReadError> {
    for _ in 0..READS_MAX {
        let found = log.read_headers(range.clone(), HEADERS_AT_ONCE)?;
        if !found.is_empty() || !is_there(log, range) {
            return Ok(found);
        }
    }
    Err(RaftReadError::CutAcross(range.start))
}

/// Whether the log has the first entry of `range`.
fn is_there(log: &Log, range: &Range<LogIndex>) -> bool {
    let ends = log.ends();
    let next = range.start;
    next >= ends.first_index && next < ends.end_index.min(range.end)
}

fn indices(range: &impl RangeBounds<u64>) -> Range<LogIndex> {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(start) => start.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(end) => end.saturating_add(1),
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    LogIndex::new(start)..LogIndex::new(end)
}

impl RaftLogReader<Types> for LogReader {
    /// Streams committed entries for applying, with headers only. A missing entry is an error, because skipping it
    /// would lose it.
    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl futures_util::Stream<Item = io::Result<RaftLogEntry>> + Send
    where
        RB: RangeBounds<u64> + Clone + Debug + Send,
    {
        let range = indices(&range);
        let recent = self.log.recent_headers(range.clone(), HEADERS_AT_ONCE);
        if recent.len() as u64 == range.end.since(range.start) {
            return stream::iter(recent.into_iter().map(entry::from_header)).left_stream();
        }
        let rest = RemainingEntries {
            log: self.log.clone(),
            range,
            read: Vec::new().into_iter(),
            stopping: self.stopping.clone(),
        };
        stream::unfold(rest, RemainingEntries::next).right_stream()
    }

    async fn try_get_log_entries<RB>(&mut self, range: RB) -> Result<Vec<RaftLogEntry>, io::Error>
    where
        RB: RangeBounds<u64> + Clone + Debug + Send,
    {
        let range = indices(&range);
        if range.end <= self.opened_at {
            return Ok(self.ids(range));
        }
        let headers = self.headers(range).await?;
        headers.into_iter().map(entry::from_header).collect()
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        self.votes.votes.read(&self.votes.key)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<RaftLogEntry>, io::Error> {
        if self.links.replay.is_on() {
            let end = end.min(start + REPLAYED_AT_ONCE);
            return Ok(self.ids(LogIndex::new(start)..LogIndex::new(end)));
        }
        let range = LogIndex::new(start)..LogIndex::new(end);
        let mut batches = self.log.recent_entries(range.clone(), ENTRIES_BYTES_MAX);
        if batches.is_empty() {
            // A follower within the newest segment is nearly caught up, and is not rate-limited.
            let is_far_behind = self
                .log
                .last_base()
                .is_some_and(|newest| range.start < newest);
            // The throttle applies while this leader is moving a replica of the group, and only to committed entries,
            // which a quorum already has.
            let moves_in_term = self.moves_in_term.load(Ordering::Relaxed);
            let is_throttled = (self.committed.lock())
                .is_some_and(|last| start < last.index && *last.leader_id == moves_in_term);
            let read = move |log: &Log| Ok(log.read_entries(range.clone(), ENTRIES_BYTES_MAX)?);
            batches = read_with_retry(&self.log, &self.stopping, read).await?;
            let bytes = batches.iter().map(|(_, batch)| batch.total_bytes() as u64);
            let bytes = bytes.sum();
            if is_far_behind {
                self.pace.take(bytes).await;
            }
            if is_throttled {
                self.pace.take_throttled(bytes).await;
            }
        }
        let entries = batches.into_iter();
        entries
            .map(|(index, batch)| entry::from_batch(index, batch))
            .collect()
    }

    /// The last entry of each term, from the term table.
    async fn get_key_log_ids(
        &mut self,
        range: RangeInclusive<RaftLogId>,
    ) -> Result<Vec<RaftLogId>, io::Error> {
        let terms = self.log.terms();
        let next_starts = terms.iter().skip(1).map(|start| start.index.get());
        let ends = next_starts.chain([u64::MAX]);
        let last_ones = terms.iter().zip(ends).map(|(start, end)| {
            let index = LogIndex::new((end - 1).min(range.end().index));
            to_raft(model::LogId {
                term: start.term,
                index,
            })
        });
        let first = range.start().index;
        let last = *range.end();
        let in_range = last_ones.filter(|id| id.index >= first && *id <= last);
        Ok(in_range.collect())
    }
}

/// The part of a range that `entries_stream` has yet to return.
struct RemainingEntries {
    log: Log,
    range: Range<LogIndex>,
    read: vec::IntoIter<HeaderAt>,
    stopping: Arc<AtomicBool>,
}

impl RemainingEntries {
    async fn next(mut self) -> Option<(io::Result<RaftLogEntry>, Self)> {
        if self.read.len() == 0 && self.range.start < self.range.end {
            let range = self.range.clone();
            let read = move |log: &Log| read_there(log, &range);
            match read_with_retry(&self.log, &self.stopping, read).await {
                Ok(read) => self.read = read.into_iter(),
                Err(error) => return Some((Err(error), self)),
            }
        }
        // An empty read means that the rest of the range is outside the log, so the stream ends without an error.
        let header = self.read.next()?;
        self.range.start = header.index.next();
        Some((entry::from_header(header), self))
    }
}
