//! Proposes the orders that are due in the partitions that this broker leads.

use std::collections::BTreeMap;
use std::time::Duration;

use broker::{Broker, Located};
use futures_util::{StreamExt, stream};
use metadata::TopicConfig;
use metadata::format::COMPACTION_SINCE;
use model::SpacePriority;
use replication::{CleaningOrder, Follower};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use crate::cleaner::key_of;
use crate::policy::{CleaningCause, CleaningFacts};

/// How long a cleaning waits for a member that lags, which would otherwise have to copy all settled records.
const MEMBER_WAIT_MAX: Duration = Duration::from_secs(60 * 60);
/// A member that has answered within this time is catching up.
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// Each order wakes its partition on all replicas.
pub(crate) const ORDERS_AT_ONCE: usize = 32;
/// On a full disk a proposal may wait for ever.
const ORDER_TIMEOUT: Duration = Duration::from_secs(10);

/// Never returns. Wakes the cleaner after new orders.
pub(crate) async fn run(broker: &Broker, cleaner: &Notify) {
    let mut waiting = BTreeMap::new();
    loop {
        sleep(broker.settings().retention_interval).await;
        let headroom = broker.replication().headroom().of(SpacePriority::Producing);
        let (mut waited, mut due) = (std::mem::take(&mut waiting), BTreeMap::new());
        for replica in broker.open_partitions() {
            let (group, key) = (&replica.partition.group, key_of(&replica));
            let config = compacted_config(broker, &replica);
            // Before registration the configs may be stale.
            let Some(config) = config.filter(|_| group.serves() && broker.is_registered()) else {
                continue;
            };
            let facts = CleaningFacts::of(group, broker.clock().now());
            let mut order = facts.tombstone_step(&config);
            if let Some((cause, target)) = facts.due(&config, headroom) {
                let is_copied = group.is_being_copied();
                let since = waited.remove(&key).filter(|_| !is_copied);
                let since: Instant = since.unwrap_or_else(Instant::now);
                let waits = |member: &Follower| waits_for(member, is_copied, cause);
                if group.followers().iter().any(waits) && since.elapsed() < MEMBER_WAIT_MAX {
                    waiting.insert(key, since);
                } else {
                    order.get_or_insert_default().target = target;
                }
            }
            if facts.needs_roll(&config) {
                broker.roll(&replica.partition).await;
            }
            due.extend(order.map(|order| (key, (replica, config, order))));
        }
        if due.is_empty() {
            continue;
        }
        if let Err(error) = broker.require_format(COMPACTION_SINCE).await {
            tracing::warn!(%error, "compaction cannot be enabled yet");
            continue;
        }
        stream::iter(due.into_values())
            .for_each_concurrent(ORDERS_AT_ONCE, |it| propose(broker, it))
            .await;
        cleaner.notify_one();
    }
}

fn waits_for(member: &Follower, is_copied: bool, cause: CleaningCause) -> bool {
    let answers = member.silent_for.is_some_and(|it| it < SILENCE_MAX);
    match cause {
        _ if member.is_in_sync => false,
        CleaningCause::DirtyRatio => true,
        // Frequent cleanings would keep it from ever catching up.
        CleaningCause::MaxLag => answers && (is_copied || !member.is_stalled),
        CleaningCause::DiskSpace => false,
    }
}

fn compacted_config(broker: &Broker, replica: &Located) -> Option<TopicConfig> {
    broker.state(|state| {
        let id = replica.topic_id();
        let config = state.topic(id)?.config();
        (config.cleanup.compact && !state.is_queue_logs(id)).then(|| config.clone())
    })
}

/// The decision may have waited behind other orders.
async fn propose(
    broker: &Broker,
    (replica, config, mut order): (Located, TopicConfig, CleaningOrder),
) {
    if compacted_config(broker, &replica) != Some(config) {
        return;
    }
    order.barrier_time = broker.clock().now();
    let local = replica.partition;
    let outcome = timeout(ORDER_TIMEOUT, local.group.order_cleaning(order)).await;
    // After a failure the next round decides again, here or at another leader.
    tracing::debug!(topic = %local.topic, partition = %local.partition, ?order, ?outcome, "cleaning ordered");
}

#[cfg(test)]
mod tests {
    use broker_fixture::{name, partition, start};
    use segment_log::disk::SimulatedDisk;

    use super::*;

    #[test]
    fn an_overdue_cleaning_waits_only_for_a_member_that_is_catching_up() {
        let waits = |is_stalled, is_copied| {
            let member = Follower {
                replica: model::ReplicaId::new(1),
                is_voter: true,
                matched: None,
                lag: 1,
                silent_for: Some(Duration::ZERO),
                is_stalled,
                is_in_sync: false,
            };
            waits_for(&member, is_copied, CleaningCause::MaxLag)
        };
        assert!(waits(false, false) && waits(true, true) && !waits(true, false));
    }

    #[tokio::test]
    async fn a_decision_is_dropped_if_the_configs_have_changed_since() {
        let node = start(SimulatedDisk::new(1).mount()).await;
        node.create("t", 1, &[("cleanup.policy", "compact")]).await;
        let replica = node.broker.locate(&name("t"), partition(0)).await.unwrap();
        replica.partition.group.serving().await;
        let config = compacted_config(&node.broker, &replica).unwrap();
        for (policy, is_ordered) in [("delete", false), ("compact", true)] {
            node.set("t", "cleanup.policy", policy).await;
            propose(
                &node.broker,
                (replica.clone(), config.clone(), CleaningOrder::default()),
            )
            .await;
            assert_eq!(replica.partition.group.cleaning().is_some(), is_ordered);
        }
        node.stop().await;
    }
}
