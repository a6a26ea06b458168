//! Enables queues, once per cluster and permanently: one metadata command creates the queue logs' topic and names the
//! founders of the topology group. Each broker opens its replica of that group when it has applied the command.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use boxed::boxed;
use broker::{BROKERS_WAIT_MAX, ChangeError, StateGroupFounding, StateGroupId, StateGroupSlot};
use metadata::format::PACED_QUEUES_SINCE;
use model::name::QUEUE_LOGS_TOPIC;
use model::{TopicId, TopicName};
use replication::StateGroup;
use tokio::time::{Instant, sleep, timeout};

use crate::QueueService;
use crate::machine::TopologyMachine;

/// How long enabling waits for this broker's registration, and for the topology's leader.
const ENABLE_WAIT_MAX: Duration = Duration::from_secs(10);

/// How long a large command waits for the metadata format to be raised, so that it can be paced.
const PACING_WAIT_MAX: Duration = Duration::from_secs(1);

/// Poll interval while the topology has no known leader.
const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Delay before a failed opening is retried, as on a full disk.
const OPEN_RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// This broker's replica of the topology group.
pub(crate) struct TopologyGroup {
    pub(crate) slot: Arc<StateGroupSlot<TopologyMachine>>,
    /// Whether [`QueueService::enable_queues`] has succeeded since this start.
    was_usable: AtomicBool,
    /// Makes concurrent first uses propose one command.
    enabling: tokio::sync::Mutex<()>,
}

const TOPOLOGY: StateGroupId = StateGroupId {
    number: 4,
    name: "topology",
};

impl Default for TopologyGroup {
    fn default() -> Self {
        let founding = StateGroupFounding::OnFirstUse(|state| state.queue_logs().is_some());
        Self {
            slot: Arc::new(StateGroupSlot::new(
                TOPOLOGY,
                "the topology of queues",
                founding,
            )),
            was_usable: AtomicBool::new(false),
            enabling: tokio::sync::Mutex::default(),
        }
    }
}

/// The internal topic whose partitions are the queue logs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct QueueLogsTopic {
    pub(crate) name: TopicName,
    pub(crate) id: TopicId,
    pub(crate) partitions: u32,
}

impl QueueService {
    /// Whether queues are enabled in the locally applied metadata. The topology may not be open yet.
    pub fn queues_enabled(&self) -> bool {
        self.broker.state(|state| state.queue_logs().is_some())
    }

    /// Enables queues unless they are enabled, and waits until the queue logs and the topology are usable here.
    ///
    /// # Errors
    /// [`ChangeError::UpgradeFirst`] if the format must be raised while a broker is older or down;
    /// [`ChangeError::Refused`] if a user's topic has the name of the queue logs. Safe to retry after any error.
    #[boxed]
    pub async fn enable_queues(&self) -> Result<(), ChangeError> {
        if self.topology.was_usable.load(Ordering::Acquire) {
            return Ok(());
        }
        // Boxed: rarely needed, and would be part of every future that changes the topology.
        tokio::select! {
            enabled = Box::pin(self.enable_and_wait()) => enabled,
            () = self.broker.wait_for_shutdown() => Err(ChangeError::ShuttingDown),
        }
    }

    async fn enable_and_wait(&self) -> Result<(), ChangeError> {
        let turn = async {
            self.broker.registered().await;
            self.topology.enabling.lock().await
        };
        let turn = timeout(ENABLE_WAIT_MAX, turn).await;
        let turn = turn.map_err(|_| ChangeError::NoQuorum)?;
        if !self.queues_enabled() {
            self.broker.refresh_metadata().await;
            // Another broker may have been first.
            if let Err(error) = self.propose_queues().await
                && !self.queues_enabled()
            {
                return Err(error);
            }
        }
        drop(turn);
        let logs = self.queue_logs().ok_or(ChangeError::OutcomeUnknown)?;
        self.broker.wait_until_led(&logs.name).await;
        let led = async {
            let group = self.topology_opened().await;
            while !group.serves()
                && group
                    .leader()
                    .is_none_or(|led| led == self.broker.replica())
            {
                sleep(LEADER_POLL_INTERVAL).await;
            }
        };
        if timeout(ENABLE_WAIT_MAX, led).await.is_err() {
            let stopped = |reason| ChangeError::Stopped { reason };
            return Err((self.topology.slot.problem()).map_or(ChangeError::NoQuorum, stopped));
        }
        self.topology.was_usable.store(true, Ordering::Release);
        Ok(())
    }

    async fn propose_queues(&self) -> Result<(), ChangeError> {
        let deadline = Instant::now() + BROKERS_WAIT_MAX;
        self.broker
            .propose_planned(deadline, &metadata::ClusterState::plan_queues)
            .await?;
        tracing::info!(topic = QUEUE_LOGS_TOPIC, "queues are enabled");
        Ok(())
    }

    /// Whether the metadata format allows paced commands, whose work is spread over later ticks. Raises the format if
    /// that is possible within a second.
    pub(crate) async fn allow_pacing(&self) -> bool {
        let raised = self.broker.require_format(PACED_QUEUES_SINCE);
        matches!(timeout(PACING_WAIT_MAX, raised).await, Ok(Ok(())))
    }

    /// `None` while queues are not enabled.
    pub(crate) fn queue_logs(&self) -> Option<QueueLogsTopic> {
        self.broker.state(|state| {
            state.queue_logs().map(|topic| QueueLogsTopic {
                name: topic.name().clone(),
                id: topic.id(),
                partitions: topic.partition_count(),
            })
        })
    }

    /// The topology group, once it is open here.
    pub(crate) fn topology_group(&self) -> Option<&StateGroup<TopologyMachine>> {
        self.topology.slot.get()
    }

    /// Waits until queues are enabled and the topology group is open here, without a timeout.
    pub(crate) async fn topology_opened(&self) -> &StateGroup<TopologyMachine> {
        self.topology.slot.wait().await
    }

    /// Opens the topology group once queues are enabled. Ends then, or at shutdown.
    pub(crate) async fn open_topology(self: Arc<Self>) {
        let opened = async {
            let mut applied = self.broker.watch_metadata();
            while !self.queues_enabled() {
                if applied.changed().await.is_err() {
                    return;
                }
            }
            Box::pin(self.open_topology_group()).await;
        };
        tokio::select! {
            () = opened => {}
            () = self.broker.wait_for_shutdown() => {}
        }
    }

    async fn open_topology_group(&self) {
        let founders = self
            .broker
            .state(|state| state.topology_founders().to_vec());
        loop {
            match self
                .broker
                .open_state_group(TOPOLOGY, Some(founders.clone()))
                .await
            {
                Ok(group) => {
                    group.set_freeing_commands(
                        TopologyMachine::frees_space,
                        TopologyMachine::frees_space,
                    );
                    return self.topology.slot.set(group);
                }
                Err(reason) => {
                    if self.topology.slot.set_problem(&reason.to_string()) {
                        tracing::error!(group = TOPOLOGY.name, %reason, "the topology of queues is not opened, retrying every 5 s");
                    }
                }
            }
            sleep(OPEN_RETRY_INTERVAL).await;
        }
    }
}
