//! Enables queues, once per cluster and permanently: one metadata command creates the queue logs' topic and names the
//! founders of the topology group. Each broker opens its replica of that group when it has applied the command.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use metadata::Topic;
use model::name::QUEUE_LOGS_TOPIC;
use model::{TopicId, TopicName};
use parking_lot::Mutex;
use replication::{GroupStart, StateGroup};
use tokio::sync::SetOnce;
use tokio::time::{Instant, sleep, timeout};

use super::machine::TopologyMachine;
use crate::start::{StateGroupId, open_state_group_as};
use crate::topics::BROKERS_WAIT_MAX;
use crate::{Broker, ChangeError};

/// How long enabling waits for this broker's registration, and for the topology's leader.
const ENABLE_WAIT_MAX: Duration = Duration::from_secs(10);

/// Poll interval while the topology has no known leader.
const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Delay before a failed opening is retried, as on a full disk.
const OPEN_RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// This broker's replica of the topology group.
#[derive(Default)]
pub(crate) struct TopologyGroup {
    group: SetOnce<StateGroup<TopologyMachine>>,
    /// Why the last attempt to open it failed.
    problem: Mutex<Option<String>>,
    /// Whether [`Broker::enable_queues`] has succeeded since this start.
    was_usable: AtomicBool,
    /// Makes concurrent first uses propose one command.
    enabling: tokio::sync::Mutex<()>,
}

impl TopologyGroup {
    pub(crate) const ID: StateGroupId = StateGroupId {
        number: 4,
        name: "topology",
    };

    /// Why the last attempt to open the group failed.
    pub(crate) fn problem(&self) -> Option<String> {
        self.problem.lock().clone()
    }
}

/// The internal topic whose partitions are the queue logs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct QueueLogsTopic {
    pub(crate) name: TopicName,
    pub(crate) id: TopicId,
    pub(crate) partitions: u32,
}

impl Broker {
    /// Whether queues are enabled in the locally applied metadata. The topology may not be open yet.
    pub fn queues_enabled(&self) -> bool {
        self.state(|state| state.queue_logs().is_some())
    }

    /// Enables queues unless they are enabled, and waits until the queue logs and the topology are usable here.
    ///
    /// # Errors
    /// [`ChangeError::UpgradeFirst`] while a broker is older or down; [`ChangeError::Refused`] if a user's topic has
    /// the name of the queue logs. Safe to retry after any error.
    pub async fn enable_queues(&self) -> Result<(), ChangeError> {
        if self.topology.was_usable.load(Ordering::Acquire) {
            return Ok(());
        }
        // Boxed: rarely needed, and would be part of every future that changes the topology.
        tokio::select! {
            enabled = Box::pin(self.enable_and_wait()) => enabled,
            () = self.wait_for_shutdown() => Err(ChangeError::ShuttingDown),
        }
    }

    async fn enable_and_wait(&self) -> Result<(), ChangeError> {
        let turn = async {
            self.registered().await;
            self.topology.enabling.lock().await
        };
        let turn = timeout(ENABLE_WAIT_MAX, turn).await;
        let turn = turn.map_err(|_| ChangeError::NoQuorum)?;
        if !self.queues_enabled() {
            self.refresh_metadata().await;
            // Another broker may have been first.
            if let Err(error) = self.propose_queues().await
                && !self.queues_enabled()
            {
                return Err(error);
            }
        }
        drop(turn);
        let logs = self.queue_logs().ok_or(ChangeError::OutcomeUnknown)?;
        self.caught_up().await;
        self.wait_for_leaders(&logs.name).await;
        let led = async {
            let group = self.topology_opened().await;
            while !group.serves() && group.leader().is_none_or(|led| led == self.replica()) {
                sleep(LEADER_POLL_INTERVAL).await;
            }
        };
        if timeout(ENABLE_WAIT_MAX, led).await.is_err() {
            let stopped = |reason| ChangeError::Stopped { reason };
            return Err((self.topology.problem()).map_or(ChangeError::NoQuorum, stopped));
        }
        self.topology.was_usable.store(true, Ordering::Release);
        Ok(())
    }

    async fn propose_queues(&self) -> Result<(), ChangeError> {
        let deadline = Instant::now() + BROKERS_WAIT_MAX;
        let planned = self.plan_placed(deadline, metadata::ClusterState::plan_queues);
        let (plan, _pending) = planned.await?;
        self.change(plan.command).await?;
        tracing::info!(topic = QUEUE_LOGS_TOPIC, "queues are enabled");
        Ok(())
    }

    /// `None` while queues are not enabled.
    pub(crate) fn queue_logs(&self) -> Option<QueueLogsTopic> {
        self.state(|state| {
            state.queue_logs().map(|topic| QueueLogsTopic {
                name: topic.name().clone(),
                id: topic.id(),
                partitions: topic.partition_count(),
            })
        })
    }

    /// Whether only the queue engine may write and trim this topic. Takes no lock for topics of other names.
    pub(crate) fn is_queue_logs(&self, topic: &Topic) -> bool {
        topic.name().as_str() == QUEUE_LOGS_TOPIC
            && self.state(|state| state.is_internal(topic.id()))
    }

    /// The topology group, once it is open here.
    pub(crate) fn topology_group(&self) -> Option<&StateGroup<TopologyMachine>> {
        self.topology.group.get()
    }

    /// Waits until queues are enabled and the topology group is open here, without a timeout.
    pub(crate) async fn topology_opened(&self) -> &StateGroup<TopologyMachine> {
        self.topology.group.wait().await
    }

    /// Opens the topology group once queues are enabled. Ends then, or at shutdown.
    pub(crate) async fn open_topology(self: Arc<Self>) {
        let opened = async {
            let mut applied = self.metadata.applied();
            while !self.queues_enabled() {
                if applied.changed().await.is_err() {
                    return;
                }
            }
            Box::pin(self.open_topology_group()).await;
        };
        tokio::select! {
            () = opened => {}
            () = self.wait_for_shutdown() => {}
        }
    }

    async fn open_topology_group(&self) {
        let founders = self.state(|state| state.topology_founders().to_vec());
        // A founder's replacement disk has another replica id, so it joins like a broker that is added later.
        let start = match founders.contains(&self.replica()) {
            true => GroupStart::Found(founders),
            false => GroupStart::Join,
        };
        let (id, formation) = (TopologyGroup::ID, self.settings.formation);
        loop {
            let (replication, gossip) = (&self.replication, &self.gossip);
            match open_state_group_as(replication, gossip, formation, id, start.clone()).await {
                Ok(group) => {
                    *self.topology.problem.lock() = None;
                    // Only this task sets it.
                    let _ = self.topology.group.set(group);
                    return;
                }
                Err(reason) => {
                    let known = self.topology.problem.lock().replace(reason.clone());
                    if known.as_ref() != Some(&reason) {
                        tracing::error!(group = id.name, %reason, "the topology of queues is not opened, retrying every 5 s");
                    }
                }
            }
            sleep(OPEN_RETRY_INTERVAL).await;
        }
    }
}
