//! Replays the topology past lost changes.
//!
//! A queue's number counts the declarations before it, and its messages are stored under that number. So a lost
//! declaration would give each later queue the messages of another. Later queues keep their messages only if their
//! numbers are certain. Otherwise they start empty, and each number that has messages becomes `recovered-<number>`.

use std::collections::BTreeMap;

use model::{PartitionIndex, TopicId, TopicName};
use queues::QueueNumber;
use topology::{
    DEFAULT_VHOST, FieldTable, QueueDeclaration, QueuePath, QueueStorage, Topology, TopologyChange,
};

use crate::OfflineRepairError;
use crate::queue_engine::highest_where;
use crate::report::{RepairLoss, RepairLossKind};
use crate::state_group::{HistoryStep, StateHistory};

/// What the partitions know of queue numbers.
#[derive(Debug, Default)]
pub(crate) struct QueueEvidence {
    /// The highest number that is known to be issued.
    pub(crate) last: u64,
    /// The queue log of each list.
    pub(crate) lists: BTreeMap<QueueNumber, PartitionIndex>,
    /// The newest revision of each queue's settings in a log.
    pub(crate) revisions: BTreeMap<QueueNumber, u64>,
    /// The number of queue logs.
    pub(crate) logs: u32,
}

/// A topology being replayed.
pub(crate) struct TopologyReplay<'a> {
    pub(crate) topology: Topology,
    evidence: &'a QueueEvidence,
    /// The lists whose declarations are lost.
    recovered: Vec<QueueNumber>,
    /// The queues whose logs hold other settings than the replay gives.
    diverged: Vec<QueueNumber>,
    /// Whether a declaration after a gap has created no queue, so that later numbers are too low.
    has_clashed: bool,
}

impl<'a> TopologyReplay<'a> {
    pub(crate) fn of(
        history: &StateHistory,
        evidence: &'a QueueEvidence,
    ) -> Result<Self, OfflineRepairError> {
        let last = history
            .steps
            .iter()
            .filter_map(last_deleted)
            .fold(evidence.last, u64::max);
        // How several gaps share more entries is only an estimate.
        let gaps = history
            .steps
            .iter()
            .filter(|it| matches!(it, HistoryStep::Gap(_)));
        let gaps = gaps.count() as u64;
        let are_counted = gaps <= 1 || gaps == history.lost_entries();
        // If even a declaration in each lost entry gives no higher number than one that is in use, each was one.
        if are_counted && history.lost_entries() <= last {
            let exact = Self::replay(history, evidence, |issued, lost| issued + lost)?;
            if history.lost_entries() == 0 || !exact.has_clashed && exact.issued() == last {
                return Ok(exact);
            }
        }
        Self::replay(history, evidence, |_, _| last)
    }

    /// At each gap, issues the numbers up to `after_gap(issued, lost entries)`.
    fn replay(
        history: &StateHistory,
        evidence: &'a QueueEvidence,
        after_gap: impl Fn(u64, u64) -> u64,
    ) -> Result<Self, OfflineRepairError> {
        let base = history.base().map(Topology::decode).transpose();
        let mut replay = Self {
            topology: base
                .map_err(|error| history.undecodable(error))?
                .unwrap_or_default(),
            evidence,
            recovered: Vec::new(),
            diverged: Vec::new(),
            has_clashed: false,
        };
        let mut is_after_gap = false;
        for step in &history.steps {
            match step {
                HistoryStep::Gap(lost) => {
                    let issued = replay.issued();
                    is_after_gap = true;
                    (issued + 1..=after_gap(issued, *lost))
                        .for_each(|it| replay.issue(QueueNumber(it)));
                }
                HistoryStep::Command(bytes) => {
                    let change = TopologyChange::decode(bytes)
                        .map_err(|error| history.undecodable(error))?;
                    replay.apply(&change, is_after_gap);
                }
            }
        }
        for (number, revision) in evidence.revisions.iter().filter(|_| is_after_gap) {
            if replay.recovered.contains(number) {
                // No client knows its new name, so under its old settings it could expire.
                replay.topology.set_revision(*number, revision + 1);
            } else if replay.topology.set_revision(*number, *revision) {
                // The replayed settings could drop messages, so the logs keep theirs until the next change.
                replay.diverged.push(*number);
            }
        }
        Ok(replay)
    }

    fn apply(&mut self, change: &TopologyChange, is_after_gap: bool) {
        let vhost = match change {
            _ if !is_after_gap => None,
            TopologyChange::DeclareQueue { declaration, .. } => {
                Some(declaration.path.vhost.clone())
            }
            TopologyChange::DeclareExchange(exchange) => Some(exchange.path.vhost.clone()),
            _ => None,
        };
        let is_declaration = vhost.is_some();
        if let Some(vhost) = vhost {
            let _ = self.topology.apply(&TopologyChange::CreateVhost(vhost));
        }
        let is_changed = self
            .topology
            .apply(change)
            .is_ok_and(|outcome| outcome.is_changed);
        self.has_clashed |= is_declaration && !is_changed;
    }

    /// The highest number that the topology has issued.
    fn issued(&self) -> u64 {
        highest_where(|number| {
            let number = QueueNumber(number);
            self.topology.queue_by_number(number).is_some() || self.topology.was_deleted(number)
        })
    }

    /// Issues the next number, and keeps its queue if a queue log has such a list.
    fn issue(&mut self, number: QueueNumber) {
        let log = self.evidence.lists.get(&number);
        // A list's log is its number modulo the count of logs at its declaration.
        let mut counts = (1..=self.evidence.logs).rev();
        let count = counts.find(|count| {
            log.is_none_or(|log| number.0 % u64::from(*count) == u64::from(log.get()))
        });
        let mut name = format!("recovered-{number}");
        while self.topology.queue(DEFAULT_VHOST, &name).is_ok() {
            name.push('+');
        }
        let _ = self.topology.apply(&TopologyChange::DeclareQueue {
            declaration: QueueDeclaration {
                path: QueuePath::new(DEFAULT_VHOST, name),
                is_durable: true,
                is_auto_delete: false,
                owner: None,
                arguments: FieldTable::default().with("x-strandline-dead-letters", "keep".into()),
                share_group: None,
            },
            storage: QueueStorage::List {
                log: PartitionIndex::new(count.unwrap_or(1)),
            },
        });
        match log {
            Some(_) => self.recovered.push(number),
            None => drop(
                self.topology
                    .apply(&TopologyChange::DeleteQueues(vec![number])),
            ),
        }
    }

    /// The lists that have lost their names, and the queues whose settings are not those of the policies.
    pub(crate) fn losses(&self) -> impl Iterator<Item = RepairLoss> {
        let names = self.recovered.iter().map(|it| (RepairLossKind::Name, it));
        let settings = self.diverged.iter().map(|it| (RepairLossKind::Changes, it));
        names.chain(settings).filter_map(|(kind, number)| {
            let path = self.topology.queue_by_number(*number)?.path();
            let text = match kind {
                RepairLossKind::Name => format!("the name of a queue: its messages are in {path}"),
                _ => format!("perhaps a change of a policy or a share group's config: {path} keeps its limits, but may have an older lease or dead-letter target; set again what is missing"),
            };
            Some(RepairLoss {
                vhost: Some(path.vhost.to_string()),
                queue: Some(path.name.to_string()),
                ..RepairLoss::new(kind, None, text)
            })
        })
    }
}

/// The topics of the windows and streams. These queues find a topic only under its old name.
pub(crate) fn topic_names(
    history: &StateHistory,
) -> Result<BTreeMap<TopicId, TopicName>, OfflineRepairError> {
    let evidence = QueueEvidence::default();
    let topology = TopologyReplay::of(history, &evidence)?.topology;
    let topics = topology.topic_queues().filter_map(|queue| queue.topic());
    Ok(topics.map(|(name, id)| (id, name.clone())).collect())
}

/// The highest number that a step deletes. It has been issued.
fn last_deleted(step: &HistoryStep) -> Option<u64> {
    let HistoryStep::Command(bytes) = step else {
        return None;
    };
    let TopologyChange::DeleteQueues(numbers) = TopologyChange::decode(bytes).ok()? else {
        return None;
    };
    numbers.iter().map(|number| number.0).max()
}
