//! Frees the disk space of a queue log.
//!
//! The log start advances over segments without live messages. If a few old messages pin mostly dead segments, their
//! records are copied to the end of the log; their ids and their positions in their queues do not change. A copy frees
//! at least twice its size, so the mover writes no more than the clients do. While a replica's disk is nearly full, the
//! rule in [`low_disk`] takes precedence.

mod low_disk;

use std::ops::Range;
use std::time::Duration;

use model::batch::{BatchBuilder, Codec};
use model::name::QUEUE_LOGS_TOPIC;
use model::{LogIndex, Offset};
use queues::{ActionOutcome, QueueAction, QueueEngine};
use replication::{GroupEnds, SegmentInfo};
use tokio::time::{sleep, timeout};

use super::changed;
use super::leader::LedLog;
use super::protocol::LeaderFault;
use super::records::BATCH_BYTES_MAX;
use super::session::claim_of;
use crate::alarms::PAUSE_HEADROOM_BYTES;
use low_disk::{LiveMessages, LowDiskRule};

const PASS_INTERVAL: Duration = Duration::from_secs(1);

/// A segment that its consumers will empty within this many passes is not copied.
const DRAIN_PASSES: u64 = 30;

/// A log without live messages is emptied once it has this size and no message was appended since the last pass.
const ROLL_BYTES_MIN: u64 = 1 << 20;

/// The limit of records in one copy, and in one exact count.
const RECORDS_MAX: u32 = 8192;

const COPY_BYTES_PER_SECOND: f64 = (64 << 20) as f64;

#[derive(Clone, Debug, PartialEq, Eq)]
enum SpaceStep {
    Advance(Offset),
    Roll,
    Copy(Range<Offset>),
    /// Decide again after a pause, even if the log does not change.
    Watch,
    Rest,
}

/// What the mover remembers from its earlier passes.
#[derive(Debug, Default)]
struct SpaceHistory {
    high_watermark: Option<Offset>,
    oldest: Option<OldestSegment>,
    /// The average bytes per record, not counting the body, in the latest copies. The engine knows only the bodies'
    /// sizes.
    overhead: u64,
    /// The totals from which `overhead` is computed.
    copied: CopiedTotals,
    /// The log's end when it was last emptied.
    emptied: Option<LogIndex>,
    low_disk: LowDiskRule,
}

/// The oldest segment of the log, as the last pass found it.
#[derive(Clone, Copy, Debug)]
struct OldestSegment {
    end_offset: Offset,
    live_messages: u64,
}

#[derive(Debug, Default)]
struct CopiedTotals {
    records: u64,
    /// The bytes of those records without their bodies.
    overhead_bytes: u64,
}

impl SpaceHistory {
    /// Chooses the next step. `floor` is the lowest offset of a live message, `live` counts the live messages in a
    /// range, and `bodies` returns the total size of all live bodies.
    fn decide(
        &mut self,
        segments: &[SegmentInfo],
        ends: GroupEnds,
        floor: Option<Offset>,
        live: impl Fn(Range<Offset>) -> u64,
        bodies: impl FnOnce() -> u64,
    ) -> SpaceStep {
        let is_idle = self.high_watermark.replace(ends.high_watermark) == Some(ends.high_watermark);
        let before = self.oldest.take();
        let floor = floor.map_or(ends.high_watermark, |it| it.min(ends.high_watermark));
        let kept = || (segments.iter()).filter(|segment| segment.end_offset > ends.log_start);
        let sealed = || kept().take_while(|it| it.sealed && it.end_offset <= ends.high_watermark);
        if let Some(last) = sealed().take_while(|it| it.end_offset <= floor).last() {
            return SpaceStep::Advance(last.end_offset);
        }
        let Some(oldest) = sealed().next() else {
            // Count the segments below the log start too: they hold commands, or wait for a checkpoint.
            let new = segments
                .iter()
                .filter(|it| Some(it.end_index) > self.emptied);
            let bytes: u64 = new.map(|it| it.bytes).sum();
            return match floor == ends.high_watermark && bytes >= ROLL_BYTES_MIN {
                true if is_idle => {
                    self.emptied = segments.last().map(|last| last.end_index);
                    SpaceStep::Advance(floor)
                }
                true => SpaceStep::Watch,
                false => SpaceStep::Rest,
            };
        };
        let mut bytes = 0_u128;
        let mut live_bytes = 0_u128;
        let mut overheads = 0_u128;
        let is_worthwhile = sealed().any(|segment| {
            let records = segment.end_offset.since(segment.base_offset).max(1);
            let alive = live(segment.base_offset..segment.end_offset).min(records);
            bytes += u128::from(segment.bytes);
            live_bytes += u128::from(segment.bytes) * u128::from(alive) / u128::from(records);
            overheads += u128::from(alive) * u128::from(self.overhead);
            live_bytes * 2 <= bytes
        });
        // The estimate by record count is too high if small live records lie among large dead ones, so check the sizes
        // too.
        if !is_worthwhile && (u128::from(bodies()) + overheads) * 2 > bytes {
            return SpaceStep::Rest;
        }
        let end = oldest.end_offset;
        let alive = live(ends.log_start..oldest.end_offset);
        self.oldest = Some(OldestSegment {
            end_offset: end,
            live_messages: alive,
        });
        let drained = before.filter(|before| before.end_offset == end);
        let drained = drained.map(|before| before.live_messages.saturating_sub(alive));
        if drained.is_none_or(|drained| drained > 0 && drained * DRAIN_PASSES >= alive) {
            return SpaceStep::Watch;
        }
        SpaceStep::Copy(ends.log_start..end)
    }
}

pub(super) async fn run(led: &LedLog) {
    let served = &led.served;
    if served.id.topic.as_str() != QUEUE_LOGS_TOPIC {
        // Retention alone decides a topic's log start.
        return std::future::pending().await;
    }
    let mut changes = served.partition.group.attached_changes();
    let mut history = SpaceHistory::default();
    let mut has_failed = false;
    loop {
        let was_low_on_disk = is_low_on_disk(led);
        let step = next_step(led, &mut history, was_low_on_disk);
        let pause = match step {
            SpaceStep::Watch | SpaceStep::Rest if was_low_on_disk => PASS_INTERVAL / 4,
            SpaceStep::Watch | SpaceStep::Rest => PASS_INTERVAL,
            _ => PASS_INTERVAL / 10,
        };
        match perform(led, step, &mut history).await {
            Ok(has_more) => {
                has_failed = false;
                sleep(pause).await;
                while !has_more
                    && is_low_on_disk(led) == was_low_on_disk
                    && timeout(PASS_INTERVAL, changed(&mut changes)).await.is_err()
                {
                }
            }
            Err(error) => {
                if !std::mem::replace(&mut has_failed, true) {
                    tracing::warn!(partition = %served.id.partition, %error, "cannot free the space of a queue log, retrying");
                }
                sleep(PASS_INTERVAL).await;
            }
        }
    }
}

/// Whether a replica's disk is so full that publishers are paused, or soon will be.
fn is_low_on_disk(led: &LedLog) -> bool {
    let voters = led.served.partition.group.members().voters;
    let headroom = led.served.service.broker.least_headroom(&voters);
    headroom.bytes < 2 * PAUSE_HEADROOM_BYTES
}

fn next_step(led: &LedLog, history: &mut SpaceHistory, is_low_on_disk: bool) -> SpaceStep {
    let served = &led.served;
    let segments = served.partition.group.log().segments();
    let ends = served.ends();
    // Count on a clone, so that applying entries is not blocked meanwhile.
    let engine = served.engine(QueueEngine::clone).unwrap_or_default();
    let floor = engine.list_floor();
    let live = |offsets| live_records(&engine, offsets);
    if !history.low_disk.is_copying {
        // Keep the totals while copying goes on. The overhead is then the average over all messages, so the copying
        // comes to an end however much their headers differ.
        history.copied = CopiedTotals::default();
    }
    history.low_disk.is_copying &= is_low_on_disk;
    let messages = is_low_on_disk.then(|| LiveMessages {
        floor: floor.map_or(ends.high_watermark, |it| it.min(ends.high_watermark)),
        records: live(ends.log_start..ends.high_watermark),
        bodies: engine.list_bytes(),
        overhead: history.overhead,
    });
    let urgent = messages.and_then(|messages| history.low_disk.decide(&segments, ends, messages));
    urgent.unwrap_or_else(|| history.decide(&segments, ends, floor, live, || engine.list_bytes()))
}

/// Counts the live records in a range. From [`RECORDS_MAX`] on it uses the engine's cheap estimate, which counts a
/// record once for each of its queues.
fn live_records(engine: &QueueEngine, offsets: Range<Offset>) -> u64 {
    let runs = engine.live_records(offsets.clone(), RECORDS_MAX);
    match runs.iter().map(|(_, count)| count).sum::<u32>() {
        RECORDS_MAX => engine.live_estimate(offsets),
        count => count.into(),
    }
}

/// Returns whether there may be more to do without a further change of the log.
async fn perform(
    led: &LedLog,
    step: SpaceStep,
    history: &mut SpaceHistory,
) -> Result<bool, LeaderFault> {
    let service = &led.served.service;
    let partition = &led.served.partition;
    match step {
        SpaceStep::Advance(to) => advance(led, to).await.map(|()| true),
        SpaceStep::Roll => {
            service.broker.roll(partition).await;
            Ok(true)
        }
        SpaceStep::Copy(offsets) => copy_all(led, offsets, history).await,
        SpaceStep::Watch => Ok(true),
        SpaceStep::Rest => Ok(false),
    }
}

async fn advance(led: &LedLog, to: Offset) -> Result<(), LeaderFault> {
    let service = &led.served.service;
    let partition = &led.served.partition;
    // Every replica's engine holds the log start back if a message has arrived meanwhile.
    let moved = service.broker.move_log_start(partition, to).await;
    moved
        .map(drop)
        .map_err(|error| LeaderFault::Unavailable(partition.at(error).to_string()))
}

/// Copies the live records of a range, and measures their overhead. Returns whether there were any.
async fn copy_all(
    led: &LedLog,
    mut offsets: Range<Offset>,
    history: &mut SpaceHistory,
) -> Result<bool, LeaderFault> {
    let mut has_copied = false;
    loop {
        let runs = (led.served).engine(|engine| engine.live_records(offsets.clone(), RECORDS_MAX));
        let runs = runs.unwrap_or_default();
        let records = led.served.read_records(
            runs.clone(),
            model::Isolation::ReadUncommitted,
            BATCH_BYTES_MAX,
        );
        let records = records.await?.unwrap_or_default();
        let from = leading(runs, records.len() as u32);
        let Some(&(last, count)) = from.last() else {
            return Ok(has_copied);
        };
        offsets.start = last.plus(count.into());
        has_copied = true;
        let copied = &mut history.copied;
        copied.records += records.len() as u64;
        let mut bodies = 0;
        let mut builder = BatchBuilder::new(Codec::None);
        for record in &records {
            let record = record.as_ref().map_err(|_| {
                LeaderFault::Refused("a message's record cannot be decoded".to_owned())
            })?;
            let key = record.key.as_deref();
            let value = record.value.as_deref();
            bodies += value.map_or(0, <[u8]>::len);
            builder.push(record.timestamp, key, value, &record.headers);
        }
        drop(records);
        let copies = (builder.build()).map_err(|error| LeaderFault::Refused(error.to_string()))?;
        let batch = claim_of(&copies);
        let bytes = copies.total_bytes();
        copied.overhead_bytes += bytes.saturating_sub(bodies) as u64;
        history.overhead = copied.overhead_bytes.div_ceil(copied.records);
        let moved = QueueAction::Moved { batch, from };
        if led.apply(Some(copies), moved).await? != ActionOutcome::Applied {
            return Ok(true);
        }
        if is_low_on_disk(led) {
            // A follower with smaller segments may lack the space for the whole range.
            advance(led, offsets.start).await?;
        }
        sleep(Duration::from_secs_f64(
            bytes as f64 / COPY_BYTES_PER_SECOND,
        ))
        .await;
    }
}

/// Truncates the runs to their first `count` offsets.
fn leading(mut runs: Vec<(Offset, u32)>, mut count: u32) -> Vec<(Offset, u32)> {
    runs.retain_mut(|(_, length)| {
        *length = count.min(*length);
        count -= *length;
        *length > 0
    });
    runs
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decides on segments of 1,000 records and 2 MiB with these live messages, each at its segment's end. The last
    /// one is active.
    fn decide(history: &mut SpaceHistory, live: &[u64]) -> SpaceStep {
        decide_sized(history, live, 2000)
    }

    fn decide_sized(history: &mut SpaceHistory, live: &[u64], body: u64) -> SpaceStep {
        let segment = |number: u64| SegmentInfo {
            base_offset: Offset::new(number * 1000),
            base_index: LogIndex::ZERO,
            end_offset: Offset::new(number * 1000 + 1000),
            end_index: LogIndex::ZERO,
            bytes: 2 << 20,
            max_timestamp: None,
            first_append: None,
            last_append: None,
            sealed: number + 1 < live.len() as u64,
            damaged: false,
        };
        let segments: Vec<_> = (0..live.len() as u64).map(segment).collect();
        let ends = GroupEnds {
            log_start: Offset::ZERO,
            high_watermark: Offset::new(live.len() as u64 * 1000),
            ..GroupEnds::default()
        };
        let first = (1..).zip(live).find(|(_, live)| **live > 0);
        let floor = first.map(|(end, live)| Offset::new(end * 1000 - live));
        let count = |offsets: Range<Offset>| live[offsets.start.get() as usize / 1000];
        let bodies = || live.iter().sum::<u64>() * body;
        history.decide(&segments, ends, floor, count, bodies)
    }

    fn second_step(first: &[u64], second: &[u64]) -> SpaceStep {
        let mut history = SpaceHistory::default();
        assert_eq!(decide(&mut history, first), SpaceStep::Watch);
        decide(&mut history, second)
    }

    #[test]
    fn the_log_start_passes_only_sealed_segments_without_live_messages() {
        for live in [[0, 0, 1, 0], [0, 0, 900, 5]] {
            let step = decide(&mut SpaceHistory::default(), &live);
            assert_eq!(step, SpaceStep::Advance(Offset::new(2000)));
        }
    }

    #[test]
    fn stalled_messages_are_copied_if_that_frees_twice_their_size() {
        let copy = SpaceStep::Copy(Offset::ZERO..Offset::new(1000));
        assert_eq!(second_step(&[3, 1000, 7], &[3, 1000, 7]), copy);
        assert_eq!(second_step(&[1000, 0, 0], &[1000, 0, 0]), copy);
        let backlog = decide(&mut SpaceHistory::default(), &[1000, 900, 0]);
        assert_eq!(backlog, SpaceStep::Rest);
    }

    #[test]
    fn many_small_messages_among_large_dead_ones_are_copied_unless_their_headers_are_large() {
        let mut history = SpaceHistory::default();
        let steps = [(); 2].map(|()| decide_sized(&mut history, &[750, 750, 0], 100));
        let copy = SpaceStep::Copy(Offset::ZERO..Offset::new(1000));
        assert_eq!(steps, [SpaceStep::Watch, copy]);
        history.overhead = 2000;
        assert_eq!(
            decide_sized(&mut history, &[750, 750, 0], 100),
            SpaceStep::Rest
        );
    }

    #[test]
    fn a_segment_that_is_being_consumed_is_left_alone() {
        assert_eq!(second_step(&[400, 0], &[300, 0]), SpaceStep::Watch);
    }

    #[test]
    fn a_log_is_emptied_once_and_only_when_dead_and_idle() {
        let mut history = SpaceHistory::default();
        let steps = [(); 3].map(|()| decide(&mut history, &[0]));
        let empty = SpaceStep::Advance(Offset::new(1000));
        assert_eq!(steps, [SpaceStep::Watch, empty, SpaceStep::Rest]);
        assert_eq!(second_step(&[0], &[1]), SpaceStep::Rest);
    }

    #[test]
    fn a_copy_names_exactly_the_offsets_that_were_read() {
        let run = |first, count| (Offset::new(first), count);
        let runs = vec![run(1, 2), run(10, 5), run(20, 1)];
        assert_eq!(leading(runs, 4), [run(1, 2), run(10, 2)]);
    }
}
