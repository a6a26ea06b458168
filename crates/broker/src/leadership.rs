//! Who should lead: each leader decides for its own groups, and hands them on.
//!
//! Leadership drifts back to the replica that is preferred, once that has been in sync for a while, a few at a time. The
//! leader of the metadata sees that no broker is preferred much more often than others.
//! A broker that drains, leaves for good, or shuts down hands on all it can, spread over those in sync.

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

/// How often it is looked at who should lead, on average.
const INTERVAL: Duration = Duration::from_secs(1);

/// How many leaderships drift back in one interval.
const DRIFTS_MAX: usize = 32;

/// How many leaderships are handed over at a time.
const AT_A_TIME: usize = 16;

type Group = (TopicId, PartitionIndex);

/// A leadership that is to go.
struct HandOver {
    group: Group,
    local: Arc<LocalPartition>,
    to: ReplicaId,
}

/// Since when each partition's preferred replica could lead.
type Since = HashMap<Group, Instant>;

/// Goes on until the broker stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut since = Since::new();
    let mut evened = Instant::now();
    loop {
        // Brokers that came back together do not hand everything over in the same moment.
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
                // It rests as long as it would have waited.
                since.insert(failed, Instant::now());
            }
        } else {
            since.clear();
            broker.hand_all_on().await;
        }
    }
}

impl Broker {
    /// Hands on every leadership that somebody else can take; those of the cluster's state, too. Those that are left have nobody in
    /// sync. Returns how many were handed on.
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

    /// Hands on the cluster's state and the coordination of groups, all at once: one that nobody takes is given up after an
    /// election timeout. How many of them were handed on.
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
            tracing::debug!(%error, "the leadership of the cluster's state is not handed over");
        }
        handed.is_ok()
    }

    /// Spreads the coordination of groups over those that vote on it: each coordinator has one that is preferred.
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
                tracing::debug!(group = coordinator.name(), %to, %error, "coordination is not handed over");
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
            // Nearly all: gathering their facts each second would be most of what an idle broker does.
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

    /// Hands leaderships over; returns those where that failed.
    async fn hand_over(&self, due: Vec<HandOver>) -> Vec<Group> {
        let handed = stream::iter(due).map(|due| async move {
            match due.local.group.transfer_leadership(due.to).await {
                Ok(()) => None,
                Err(error) => {
                    let (topic, partition) = (&due.local.topic, due.local.partition);
                    tracing::debug!(%topic, %partition, to = %due.to, %error, "a leadership is not handed over");
                    Some(due.group)
                }
            }
        });
        let failed = handed
            .buffer_unordered(AT_A_TIME)
            .filter_map(|failed| async move { failed });
        failed.collect().await
    }

    /// Whether somebody else could take anything that this broker leads.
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
