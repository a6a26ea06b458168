//! A hibernating leader sees to it that each follower hibernates with a ticket.

use std::convert::Infallible;
use std::sync::Arc;

use futures_util::future::select_all;
use tokio::time::{Instant, sleep};

use crate::group::{Dormant, Instances, Partner};
use crate::peer::{PeerRequest, RequestKind};
use crate::pulse::TicketId;
use crate::raft::machine::Machine;
use crate::raft::wire::{Hibernate, Hibernated};

/// Issues tickets again whenever they end, and wakes the group for a follower that needs Raft.
pub(super) async fn keep<M: Machine>(
    instances: &Arc<Instances<M>>,
    dormant: &Dormant,
) -> Infallible {
    if dormant.followers().is_empty() {
        return std::future::pending().await;
    }
    loop {
        let followers = dormant.followers().iter();
        select_all(followers.map(|one| Box::pin(keep_one(instances, dormant, one)))).await;
        // Where that succeeds, the keeper drops this future.
        drop(instances.awake().await);
        Box::pin(sleep(instances.election_timeout)).await;
    }
}

/// Returns once the follower needs a running leader: it has another log or vote, or its version cannot hibernate.
async fn keep_one<M: Machine>(instances: &Instances<M>, dormant: &Dormant, follower: &Partner) {
    while let Some(ticket) = follower.contact.issue().await {
        let sent = Instant::now();
        match Box::pin(ask(instances, dormant, follower, ticket.id())).await {
            Some(Hibernated::Differs) => return,
            Some(Hibernated::HoldsTicket) => {
                let ended = ticket.ended();
                follower.agrees(dormant.last, sent, Some(ticket));
                ended.await;
                continue;
            }
            Some(Hibernated::NotYet) => follower.agrees(dormant.last, sent, None),
            None => {}
        }
        drop(ticket);
        Box::pin(sleep(instances.ticks.heartbeat)).await;
    }
}

async fn ask<M: Machine>(
    instances: &Instances<M>,
    dormant: &Dormant,
    follower: &Partner,
    ticket: TicketId,
) -> Option<Hibernated> {
    let asked = Hibernate {
        ticket,
        leader: dormant.leader,
        last: dormant.last,
    };
    let request = PeerRequest {
        group: instances.group(),
        kind: RequestKind::Hibernate,
        head: asked.encode(),
        entries: Vec::new(),
    };
    let (to, timeout) = (follower.contact.replica, instances.election_timeout / 2);
    let replied = instances.peers().call(to, request, timeout).await.ok()?;
    Hibernated::decode(&replied.await.ok()?.head)
}
