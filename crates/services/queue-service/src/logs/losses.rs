//! Reports lost sessions to the clients whose leases end with a session. This also reaches a client that has no
//! consumer, or is not reading from it.

use std::collections::BTreeMap;
use std::time::Duration;

use model::name::QUEUE_LOGS_TOPIC;
use model::{PartitionIndex, TopicId};
use tokio::sync::watch;
use tokio::time::Instant;
use topology::QueueDefinition;

use super::{QueueLogId, changed};
use crate::QueueService;

/// How long a loss is remembered at least.
const KEPT_FOR: Duration = Duration::from_secs(3600);

/// When each log's session was last lost. The key of a queue log has no topic id, because a list's definition has none.
type LossTimes = BTreeMap<(Option<TopicId>, PartitionIndex), Instant>;

/// This broker's recent session losses. Clones share the table.
#[derive(Clone, Default)]
pub(super) struct SessionLossTable(watch::Sender<LossTimes>);

/// Watches for sessions that this broker loses. The messages that such a session held are redelivered to other
/// consumers.
#[derive(Debug)]
pub struct SessionLosses(watch::Receiver<LossTimes>);

impl QueueService {
    /// Watches for the sessions that are lost from now on.
    pub fn session_losses(&self) -> SessionLosses {
        SessionLosses(self.queue_logs.losses.0.subscribe())
    }
}

impl SessionLosses {
    /// Waits for the next loss in any log. Cancel-safe.
    pub async fn next(&mut self) {
        changed(&mut self.0).await;
    }

    /// Whether a session lease that was received at `since` has ended with its session.
    pub fn has_ended(
        &self,
        queue: &QueueDefinition,
        partition: PartitionIndex,
        since: Instant,
    ) -> bool {
        let key = (queue.topic().map(|(_, id)| id), partition);
        self.0.borrow().get(&key).is_some_and(|at| *at >= since)
    }
}

impl SessionLossTable {
    pub(super) fn record(&self, log: &QueueLogId) {
        let topic = (log.topic.as_str() != QUEUE_LOGS_TOPIC).then_some(log.id);
        self.0.send_modify(|times| {
            times.retain(|_, at| at.elapsed() < KEPT_FOR);
            times.insert((topic, log.partition), Instant::now());
        });
    }
}
