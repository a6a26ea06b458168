//! The cleaner: carries out the orders on this broker's replicas, one pass at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker::{Broker, Located};
use model::{Offset, PartitionIndex, SpacePriority, TopicId};
use replication::process::blocking;
use replication::{
    CleanerReport, CleaningOrder, CleaningState, JournalGeneration, LogGroup, SegmentInfo,
    SettleError,
};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use crate::background::CleanerThread;
use crate::erasures::is_error_topic;
use crate::key_map::KEYS_MAX;
use crate::layout::SettledLayout;
use crate::meters::CleanerMeters;
use crate::pass::{CleaningPass, has_expired};

/// How often replicas are checked for orders, while any is compacted.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A failed pass is repeated after this many times its duration, from `CHECK_INTERVAL` up to a limit.
const RETRY_FACTOR: u32 = 4;
const RETRY_DELAY_MAX: Duration = Duration::from_secs(60);
/// How long a pass waits for the space of the segments that it has settled.
const SPACE_WAIT: Duration = Duration::from_millis(200);
const SPACE_WAITS_MAX: u32 = 10;

/// What the cleaner remembers of a replica.
#[derive(Default)]
struct PendingWork {
    retry_at: Option<Instant>,
    /// The oldest state that is not reported as complete. Newer ones may keep coming.
    awaited: Option<CleaningState>,
    /// A boundary, and the files of the append journal that may have records below it.
    journaled: Option<(Offset, JournalGeneration)>,
}

struct Cleaner<'a> {
    broker: &'a Broker,
    meters: CleanerMeters,
    thread: CleanerThread,
    /// Whether anything has completed in this round, so that more may be due.
    has_cleaned: bool,
}

/// Never returns. `wake` makes it check at once.
pub(crate) async fn run(broker: &Arc<Broker>, wake: &Arc<Notify>) {
    let mut cleaner = Cleaner {
        broker,
        meters: CleanerMeters::new(),
        thread: CleanerThread::default(),
        has_cleaned: false,
    };
    let mut pending: BTreeMap<_, PendingWork> = BTreeMap::new();
    loop {
        crate::leftovers::purge(broker.clone()).await;
        let (mut replicas, interval) = cleaned_replicas(broker);
        let known: BTreeSet<_> = replicas.iter().map(key_of).collect();
        pending.retain(|key, _| known.contains(key));
        replicas.retain(|it| note_if_behind(&it.partition.group));
        replicas.sort_by_cached_key(|it| (!blocks_readers(&it.partition.group), key_of(it)));
        let mut checked = Instant::now();
        for next in &replicas {
            let mut urgent = Vec::new();
            if checked.elapsed() >= CHECK_INTERVAL {
                // Leadership may have come here during a long round.
                urgent = broker.open_partitions();
                urgent.retain(|it| blocks_readers(&it.partition.group));
                checked = Instant::now();
            }
            for replica in urgent.iter().chain([next]) {
                cleaner
                    .attend(replica, pending.entry(key_of(replica)).or_default())
                    .await;
            }
        }
        if !std::mem::take(&mut cleaner.has_cleaned) {
            let _ = timeout(interval, wake.notified()).await;
        }
    }
}

/// The replicas that are or were compacted, and when to look again.
pub(crate) fn cleaned_replicas(broker: &Broker) -> (Vec<Located>, Duration) {
    let mut replicas = broker.open_partitions();
    let interval = broker.settings().retention_interval;
    replicas.retain(|it| it.partition.group.is_cleaned());
    match replicas.is_empty() {
        true => (replicas, interval),
        false => (replicas, interval.min(CHECK_INTERVAL)),
    }
}

pub(crate) fn key_of(replica: &Located) -> (TopicId, PartitionIndex) {
    (replica.topic_id(), replica.partition.partition)
}

/// Whether a replica has work left, which its report then says.
fn note_if_behind(group: &LogGroup) -> bool {
    let (state, report) = (group.cleaning().unwrap_or_default(), group.cleaner_report());
    let is_behind = report.completed < state.number || needs_pass(group, state.order);
    if is_behind != report.behind_since.is_some() {
        let behind_since = is_behind.then(Instant::now);
        group.set_cleaner_report(CleanerReport {
            behind_since,
            problem: None,
            ..report
        });
    }
    is_behind && group.stopped().is_none()
}

/// Whether a leader refuses reads until it has cleaned.
pub(crate) fn blocks_readers(group: &LogGroup) -> bool {
    group.awaits_cleaning(group.ends().log_start) && group.serves()
}

fn needs_pass(group: &LogGroup, order: CleaningOrder) -> bool {
    let ends = group.ends();
    group.dirty_from() < order.target.min(ends.last_stable)
        || group.log().settled().is_some_and(|files| {
            let has_expired = |file| has_expired(file, ends.log_start, order.horizon);
            files.is_untidy()
                || files.damaged_file().is_some()
                || files.entries().iter().any(has_expired)
        })
}

impl Cleaner<'_> {
    async fn attend(&mut self, replica: &Located, work: &mut PendingWork) {
        let (local, began) = (&replica.partition, Instant::now());
        if work.retry_at.is_some_and(|at| began < at) {
            return;
        }
        let mut report = local.group.cleaner_report();
        let state = local.group.cleaning().unwrap_or_default();
        // A reopened replica applies its entries again.
        work.awaited.take_if(|it| it.number > state.number);
        let awaited = *work.awaited.get_or_insert(state);
        match self.advance(replica, (awaited, state.order), work).await {
            Ok(Some(obstacle)) => report.problem = Some(obstacle),
            Ok(None) => {
                (work.retry_at, work.awaited) = (None, None);
                self.has_cleaned |= awaited != state;
                report = CleanerReport {
                    completed: awaited.number,
                    ..CleanerReport::default()
                };
            }
            // The topic was deleted, or the replica is being repaired.
            Err(_) if local.group.stopped().is_some() => {}
            Err(error) => {
                self.meters.failures.increment(1);
                let retry_at = Instant::now()
                    + (began.elapsed() * RETRY_FACTOR).clamp(CHECK_INTERVAL, RETRY_DELAY_MAX);
                if work.retry_at.replace(retry_at).is_none() {
                    tracing::warn!(topic = %local.topic, partition = %local.partition, %error, "compaction failed, retrying");
                }
                report.problem = Some(error.to_string());
            }
        }
        local.group.set_cleaner_report(report);
    }

    /// Works on the newest order. Returns what the awaited one still waits for, if anything.
    async fn advance(
        &mut self,
        replica: &Located,
        (awaited, newest): (CleaningState, CleaningOrder),
        work: &mut PendingWork,
    ) -> Result<Option<String>, SettleError> {
        let group = &replica.partition.group;
        let (order, boundary) = (awaited.order, awaited.boundary);
        let headroom = self.broker.replication().headroom();
        let headroom = headroom.of(SpacePriority::Producing);
        let may_wait = !blocks_readers(group) && group.dirty_bytes() < headroom;
        let of_pass = if group.is_being_copied() && may_wait {
            "another replica is copying its records"
        } else if needs_pass(group, newest) && !self.clean(replica, newest).await? {
            "it is copying records from another replica"
        } else {
            "it needs another pass"
        };
        // A repair or a truncation may have lost the start of a segment there.
        let straddles =
            |it: &SegmentInfo| it.base_offset < boundary && it.end_offset > group.dirty_from();
        let obstacle = if needs_pass(group, order) {
            of_pass.to_owned()
        } else if group.dirty_from() < order.target {
            let from = group.ends().last_stable;
            format!("a transaction is open at offset {from}; see `strand transaction list`")
        } else if group.log().segments().iter().any(straddles) {
            "an old segment also has newer records; run `strand topic compact` again".to_owned()
        } else if boundary > Offset::ZERO && !has_deleted(group, boundary, work).await? {
            "its old segments are being deleted".to_owned()
        } else {
            return Ok(None);
        };
        Ok(Some(obstacle))
    }

    /// Runs one pass, unless the files have another writer.
    async fn clean(
        &mut self,
        replica: &Located,
        order: CleaningOrder,
    ) -> Result<bool, SettleError> {
        let (broker, local) = (self.broker, &replica.partition);
        let log = local.group.log();
        let topic = broker.state(|state| state.topic(replica.topic_id()).cloned());
        let Some((topic, writer)) = topic.zip(log.settled_or_empty().writer()) else {
            return Ok(false);
        };
        let headroom = broker.replication().measure_headroom().ok_or_else(|| {
            SettleError::at(log.path())(std::io::Error::other("the disk's free space is unknown"))
        })?;
        let sizes = (log.stored_bytes(), headroom.of(SpacePriority::Moving));
        let expiry = broker.settings().producer_expiry;
        let layout = SettledLayout::new(topic.config(), sizes, expiry, broker.clock().now());
        let (group, meters) = (local.group.clone(), self.meters.clone());
        let begun = self
            .thread
            .run(move || CleaningPass::begin(group, writer, order, (layout, KEYS_MAX), meters));
        let mut pass = begun.await.map_err(SettleError::at(log.path()))??;
        if is_error_topic(&topic) {
            pass.remove_only_erased();
        }
        let mut waits = 0;
        loop {
            let stepped = self.thread.run(move || (pass.step(), pass)).await;
            let outcome;
            (outcome, pass) = stepped.map_err(SettleError::at(log.path()))?;
            match outcome {
                Ok(true) => break,
                Ok(false) => waits = 0,
                Err(SettleError::NoSpace(_)) if waits < SPACE_WAITS_MAX => {
                    waits += 1;
                    sleep(SPACE_WAIT).await;
                }
                Err(error) => {
                    // Its unfinished file would keep the space that other replicas need.
                    let _ = self.thread.run(move || pass.abandon()).await;
                    return Err(error);
                }
            }
        }
        let (settled_end, removed) = (log.settled_end(), pass.removed_records);
        // Freeing the map takes milliseconds.
        let _ = blocking(move || drop(pass)).await;
        if log
            .segments()
            .last()
            .is_some_and(|it| !it.sealed && it.base_offset < settled_end)
        {
            broker.roll(local).await;
        }
        if removed > 0 {
            tracing::info!(topic = %local.topic, partition = %local.partition, %settled_end, removed, "compaction removed records");
        }
        self.meters.passes.increment(1);
        self.has_cleaned = true;
        Ok(true)
    }
}

/// Whether only settled files have records below `boundary`. The first call only marks the append journal, so that one new
/// file of it serves all replicas of a round.
async fn has_deleted(
    group: &LogGroup,
    boundary: Offset,
    work: &mut PendingWork,
) -> Result<bool, SettleError> {
    let log = group.log().clone();
    let journaled = work.journaled.filter(|(at, _)| *at == boundary);
    group.purge_settled();
    let check = blocking(move || match journaled {
        Some((_, generation)) => Ok((
            generation,
            log.has_deleted_below(boundary, generation)
                .map_err(SettleError::at(log.path()))?,
        )),
        None => log
            .sync()
            .map(|()| (log.journal_generation(), false))
            .map_err(SettleError::from),
    });
    let (generation, is_deleted) = check
        .await
        .map_err(|error| SettleError::at(group.log().path())(error.into()))??;
    work.journaled = Some((boundary, generation));
    Ok(is_deleted)
}
