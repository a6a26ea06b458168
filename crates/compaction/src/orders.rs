//! Proposes the orders that are due in the partitions that this broker leads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker::{Broker, LocalPartition};
use futures_util::{StreamExt, stream};
use metadata::format::COMPACTION_SINCE;
use model::SpacePriority;
use replication::process::random_u64;
use replication::{CleaningOrder, LogGroup};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use crate::cleaner::{blocks_readers, key_of};
use crate::policy::{CleaningCause, CleaningFacts};

/// How long a cleaning waits for a member that lags, which would otherwise have to copy all settled records.
const MEMBER_WAIT_MAX: Duration = Duration::from_secs(60 * 60);
/// A member that has answered within this time is catching up.
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// Each order wakes its partition on all replicas.
pub(crate) const ORDERS_AT_ONCE: usize = 32;
/// How long a leader may be behind with a cleaning that its readers wait for.
const READER_WAIT_MAX: Duration = Duration::from_secs(3);
/// On a full disk a proposal may wait for ever.
const ORDER_TIMEOUT: Duration = Duration::from_secs(10);

/// Never returns. Wakes the cleaner after new orders.
pub(crate) async fn run(broker: &Broker, cleaner: &Notify) {
    let mut waiting = BTreeMap::new();
    loop {
        sleep(broker.settings().retention_interval).await;
        let headroom = broker.replication().headroom().of(SpacePriority::Producing);
        let (mut waited, mut due) = (std::mem::take(&mut waiting), BTreeMap::new());
        let mut stuck = Vec::new();
        for replica in broker.open_partitions() {
            let (group, key) = (&replica.partition.group, key_of(&replica));
            if is_stuck(group) {
                stuck.push(replica.partition.clone());
            }
            let config = broker.state(|state| {
                let config = state
                    .topic(key.0)
                    .filter(|_| !state.is_internal(key.0))?
                    .config();
                config.cleanup.compact.then(|| config.clone())
            });
            // Before registration the configs may be stale.
            let Some(config) = config.filter(|_| group.serves() && broker.is_registered()) else {
                continue;
            };
            let facts = CleaningFacts::of(group, broker.clock().now());
            let mut order = facts.tombstone_step(&config);
            if let Some((cause, target)) = facts.due(&config, headroom) {
                let since = waited.remove(&key).filter(|_| !group.is_being_copied());
                let since: Instant = since.unwrap_or_else(Instant::now);
                if waits_for_member(group, cause) && since.elapsed() < MEMBER_WAIT_MAX {
                    waiting.insert(key, since);
                } else {
                    order.get_or_insert_default().target = target;
                }
            }
            if facts.needs_roll(&config) {
                broker.roll(&replica.partition).await;
            }
            due.extend(order.map(|order| (key, (replica.partition, order))));
        }
        stream::iter(stuck)
            .for_each_concurrent(ORDERS_AT_ONCE, |it| hand_over(broker, it))
            .await;
        if due.is_empty() {
            continue;
        }
        if let Err(error) = broker.require_format(COMPACTION_SINCE).await {
            tracing::warn!(%error, "compaction cannot be enabled yet");
            continue;
        }
        stream::iter(due.into_values())
            .for_each_concurrent(ORDERS_AT_ONCE, propose)
            .await;
        cleaner.notify_one();
    }
}

fn is_stuck(group: &LogGroup) -> bool {
    blocks_readers(group)
        && group
            .cleaner_report()
            .behind_since
            .is_none_or(|since| since.elapsed() >= READER_WAIT_MAX)
}

/// The replica that set the barrier can serve.
async fn hand_over(broker: &Broker, local: Arc<LocalPartition>) {
    let mut heirs = local.group.followers();
    heirs.retain(|it| it.is_voter && it.is_in_sync);
    // By chance, so that two replicas that are behind do not keep choosing each other.
    if let Some(heir) = heirs.get(random_u64() as usize % heirs.len().max(1)) {
        let to = broker.broker_of(heir.replica);
        let outcome = broker
            .transfer_leadership(&local.topic, local.partition, to)
            .await;
        tracing::warn!(topic = %local.topic, partition = %local.partition, ?outcome, "readers wait for compaction, transferring leadership");
    }
}

fn waits_for_member(group: &LogGroup, cause: CleaningCause) -> bool {
    let mut lagging = group.followers().into_iter().filter(|it| !it.is_in_sync);
    match cause {
        CleaningCause::DirtyRatio => lagging.next().is_some(),
        // Frequent cleanings would keep it from ever catching up.
        CleaningCause::MaxLag => lagging.any(|it| it.silent_for.is_some_and(|it| it < SILENCE_MAX)),
        CleaningCause::DiskSpace => false,
    }
}

async fn propose((local, order): (Arc<LocalPartition>, CleaningOrder)) {
    let outcome = timeout(ORDER_TIMEOUT, local.group.order_cleaning(order)).await;
    // After a failure the next round decides again, here or at another leader.
    tracing::debug!(topic = %local.topic, partition = %local.partition, ?order, ?outcome, "cleaning ordered");
}
