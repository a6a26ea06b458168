//! Converts replication outcomes into produce results.

use model::Durability;
use replication::{ProduceOutcome, ProposeError};

use super::CommittedBatch;
use super::slots::Proposed;
use crate::partitions::LocalPartition;
use crate::{At, PartitionError, ProduceBatchError};

/// The result of a proposed batch.
pub(super) fn result_of(
    proposed: &Proposed,
    outcome: ProduceOutcome,
) -> Result<CommittedBatch, At<ProduceBatchError>> {
    let partition = &*proposed.partition;
    // The config may have changed since the proposal, so report the weaker of the durability then and now.
    let durability = weaker(proposed.durability, partition.durability());
    let produced = |base_offset, records, duplicate| CommittedBatch {
        base_offset,
        records,
        durability,
        duplicate,
        append_time: proposed.append_time,
    };
    let result = match outcome {
        ProduceOutcome::Appended {
            base_offset,
            records,
            ..
        } => Ok(produced(base_offset, records, false)),
        ProduceOutcome::Duplicate { base_offset } => {
            Ok(produced(base_offset, proposed.records, true))
        }
        ProduceOutcome::Refused(refusal) => Err(ProduceBatchError::Refused(refusal)),
        ProduceOutcome::NotLeader { leader } => Err(partition.not_leader(leader).into()),
        ProduceOutcome::NoQuorum => Err(PartitionError::NoQuorum.into()),
        ProduceOutcome::Unknown => Err(ProduceBatchError::OutcomeUnknown),
    };
    result.map_err(|error| partition.at(error))
}

/// The weaker of two durability levels.
pub(super) fn weaker(one: Durability, other: Durability) -> Durability {
    match (one, other) {
        (Durability::Fsync, Durability::Fsync) => Durability::Fsync,
        _ => Durability::PageCache,
    }
}

impl LocalPartition {
    /// The error for a batch or marker whose proposal has failed.
    pub fn not_proposed(&self, error: ProposeError) -> ProduceBatchError {
        match error {
            ProposeError::NotLeader { leader } => self.not_leader(leader).into(),
            // A batch waits while too much is uncommitted; this error means that nothing committed during that wait.
            ProposeError::NoQuorum | ProposeError::TooManyUncommitted { .. } => {
                PartitionError::NoQuorum.into()
            }
            ProposeError::NoSpace(full) => ProduceBatchError::NoSpace {
                needed: full.needed,
                free: full.free.saturating_sub(full.kept_back),
            },
            ProposeError::Stopped { reason } => self.stopped(&reason).into(),
            ProposeError::Unknown => ProduceBatchError::OutcomeUnknown,
        }
    }
}
