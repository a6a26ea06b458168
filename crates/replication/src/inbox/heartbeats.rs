//! Heartbeats that arrive while the disk is still syncing entries.
//!
//! openraft answers an append once everything before it is synced, and a heartbeat is an append without entries. A leader
//! whose followers' disks stall for longer than its lease would then refuse writes, though its followers hear it. But the
//! leader takes the answer to a heartbeat for one thing only: from when it was sent on, the follower votes for no other
//! replica during the lease. That is so as soon as openraft has renewed the lease; the entry that a heartbeat names was
//! acknowledged before.

use std::pin::pin;

use futures_util::FutureExt;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, StreamAppendError, StreamAppendResult,
};
use openraft::{AsyncRuntime, Instant};

use crate::group::Instance;
use crate::raft::runtime::Runtime;
use crate::raft::types::Types;

/// Hands a heartbeat to openraft, and returns the answer as soon as the lease is renewed.
///
/// # Errors
/// The instance has stopped: why.
pub(super) async fn answer(
    raft: &Instance,
    heartbeat: AppendEntriesRequest<Types>,
) -> Result<StreamAppendResult<Types>, String> {
    let (vote, named) = (heartbeat.vote, heartbeat.prev_log_id);
    let given = <Runtime as AsyncRuntime>::Instant::now();
    let mut synced = pin!(raft.append_entries(heartbeat).map(|answer| match answer {
        Ok(AppendEntriesResponse::Success | AppendEntriesResponse::PartialSuccess(_)) =>
            Ok(Ok(named)),
        Ok(AppendEntriesResponse::HigherVote(vote)) => Ok(Err(StreamAppendError::HigherVote(vote))),
        Ok(AppendEntriesResponse::Conflict) => match named {
            Some(missing) => Ok(Err(StreamAppendError::Conflict(missing))),
            None => Err("a conflict at the start of the log".to_owned()),
        },
        Err(error) => Err(error.to_string()),
    }));
    let is_renewed = raft.with_raft_state(move |state| {
        let renewed = state.vote_last_modified();
        *state.vote_ref() == vote && renewed.is_some_and(|renewed| renewed >= given)
    });
    let is_renewed = tokio::select! {
        // The heartbeat first: openraft takes requests in the order in which they are sent.
        biased;
        answer = &mut synced => return answer,
        is_renewed = is_renewed => is_renewed.map_err(|error| error.to_string())?,
    };
    match is_renewed {
        true => Ok(Ok(named)),
        false => synced.await,
    }
}
