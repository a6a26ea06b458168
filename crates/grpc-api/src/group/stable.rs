//! Waits for the offsets that transactions have pending. A member that started at the older offset would process records
//! again whose results are about to be committed.

use std::collections::BTreeMap;
use std::time::Duration;

use broker::{Broker, CommittedOffset, FetchOffsets, GroupError};
use model::GroupName;
use rpc::{Reason, v1};
use tokio::time::{Instant, sleep};

use crate::deadline::Deadline;

const WAIT_MAX: Duration = Duration::from_secs(2);
const PAUSE_MIN: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// Each partition's offset from a moment when it had none pending: a busy group may never have that in all at once.
/// `None` if that takes too long.
pub(super) async fn offsets(
    broker: &Broker,
    request: FetchOffsets,
    deadline: Deadline,
) -> Result<Option<Vec<CommittedOffset>>, GroupError> {
    // Half of a short deadline, so that the refusal arrives in time.
    let end = Instant::now() + deadline.cap(2 * WAIT_MAX) / 2;
    let (first, mut pending) = broker.stable_offsets(request.clone()).await?;
    if pending.is_empty() {
        return Ok(Some(first));
    }
    let (mut found, mut pause) = (BTreeMap::from_iter(first), PAUSE_MIN);
    pending.retain(|of| request.partitions.is_none() || found.contains_key(of));
    while !pending.is_empty() {
        if Instant::now() + pause > end {
            return Ok(None);
        }
        sleep(pause).await;
        pause = PAUSE_MAX.min(2 * pause);
        let again = FetchOffsets {
            group: request.group.clone(),
            partitions: Some(pending.iter().cloned().collect()),
        };
        let (newer, unstable) = broker.stable_offsets(again).await?;
        found.extend(newer);
        pending.retain(|of| unstable.contains(of));
    }
    Ok(Some(match request.partitions {
        Some(asked) => asked
            .iter()
            .map(|of| (of.clone(), found.get(of).cloned().flatten()))
            .collect(),
        None => found.into_iter().filter(|(_, it)| it.is_some()).collect(),
    }))
}

pub(super) fn still_pending(group: &GroupName) -> v1::Error {
    let message = format!(
        "an open transaction has offsets of group `{group}` pending; try again when it has ended, or see `strand transaction list`"
    );
    v1::Error::new(Reason::Conflict, message).with("group", group)
}
