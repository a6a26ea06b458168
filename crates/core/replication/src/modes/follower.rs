//! Handles a leader's request that its follower hibernate or rest. The request also counts as a heartbeat.

use std::sync::Arc;

use model::ReplicaId;
use peers::{PeerRequest, ReplyOutcome, ReplySlot, RequestKind};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::Instances;
use crate::inbox::appends::Appends;
use crate::raft::ticks::FollowerPosition;
use crate::raft::types::to_raft;
use crate::raft::wire::{self, Append, Hibernate, Hibernated};

/// Handles the request while the group's other requests wait. An error means that it does not count as a heartbeat.
pub(crate) async fn answer(
    instances: &Arc<Instances>,
    appends: &mut Appends,
    from: ReplicaId,
    request: &PeerRequest,
) -> Result<Hibernated, String> {
    let asked = Hibernate::decode(&request.head).filter(|asked| asked.leader == from);
    let asked = asked.ok_or("malformed request to hibernate, or not the sender's")?;
    instances.check_open().map_err(|error| error.to_string())?;
    appends.answer_all().await;
    if instances.shared.log.ends().last.map(to_raft) != Some(asked.last) {
        return Ok(Hibernated::Differs);
    }
    let rests = request.kind == RequestKind::Rest;
    let is_for_raft = rests || instances.dormant_as(&asked).is_none();
    if is_for_raft && !takes_heartbeat(instances, appends, &asked).await? {
        return Ok(Hibernated::Differs);
    }
    if rests {
        return Ok(rest(instances, &asked));
    }
    match instances.hibernate_as_follower(asked).await {
        Some(true) => Ok(Hibernated::HoldsEnrolment),
        Some(false) => Ok(Hibernated::NotYet),
        None if is_for_raft => Ok(Hibernated::NotYet),
        None => Err("the group has just woken".to_owned()),
    }
}

fn rest(instances: &Instances, asked: &Hibernate) -> Hibernated {
    let shared = &instances.shared;
    let position = FollowerPosition::level(asked.vote(), asked.last);
    let takes = |enrolment| instances.ticks.takes_enrolment(position, enrolment);
    let is_held = shared.last_applied() == Some(asked.last)
        && shared.newcomer.is_established()
        && shared.keeps_vote(position.vote)
        && (instances
            .pulses
            .contact(asked.leader)
            .accept(asked.enrolment))
        .is_some_and(takes);
    match is_held {
        true => Hibernated::HoldsEnrolment,
        false => Hibernated::NotYet,
    }
}

/// Passes Raft a heartbeat that commits the whole log, and waits briefly for the log to be applied. Returns whether
/// Raft accepted the heartbeat.
async fn takes_heartbeat(
    instances: &Instances,
    appends: &mut Appends,
    asked: &Hibernate,
) -> Result<bool, String> {
    let last = Some(asked.last);
    let heartbeat = Append {
        vote: asked.vote(),
        prev: last,
        committed: last,
        batches: Vec::new(),
    };
    let (head, entries) = heartbeat.encode();
    let request = PeerRequest {
        group: instances.group(),
        kind: RequestKind::Heartbeat,
        head,
        entries,
    };
    let (answer, answered) = oneshot::channel();
    let reply = ReplySlot::new(|answered| drop(answer.send(answered)));
    appends.take(asked.leader, request, reply, None).await;
    appends.answer_all().await;
    let appended = match answered.await {
        Ok(ReplyOutcome::Reply(reply)) => wire::decode_appended(&reply.head),
        Ok(ReplyOutcome::Refused(reason)) => return Err(reason.to_string()),
        Ok(ReplyOutcome::Dropped) | Err(_) => None,
    };
    let is_accepted = appended
        .ok_or("the Raft instance has stopped")?
        .result
        .is_ok();
    if let Some(raft) = instances.current().filter(|_| is_accepted) {
        let mut applied = raft.watch_apply_progress();
        let _ = timeout(instances.ticks.heartbeat, applied.wait_until_ge(&last)).await;
    }
    Ok(is_accepted)
}
