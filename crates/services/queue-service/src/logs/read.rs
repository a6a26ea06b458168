//! The leader's answers to requests that change nothing.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use broker::{LocalPartition, OffsetAt, OffsetQuery};
use model::Isolation::{ReadCommitted, ReadUncommitted};
use model::batch::{BatchHeader, Record};
use model::{Isolation, Offset, Timestamp};
use queues::{
    ConsumerNumber, LeaseRun, LocatedRun, MessageId, MessageRun, QueueNumber, QueueOperation,
    QueueSessionId,
};
use tokio::time::{Instant, sleep};

use super::leader::{ServedLog, time_between};
use super::protocol::{DeadEntry, LeaderAnswer, LeaderFault, LeaderReply, LeaderResult};
use super::reader::{MissingRecord, READ_RECORDS_MAX, RecordAtOffset};
use super::round::push_run;
use super::session::event_weight;
use super::{LogPoint, QueueLogId, changed};
use crate::QueueService;

/// The limits of one poll's events, in number and in [`event_weight`]. The first event is sent whatever its weight.
const EVENTS_MAX: usize = 1024;
const EVENTS_WEIGHT_MAX: usize = 1 << 16;

/// How often a waiting request checks the leader's lease.
const LEASE_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Requests that wait for messages pause between checks. These are the pause per waiting request of the same log, and
/// the bounds of the total. A total below the minimum means no pause.
const PAUSE_PER_WAITER: Duration = Duration::from_micros(50);
const WAITER_PAUSE_MIN: Duration = Duration::from_millis(1);
const WAITER_PAUSE_MAX: Duration = Duration::from_millis(250);

/// How many times a read locates its records, which may be moved or fall below the log start before they are read.
pub(super) const RELOCATIONS_MAX: usize = 4;

/// How many trailing transaction markers the search for the last batch skips at most.
const TRAILING_MARKERS_MAX: usize = 100;

impl QueueService {
    /// Moves a window past the transaction markers and aborted records at `from`. Otherwise the window crosses them one
    /// lease at a time, which is also the fallback if this call fails.
    pub(crate) async fn pass_gap(
        self: &Arc<Self>,
        log: &QueueLogId,
        partition: &Arc<LocalPartition>,
        queue: QueueNumber,
        isolation: Isolation,
        from: Offset,
    ) {
        if let Ok(end) = partition.skip_gap(&self.broker, isolation, from).await
            && end.offset > from
        {
            let pass = QueueOperation::PassGap(from..end.offset);
            self.queue_link(log).submit_as_is(queue, pass);
        }
    }
}

impl ServedLog {
    pub(super) async fn poll(
        self,
        session: QueueSessionId,
        after: u64,
        applied: u64,
        wait: Duration,
    ) -> LeaderResult {
        self.lead().heard(session);
        if self.has_lost(session, applied, after).await? {
            return Ok(LeaderReply::SessionEnded.into());
        }
        let look = || (self.engine(|engine| engine.events(session, after, EVENTS_MAX))).flatten();
        let is_ready = |events: &Option<Vec<_>>| events.as_ref().is_none_or(|it| !it.is_empty());
        let mut events = self.wait_until(wait, None, look, is_ready).await?;
        if events.is_none() {
            self.confirm().await?;
            events = look();
        }
        let Some(mut events) = events else {
            return Ok(LeaderReply::SessionEnded.into());
        };
        let mut weight = 0;
        let fitting = events.iter().take_while(|event| {
            weight += event_weight(event);
            weight <= EVENTS_WEIGHT_MAX
        });
        let count = fitting.count().max(1);
        events.truncate(count);
        Ok(LeaderReply::Events(events).into())
    }

    /// Whether the session has ended, or the log has lost a round or an event that the link knows of. A power cut can
    /// lose them if they were not synced. Either way, the link cannot continue the session.
    pub(super) async fn has_lost(
        &self,
        session: QueueSessionId,
        round: u64,
        event: u64,
    ) -> Result<bool, LeaderFault> {
        let lacks =
            || self.engine(|engine| engine.has_reached(session, round, event)) != Some(true);
        if !lacks() {
            return Ok(false);
        }
        self.confirm().await?;
        Ok(lacks())
    }

    pub(super) async fn takeable(
        self,
        queue: QueueNumber,
        by: Option<(QueueSessionId, ConsumerNumber)>,
        wait: Duration,
    ) -> LeaderResult {
        let look = || self.engine(|engine| engine.takeable(queue, by)).flatten();
        let is_ready = |count: &Option<u64>| *count != Some(0);
        let mut count = look();
        if !is_ready(&count) && !wait.is_zero() {
            let waiters = self.lead().waiters.clone();
            count = self.wait_until(wait, Some(waiters), look, is_ready).await?;
        }
        Ok(LeaderReply::Takeable(count.unwrap_or(1)).into())
    }

    /// Calls `look` after every change of the log, until its result is ready or `wait` has passed. Fails if the leader
    /// loses its lease. If there are many `waiters`, each pauses after a change that brought it nothing.
    async fn wait_until<T>(
        &self,
        wait: Duration,
        waiters: Option<Arc<()>>,
        look: impl Fn() -> T,
        is_ready: impl Fn(&T) -> bool,
    ) -> Result<T, LeaderFault> {
        let began = Instant::now();
        let group = &self.partition.group;
        let mut commands = group.attached_changes();
        let mut ends = group.watch();
        let mut has_changed = false;
        loop {
            let left = wait.saturating_sub(began.elapsed());
            let found = look();
            if is_ready(&found) || left.is_zero() || self.service.broker.is_stopping() {
                return Ok(found);
            }
            let count = waiters.as_ref().map_or(0, Arc::strong_count);
            if let Some(pause) = waiter_pause(count).filter(|_| has_changed) {
                sleep(pause.min(left)).await;
            }
            let left = wait.saturating_sub(began.elapsed());
            has_changed = tokio::select! {
                biased;
                () = changed(&mut commands) => true,
                () = changed(&mut ends) => true,
                () = sleep(left.min(LEASE_CHECK_INTERVAL)) => false,
            };
            self.check_lease().await?;
        }
    }

    pub(super) async fn read_leased(
        self,
        queue: QueueNumber,
        mut runs: Vec<LeaseRun>,
        bytes_max: usize,
    ) -> LeaderResult {
        let mut left = READ_RECORDS_MAX;
        runs.retain_mut(|run| {
            run.messages.count = run.messages.count.min(left);
            left -= run.messages.count;
            run.messages.count > 0
        });
        let wanted = READ_RECORDS_MAX - left;
        // Read the locations and the lease ends under one lock, because a lease may end while its record is read.
        let locate = || {
            let located = self.engine(|engine| {
                let look = |run| (engine.locate(queue, run), engine.lease_end(queue, run));
                runs.iter().map(look).collect::<(Vec<_>, Vec<_>)>()
            });
            located.unwrap_or_default()
        };
        for _ in 0..RELOCATIONS_MAX {
            let (mut located, mut ends) = locate();
            let held = located.iter().flatten().map(|run| run.messages.count);
            if held.sum::<u32>() < wanted {
                // Some messages seem not to be leased. Confirm the leadership, or a deposed leader could make the
                // consumer skip a message that it does hold.
                self.confirm().await?;
                (located, ends) = locate();
            }
            let offsets = located.iter().flatten().map(offsets_of).collect();
            if let Some(records) = self.read_records(offsets, ReadCommitted, bytes_max).await? {
                let is_absent = |it: &RecordAtOffset| matches!(it, Err(MissingRecord::Absent));
                if records.iter().all(is_absent)
                    && let Some(last) = located.iter().flatten().last()
                {
                    let isolation = self.isolation_of(queue);
                    let from = last.offset.plus(last.messages.count.into());
                    self.service
                        .pass_gap(&self.id, &self.partition, queue, isolation, from)
                        .await;
                }
                let lease_left = self.lease_left(&located, &ends, records.len());
                return Ok(leased(&runs, &located, records, lease_left));
            }
        }
        Err(keeps_moving())
    }

    /// Only a share group may be given an aborted record.
    fn isolation_of(&self, queue: QueueNumber) -> Isolation {
        self.service.topology(|it| match it.queue_by_number(queue) {
            Some(it) if it.declared.share_group.is_some() => ReadUncommitted,
            _ => ReadCommitted,
        })
    }

    /// The time left on the shortest timed lease among the runs that contain the first `count` messages.
    fn lease_left(
        &self,
        located: &[Vec<LocatedRun>],
        ends: &[Option<Timestamp>],
        mut count: usize,
    ) -> Option<Duration> {
        let read = located.iter().zip(ends).take_while(|(held, _)| {
            let is_read = count > 0;
            count = count.saturating_sub(held.iter().map(|it| it.messages.count as usize).sum());
            is_read
        });
        let end = read.filter_map(|(_, end)| *end).min()?;
        Some(time_between(self.lead().now(), end))
    }

    pub(super) async fn dead(
        self,
        queue: QueueNumber,
        mut from: MessageId,
        count: u32,
        bytes_max: usize,
    ) -> LeaderResult {
        if bytes_max == 0 {
            let end = self
                .engine(|engine| engine.after_dead_runs(queue, from, count))
                .flatten();
            let reply = end.map_or(LeaderReply::Done, |end| {
                LeaderReply::Offset(Offset::new(end.0))
            });
            return Ok(reply.into());
        }
        let isolation = self.isolation_of(queue);
        for _ in 0..RELOCATIONS_MAX {
            let dead = self.engine(|engine| engine.dead(queue, from, count.min(READ_RECORDS_MAX)));
            let dead = dead.unwrap_or_default();
            let offsets = dead.iter().map(|run| offsets_of(&run.located)).collect();
            let Some(read) = self.read_records(offsets, isolation, bytes_max).await? else {
                continue;
            };
            let messages = dead.iter().flat_map(|run| {
                run.located
                    .messages
                    .ids()
                    .zip(0..)
                    .map(move |(id, index)| (run, MessageId(id), index))
            });
            let mut deaths = Vec::new();
            let mut records = Vec::new();
            let mut absent = Vec::new();
            for ((run, id, index), record) in messages.zip(read) {
                if matches!(record, Err(MissingRecord::Absent)) {
                    absent.push(MessageRun::one(id));
                    continue;
                }
                deaths.push(DeadEntry {
                    id,
                    reason: run.reason,
                    failures: run.failures,
                    died_at: run.died_at,
                });
                records.push(record.unwrap_or(Record {
                    offset: run.located.offset.plus(index),
                    timestamp: run.died_at,
                    key: None,
                    value: None,
                    headers: Vec::new(),
                }));
            }
            // These offsets hold no message. They became dead letters because their leases ended before a read found
            // that out.
            if let Some(last) = absent.last() {
                from = MessageId(last.first.0 + 1);
                let remove = QueueOperation::RemoveDead(Some(absent));
                self.service
                    .queue_link(&self.id)
                    .submit_as_is(queue, remove);
                if deaths.is_empty() {
                    continue;
                }
            }
            let reply = LeaderReply::Dead(deaths);
            return Ok(LeaderAnswer { reply, records });
        }
        Err(keeps_moving())
    }

    pub(super) async fn fetch(
        self,
        from: Offset,
        bytes_max: usize,
        wait: Duration,
    ) -> LeaderResult {
        let look = || {
            let ends = self.ends();
            from.max(ends.log_start)..ends.last_stable
        };
        let is_ready = |unread: &Range<Offset>| !unread.is_empty();
        let unread = self.wait_until(wait, None, look, is_ready).await?;
        let from = unread.start;
        let count = u32::try_from(unread.end.since(from)).unwrap_or(u32::MAX);
        let read = self
            .read_records(vec![(from, count)], ReadCommitted, bytes_max)
            .await?;
        let read = read.ok_or_else(keeps_moving)?;
        let mut next = from.plus(read.len() as u64);
        if !read.is_empty() && read.iter().all(Result::is_err) {
            // Skip the rest of the gap. If that fails, the next fetch reports the error.
            next = self
                .partition
                .skip_gap(&self.service.broker, ReadCommitted, next)
                .await
                .map_or(next, |end| end.offset);
        }
        Ok(LeaderAnswer {
            reply: LeaderReply::Offset(next),
            records: read.into_iter().flatten().collect(),
        })
    }

    /// The base offset of the last batch before `end` that is not a transaction marker.
    async fn batch_before(&self, mut end: Offset) -> Result<Offset, LeaderFault> {
        for _ in 0..TRAILING_MARKERS_MAX {
            let Some(header) = self.header_before(end).await? else {
                break;
            };
            end = header.base_offset();
            if !header.is_marker() {
                break;
            }
        }
        Ok(end)
    }

    /// The header of the last batch or marker that begins below `end`. A read inside a gap returns the next batch, so a
    /// gap needs a binary search.
    async fn header_before(&self, end: Offset) -> Result<Option<BatchHeader>, LeaderFault> {
        let mut unknown = self.ends().log_start..end;
        let mut at = end.previous().unwrap_or(end);
        let mut found = None;
        while !unknown.is_empty() {
            let unreadable =
                || LeaderFault::Unavailable(format!("offset {at} cannot be read; try again"));
            match self.read_header(at).await.ok_or_else(unreadable)? {
                header if header.base_offset() < end => {
                    unknown.start = header.end_offset();
                    found = Some(header);
                }
                _ => unknown.end = at,
            }
            at = unknown.start.plus(unknown.end.since(unknown.start) / 2);
        }
        Ok(found)
    }

    pub(super) async fn offset(self, at: LogPoint) -> LeaderResult {
        self.confirm().await?;
        let ends = self.ends();
        let found = match at {
            LogPoint::Start => Some(ends.log_start),
            LogPoint::End => None,
            LogPoint::LastBatch => {
                let last = self.batch_before(ends.last_stable).await?;
                Some(last.max(ends.log_start))
            }
            LogPoint::Time(time) => {
                let query = OffsetQuery {
                    topic: self.id.topic.clone(),
                    partition: self.id.partition,
                    at: OffsetAt::Timestamp(time),
                    isolation: ReadCommitted,
                };
                let found = self.service.broker.list_offsets(vec![query]).await.pop();
                let found = found.transpose();
                let found = found.map_err(|error| LeaderFault::Unavailable(error.to_string()))?;
                found.flatten().map(|found| found.offset)
            }
        };
        Ok(LeaderReply::Offset(found.unwrap_or(ends.last_stable)).into())
    }
}

/// How long a waiting request pauses between checks. Every commit of a shared log wakes all its waiters, so the pause
/// bounds their total checks per second. While there are only a few waiters, they do not pause.
fn waiter_pause(waiters: usize) -> Option<Duration> {
    let pause = PAUSE_PER_WAITER.saturating_mul(u32::try_from(waiters).unwrap_or(u32::MAX));
    (pause >= WAITER_PAUSE_MIN).then_some(pause.min(WAITER_PAUSE_MAX))
}

/// Matches the records that were read with the held messages of each run.
fn leased(
    runs: &[LeaseRun],
    located: &[Vec<LocatedRun>],
    read: Vec<RecordAtOffset>,
    lease_left: Option<Duration>,
) -> LeaderAnswer {
    let mut ids = Vec::with_capacity(read.len());
    let mut records = Vec::with_capacity(read.len());
    let mut unreadable = Vec::new();
    let mut absent = Vec::new();
    let mut read = read.into_iter();
    let mut covered = 0;
    'runs: for (index, run) in runs.iter().enumerate() {
        // A log without an engine has located nothing.
        let located = located.get(index).into_iter().flatten();
        let held = located.flat_map(|held| held.messages.ids());
        for id in held.map(MessageId) {
            match read.next() {
                Some(Ok(record)) => {
                    ids.push(id);
                    records.push(record);
                }
                Some(Err(missing)) => {
                    let messages = MessageRun::one(id);
                    let list = match missing {
                        MissingRecord::Unreadable => &mut unreadable,
                        MissingRecord::Absent => &mut absent,
                    };
                    push_run(list, LeaseRun { messages, ..*run });
                }
                None => {
                    covered += (id.0 - run.messages.first.0) as u32;
                    break 'runs;
                }
            }
        }
        covered += run.messages.count;
    }
    let reply = match absent.is_empty() {
        true => LeaderReply::Leased {
            covered,
            ids,
            unreadable,
            lease_left,
        },
        false => LeaderReply::LeasedWithGaps {
            covered,
            ids,
            unreadable,
            lease_left,
            absent,
        },
    };
    LeaderAnswer { reply, records }
}

pub(super) fn offsets_of(run: &LocatedRun) -> (Offset, u32) {
    (run.offset, run.messages.count)
}

pub(super) fn keeps_moving() -> LeaderFault {
    LeaderFault::Unavailable("the log start has passed the records; try again".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_that_has_lost_its_engine_covers_every_run() {
        let messages = MessageRun::one(MessageId(7));
        let claim = queues::LeaseClaim::Serial(1);
        let answer = leased(&[LeaseRun { messages, claim }; 2], &[], Vec::new(), None);
        assert!(matches!(
            answer.reply,
            LeaderReply::Leased { covered: 2, .. }
        ));
    }

    #[test]
    fn a_few_waiters_never_pause_and_many_look_20_000_times_a_second() {
        assert_eq!(waiter_pause(19), None);
        for waiters in [20, 1000, 5000] {
            let pause = waiter_pause(waiters).unwrap();
            assert_eq!(waiters as u128 * 1_000_000 / pause.as_micros(), 20_000);
        }
        assert_eq!(waiter_pause(usize::MAX), Some(WAITER_PAUSE_MAX));
    }
}
