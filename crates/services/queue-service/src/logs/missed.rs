//! Decides about records that have met a deleted queue.
//!
//! As in RabbitMQ they count as stored: they might have arrived just before the deletion. That does not hold if the
//! name has a newer queue, for which the publisher may have meant them, nor while the queue stays for its dead letters:
//! that may last long, and all the while messages are routed to it.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use topology::{QueueDefinition, Topology};

use super::ticket::{RoundReplies, TicketOutcome};
use crate::operate::deleted;
use crate::{QueueError, QueueService};

/// Records that a log has refused because their queue is gone. Dropping it undecided fails them.
#[derive(Debug)]
pub(super) struct MissedRecords {
    pub(super) queue: Arc<QueueDefinition>,
    pub(super) count: u32,
    pub(super) are_dead_letters: bool,
    pub(super) verdict: Arc<TicketOutcome>,
}

impl Drop for MissedRecords {
    fn drop(&mut self) {
        self.verdict.finish(Err(deleted(&self.queue)));
    }
}

pub(super) async fn decide(service: Arc<QueueService>, missed: Vec<MissedRecords>) {
    let confirmed = service.confirm_topology().await;
    let mut staying = BTreeMap::new();
    for one in &missed {
        let verdict = async {
            confirmed.clone()?;
            check_not_replaced(&service, &one.queue)?;
            let stays = match staying.entry(one.queue.number) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => {
                    new.insert(service.has_letters_to_forward(one.queue.number).await)
                }
            };
            match (stays.clone()?, one.are_dead_letters) {
                (false, _) => {}
                // Two such queues could wait for each other.
                (true, true) => service.report_unused(&one.queue, Some(one.count.into())),
                (true, false) => return Err(deleted(&one.queue)),
            }
            Ok(RoundReplies::default())
        };
        one.verdict.finish(verdict.await);
    }
}

/// Fails if the name has a newer queue. The local topology must be current.
pub(super) fn check_not_replaced(
    service: &QueueService,
    queue: &QueueDefinition,
) -> Result<(), QueueError> {
    let is_replaced = |known: &Topology| {
        let is_named = match &queue.delays_for {
            Some(exchange) => known.exchange(&exchange.vhost, &exchange.name).is_ok(),
            None => known.queue(&queue.path().vhost, &queue.path().name).is_ok(),
        };
        is_named && known.was_deleted(queue.number)
    };
    match service.topology(is_replaced) {
        true => Err(deleted(queue)),
        false => Ok(()),
    }
}
