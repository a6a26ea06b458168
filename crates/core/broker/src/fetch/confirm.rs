//! Confirms the leadership before a fetch responds. A paused or isolated leader learns late of its successor and would
//! report a stale log end.
//!
//! Fetches are served under a lease: no round trip is needed if a quorum responded within two thirds of an election
//! timeout. A voter that responded elects no other leader for that long, unless it restarts (and forgets the response),
//! the leader transfers leadership, or the voter's connections to the leader's broker close. In those cases a fetch
//! within the lease may be slightly stale. It returns fewer records, all committed, and an older high watermark, and
//! the next fetch returns the rest.
//!
//! Two answers must never be stale, and always ask a quorum: "offset above log end", on which clients reset their
//! position, and the results of ListOffsets.

use std::time::Duration;

use boxed::boxed;
use futures_util::future::join_all;
use tokio::time::timeout;

use super::handles::FoundPartition;
use super::read::ReadPass;
use super::{FetchedPartition, PartitionFetch};
use crate::partitions::LocalPartition;
use crate::{At, FetchError, PartitionError};

/// How long to wait for a quorum. After this long, another broker may have become the leader.
const QUORUM_WAIT_MAX: Duration = Duration::from_millis(500);

/// Asks a quorum for each partition whose lease has expired or whose offset is above the log end. Unconfirmed results
/// become errors.
pub(super) async fn confirm(
    wanted: &[PartitionFetch],
    found: &[FoundPartition],
    read: &mut ReadPass,
) {
    let answers = wanted
        .iter()
        .zip(found)
        .zip(&read.follows)
        .zip(&mut read.partitions);
    let answers = answers.filter_map(|(((wanted, found), follows), answer)| match found {
        Ok(partition) if !is_confirmed(partition, *follows, answer) => {
            Some(confirm_one(partition, wanted, answer))
        }
        _ => None,
    });
    join_all(answers).await;
    read.bytes = read
        .partitions
        .iter()
        .flatten()
        .map(|read| read.bytes)
        .sum();
}

/// Whether an answer may go out without asking a quorum.
fn is_confirmed(
    partition: &LocalPartition,
    was_follower: bool,
    answer: &Result<FetchedPartition, At<FetchError>>,
) -> bool {
    let group = &partition.group;
    let is_fit = match answer {
        Ok(_) => group.is_confirmed() || (was_follower && group.is_current_follower()),
        Err(failed) => !matches!(failed.error, FetchError::AboveLogEnd { .. }),
    };
    // A sole voter that has stopped knows all that was committed.
    is_fit || (group.stopped().is_some() && group.serves())
}

#[boxed]
async fn confirm_one(
    partition: &LocalPartition,
    wanted: &PartitionFetch,
    answer: &mut Result<FetchedPartition, At<FetchError>>,
) {
    let error = match timeout(QUORUM_WAIT_MAX, partition.group.latest()).await {
        // The offset exists: this replica learned of it after the read.
        Ok(Ok(latest)) if answer.is_err() && wanted.offset <= latest => partition.not_leader(None),
        Ok(Ok(_)) => return,
        Ok(Err(error)) => partition.unconfirmed(error),
        Err(_) => PartitionError::NoQuorum,
    };
    *answer = Err(partition.at(error.into()));
}
