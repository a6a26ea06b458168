//! A log's newest usable state, and a state group's commands after it.

use bytes::Bytes;
use model::batch::control::{self, ControlKind};
use model::{LogId, LogIndex, ReplicaId};
use replication::offline::{StoredGroupName, StoredGroupState, members_in, sole_member_entry};
use segment_log::salvage::{LogSalvage, SalvageDirectory, SalvagedEntry};

use crate::OfflineRepairError;
use crate::report::{RepairLoss, RepairLossKind};

/// A verified log and its stored states.
pub(crate) struct SurveyedGroup {
    pub(crate) name: StoredGroupName,
    pub(crate) log: LogSalvage,
    /// Why the log has no snapshot, although it is purged.
    pub(crate) lost_snapshot: Option<String>,
    /// The state before the log's first entry, if that is stored.
    pub(crate) snapshot: Option<StoredGroupState>,
    /// The newest checkpoint or snapshot that the log continues.
    pub(crate) newest: Option<StoredGroupState>,
}

impl SurveyedGroup {
    pub(crate) fn read(
        directory: &SalvageDirectory,
        name: StoredGroupName,
        replica: ReplicaId,
    ) -> Result<Self, OfflineRepairError> {
        let path = name.path();
        let stored = directory.snapshot(&path)?;
        let snapshot = match stored.unwrap_or_else(|| Err("the file is missing".to_owned())) {
            Ok(bytes) => Ok(StoredGroupState::decode(bytes).ok_or_else(|| {
                OfflineRepairError::undecodable(&path, "its snapshot is malformed")
            })?),
            Err(reason) => Err(reason),
        };
        let start = snapshot.as_ref().ok().map(|it| (it.last, it.end_offset));
        let log = directory.survey(&path, start, sole_member_entry(replica))?;
        let snapshot = snapshot.and_then(|snapshot| match log.purged() == start {
            true => Ok(snapshot),
            false => Err("it ends before the log starts".to_owned()),
        });
        let mut group = Self {
            name,
            lost_snapshot: snapshot
                .as_ref()
                .err()
                .filter(|_| log.purged().is_some())
                .cloned(),
            snapshot: snapshot.clone().ok(),
            newest: snapshot.ok(),
            log,
        };
        for base in group.log.bases().into_iter().rev() {
            if let Some(checkpoint) = group.checkpoint(base)? {
                group.newest = Some(checkpoint);
                break;
            }
        }
        Ok(group)
    }

    /// The checkpoint at `base`, if it is intact and belongs to this log.
    pub(crate) fn checkpoint(
        &self,
        base: LogIndex,
    ) -> Result<Option<StoredGroupState>, OfflineRepairError> {
        let stored = self
            .log
            .checkpoint(base)?
            .and_then(StoredGroupState::decode);
        Ok(stored.filter(|it| {
            it.last.index.next() == base && self.log.term_at(it.last.index) == Some(it.last.term)
        }))
    }

    /// The first entry that is not in the newest state, nor purged.
    pub(crate) fn replay_from(&self) -> LogIndex {
        let last = self.newest.as_ref().map(|state| state.last);
        let last = last.or(self.log.purged().map(|(purged, _)| purged));
        last.map_or(LogIndex::ZERO, |last| last.index.next())
    }
}

/// What happened after a state.
#[derive(Clone, Debug)]
pub(crate) enum HistoryStep {
    Command(Bytes),
    /// This many entries are lost.
    Gap(u64),
}

/// A state group's newest state, and its log from there. That is about one segment.
pub(crate) struct StateHistory {
    pub(crate) group: SurveyedGroup,
    pub(crate) steps: Vec<HistoryStep>,
    /// Its last known members.
    pub(crate) members: Vec<ReplicaId>,
}

impl StateHistory {
    pub(crate) fn read(
        directory: &SalvageDirectory,
        name: &str,
        replica: ReplicaId,
    ) -> Result<Self, OfflineRepairError> {
        let name = StoredGroupName::State(name.to_owned());
        let mut group = SurveyedGroup::read(directory, name, replica)?;
        let (from, mut steps) = (group.replay_from(), Vec::new());
        if group.newest.is_none()
            && let Some(reason) = group.lost_snapshot.take()
        {
            // `replace` stores the state.
            group.log.replace_snapshot(&[], reason);
            steps.push(HistoryStep::Gap(from.get()));
        }
        let mut members = (group.newest.as_ref()).map_or_else(Vec::new, |it| it.members.clone());
        let mut fillers = 0..0;
        group.log.visit(from, |entry| {
            match entry {
                SalvagedEntry::Loss(lost) => {
                    fillers = lost.first.get()..lost.first.plus(lost.count).get();
                    steps.push(HistoryStep::Gap(lost.count));
                }
                SalvagedEntry::Batch(index, _) if fillers.contains(&index.get()) => {}
                SalvagedEntry::Batch(_, batch) => {
                    if let Ok((ControlKind::Command, command)) = control::decode(batch) {
                        // A slice would keep its whole read buffer.
                        steps.push(HistoryStep::Command(Bytes::copy_from_slice(&command)));
                    } else if let Some(named) = members_in(batch) {
                        members = named;
                    }
                }
            }
            Ok::<_, OfflineRepairError>(())
        })?;
        Ok(Self {
            group,
            steps,
            members,
        })
    }

    /// The state machine's bytes before the steps; `None` for its default.
    pub(crate) fn base(&self) -> Option<&[u8]> {
        self.group.newest.as_ref().map(|state| &state.machine[..])
    }

    pub(crate) fn is_damaged(&self) -> bool {
        !self.group.log.faults().is_empty()
    }

    /// How many entries are lost that no stored state covers.
    pub(crate) fn lost_entries(&self) -> u64 {
        let gaps = self.steps.iter().map(|step| match step {
            HistoryStep::Gap(count) => *count,
            HistoryStep::Command(_) => 0,
        });
        gaps.sum()
    }

    /// The loss of these entries, if there are any. They held changes of `what`.
    pub(crate) fn loss(&self, what: &str, consequence: &str) -> Option<RepairLoss> {
        let count = Some(self.lost_entries()).filter(|count| *count > 0)?;
        let text = format!("up to {count} changes of {what}: {consequence}");
        Some(RepairLoss::new(RepairLossKind::Changes, Some(count), text))
    }

    pub(crate) fn undecodable(&self, reason: impl ToString) -> OfflineRepairError {
        OfflineRepairError::undecodable(self.group.log.path(), reason)
    }

    /// Replaces the whole log with a snapshot of this state. Its index is at least `index_min`.
    pub(crate) fn replace(&mut self, machine: Bytes, replica: ReplicaId, index_min: LogIndex) {
        let log = &mut self.group.log;
        let last = log.last_ever();
        let last = LogId {
            term: last.map_or(model::Term::ZERO, |last| last.term),
            index: last.map_or(index_min, |last| last.index.max(index_min)),
        };
        let state = StoredGroupState {
            last,
            end_offset: log.end_offset(),
            members: vec![replica],
            voters: vec![replica],
            machine,
            relies_on_settled: false,
        };
        log.reset(last, &state.encode());
    }
}
