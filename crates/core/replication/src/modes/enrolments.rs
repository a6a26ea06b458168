//! A hibernating leader ensures that each follower hibernates with an enrolment.

use std::convert::Infallible;
use std::sync::Arc;

use futures_util::future::{OptionFuture, select_all};
use peers::RequestKind;
use tokio::time::{Instant, sleep};

use super::Instances;
use super::dormant::{Dormant, DormantPeer};
use crate::raft::wire::{Hibernate, Hibernated};

/// Issues enrolments again whenever they end, and wakes the group for a follower that needs Raft.
pub(crate) async fn keep(instances: &Arc<Instances>, dormant: &Dormant) -> Infallible {
    if dormant.followers().is_empty() {
        return std::future::pending().await;
    }
    let _end = EndEnrolments(dormant);
    loop {
        let followers = dormant.followers().iter();
        select_all(followers.map(|one| Box::pin(keep_one(instances, dormant, one)))).await;
        // If the group wakes, the keeper drops this future. Otherwise the loop retries after a pause.
        drop(instances.awake().await);
        Box::pin(sleep(instances.election_timeout)).await;
    }
}

/// Ends the enrolments when the leader no longer hibernates, or its group stops.
struct EndEnrolments<'a>(&'a Dormant);

impl Drop for EndEnrolments<'_> {
    fn drop(&mut self) {
        self.0.end_enrolments();
    }
}

/// Keeps one follower supplied with enrolments. Returns once the group needs a running leader.
async fn keep_one(instances: &Instances, dormant: &Dormant, follower: &DormantPeer) {
    loop {
        let is_held = tokio::select! {
            is_held = Box::pin(issue(instances, dormant, follower)) => is_held,
            // Wake if the quorum is lost, because only a running leader then pauses its heartbeats. Pulses would keep
            // the remaining followers from electing another leader.
            () = Box::pin(loses_quorum(instances, dormant)), if dormant.followers().len() > 2 => false,
        };
        if !is_held {
            return;
        }
        OptionFuture::from(follower.enrolment_ends()).await;
    }
}

async fn loses_quorum(instances: &Instances, dormant: &Dormant) {
    while instances.holds_lease(dormant) {
        sleep(instances.election_timeout / 2).await;
    }
}

/// Retries until the follower holds an enrolment. Returns false if the follower has a different log or vote, or runs a
/// version that cannot hibernate.
async fn issue(instances: &Instances, dormant: &Dormant, follower: &DormantPeer) -> bool {
    loop {
        match offer(instances, RequestKind::Hibernate, dormant, follower).await {
            Some(Hibernated::Differs) => return false,
            Some(Hibernated::HoldsEnrolment) => return true,
            Some(Hibernated::NotYet) | None => sleep(instances.ticks.heartbeat).await,
        }
    }
}

/// Asks a follower once to take an enrolment, and records its answer.
pub(super) async fn offer(
    instances: &Instances,
    kind: RequestKind,
    dormant: &Dormant,
    follower: &DormantPeer,
) -> Option<Hibernated> {
    let Some(enrolment) = follower.contact.issue().await else {
        return Some(Hibernated::Differs);
    };
    let sent = Instant::now();
    let asked = Hibernate {
        enrolment: enrolment.id(),
        leader: dormant.leader,
        last: dormant.last,
    };
    let to = follower.contact.replica;
    let timeout = instances.election_timeout / 2;
    let reply = instances.ask(to, kind, asked.encode(), timeout).await;
    let answer = Hibernated::decode(&reply.ok()?.head)?;
    match answer {
        Hibernated::HoldsEnrolment => follower.record_match(dormant.last, sent, Some(enrolment)),
        Hibernated::NotYet => follower.record_match(dormant.last, sent, None),
        Hibernated::Differs => {}
    }
    Some(answer)
}
