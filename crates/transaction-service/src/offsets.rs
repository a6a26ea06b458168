//! Reads a group's offsets from its coordinator on another broker.

use std::collections::BTreeSet;

use boxed::boxed;
use broker::{Broker, CommittedOffset, FetchOffsets, NamedPartition};

use crate::calls::{CallFailure, TransactionCall, call};

/// The call and its reply repeat the topic's name for each partition, so a small request could become a huge one.
const PARTITIONS_MAX: usize = 50_000;

/// Committed offsets, and the partitions whose offsets a transaction may still change.
pub type StableOffsets = (Vec<CommittedOffset>, BTreeSet<NamedPartition>);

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
    let request = TransactionCall::Offsets(request.group, request.partitions);
    let answer: Result<_, String> = call(broker, coordinator, request).await?;
    answer.map_err(CallFailure::transient)
}
