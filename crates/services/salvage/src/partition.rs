//! Verifies one partition, and rebuilds the state that a broker needs to open it.

use std::ops::Range;

use model::batch::control::{self, ControlKind};
use model::{Offset, PartitionIndex, ReplicaId, Timestamp, TopicId};
use queues::QueueNumber;
use replication::offline::{
    PartitionReplay, StoredGroupName, StoredGroupState, members_in, repair_fence,
};
use segment_log::SettledEnd;
use segment_log::salvage::{SalvageDirectory, SalvagedEntry};
use topology::{QueuePath, Topology};

use crate::OfflineRepairError;
use crate::lost_markers::{UnmarkedTransaction, find_lost};
use crate::queue_engine::SalvageEngine;
use crate::report::{RepairLoss, RepairLossKind};
use crate::state_group::SurveyedGroup;

/// A partition as a repair leaves it.
pub(crate) struct SalvagedPartition {
    pub(crate) topic: TopicId,
    pub(crate) number: PartitionIndex,
    pub(crate) group: SurveyedGroup,
    pub(crate) voters: Vec<ReplicaId>,
    /// The same without the entries that fill gaps, which name this replica alone.
    pub(crate) stored_voters: Vec<ReplicaId>,
    /// Whether lost entries may have made another replica the leader.
    pub(crate) may_have_moved: bool,
    /// Whether its snapshot is lost, and no stored state replaces it.
    is_made_up: bool,
    /// The queues that have state here, with the revisions of their settings.
    pub(crate) queues: Vec<(QueueNumber, u64)>,
    /// The highest queue number that its commands name.
    pub(crate) last_queue: u64,
    pub(crate) has_lists: bool,
    /// Transactions whose markers are lost or may be, each with the offset of its new one.
    unmarked: Vec<(UnmarkedTransaction, Option<Offset>)>,
    /// The lost offsets that clients could still have read.
    lost_records: Vec<Range<Offset>>,
    /// The same among the settled offsets, not all of which had a record.
    lost_settled: Vec<Range<Offset>>,
    /// The offsets that are read from settled files.
    settled: Range<Offset>,
    /// Lost entries without records, which no checkpoint covers. `None` if the state before the log start is lost too.
    lost_changes: Option<u64>,
    lost_messages: Vec<(QueueNumber, u64)>,
    /// The messages that the replay has dropped after a gap, rightly or not.
    dropped_messages: Vec<(QueueNumber, u64)>,
    /// Intact records whose queues are unknown.
    orphaned: Vec<Range<Offset>>,
}

impl SalvagedPartition {
    pub(crate) fn read(
        directory: &SalvageDirectory,
        (topic, number): (TopicId, PartitionIndex),
        replica: ReplicaId,
    ) -> Result<Self, OfflineRepairError> {
        let name = StoredGroupName::Partition(topic, number);
        let mut partition = Self {
            group: SurveyedGroup::read(directory, name, replica)?,
            topic,
            number,
            voters: Vec::new(),
            stored_voters: Vec::new(),
            may_have_moved: false,
            is_made_up: false,
            queues: Vec::new(),
            last_queue: 0,
            has_lists: false,
            unmarked: Vec::new(),
            lost_records: Vec::new(),
            lost_settled: Vec::new(),
            settled: Range::default(),
            lost_changes: Some(0),
            lost_messages: Vec::new(),
            dropped_messages: Vec::new(),
            orphaned: Vec::new(),
        };
        let lost_settled = partition.salvage_settled()?;
        partition.is_made_up = partition.replace_lost_snapshot(replica)?;
        let mut replay = partition.replay()?;
        partition.voters = replay.voters();
        let losses = partition.group.log.losses();
        let lost: Vec<_> = losses.map(|lost| lost.offsets.clone()).collect();
        let start = replay.log_start();
        partition.lost_records = at_or_above(start.max(partition.settled.end), &lost);
        partition.lost_settled = at_or_above(start, &lost_settled);
        let needs_checkpoint =
            !lost.is_empty() || partition.is_made_up || replay.has_passed_fence();
        let lost = at_or_above(partition.settled.end, &lost);
        if let Some(machine) = replay.attached::<SalvageEngine>() {
            partition.queues = machine.engine.queues().collect();
            partition.last_queue = machine.last_queue;
            partition.has_lists = machine.engine.list_floor().is_some();
            if needs_checkpoint {
                partition.store_queues(&mut replay, lost)?;
            }
        }
        Ok(partition)
    }

    /// Whether entries or the snapshot are lost, which may have named other voters.
    pub(crate) fn has_gaps(&self) -> bool {
        self.is_made_up || self.group.log.losses().next().is_some()
    }

    /// Returns the offsets whose records are lost.
    fn salvage_settled(&mut self) -> Result<Vec<Range<Offset>>, OfflineRepairError> {
        let SurveyedGroup { log, snapshot, .. } = &mut self.group;
        let is_relied_on = snapshot
            .as_ref()
            .map_or(log.has_settled(), |it| it.relies_on_settled);
        let required = log.purged().filter(|_| is_relied_on);
        let required = required.map(|(last, offset)| SettledEnd {
            offset,
            term: last.term,
        });
        let salvaged = log.salvage_settled(required.unwrap_or_default())?;
        self.settled = salvaged.offsets;
        Ok(salvaged.lost)
    }

    /// The records below this offset are in no file.
    fn deleted_below(&self) -> Offset {
        let (_, purged) = self.group.log.purged().unzip();
        let purged = purged.unwrap_or(Offset::ZERO);
        if self.settled.end >= purged {
            self.settled.start.min(purged)
        } else {
            purged
        }
    }

    /// Returns whether no stored state can replace it.
    fn replace_lost_snapshot(&mut self, replica: ReplicaId) -> Result<bool, OfflineRepairError> {
        let (log_start, group) = (self.deleted_below(), &mut self.group);
        let Some((reason, (last, end_offset))) = group.lost_snapshot.take().zip(group.log.purged())
        else {
            return Ok(false);
        };
        let stored = group.checkpoint(last.index.next())?;
        let is_made_up = stored.is_none();
        let mut state = stored.unwrap_or_else(|| {
            StoredGroupState::of_empty_partition(last, end_offset, log_start, replica)
        });
        state.relies_on_settled = log_start < state.end_offset;
        group.log.replace_snapshot(&state.encode(), reason);
        group.snapshot = Some(state.clone());
        if group.newest.is_none() {
            group.newest = Some(state);
            self.lost_changes = None;
        }
        Ok(is_made_up)
    }

    /// Applies the entries after the newest state, and aborts the transactions that may have lost their markers.
    fn replay(&mut self) -> Result<PartitionReplay, OfflineRepairError> {
        let (from, log) = (self.group.replay_from(), &mut self.group.log);
        let path = log.path().to_owned();
        let undecodable = |reason: String| OfflineRepairError::undecodable(&path, reason);
        let replay = PartitionReplay::new::<SalvageEngine>(self.group.newest.as_ref());
        let mut replay = replay.map_err(undecodable)?;
        if log.losses().any(|lost| !lost.offsets.is_empty()) {
            let oldest = PartitionReplay::new::<SalvageEngine>(self.group.snapshot.as_ref());
            let lost = find_lost(log, &oldest.map_err(undecodable)?, (from, &replay))?;
            let markers = (lost.iter()).map(|(it, among)| (it.abort_marker(), among.clone()));
            let offsets = log.replace_markers(&Vec::from_iter(markers));
            self.unmarked = lost.into_iter().map(|(it, _)| it).zip(offsets).collect();
        }
        self.stored_voters = replay.voters();
        let (mut lost_end, mut fillers_end) = (Offset::ZERO, from);
        let mut is_first_gap = self.lost_changes.is_some();
        log.visit(from, |entry| match entry {
            SalvagedEntry::Batch(index, batch) => {
                (replay.apply(index, batch)).map_err(|error| undecodable(error.to_string()))?;
                if index >= fillers_end && members_in(batch).is_some() {
                    self.stored_voters = replay.voters();
                }
                Ok::<_, OfflineRepairError>(())
            }
            SalvagedEntry::Loss(lost) => {
                fillers_end = lost.first.plus(lost.count);
                let others = lost.count - u64::from(!lost.offsets.is_empty()).min(lost.count);
                self.lost_changes = self.lost_changes.map(|count| count + others);
                if !lost.offsets.is_empty() {
                    lost_end = lost.offsets.end;
                }
                if let Some(machine) = replay.attached::<SalvageEngine>() {
                    if is_first_gap {
                        machine.count_drops_from_here();
                    }
                    machine.pass_gap();
                }
                is_first_gap = false;
                Ok(())
            }
        })?;
        for mut open in
            UnmarkedTransaction::open_in(&replay).filter(|it| it.first_offset < lost_end)
        {
            // Its producer may still be writing it, and must not commit the rest.
            open.producer.epoch = open.producer.epoch.saturating_add(1);
            let (index, marker) = log.append_segment(open.abort_marker(), None);
            (replay.apply(index, &marker)).map_err(|error| undecodable(error.to_string()))?;
            self.unmarked
                .push((open, Some(marker.header().base_offset())));
        }
        Ok(replay)
    }

    /// Appends a checkpoint with the queues' state, which replaying the log would not give.
    fn store_queues(
        &mut self,
        replay: &mut PartitionReplay,
        mut lost: Vec<Range<Offset>>,
    ) -> Result<(), OfflineRepairError> {
        // The command that moved a record out of a purged segment may be lost.
        lost.extend(Some(Offset::ZERO..self.deleted_below()).filter(|it| !it.is_empty()));
        let log = &mut self.group.log;
        if log.faults().is_empty() {
            log.add_fault("the checkpoint of an earlier repair is damaged or missing");
        }
        let (index, fence) = log.append_segment(repair_fence(), None);
        let applied = replay.apply(index, &fence);
        applied.map_err(|error| OfflineRepairError::undecodable(log.path(), error))?;
        let end = replay.last_stable();
        if let Some(machine) = replay.attached::<SalvageEngine>() {
            self.lost_messages = machine.drop_lost(&lost, (index, end));
            // With all commands, the replay drops what the broker dropped.
            if self.lost_changes != Some(0) {
                self.dropped_messages = machine.dropped();
            }
            self.orphaned = std::mem::take(&mut machine.orphaned);
        }
        let blank = control::encode(ControlKind::Blank, &[], Timestamp::from_millis(0));
        log.append_segment(blank, Some(&replay.checkpoint()));
        Ok(())
    }

    /// What it has lost, as a partition of the topic `name`.
    pub(crate) fn losses(
        &self,
        name: &str,
        is_queue_log: bool,
        topology: &Topology,
    ) -> Vec<RepairLoss> {
        let number = self.number;
        let place = format!("topic `{name}` partition {number}");
        let loss = |kind, count, text: String| RepairLoss {
            topic: Some(name.to_owned()),
            partition: Some(number.get()),
            ..RepairLoss::new(kind, count, format!("{place}: {text}"))
        };
        let of_offsets = |kind, offsets: &Range<Offset>, remark: &str| {
            let (first, end) = (offsets.start.get(), offsets.end.get());
            let text = format!(
                "{} records, offsets {first} to {}{remark}",
                end - first,
                end - 1
            );
            RepairLoss {
                first_offset: Some(first),
                end_offset: Some(end),
                ..loss(kind, Some(end - first), text)
            }
        };
        let remark = match is_queue_log {
            true => format!(
                "; they held messages of {}, settled or not",
                self.lists(topology)
            ),
            false => String::new(),
        };
        let mut all = Vec::new();
        for lost in &self.lost_records {
            all.push(of_offsets(RepairLossKind::Records, lost, &remark));
        }
        for lost in &self.lost_settled {
            let remark = ", less those that compaction had removed";
            all.push(of_offsets(RepairLossKind::Records, lost, remark));
        }
        all.extend(self.unmarked.iter().map(|(lost, end)| {
            let (producer, first) = (lost.producer.id, lost.first_offset);
            let consequence = match end {
                Some(end) => format!("its records up to offset {end} are aborted, so readers of committed records skip them"),
                None => "no place is left for another, so its records may be read with the wrong outcome".to_owned(),
            };
            let text = format!(
                "perhaps a transaction marker of producer {producer} after offset {first}: {consequence}"
            );
            RepairLoss {
                first_offset: Some(first.get()),
                end_offset: end.map(Offset::get),
                ..loss(RepairLossKind::Changes, Some(1), text)
            }
        }));
        let remark = format!("{remark}, and are intact but in no queue");
        let orphaned = self.orphaned.iter().filter(|_| is_queue_log);
        all.extend(orphaned.map(|it| of_offsets(RepairLossKind::Messages, it, &remark)));
        all.extend(
            self.queue_losses(topology)
                .map(|(path, count, text)| RepairLoss {
                    vhost: Some(path.vhost.to_string()),
                    queue: Some(path.name.to_string()),
                    ..loss(RepairLossKind::Messages, Some(count), text)
                }),
        );
        if self.may_have_moved {
            let text =
                "if another broker led it before its move was called off, the records that it took";
            all.push(loss(RepairLossKind::Unknown, None, text.to_owned()));
        }
        let has_queues = is_queue_log || !self.queues.is_empty();
        let consequence = match has_queues {
            true => "settled messages may be delivered again",
            false => "deleted records may be readable again",
        };
        let changes = match self.lost_changes {
            Some(0) => None,
            Some(count) => Some(format!("up to {count} changes of its state: {consequence}")),
            None if is_queue_log => Some(format!(
                "its state before the log start, with any unsettled messages that were sent before it; {consequence}"
            )),
            None => Some(format!("its state before the log start: {consequence}")),
        };
        all.extend(changes.map(|text| loss(RepairLossKind::Changes, self.lost_changes, text)));
        all
    }

    /// The queues that have lost messages, each with the count and a description.
    fn queue_losses<'a>(
        &'a self,
        topology: &'a Topology,
    ) -> impl Iterator<Item = (QueuePath, u64, String)> {
        let path_of = |queue: &QueueNumber| Some(topology.queue_by_number(*queue)?.path().clone());
        let lost = self.lost_messages.iter().filter_map(move |(queue, count)| {
            let path = path_of(queue)?;
            let text = format!("{count} unsettled messages of {path}");
            Some((path, *count, text))
        });
        let dropped = self.dropped_messages.iter().filter_map(move |(queue, count)| {
            let path = path_of(queue)?;
            let text = format!(
                "up to {count} messages of {path}: it refused or dropped them after the lost changes, and with those it may have kept them"
            );
            Some((path, *count, text))
        });
        lost.chain(dropped)
    }

    /// Names some of the lists that a queue log holds.
    fn lists(&self, topology: &Topology) -> String {
        const NAMED_MAX: usize = 10;
        let here = topology::QueueStorage::List { log: self.number };
        let all = topology
            .vhosts()
            .flat_map(|vhost| topology.queues(vhost, None));
        let mut lists = all
            .filter(|queue| queue.storage == here)
            .map(|queue| queue.path().to_string());
        let named: Vec<_> = lists.by_ref().take(NAMED_MAX).collect();
        match (named.is_empty(), lists.count()) {
            (true, _) => "deleted queues or delayed exchanges".to_owned(),
            (false, 0) => named.join(" or "),
            (false, more) => format!("{} or {more} other queues", named.join(", ")),
        }
    }
}

fn at_or_above(start: Offset, ranges: &[Range<Offset>]) -> Vec<Range<Offset>> {
    let clipped = ranges.iter().map(|it| it.start.max(start)..it.end);
    clipped.filter(|it| !it.is_empty()).collect()
}
