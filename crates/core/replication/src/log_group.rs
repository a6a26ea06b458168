//! A partition's group: its segment files are its Raft log.

mod cleaning;
mod commands;
mod follower_reads;
mod transactions;

use std::ops::{Deref, Range};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use boxed::boxed;
use model::batch::{Batch, BatchHeader, ProducerStamp};
use model::planted::Bug;
use model::{Isolation, Offset, SpacePriority, Timestamp};
use segment_log::{FetchedBatches, Log, ReadFromError, SegmentInfo};
use tokio::runtime::Handle;
use tokio::sync::watch;

use crate::answer::AnswerSink;
use crate::byte_budget::ByteShare;
use crate::error::{ProposeError, ReadIndexError};
use crate::group::RaftGroup;
use crate::group_handle::GroupHandle;
use crate::producers::TooManyProducers;
use crate::raft::proposal::{AppendConditions, ApplyResult, LogStartChange, Proposal};
use crate::raft::responder::Proposer;
use crate::status::{GroupEnds, KnownLeader};

pub use cleaning::CleanerReport;
pub(crate) use cleaning::LocalCleaning;
pub use commands::PendingCommand;
pub(crate) use follower_reads::FollowerReads;

/// Bytes per read in a search by timestamp.
const SEARCH_BYTES: usize = 1 << 20;

/// A handle to a log group. Clones share it.
#[derive(Clone)]
pub struct LogGroup {
    handle: GroupHandle,
}

impl Deref for LogGroup {
    type Target = GroupHandle;

    fn deref(&self) -> &GroupHandle {
        &self.handle
    }
}

/// A batch's share of a group's uncommitted bytes, and the term to propose it in.
pub struct Admission<'a> {
    group: &'a RaftGroup,
    term: u64,
    share: ByteShare,
}

impl Admission<'_> {
    /// Submits the batch to Raft after all earlier proposals. `sink` receives the outcome with `tag` exactly once. On
    /// an error nothing was written, and `sink` is not called.
    pub async fn propose(
        self,
        batch: Batch,
        conditions: AppendConditions,
        priority: SpacePriority,
        sink: &Arc<dyn AnswerSink>,
        tag: u64,
    ) -> Result<(), ProposeError> {
        let bytes = batch.total_bytes();
        // Reserve the space now, because a full disk inside Raft would stop the group.
        let space = self.group.shared.log.reserve_as(priority, bytes as u64)?;
        let proposer = Proposer::Stream {
            sink: sink.clone(),
            tag,
            bytes: self.share,
        };
        let proposal = Proposal::Batch {
            batch,
            conditions,
            space,
        };

        self.group.write(self.term, proposal, proposer).await;
        peers::wakes::count_work(bytes);
        Ok(())
    }
}

impl LogGroup {
    pub(crate) fn new(group: Arc<RaftGroup>) -> Self {
        let handle = GroupHandle { group };
        Self { handle }
    }

    /// Waits until the group can accept `bytes`: up to a second for a new leader to serve, then until they fit in
    /// `uncommitted_bytes_max`.
    pub async fn admit(&self, bytes: u64) -> Result<Admission<'_>, ProposeError> {
        let group = &*self.group;
        let (term, share) = group.admit(bytes).await?;
        Ok(Admission { group, term, share })
    }

    /// Fails if the batch would add a producer beyond [`producers_max`](crate::ReplicationSettings::producers_max). A
    /// producer counts once its first batch is in the log, so new producers whose first batches are in flight at the
    /// same time may exceed the limit.
    pub fn admit_producer(&self, header: &BatchHeader) -> Result<(), TooManyProducers> {
        let shared = &self.group.shared;
        let budget = &shared.producer_share.budget;
        let is_new = |stamp: ProducerStamp| shared.tail.lock().overview(stamp.id).is_none();
        match budget.is_used_up() && header.producer().is_some_and(is_new) {
            true => Err(budget.refuse()),
            false => Ok(()),
        }
    }

    /// Admits a validated batch and calls [`Admission::propose`]. On an error nothing was written.
    pub async fn propose(
        &self,
        batch: Batch,
        sink: &Arc<dyn AnswerSink>,
        tag: u64,
    ) -> Result<(), ProposeError> {
        self.propose_at(batch, None, sink, tag).await
    }

    /// Like [`LogGroup::propose`], but refuses the batch if its base offset would differ from `expected`.
    pub async fn propose_at(
        &self,
        batch: Batch,
        expected: Option<Offset>,
        sink: &Arc<dyn AnswerSink>,
        tag: u64,
    ) -> Result<(), ProposeError> {
        let admitted = self.admit(batch.total_bytes() as u64).await?;
        let conditions = AppendConditions {
            offset: expected,
            ..AppendConditions::default()
        };
        admitted
            .propose(batch, conditions, SpacePriority::Producing, sink, tag)
            .await
    }

    /// Advances the log start to `to`, capped at the high watermark and by the attached machine, and expires producers
    /// idle since before `producers_idle_since`. Returns the resulting log start.
    #[boxed]
    pub async fn set_log_start(
        &self,
        to: Offset,
        producers_idle_since: Timestamp,
    ) -> Result<Offset, ProposeError> {
        let term = self.group.serving_term()?;
        let start = LogStartChange {
            to,
            producers_below: self.end_before(producers_idle_since),
        };

        let proposal = Proposal::LogStart(start);
        match self.group.write_and_wait(term, proposal, None).await? {
            ApplyResult::LogStart(now) => Ok(now),
            _ => Err(ProposeError::Unknown),
        }
    }

    /// Whether [`LogGroup::set_log_start`] with this time would forget any producer.
    pub fn has_producers_idle_since(&self, idle_since: Timestamp) -> bool {
        let below = self.end_before(idle_since);
        let applied = self.group.shared.applied.read();
        below > Offset::ZERO && applied.machine.producers_below(below)
    }

    /// The log end at `time` by this broker's clock, rounded down to a segment boundary.
    fn end_before(&self, time: Timestamp) -> Offset {
        let segments = self.log().extents();
        let older = |segment: &&SegmentInfo| segment.last_append.is_some_and(|last| last < time);
        let oldest = segments.iter().take_while(older);
        oldest.last().map_or(Offset::ZERO, |last| last.end_offset)
    }

    /// The last known leader and term.
    pub fn leader(&self) -> KnownLeader {
        self.group.leader()
    }

    /// Whether the group is idle and has freed most of its memory. A hibernating group still serves clients.
    pub fn hibernates(&self) -> bool {
        !self.runs_raft() && !self.group.instances.sole.is_awake()
    }

    /// Whether a Raft instance runs. A partition's only replica needs an instance just for elections and membership
    /// changes.
    pub fn runs_raft(&self) -> bool {
        self.group.instances.current().is_some()
    }

    /// Why the group has stopped, if it has.
    pub fn stopped(&self) -> Option<Arc<str>> {
        self.group.stopped()
    }

    /// A receiver that is notified when the high watermark or the log start moves, but not for internal entries.
    pub fn watch(&self) -> watch::Receiver<GroupEnds> {
        self.group.shared.ends.subscribe()
    }

    /// Resolves once this replica stops serving; never if the group has stopped but still serves reads.
    pub fn stops_serving(&self) -> impl Future<Output = ()> + Send + use<> {
        let group = self.group.clone();
        async move {
            group.stops_serving().await;
            if group.serves() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// The high watermark, confirmed by a quorum, for ListOffsets(latest).
    #[boxed]
    pub async fn latest(&self) -> Result<Offset, ReadIndexError> {
        if !(Bug::StaleLatest.is_planted() && self.group.serves()) {
            self.group.confirm().await?;
        }
        Ok(self.ends().high_watermark)
    }

    /// Reads about `max_bytes` of committed record batches, starting with the batch that holds `from`. The first batch
    /// is returned whole, however large. The result is empty if `from` is between the high watermark and the log end.
    /// Blocks on the disk unless [`LogGroup::is_hot`].
    ///
    /// # Errors
    /// [`ReadFromError`]: `from` is below the group's log start or above the log end, or the disk fails.
    pub fn read(&self, from: Offset, max_bytes: usize) -> Result<FetchedBatches, ReadFromError> {
        self.read_as(Isolation::ReadUncommitted, from, max_bytes)
    }

    /// Like [`LogGroup::read`]. A read of committed records ends at the last stable offset, and lists the aborted
    /// ranges.
    pub fn read_as(
        &self,
        isolation: Isolation,
        from: Offset,
        max_bytes: usize,
    ) -> Result<FetchedBatches, ReadFromError> {
        let ends = self.ends();
        if from < ends.log_start {
            return Err(ReadFromError::BelowLogStart {
                wanted: from,
                log_start: ends.log_start,
            });
        }
        let log = self.log();
        let mut up_to = ends.end_for(isolation);
        if Bug::ReadUncommitted.is_planted() {
            up_to = log.ends().end_offset;
        }
        if log.failed().is_some() {
            // Entries of the failed sync may be lost at a restart.
            up_to = up_to.min(log.ends().durable_offset);
        }
        if self.awaits_cleaning(from) {
            let barrier = self.barrier();
            return Err(ReadFromError::NotCleaned { barrier });
        }
        loop {
            if let Some(settled) = log.settled().filter(|it| from < it.offsets().end) {
                return settled.read_from(from, up_to, max_bytes);
            }
            match self.read_segments(isolation, from..up_to, max_bytes) {
                // The cleaner has settled and purged these offsets meanwhile, so retry from the settled files.
                Err(ReadFromError::BelowLogStart { .. }) if from < log.settled_end() => {}
                read => return read,
            }
        }
    }

    /// Like [`LogGroup::read_as`], but reads only the segments, even for offsets that are settled. `offsets` must be
    /// committed and not purged.
    pub fn read_segments(
        &self,
        isolation: Isolation,
        offsets: Range<Offset>,
        max_bytes: usize,
    ) -> Result<FetchedBatches, ReadFromError> {
        let mut read = self
            .log()
            .read_from(offsets.start, offsets.end, max_bytes)?;
        if read.has_transactions && isolation == Isolation::ReadCommitted {
            read.aborted = self.log().aborted_ranges(offsets.start..read.next_offset)?;
        }
        Ok(read)
    }

    /// Whether this replica refuses a read at `from` because it has not yet cleaned up to the barrier.
    pub fn awaits_cleaning(&self, from: Offset) -> bool {
        from.max(self.log().settled_end()) < self.barrier()
    }

    fn barrier(&self) -> Offset {
        Offset::new(self.group.shared.barrier.load(Ordering::Acquire))
    }

    /// Like [`LogGroup::read_as`], without markers and aborted batches. It may advance without returning any bytes.
    pub fn read_records(
        &self,
        isolation: Isolation,
        from: Offset,
        max_bytes: usize,
    ) -> Result<FetchedBatches, ReadFromError> {
        let mut read = self.read_as(isolation, from, max_bytes)?;
        read.retain_records();
        Ok(read)
    }

    /// The header of the batch or marker that holds `offset`, or else of the next one; `None` if it cannot be read.
    /// Blocks like [`LogGroup::read`].
    pub fn header_at(&self, offset: Offset) -> Option<BatchHeader> {
        BatchHeader::parse(self.read(offset, 1).ok()?.batches.first()?).ok()
    }

    /// Like [`LogGroup::read_as`], for a caller that has the kernel send the bytes from the files. Succeeds only if it
    /// needs to read nothing but headers; see [`Log::read_to_send`]. Does not block.
    pub fn read_to_send(
        &self,
        isolation: Isolation,
        from: Offset,
        max_bytes: usize,
    ) -> Option<FetchedBatches> {
        let ends = self.ends();
        let log = self.log();
        let first = ends.log_start.max(self.barrier()).max(log.settled_end());
        if from < first || log.failed().is_some() {
            return None;
        }
        let mut read = log.read_to_send(from, ends.end_for(isolation), max_bytes)?;
        if read.has_transactions && isolation == Isolation::ReadCommitted {
            read.aborted = log.cached_aborted_ranges(from..read.next_offset)?;
        }
        Some(read)
    }

    /// Whether a read at `from` is served from memory, and so need not move to a blocking thread.
    pub fn is_hot(&self, from: Offset) -> bool {
        self.log().is_hot(from) && from >= self.log().settled_end()
    }

    /// The base offset and largest timestamp of the first committed batch whose largest timestamp is at least `wanted`.
    /// Skips batches wholly below the log start; the base offset may still be below it. Blocks.
    pub fn offset_for_timestamp(
        &self,
        wanted: Timestamp,
    ) -> Result<Option<(Offset, Timestamp)>, ReadFromError> {
        let ends = self.ends();
        let found = self
            .log()
            .offset_for_timestamp(wanted, ends.high_watermark)?;
        // Search the settled files after the segments, because records move from segments to settled files and could
        // otherwise be missed.
        let dirty_from = self.dirty_from();
        let settled = self.log().settled();
        let settled = settled.map(|it| it.seek_timestamp(wanted, ends.log_start));
        let mut from = match (settled.transpose()?.flatten(), found) {
            (Some(from), _) => from,
            // Segments may still hold deleted and settled records.
            (None, Some((base, _))) if base < dirty_from => dirty_from,
            (None, found) => return Ok(found),
        };
        loop {
            let fetched = match self.read_records(Isolation::ReadUncommitted, from, SEARCH_BYTES) {
                Ok(fetched) if fetched.next_offset > from => fetched,
                Ok(_) | Err(ReadFromError::AboveEnd { .. }) => return Ok(None),
                Err(ReadFromError::BelowLogStart { log_start, .. }) => {
                    from = log_start;
                    continue;
                }
                Err(error) => return Err(error),
            };
            for mut chunk in fetched.batches {
                while let Ok(batch) = Batch::split_off(&mut chunk) {
                    let header = batch.header();
                    if header.max_timestamp() >= wanted {
                        return Ok(Some((header.base_offset(), header.max_timestamp())));
                    }
                }
            }
            from = fetched.next_offset;
        }
    }

    /// The underlying segment log, for its segments, rolling and settings. Read records through [`LogGroup::read`].
    pub fn log(&self) -> &Log {
        &self.group.shared.log
    }

    /// The runtime that the group lives on.
    pub fn runtime(&self) -> &Handle {
        &self.group.home
    }

    /// The log start, the last stable offset and the high watermark.
    pub fn ends(&self) -> GroupEnds {
        *self.group.shared.ends.borrow()
    }
}
