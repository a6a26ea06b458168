//! Answers heartbeats early: those that repeat the last request, and those that arrive while the disk is still syncing
//! entries.
//!
//! openraft responds to an append only when all earlier entries are synced, and a heartbeat is an empty append. If the
//! followers' disks stall for longer than the lease, the leader would refuse writes although they are reachable. But a
//! heartbeat response promises only that the follower votes for no other replica for one lease from the send time. That
//! holds as soon as openraft has renewed the lease; the entry that a heartbeat names was acknowledged earlier.

use std::pin::pin;

use futures_util::FutureExt;
use model::ReplicaId;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, StreamAppendError, StreamAppendResult,
};
use openraft::{AsyncRuntime, Instant};
use peers::{PeerReply, PeerRequest};

use super::appends::appended;
use crate::modes::{Instance, Instances};
use crate::raft::runtime::Runtime;
use crate::raft::ticks::FollowerPosition;
use crate::raft::types::Types;
use crate::raft::wire::Append;

/// The reply to a heartbeat that [repeats](crate::raft::ticks) the last accepted request; `None` if Raft must see it.
pub(super) fn answer_repeat(
    instances: &Instances,
    from: ReplicaId,
    request: &PeerRequest,
) -> Option<PeerReply> {
    let Append {
        vote,
        prev: matched,
        committed,
        ..
    } = Append::decode(request.head.clone(), Vec::new())?;
    let shared = &instances.shared;
    let position = FollowerPosition {
        vote,
        matched,
        committed,
    };
    let is_taken = request.entries.is_empty()
        && vote.leader_id.voted_for == from.get()
        // The reply may confirm a read, so the vote must be current. Checking the saved vote is enough, because Raft
        // does not act on a newer vote before it has begun to save it.
        && shared.keeps_vote(vote)
        && shared.newcomer.is_established()
        && shared.log.failed().is_none()
        && instances.ticks.takes_repeat(position);
    is_taken.then(|| {
        shared.record_leader_commit(position, tokio::time::Instant::now());
        appended(shared, Ok(matched))
    })
}

/// Passes a heartbeat to openraft and responds as soon as the lease is renewed. Fails if the instance has stopped.
pub(super) async fn answer(
    raft: &Instance,
    heartbeat: AppendEntriesRequest<Types>,
) -> Result<StreamAppendResult<Types>, String> {
    let vote = heartbeat.vote;
    let named = heartbeat.prev_log_id;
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
        // Poll the heartbeat first, because openraft handles requests in the order in which they are sent.
        biased;
        answer = &mut synced => return answer,
        is_renewed = is_renewed => is_renewed.map_err(|error| error.to_string())?,
    };
    match is_renewed {
        true => Ok(Ok(named)),
        false => synced.await,
    }
}
