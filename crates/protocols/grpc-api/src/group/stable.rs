//! Waits for the offsets that transactions have pending. A member that started at the older offset would process records
//! again whose results are about to be committed.

use std::collections::BTreeMap;
use std::time::Duration;

use broker::{Broker, FetchOffsets, GroupError, StableOffsets};
use rpc::v1;
use tokio::time::{Instant, sleep};

use super::responses;
use crate::deadline::Deadline;

const WAIT_MAX: Duration = Duration::from_secs(2);
const PAUSE_MIN: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// Each partition's offset from a moment when it had none pending: a busy group may never have that in all at once.
/// Marks the partitions where that takes too long.
pub(super) async fn offsets(
    broker: &Broker,
    request: FetchOffsets,
    deadline: Deadline,
) -> Result<v1::FetchOffsetsResponse, GroupError> {
    // Half of a short deadline, so that the response arrives in time.
    let end = Instant::now() + deadline.cap(2 * WAIT_MAX) / 2;
    let StableOffsets {
        committed: first,
        mut pending,
    } = broker.stable_offsets(request.clone()).await?;
    if pending.is_empty() {
        return Ok(responses::offsets(first));
    }
    let (mut found, mut pause) = (BTreeMap::from_iter(first), PAUSE_MIN);
    pending.retain(|of| request.partitions.is_none() || found.contains_key(of));
    for of in &pending {
        found.entry(of.clone()).or_default();
    }
    while !pending.is_empty() && Instant::now() + pause <= end {
        sleep(pause).await;
        pause = PAUSE_MAX.min(2 * pause);
        let again = FetchOffsets {
            group: request.group.clone(),
            partitions: Some(pending.iter().cloned().collect()),
        };
        let newer = broker.stable_offsets(again).await?;
        found.extend(newer.committed);
        pending.retain(|of| newer.pending.contains(of));
    }
    let found: Vec<_> = match request.partitions {
        Some(asked) => asked
            .iter()
            .map(|of| (of.clone(), found.get(of).cloned().flatten()))
            .collect(),
        None => found
            .into_iter()
            .filter(|(of, it)| it.is_some() || pending.contains(of))
            .collect(),
    };
    let marks: Vec<_> = found.iter().map(|(of, _)| pending.contains(of)).collect();
    let mut response = responses::offsets(found);
    for (one, is_pending) in response.offsets.iter_mut().zip(marks) {
        one.is_pending = is_pending;
    }
    Ok(response)
}
