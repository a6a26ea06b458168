//! A partition's side of compaction: orders, the cleaner's reports, and the repair of settled files.

use std::collections::BTreeMap;
use std::time::Duration;

use boxed::boxed;
use model::batch::Batch;
use model::{Offset, ReplicaId, SpacePriority};
use segment_log::WantedPart;
use tokio::time::Instant;

use super::LogGroup;
use crate::modes::recovery::settled::SettledCopier;
use crate::raft::proposal::{ApplyResult, Proposal};
use crate::{AppendConditions, CleaningOrder, CleaningState, OtherReplicas, ProposeError};

/// How long a replica that copies settled records from this one may take to ask for the next part. `INSTALL_WAIT` is
/// how long it may take, after the last part, to get the snapshot.
const NEXT_PART_WAIT: Duration = Duration::from_secs(60);
const INSTALL_WAIT: Duration = Duration::from_secs(3);

/// The cleaner's report on one replica, covering the time since the replica was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CleanerReport {
    /// The number of the last order that has been carried out, including the deletion of its old files.
    pub completed: u64,
    /// Since when the cleaner has had unfinished work; `None` if it has none.
    pub behind_since: Option<Instant>,
    /// What the unfinished work is waiting for, or why it failed.
    pub problem: Option<String>,
}

/// A replica's local compaction state. Only compacted partitions allocate it.
#[derive(Default)]
pub(crate) struct LocalCleaning {
    report: CleanerReport,
    /// The replicas that copy settled records from this one.
    lent: BTreeMap<ReplicaId, ServedCopy>,
}

/// Another replica's copy of this replica's settled records.
struct ServedCopy {
    furthest: ServedCopyProgress,
    /// The deadline for the copy's next step.
    until: Instant,
}

/// How far a copy has come. The order of the fields is that of the comparison.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ServedCopyProgress {
    /// The offset at which the copy ends.
    reach: Offset,
    next_offset: Offset,
}

impl LocalCleaning {
    /// Records that a part was sent to replica `to`. Only progress extends the deadline, so a copy that keeps failing
    /// does not delay cleaning.
    pub(crate) fn record_lent(&mut self, to: ReplicaId, wanted: WantedPart, next_offset: Offset) {
        let progress = ServedCopyProgress {
            reach: wanted.reach,
            next_offset,
        };
        if wanted.extends
            && self
                .lent
                .get(&to)
                .is_none_or(|copy| progress > copy.furthest)
        {
            let wait = if next_offset < wanted.reach {
                NEXT_PART_WAIT
            } else {
                INSTALL_WAIT
            };
            let copy = ServedCopy {
                furthest: progress,
                until: Instant::now() + wait,
            };
            self.lent.insert(to, copy);
        }
    }
}

impl LogGroup {
    /// The applied orders; `None` before the first.
    pub fn cleaning(&self) -> Option<CleaningState> {
        self.group.shared.applied.read().machine.cleaning()
    }

    /// Whether the partition is or was compacted.
    pub fn is_cleaned(&self) -> bool {
        self.log().settings().is_compacted
            || self.log().settled().is_some()
            || self.cleaning().is_some()
    }

    /// Replicates a cleaning order. Returns the order's number once its entry and all earlier entries are on a quorum's
    /// disks. Every member must run a version that can read such entries.
    #[boxed]
    pub async fn order_cleaning(&self, order: CleaningOrder) -> Result<u64, ProposeError> {
        let term = self.group.serving_term()?;
        match self
            .group
            .write_and_wait(term, Proposal::Clean(order), None)
            .await?
        {
            ApplyResult::Cleaning(number) => Ok(number),
            _ => Err(ProposeError::Unknown),
        }
    }

    /// Commits a batch that has no producer id, even if the disk is too full for producers.
    #[boxed]
    pub async fn write_tombstone(&self, batch: Batch) -> Result<(), ProposeError> {
        let size = batch.total_bytes() as u64;
        let (term, bytes) = self.group.admit(size).await?;
        let proposal = Proposal::Batch {
            batch,
            conditions: AppendConditions::default(),
            space: self.log().reserve_as(SpacePriority::Consuming, size)?,
        };
        self.group
            .write_and_wait(term, proposal, bytes)
            .await
            .map(drop)
    }

    /// The first offset that is neither settled nor deleted.
    pub fn dirty_from(&self) -> Offset {
        self.log().settled_end().max(self.ends().log_start)
    }

    /// The total size of the segments that hold offsets from [`LogGroup::dirty_from`] on.
    pub fn dirty_bytes(&self) -> u64 {
        let from = self.dirty_from();
        let segments = self.log().unsettled_segments();
        let dirty = segments
            .iter()
            .filter(|it| it.end_offset > it.base_offset.max(from));
        dirty.map(|it| it.bytes).sum()
    }

    /// Asks the keeper to delete the segments whose offsets are all settled.
    pub fn purge_settled(&self) {
        self.group.shared.keeper.notify_one();
    }

    /// Whether another replica is copying settled records from this one. If a cleaning advances the snapshot meanwhile,
    /// that replica has to begin again.
    pub fn is_being_copied(&self) -> bool {
        let local = self.group.shared.cleaning.get();
        let now = Instant::now();
        local.is_some_and(|it| it.lock().lent.values().any(|copy| now < copy.until))
    }

    /// The cleaner's last report for this replica.
    pub fn cleaner_report(&self) -> CleanerReport {
        let local = self.group.shared.cleaning.get();
        local.map(|it| it.lock().report.clone()).unwrap_or_default()
    }

    /// Replaces the cleaner's report for this replica.
    pub fn set_cleaner_report(&self, report: CleanerReport) {
        self.group.shared.local_cleaning().report = report;
    }

    /// Begins to replace damaged settled files from other replicas, while the group keeps running. Call it again while
    /// there is damage.
    pub fn repair_settled(&self, others: OtherReplicas) {
        if let Some(copy) = self.log().settled().and_then(|it| it.replace_damaged()) {
            SettledCopier::of(&self.group, others).spawn(copy);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_source_waits_for_each_copy_that_advances_towards_a_snapshot() {
        let mut local = LocalCleaning::default();
        // The copier's own first file ends at 5.
        let from = Offset::ZERO;
        let up_to = Offset::new(5);
        let reach = Offset::new(9);
        for (to, extends, next, wait) in [
            (1, true, 5, NEXT_PART_WAIT),
            (1, true, 5, Duration::ZERO),
            (2, true, 3, NEXT_PART_WAIT),
            (2, false, 5, Duration::ZERO),
            (1, true, 9, INSTALL_WAIT),
        ] {
            let to = ReplicaId::new(to);
            local.record_lent(
                to,
                WantedPart {
                    from,
                    up_to,
                    reach,
                    extends,
                },
                Offset::new(next),
            );
            assert_eq!(local.lent[&to].until - Instant::now(), wait);
            tokio::time::advance(NEXT_PART_WAIT).await;
        }
    }
}
