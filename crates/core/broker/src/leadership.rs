//! Leadership balancing: each leader transfers its own groups.
//!
//! Leadership returns to the preferred replica, a few partitions at a time, once that replica has been in sync for a
//! while. The metadata leader balances the preferred leaders over the brokers. A broker that drains, is decommissioned
//! or shuts down transfers all it can, spread over the in-sync replicas.

mod apply_balance_plan;
mod decide;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use metadata::Partition;
use model::{PartitionIndex, ReplicaId, TopicId};
use replication::GroupHandle;
use replication::process::random_u64;
use tokio::time::Instant;

use crate::Broker;
use crate::cluster_gossip::LeaderView;
use crate::partitions::{LocalPartition, Located, OpenTopic};
use decide::{LeadershipInputs, preferred_target, transfer_target};

/// The mean interval between leadership checks.
const INTERVAL: Duration = Duration::from_secs(1);

/// The most transfers to preferred replicas per interval.
const PREFERRED_TRANSFERS_MAX: usize = 32;

/// The most concurrent transfers.
const AT_A_TIME: usize = 16;

type LedPartitionKey = (TopicId, PartitionIndex);

struct LeadershipTransfer {
    group: LedPartitionKey,
    local: Arc<LocalPartition>,
    to: ReplicaId,
}

/// For each partition, since when its preferred replica has been eligible to lead.
type EligibleSince = HashMap<LedPartitionKey, Instant>;

/// Runs until shutdown.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut since = EligibleSince::new();
    let mut balanced_at = Instant::now();
    // Jitter keeps brokers that restarted together from transferring at the same moment.
    let jitter = || Duration::from_millis(random_u64() % INTERVAL.as_millis() as u64);
    while broker.pause(INTERVAL / 2 + jitter()).await {
        if broker.leaving.load(Ordering::Acquire) || !broker.is_registered() {
            continue;
        }
        let after = broker.settings().leader_balance_after;
        if balanced_at.elapsed() >= after {
            broker.apply_leader_balance_plan().await;
            broker.spread_coordinators().await;
            balanced_at = Instant::now();
        }
        if broker.may_lead(broker.replica()) {
            let due = broker.due_preferred_transfers(&mut since, after);
            for failed in broker.run_transfers(due).await {
                // Wait the full delay again before retrying.
                since.insert(failed, Instant::now());
            }
        } else {
            since.clear();
            broker.transfer_all_leaderships().await;
        }
    }
}

impl Broker {
    /// Transfers every leadership that has an eligible in-sync replica, including those of state groups. Returns how
    /// many succeeded.
    pub(crate) async fn transfer_all_leaderships(&self) -> usize {
        let mut given: HashMap<ReplicaId, u64> = HashMap::new();
        let mut due = Vec::new();
        for Located {
            topic,
            partition: local,
        } in self.led()
        {
            if let Some(to) = transfer_target(&self.facts(&topic, &local), &given) {
                *given.entry(to).or_default() += 1;
                let group = (topic.topic.id(), local.partition);
                due.push(LeadershipTransfer { group, local, to });
            }
        }
        let wanted = due.len();
        let failed = self.run_transfers(due).await.len();
        wanted - failed + self.transfer_state_groups().await
    }

    /// Transfers the state groups concurrently, since a failed transfer takes an election timeout. Returns how many
    /// succeeded.
    async fn transfer_state_groups(&self) -> usize {
        let mut transfers = Vec::new();
        for open in self.state_groups() {
            transfers.push(self.transfer_state_group(open.group));
        }
        let transferred = join_all(transfers).await.into_iter();
        transferred.filter(|is_transferred| *is_transferred).count()
    }

    async fn transfer_state_group(&self, group: &GroupHandle) -> bool {
        let status = group.status();
        if !status.serves {
            return false;
        }
        let next = self.next_leader(&status.voters, &status.in_sync);
        let Some(to) = next else { return false };
        let transferred = group.transfer_leadership(to).await;
        if let Err(error) = &transferred {
            tracing::debug!(%error, "leadership transfer of a state group failed");
        }
        transferred.is_ok()
    }

    /// Transfers each coordinator to its preferred voter, chosen round-robin.
    async fn spread_coordinators(&self) {
        for (index, coordinator) in self.coordinators.iter().enumerate() {
            let Some(group) = coordinator.group().filter(|group| group.serves()) else {
                continue;
            };
            let status = group.status();
            let mut voters = status.voters;
            voters.sort_unstable();
            let preferred = voters.iter().cycle().nth(index).copied();
            let could = |to: &ReplicaId| {
                *to != self.replica() && status.in_sync.contains(to) && self.may_lead(*to)
            };
            if let Some(to) = preferred.filter(could)
                && let Err(error) = group.transfer_leadership(to).await
            {
                tracing::debug!(group = coordinator.name(), %to, %error, "coordinator transfer failed");
            }
        }
    }

    /// The transfers to preferred replicas that have been eligible for at least `after`. Updates `since`.
    fn due_preferred_transfers(
        &self,
        since: &mut EligibleSince,
        after: Duration,
    ) -> Vec<LeadershipTransfer> {
        let now = Instant::now();
        let mut kept = EligibleSince::new();
        let mut due = Vec::new();
        for Located {
            topic,
            partition: local,
        } in self.led()
        {
            let placed = topic.topic.partition(local.partition);
            // The common case. Skipping it early saves most of an idle broker's work.
            if placed.is_some_and(|placed| placed.replicas.first() == Some(&self.replica())) {
                continue;
            }
            let Some(to) = preferred_target(&self.facts(&topic, &local)) else {
                continue;
            };
            let group = (topic.topic.id(), local.partition);
            let first = since.get(&group).copied().unwrap_or(now);
            kept.insert(group, first);
            if now.duration_since(first) >= after && due.len() < PREFERRED_TRANSFERS_MAX {
                due.push(LeadershipTransfer { group, local, to });
            }
        }
        *since = kept;
        due
    }

    /// Runs the transfers; returns those that failed.
    async fn run_transfers(&self, due: Vec<LeadershipTransfer>) -> Vec<LedPartitionKey> {
        let transferred = stream::iter(due).map(|due| async move {
            match due.local.group.transfer_leadership(due.to).await {
                Ok(()) => None,
                Err(error) => {
                    let topic = &due.local.topic;
                    let partition = due.local.partition;
                    tracing::debug!(%topic, %partition, to = %due.to, %error, "leadership transfer failed");
                    Some(due.group)
                }
            }
        });
        let failed = transferred
            .buffer_unordered(AT_A_TIME)
            .filter_map(|failed| async move { failed });
        failed.collect().await
    }

    /// Whether any partition led here has another eligible replica.
    pub(crate) fn has_transferable_leadership(&self) -> bool {
        let given = HashMap::new();
        let mut led = self.led().into_iter();
        led.any(|it| transfer_target(&self.facts(&it.topic, &it.partition), &given).is_some())
    }

    /// The replica that a partition's leader, on any broker, would choose if it drained now.
    pub(crate) fn likely_successor(
        &self,
        placed: &Partition,
        view: &LeaderView,
        given: &HashMap<ReplicaId, u64>,
    ) -> Option<ReplicaId> {
        let facts = self.facts_at(view.leader, Some(placed), &view.in_sync);
        transfer_target(&facts, given)
    }

    /// The open partitions that this broker leads.
    fn led(&self) -> Vec<Located> {
        let mut open = self.partitions.open();
        open.retain(|it| {
            let group = &it.partition.group;
            group.serves() && group.stopped().is_none()
        });
        open
    }

    fn facts(&self, topic: &OpenTopic, local: &LocalPartition) -> LeadershipInputs {
        let placed = topic.topic.partition(local.partition);
        self.facts_at(self.replica(), placed, &local.group.status().in_sync)
    }

    fn facts_at(
        &self,
        leader: ReplicaId,
        placed: Option<&Partition>,
        in_sync: &[ReplicaId],
    ) -> LeadershipInputs {
        let may_lead = |replica: &ReplicaId| self.may_lead(*replica);
        LeadershipInputs {
            here: leader,
            is_moving: placed.is_none_or(|placed| placed.is_moving()),
            replicas: placed.map_or(Vec::new(), |placed| placed.replicas.clone()),
            able: in_sync.iter().copied().filter(may_lead).collect(),
        }
    }
}
