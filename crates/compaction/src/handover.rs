//! A leader whose readers wait for its cleaner gives up its leadership.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker::{Broker, LocalPartition};
use futures_util::{StreamExt, stream};
use replication::LogGroup;
use replication::process::random_u64;
use tokio::time::{Instant, sleep};

use crate::cleaner::{blocks_readers, cleaned_replicas, key_of};
use crate::orders::ORDERS_AT_ONCE;

/// How long a leader may be behind with a cleaning that its readers wait for.
const READER_WAIT_MAX: Duration = Duration::from_secs(3);
/// If all replicas are behind, each transfer only disturbs producers.
const REPEAT_AFTER: Duration = Duration::from_secs(15);

/// Never returns.
pub(crate) async fn run(broker: &Broker) {
    let mut recent: BTreeMap<_, Instant> = BTreeMap::new();
    loop {
        let (mut replicas, interval) = cleaned_replicas(broker);
        recent.retain(|_, at| at.elapsed() < REPEAT_AFTER);
        replicas.retain(|it| is_stuck(&it.partition.group) && !recent.contains_key(&key_of(it)));
        recent.extend(replicas.iter().map(|it| (key_of(it), Instant::now())));
        stream::iter(replicas)
            .for_each_concurrent(ORDERS_AT_ONCE, |it| hand_over(broker, it.partition))
            .await;
        sleep(interval).await;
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
