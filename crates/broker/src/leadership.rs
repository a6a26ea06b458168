//! Leadership balancing: each leader transfers its own groups.
//!
//! Leadership returns to the preferred replica, a few partitions at a time, once that replica has been in sync for a
//! while. The metadata leader balances the preferred leaders over the brokers. A broker that drains, is decommissioned
//! or shuts down transfers all it can, spread over the in-sync replicas.

mod decide;
mod even;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{join, join_all};
use futures_util::{StreamExt, stream};
use model::{PartitionIndex, ReplicaId, TopicId};
use replication::process::chance;
use replication::{StateGroup, StateMachine};
use tokio::time::Instant;

use crate::Broker;
use crate::partitions::{LocalPartition, OpenTopic};
use decide::{Facts, drift, hand_on};

/// The mean interval between leadership checks.
const INTERVAL: Duration = Duration::from_secs(1);

/// The most transfers to preferred replicas per interval.
const DRIFTS_MAX: usize = 32;

/// The most concurrent transfers.
const AT_A_TIME: usize = 16;

type Group = (TopicId, PartitionIndex);

struct HandOver {
    group: Group,
    local: Arc<LocalPartition>,
    to: ReplicaId,
}

/// Since when each partition's preferred replica could lead.
type Since = HashMap<Group, Instant>;

/// Runs until shutdown.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut since = Since::new();
    let mut evened = Instant::now();
    loop {
        // Jitter keeps brokers that restarted together from transferring at the same moment.
        let millis = INTERVAL.as_millis() as u64;
        let pause = Duration::from_millis(millis / 2 + chance() % millis.max(1));
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            () = broker.stops() => return,
        }
        if broker.leaving.load(Ordering::Acquire) || !broker.is_registered() {
            continue;
        }
        let after = broker.settings().leader_balance_after;
        if evened.elapsed() >= after {
            broker.even_preferences().await;
            broker.spread_coordinators().await;
            evened = Instant::now();
        }
        if broker.may_lead(broker.replica()) {
            let due = broker.due_to_drift(&mut since, after);
            for failed in broker.hand_over(due).await {
                // Wait the full delay again before retrying.
                since.insert(failed, Instant::now());
            }
        } else {
            since.clear();
            broker.hand_all_on().await;
        }
    }
}

impl Broker {
    /// Transfers every leadership that has an eligible in-sync replica, including those of state groups. Returns how
    /// many succeeded.
    pub(crate) async fn hand_all_on(&self) -> usize {
        let mut given: HashMap<ReplicaId, u64> = HashMap::new();
        let mut due = Vec::new();
        for (topic, local) in self.led() {
            if let Some(to) = hand_on(&self.facts(&topic, &local), &given) {
                *given.entry(to).or_default() += 1;
                let group = (topic.topic.id(), local.partition);
                due.push(HandOver { group, local, to });
            }
        }
        let wanted = due.len();
        let failed = self.hand_over(due).await.len();
        wanted - failed + self.hand_state_on().await
    }

    /// Transfers the metadata group and the coordinators concurrently, since a failed transfer takes an election
    /// timeout. Returns how many succeeded.
    async fn hand_state_on(&self) -> usize {
        let coordinators = self.coordinators.iter().filter_map(|one| one.group());
        let coordinators = join_all(coordinators.map(|group| self.hand_group_on(group)));
        let (metadata, coordinators) = join(self.hand_group_on(&self.metadata), coordinators).await;
        let handed = coordinators.into_iter().chain([metadata]);
        handed.filter(|is_handed| *is_handed).count()
    }

    async fn hand_group_on<M: StateMachine>(&self, group: &StateGroup<M>) -> bool {
        let status = group.status();
        if !status.serves {
            return false;
        }
        let next = self.next_leader(&status.voters, &status.in_sync);
        let Some(to) = next else { return false };
        let handed = group.transfer_leadership(to).await;
        if let Err(error) = &handed {
            tracing::debug!(%error, "leadership transfer of a state group failed");
        }
        handed.is_ok()
    }

    /// Transfers each coordinator to its preferred voter, chosen round-robin.
    async fn spread_coordinators(&self) {
        for (place, coordinator) in self.coordinators.iter().enumerate() {
            let Some(group) = coordinator.group().filter(|group| group.serves()) else {
                continue;
            };
            let status = group.status();
            let mut voters = status.voters;
            voters.sort_unstable();
            let preferred = voters.iter().cycle().nth(place).copied();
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

    /// The partitions whose preferred replica has been able to lead long enough.
    fn due_to_drift(&self, since: &mut Since, after: Duration) -> Vec<HandOver> {
        let now = Instant::now();
        let mut kept = Since::new();
        let mut due = Vec::new();
        for (topic, local) in self.led() {
            let placed = topic.topic.partition(local.partition);
            // The common case. Skipping it early saves most of an idle broker's work.
            if placed.is_some_and(|placed| placed.replicas.first() == Some(&self.replica())) {
                continue;
            }
            let Some(to) = drift(&self.facts(&topic, &local)) else {
                continue;
            };
            let group = (topic.topic.id(), local.partition);
            let first = since.get(&group).copied().unwrap_or(now);
            kept.insert(group, first);
            if now.duration_since(first) >= after && due.len() < DRIFTS_MAX {
                due.push(HandOver { group, local, to });
            }
        }
        *since = kept;
        due
    }

    /// Runs the transfers; returns those that failed.
    async fn hand_over(&self, due: Vec<HandOver>) -> Vec<Group> {
        let handed = stream::iter(due).map(|due| async move {
            match due.local.group.transfer_leadership(due.to).await {
                Ok(()) => None,
                Err(error) => {
                    let (topic, partition) = (&due.local.topic, due.local.partition);
                    tracing::debug!(%topic, %partition, to = %due.to, %error, "leadership transfer failed");
                    Some(due.group)
                }
            }
        });
        let failed = handed
            .buffer_unordered(AT_A_TIME)
            .filter_map(|failed| async move { failed });
        failed.collect().await
    }

    /// Whether any partition led here has another eligible replica.
    pub(crate) fn leads_what_others_could(&self) -> bool {
        let given = HashMap::new();
        let mut led = self.led().into_iter();
        led.any(|(topic, local)| hand_on(&self.facts(&topic, &local), &given).is_some())
    }

    /// The open partitions that this broker leads.
    fn led(&self) -> Vec<(Arc<OpenTopic>, Arc<LocalPartition>)> {
        let mut open = self.partitions.open();
        open.retain(|(_, local)| {
            let group = &local.group;
            group.serves() && group.stopped().is_none()
        });
        open
    }

    fn facts(&self, topic: &OpenTopic, local: &LocalPartition) -> Facts {
        let placed = topic.topic.partition(local.partition);
        let status = local.group.status();
        let may_lead = |replica: &ReplicaId| self.may_lead(*replica);
        Facts {
            here: self.replica(),
            is_moving: placed.is_none_or(|placed| placed.is_moving()),
            replicas: placed.map_or(Vec::new(), |placed| placed.replicas.clone()),
            able: status.in_sync.into_iter().filter(may_lead).collect(),
        }
    }
}
