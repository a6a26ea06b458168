//! Reads and changes the topology.

use std::sync::{Arc, LazyLock};

use boxed::boxed;
use futures_util::FutureExt;
use metadata::format::RABBITMQ_SINCE;
use replication::ProposeError;
use tokio::time::{Instant, sleep};
use topology::{
    QueueDefinition, QueuePath, Topology, TopologyChange, TopologyOutcome, decode_topology_answer,
};

use crate::freshness::{LEADER_RETRY, LEADER_WAIT_MAX, no_leader};
use crate::{QueueError, QueueService};

/// The topology of a cluster that has never used queues.
static UNUSED: LazyLock<Topology> = LazyLock::new(Topology::default);

impl QueueService {
    /// Reads the local copy of the topology. Keep `look` short: no change is applied while it runs.
    pub fn topology<R>(&self, look: impl FnOnce(&Topology) -> R) -> R {
        match self.topology_group() {
            Some(group) => group.read(|machine| look(&machine.0)),
            None => look(&UNUSED),
        }
    }

    /// A queue by its name, also if it was just declared at another broker.
    #[boxed]
    pub async fn find_queue(
        self: &Arc<Self>,
        path: &QueuePath,
    ) -> Result<Arc<QueueDefinition>, QueueError> {
        let find = || self.topology(|known| known.queue(&path.vhost, &path.name).cloned());
        if self.caught_up_topology().is_some()
            && let Ok(queue) = find()
        {
            return Ok(queue);
        }
        self.confirm_topology().await?;
        Ok(find()?)
    }

    /// Changes the topology, and waits until the reachable brokers have applied it. The first change enables queues.
    #[boxed]
    pub async fn change_topology(
        self: &Arc<Self>,
        change: TopologyChange,
    ) -> Result<TopologyOutcome, QueueError> {
        let change = change.in_stored_form()?;
        self.confirm_topology().await?;
        if let Some(answer) = self.topology(|known| known.answer_without_change(&change)) {
            let outcome = answer?;
            // Another client may have made the same change just now.
            Box::pin(self.spread_topology()).await;
            return Ok(outcome);
        }
        self.topology(|known| known.admit_pattern(&change))?;
        if change.needs_second_format() {
            let raised = self.broker.require_format(RABBITMQ_SINCE).await;
            raised.map_err(QueueError::FormatNotRaised)?;
        }
        self.enable_queues()
            .boxed()
            .await
            .map_err(QueueError::NotEnabled)?;
        self.propose_topology(&change).await
    }

    /// Proposes a change until its outcome is known; every change is idempotent.
    pub(crate) async fn propose_topology(
        &self,
        change: &TopologyChange,
    ) -> Result<TopologyOutcome, QueueError> {
        let group = self.topology_group().ok_or_else(no_leader)?;
        let command = change.encode();
        let began = Instant::now();
        let mut may_be_written = false;
        let answer = loop {
            let error = match group.propose(command.clone()).boxed().await {
                Ok(answer) => break answer,
                Err(error) => error,
            };
            may_be_written |= error == ProposeError::Unknown;
            let is_final = matches!(
                error,
                ProposeError::NoSpace(_) | ProposeError::Stopped { .. }
            );
            if is_final || began.elapsed() >= self.leader_wait_max() {
                return Err(not_changed(&error, may_be_written));
            }
            sleep(LEADER_RETRY).await;
        };
        let unknown = |reason: &str| QueueError::OutcomeUnknown {
            reason: reason.to_owned(),
        };
        let answer = decode_topology_answer(&answer);
        let outcome =
            answer.ok_or_else(|| unknown("malformed answer of the topology's leader"))??;
        if !self.await_topology(outcome.version, LEADER_WAIT_MAX).await {
            return Err(unknown(
                "the change was made, but has not reached this broker",
            ));
        }
        Box::pin(self.spread_topology()).await;
        Ok(outcome)
    }
}

fn not_changed(error: &ProposeError, may_be_written: bool) -> QueueError {
    let reason = error.to_string();
    match error {
        _ if may_be_written => QueueError::OutcomeUnknown { reason },
        ProposeError::NoSpace(_) => QueueError::NoSpace { reason },
        ProposeError::NotLeader { .. } | ProposeError::NoQuorum => no_leader(),
        _ => QueueError::Unavailable { reason },
    }
}
