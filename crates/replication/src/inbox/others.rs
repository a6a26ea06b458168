//! Infrequent requests, each handled in its own task: votes, snapshots, leadership transfers and forwarded commands.

use std::sync::Arc;

use bytes::Bytes;
use model::{GroupId, Offset, ReplicaId, SpacePriority};
use openraft::errors::{Infallible, RaftError};
use peers::{PeerReply, PeerRequest, ReplySlot, RequestKind};
use tokio::time::timeout;

use crate::error::ProposeError;
use crate::group::RaftGroup;
use crate::process;
use crate::raft::checkpoint::{AppliedPosition, settled_end_of};
use crate::raft::network::snapshot_timeout;
use crate::raft::types::{RaftSnapshot, Types, Vote, commit_request};
use crate::raft::wire::{self, SnapshotPart};
use crate::recovery::settled::SettledCopier;
use crate::state_group::forward;

/// Handles a vote or pre-vote request.
pub(super) async fn vote(
    group: Arc<RaftGroup>,
    from: ReplicaId,
    request: PeerRequest,
    reply: ReplySlot,
) {
    let asked = wire::decode_vote_request(&request.head);
    let Some(ask) = asked.filter(|ask| ask.vote.leader_id.voted_for == from.get()) else {
        return reply.refuse("malformed vote request, or not the sender's");
    };
    if ask.vote.committed {
        return reply.refuse("a candidate cannot ask under the vote of a leader");
    }
    // A replica with an empty log cannot be a voter, unless it has lost its data.
    if group.shared.log.ends().last.is_none() {
        return reply.refuse("this replica holds nothing of the group yet and does not vote");
    }
    if group.shared.newcomer.is_new() {
        return reply.refuse("this replica is still catching up with the group and does not vote");
    }
    if group.instances.sole.is_open() {
        return reply.refuse("this replica is the group's only member");
    }
    let dormant = group.instances.dormant();
    if !ask.leadership_transfer && dormant.is_some_and(|now| group.instances.holds_lease(&now)) {
        return reply.refuse("the group hibernates, and its leader's lease has not expired");
    }
    // First, or a pulse could renew the lease after this check.
    group.instances.ticks.end_ticket();
    let (leader, _) = group.leader();
    if !ask.leadership_transfer && leader.is_some_and(|it| group.instances.holds_repeated_lease(it))
    {
        return reply.refuse("its leader's lease has not expired");
    }
    let raft = match group.instances.awake().await {
        Ok(raft) => raft,
        Err(error) => return reply.refuse(error.to_string()),
    };
    group.instances.release_lost_leader(&raft).await;
    let response = match request.kind {
        RequestKind::PreVote => raft.pre_vote(ask).await,
        _ => raft.vote(ask).await,
    };
    give(reply, response, |response| {
        wire::encode_vote_response(&response)
    });
}

/// Installs a leader's snapshot, sent because the entries that this replica needs are purged.
pub(super) async fn snapshot(
    group: Arc<RaftGroup>,
    from: ReplicaId,
    (head, bytes): (SnapshotPart, Bytes),
    reply: ReplySlot,
) {
    let vote = head.vote;
    if !is_leader(&vote, from) || crc32fast::hash(&bytes) != head.checksum {
        return reply.refuse("the snapshot was damaged on its way, or is not the sender's");
    }
    let mut state = &bytes[..];
    let position = AppliedPosition::decode(&mut state);
    let Some((position, last)) = position.and_then(|p| p.last.map(|last| (p, last))) else {
        return reply.refuse("malformed snapshot position");
    };
    // The state of a cluster may be large.
    let state = bytes.slice(bytes.len() - state.len()..);
    let mut blank = group.shared.applied.read().machine.blank();
    let restored = process::blocking(move || blank.restore(&state)).await;
    if *last.leader_id > vote.leader_id.term || !restored.is_ok_and(|restored| restored.is_ok()) {
        return reply.refuse("malformed snapshot");
    }
    let applied = group.shared.last_applied();
    let committed = group.shared.last_committed();
    // openraft asserts it, also in a release build.
    if committed.is_some_and(|here| last > here && last.index <= here.index) {
        return reply.refuse("the snapshot contradicts what is committed here");
    }
    if applied < Some(last) && !has_settled(&group, from, &bytes) {
        return reply.refuse("the settled records below the snapshot are being copied");
    }
    // The snapshot replaces entries that the leader has deleted.
    let space = match (group.shared.log).reserve_as(SpacePriority::Freeing, bytes.len() as u64) {
        Ok(space) => space,
        Err(full) => return reply.refuse(full.to_string()),
    };
    let snapshot = RaftSnapshot {
        meta: position.meta(),
        snapshot: bytes.clone(),
    };
    let raft = match group.instances.awake().await {
        Ok(raft) => raft,
        Err(error) => return reply.refuse(error.to_string()),
    };
    // If the log holds the snapshot's last entry, this commits it and nothing is installed: installing would set
    // openraft's cursor back behind later entries.
    let commit = raft.append_entries(commit_request(vote, last));
    let patience = snapshot_timeout(head.bytes);
    if timeout(patience, commit).await.is_err() {
        return reply.refuse("the entries that the snapshot covers are still being written");
    }
    let installed = raft.install_full_snapshot(vote, snapshot).await;
    drop(space);
    // openraft responds at once to a snapshot that is committed here, even if it is still being applied or stored. The
    // leader could then promote a replica that fails to store it.
    let follows = installed
        .as_ref()
        .is_ok_and(|response| response.vote <= vote);
    let is_applied = || group.shared.last_applied() >= Some(last);
    if follows && !is_applied() {
        let wait = raft.wait(Some(patience));
        if wait.metrics(|_| is_applied(), "snapshot").await.is_err() {
            return reply
                .refuse("the snapshot is still being installed, or the replica has stopped");
        }
    }
    match installed {
        Ok(response) => reply.answer(PeerReply::of_head(wire::encode_installed(&response))),
        Err(error) => reply.refuse(error.to_string()),
    }
}

/// Whether the settled records that a snapshot relies on are here; otherwise has them copied. Installing it first would
/// drop acknowledged entries that nothing here replaces.
fn has_settled(group: &RaftGroup, leader: ReplicaId, snapshot: &[u8]) -> bool {
    let Some(end) = settled_end_of(snapshot) else {
        return true;
    };
    let files = group.shared.log.settled_or_empty();
    if let Some(copy) = files.extend_to(end) {
        let others = group.members().voters.into_iter();
        let others = others.filter(|it| *it != leader && *it != group.replica);
        let sources: Vec<_> = [leader].into_iter().chain(others).collect();
        SettledCopier::of(group, Arc::new(move || sources.clone())).spawn(copy);
    }
    files.reaches(end.offset)
}

/// Handles a leadership transfer to this or another replica.
pub(super) async fn transfer(
    group: Arc<RaftGroup>,
    from: ReplicaId,
    request: PeerRequest,
    reply: ReplySlot,
) {
    let asked = wire::decode_transfer(&request.head);
    let Some(ask) = asked.filter(|ask| is_leader(ask.from_leader(), from)) else {
        return reply.refuse("malformed leadership transfer, or not the sender's");
    };
    if group.shared.newcomer.is_new() {
        return reply.refuse("this replica is still catching up with the group and cannot lead it");
    }
    let raft = match group.instances.awake().await {
        Ok(raft) => raft,
        Err(error) => return reply.refuse(error.to_string()),
    };
    match raft.handle_transfer_leader(ask).await {
        Ok(response) => reply.answer(PeerReply::of_head(wire::encode_transfer_response(
            &response,
        ))),
        Err(error) => reply.refuse(error.to_string()),
    }
}

/// Handles a state group command. One in `entries` was forwarded by a member, and only a leader accepts it. One in the
/// head comes from a broker that is not yet a member, and any member proposes or forwards it.
pub(super) async fn propose(group: Arc<RaftGroup>, request: PeerRequest, reply: ReplySlot) {
    if !matches!(request.group, GroupId::State(_)) {
        return reply.refuse("only a state group takes commands");
    }
    // A committed command cannot be skipped, so an unreadable one would block the group forever.
    let command = request.entries.first().unwrap_or(&request.head);
    let mut blank = group.shared.applied.read().machine.blank();
    if let Err(reason) = blank.command(command, Offset::ZERO) {
        return reply.refuse(format!("the command cannot be read: {reason}"));
    }
    match &request.entries[..] {
        [] => match group.propose_anywhere(request.head).await {
            Ok(answer) => reply.answer(PeerReply::of_head(answer)),
            // Dropping the slot reports an unknown outcome.
            Err(ProposeError::Unknown) => {}
            Err(error) => reply.refuse(error.to_string()),
        },
        [command] => match group.propose_command(command.clone()).await {
            Err(error @ (ProposeError::NoSpace(_) | ProposeError::Stopped { .. })) => {
                reply.refuse(error.to_string());
            }
            outcome => reply.answer(forward::encode(outcome)),
        },
        _ => reply.refuse("commands are taken one at a time"),
    }
}

fn is_leader(vote: &Vote, from: ReplicaId) -> bool {
    vote.committed && vote.leader_id.voted_for == from.get()
}

fn give<R>(
    reply: ReplySlot,
    response: Result<R, RaftError<Types, Infallible>>,
    encode: impl FnOnce(R) -> Bytes,
) {
    match response {
        Ok(response) => reply.answer(PeerReply::of_head(encode(response))),
        Err(error) => reply.refuse(error.to_string()),
    }
}
