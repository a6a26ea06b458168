//! Infrequent requests, each handled in its own task: votes, snapshots, leadership transfers and forwarded commands.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::OptionFuture;
use model::{GroupId, Offset, ReplicaId, SpacePriority};
use peers::{PeerReply, PeerRequest, ReplySlot, RequestKind};
use tokio::time::timeout;

use crate::error::ProposeError;
use crate::group::RaftGroup;
use crate::modes::recovery::settled::SettledCopier;
use crate::process;
use crate::raft::checkpoint::{AppliedPosition, settled_end_of};
use crate::raft::network::snapshot_timeout;
use crate::raft::types::{RaftSnapshot, Vote, commit_request};
use crate::raft::wire::{self, SnapshotPart};
use crate::state_group::forward;

/// Larger snapshots are installed one at a time.
const SMALL_SNAPSHOT_BYTES: usize = 1 << 20;

/// Handles a vote or pre-vote request.
pub(super) async fn vote(
    group: &RaftGroup,
    from: ReplicaId,
    request: PeerRequest,
) -> Result<PeerReply, String> {
    let asked = wire::decode_vote_request(&request.head);
    let ask = asked.filter(|ask| ask.vote.leader_id.voted_for == from.get());
    let ask = ask.ok_or("malformed vote request, or not the sender's")?;
    if ask.vote.committed {
        return Err("a candidate cannot ask under the vote of a leader".into());
    }
    // A replica with an empty log cannot be a voter, unless it has lost its data.
    if group.shared.log.ends().last.is_none() {
        return Err("this replica holds nothing of the group yet and does not vote".into());
    }
    if group.shared.newcomer.is_new() {
        return Err("this replica is still catching up with the group and does not vote".into());
    }
    if group.instances.sole.is_open() {
        return Err("this replica is the group's only member".into());
    }
    let dormant = group.instances.dormant();
    if !ask.leadership_transfer && dormant.is_some_and(|now| group.instances.holds_lease(&now)) {
        return Err("the group hibernates, and its leader's lease has not expired".into());
    }
    // End the enrolment first, or a pulse could renew the lease after the check below.
    group.instances.ticks.end_enrolment();
    let leader = group.known_leader();
    if !ask.leadership_transfer && leader.is_some_and(|it| group.instances.holds_repeated_lease(it))
    {
        return Err("its leader's lease has not expired".into());
    }
    let raft = group.instances.awake().await.map_err(text)?;
    group.instances.release_lost_leader(&raft).await;
    let response = match request.kind {
        RequestKind::PreVote => raft.pre_vote(ask).await,
        _ => raft.vote(ask).await,
    };
    let response = response.map_err(text)?;
    Ok(PeerReply::of_head(wire::encode_vote_response(&response)))
}

/// Installs a leader's snapshot, sent because the entries that this replica needs are purged.
pub(super) async fn snapshot(
    group: &RaftGroup,
    from: ReplicaId,
    head: SnapshotPart,
    bytes: Bytes,
) -> Result<PeerReply, String> {
    let vote = head.vote;
    if !is_leader(&vote, from) || crc32fast::hash(&bytes) != head.checksum {
        return Err("the snapshot was damaged on its way, or is not the sender's".into());
    }
    let mut state = &bytes[..];
    let position = AppliedPosition::decode(&mut state);
    let Some((position, last)) = position.and_then(|p| p.last.map(|last| (p, last))) else {
        return Err("malformed snapshot position".into());
    };
    let patience = snapshot_timeout(head.bytes);
    // The wait has a timeout, so that a group that is stuck on the disk does not block the other groups' snapshots.
    let await_turn = || timeout(patience / 2, group.instances.installing.acquire());
    let _turn = OptionFuture::from((bytes.len() > SMALL_SNAPSHOT_BYTES).then(await_turn)).await;
    let state = bytes.slice(bytes.len() - state.len()..);
    let blank = group.shared.applied.read().machine.blank();
    let checked = process::blocking(move || blank.check(&state)).await;
    if *last.leader_id > vote.leader_id.term || !checked.is_ok_and(|checked| checked.is_ok()) {
        return Err("malformed snapshot".into());
    }
    let applied = group.shared.last_applied();
    let committed = group.shared.last_committed();
    // openraft would panic on such a snapshot, even in a release build.
    if committed.is_some_and(|here| last > here && last.index <= here.index) {
        return Err("the snapshot contradicts what is committed here".into());
    }
    if applied < Some(last) && !has_settled(group, from, &bytes) {
        return Err("the settled records below the snapshot are being copied".into());
    }
    // The snapshot replaces entries that the leader has deleted.
    let space = (group.shared.log).reserve_as(SpacePriority::Freeing, bytes.len() as u64);
    let space = space.map_err(text)?;
    let snapshot = RaftSnapshot {
        meta: position.meta(),
        snapshot: bytes.clone(),
    };
    let raft = group.instances.awake().await.map_err(text)?;
    // If the log holds the snapshot's last entry, this commits it and nothing is installed: installing would set
    // openraft's cursor back behind later entries.
    let commit = raft.append_entries(commit_request(vote, last));
    if timeout(patience, commit).await.is_err() {
        return Err("the entries that the snapshot covers are still being written".into());
    }
    let installed = raft.install_full_snapshot(vote, snapshot).await;
    drop(space);
    let response = installed.map_err(text)?;
    // openraft responds at once to a snapshot that is committed here, even if it is still being applied or stored. The
    // leader could then promote a replica that fails to store it.
    let is_applied = || group.shared.last_applied() >= Some(last);
    if response.vote <= vote && !is_applied() {
        let wait = raft.wait(Some(patience));
        if wait.metrics(|_| is_applied(), "snapshot").await.is_err() {
            return Err("the snapshot is still being installed, or the replica has stopped".into());
        }
    }
    Ok(PeerReply::of_head(wire::encode_installed(&response)))
}

/// Whether this replica has the settled records that a snapshot relies on. If not, starts copying them. Installing the
/// snapshot first would drop acknowledged entries whose records are nowhere else on this replica.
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
    group: &RaftGroup,
    from: ReplicaId,
    request: PeerRequest,
) -> Result<PeerReply, String> {
    let asked = wire::decode_transfer(&request.head);
    let ask = asked.filter(|ask| is_leader(ask.from_leader(), from));
    let ask = ask.ok_or("malformed leadership transfer, or not the sender's")?;
    if group.shared.newcomer.is_new() {
        return Err("this replica is still catching up with the group and cannot lead it".into());
    }
    let raft = group.instances.awake().await.map_err(text)?;
    let response = raft.handle_transfer_leader(ask).await.map_err(text)?;
    Ok(PeerReply::of_head(wire::encode_transfer_response(
        &response,
    )))
}

/// Handles a command for a state group. A command in `entries` was forwarded by a member, and only a leader accepts it.
/// A command in the head comes from a broker that is not yet a member, and any member proposes or forwards it.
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

fn text(error: impl ToString) -> String {
    error.to_string()
}
