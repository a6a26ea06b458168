//! Decides whether records that were sent to a deleted queue count as stored.
//!
//! As in RabbitMQ they normally do, because they might have arrived just before the deletion. There are two exceptions.
//! If a newer queue has the same name, the publisher may have meant the records for that queue. And a queue that is
//! kept only for its dead letters may stay for a long time, during which messages are still routed to it.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use topology::{QueueDefinition, Topology};

use super::pending::{RoundReplies, SharedOutcome};
use crate::operate::deleted;
use crate::{QueueError, QueueService};

/// Records that a log has refused because their queue is deleted. Dropping this value before the verdict fails them.
#[derive(Debug)]
pub(super) struct MissedRecords {
    pub(super) queue: Arc<QueueDefinition>,
    pub(super) count: u32,
    pub(super) are_dead_letters: bool,
    pub(super) verdict: Arc<SharedOutcome>,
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
                // Drop the dead letters. Otherwise two such queues that forward to each other could wait for ever.
                (true, true) => service.report_unused(&one.queue, Some(one.count.into())),
                (true, false) => return Err(deleted(&one.queue)),
            }
            Ok(RoundReplies::default())
        };
        one.verdict.finish(verdict.await);
    }
}

/// Fails if the queue is deleted and a newer queue has its name. The local topology must be current.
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
