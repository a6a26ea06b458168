//! Reads and commits a group's offsets at its coordinator on another broker.

use boxed::boxed;
use broker::{Broker, FetchOffsets, NamedPartition, StableOffsets};
use groups::{CommitOffsets, GroupError, NewOffset};
use model::{GroupName, Offset, ProducerIdAndEpoch, TransactionalId};
use serde::{Deserialize, Serialize};

use crate::calls::{CallFailure, ReadStableOffsets, call};
use crate::{Enlistment, PendingCommitError, commit_offsets};

/// The call and its reply repeat the topic's name for each partition, so a small request could become a huge one.
const PARTITIONS_MAX: usize = 50_000;

/// Calls [`Broker::stable_offsets`] on the group's coordinator, once. It checks no rights.
#[boxed]
pub async fn offsets_from_coordinator(
    broker: &Broker,
    request: FetchOffsets,
) -> Result<StableOffsets, CallFailure> {
    let count = request.partitions.as_ref().map_or(0, Vec::len);
    if count > PARTITIONS_MAX {
        return Err(CallFailure {
            reason: format!("{count} partitions exceed the limit of {PARTITIONS_MAX}"),
            is_transient: false,
        });
    }
    let coordinator = broker.coordinator_of(&request.group);
    let request = ReadStableOffsets {
        group: request.group,
        partitions: request.partitions,
    };
    let answer = call(broker, coordinator, request).await?;
    answer.map_err(CallFailure::transient)
}

/// Offsets for a transaction that has added their group.
#[allow(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TransactionOffsets {
    pub id: TransactionalId,
    pub producer: ProducerIdAndEpoch,
    pub group: GroupName,
    /// Each with its metadata.
    pub offsets: Vec<(NamedPartition, Offset, String)>,
}

/// Calls [`commit_offsets`] on the group's coordinator, once. It checks no rights.
#[boxed]
pub async fn add_offsets_at_coordinator(
    broker: &Broker,
    offsets: TransactionOffsets,
) -> Result<(), CallFailure> {
    let coordinator = broker.coordinator_of(&offsets.group);
    call(broker, coordinator, offsets).await?
}

/// Fails if any offset is refused.
pub(crate) async fn add_here(
    broker: &Broker,
    request: TransactionOffsets,
) -> Result<(), CallFailure> {
    let offsets = request.offsets.into_iter().map(|(of, offset, metadata)| {
        let new = NewOffset {
            offset: Some(offset),
            leader_epoch: None,
            metadata,
        };
        (of, new)
    });
    let commit = CommitOffsets {
        group: request.group,
        by: None,
        offsets: offsets.collect(),
    };
    let (id, producer) = (&request.id, request.producer);
    let committed = commit_offsets(broker, id, producer, Enlistment::Explicit, commit).await;
    let (reason, is_transient) = match committed {
        Ok(results) => match results.into_iter().find_map(Result::err) {
            Some(error) => (error.to_string(), false),
            None => return Ok(()),
        },
        Err(PendingCommitError::Transaction(error)) => (error.to_string(), error.is_transient()),
        Err(PendingCommitError::Group(error)) => (
            error.to_string(),
            matches!(
                error,
                GroupError::NotCoordinator { .. } | GroupError::Unavailable { .. }
            ),
        ),
    };
    Err(CallFailure {
        reason,
        is_transient,
    })
}
