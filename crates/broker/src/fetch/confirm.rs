//! Makes sure, before an answer goes out, that it is a leader's: one that was paused or cut off learns late that another
//! leads, and would show an end that others have seen passed.
//!
//! Records and ends are answered by a lease: without another word where a quorum has answered within two thirds of an
//! election timeout. A voter that has answered elects nobody else for as long, unless it was started anew in between (it
//! forgets what it has answered), its leader has handed over, or its connections with the leader's broker are closed.
//! So for that long a fetch may be answered as things stood a
//! moment ago: too few records, all of them committed, and an older high watermark; the next one brings the rest. That an
//! offset lies above the log end is no such answer (a client begins somewhere else upon it), and what ListOffsets finds is
//! none either: a quorum is asked.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::timeout;

use super::handles::FoundPartition;
use super::read::ReadOnce;
use super::{FetchPartition, FetchedPartition};
use crate::partitions::LocalPartition;
use crate::{At, FetchError, PartitionError};

/// How long a quorum is waited for. Where none answers, somebody else may lead by then.
const QUORUM_WAIT_MAX: Duration = Duration::from_millis(500);

/// Asks a quorum for each partition whose leader has not heard from one a moment ago, or that is said to end below what is
/// wanted; what is not confirmed becomes an error.
pub(super) async fn confirm(
    wanted: &[FetchPartition],
    found: &[FoundPartition],
    read: &mut ReadOnce,
) {
    let answers = wanted.iter().zip(found).zip(&mut read.partitions);
    let answers = answers.filter_map(|((wanted, found), answer)| match found {
        Ok(partition) if !is_confirmed(partition, answer) => {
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
    answer: &Result<FetchedPartition, At<FetchError>>,
) -> bool {
    let group = &partition.group;
    let is_fit = match answer {
        Ok(_) => group.is_confirmed(),
        Err(failed) => !matches!(failed.error, FetchError::AboveLogEnd { .. }),
    };
    is_fit || group.stopped().is_some()
}

async fn confirm_one(
    partition: &LocalPartition,
    wanted: &FetchPartition,
    answer: &mut Result<FetchedPartition, At<FetchError>>,
) {
    let error = match timeout(QUORUM_WAIT_MAX, partition.group.latest()).await {
        // Others have read that far: this replica has learned it since it was asked.
        Ok(Ok(latest)) if answer.is_err() && wanted.offset <= latest => partition.not_leader(None),
        Ok(Ok(_)) => return,
        Ok(Err(error)) => partition.unconfirmed(error),
        Err(_) => PartitionError::NoQuorum,
    };
    *answer = Err(partition.at(error.into()));
}
