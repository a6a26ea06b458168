//! A leader whose readers wait for its cleaner gives up its leadership.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker::{Broker, LocalPartition};
use futures_util::{StreamExt, stream};
use model::ReplicaId;
use replication::LogGroup;
use tokio::time::{Instant, sleep};

use crate::cleaner::{blocks_readers, cleaned_replicas, key_of};
use crate::orders::ORDERS_AT_ONCE;

/// How long a leader may be behind with a cleaning that its readers wait for.
const READER_WAIT_MAX: Duration = Duration::from_secs(3);
/// If all replicas are behind, each transfer only disturbs producers.
const REPEAT_AFTER: Duration = Duration::from_secs(15);

/// Never returns.
pub(crate) async fn run(broker: &Broker) {
    let mut recent = BTreeMap::new();
    loop {
        let (mut replicas, interval) = cleaned_replicas(broker);
        replicas.retain(|it| is_stuck(&it.partition.group));
        let wanted = replicas
            .into_iter()
            .map(|it| (key_of(&it), hand_over(broker, it.partition)));
        attempt(&mut recent, wanted.collect()).await;
        sleep(interval).await;
    }
}

/// Runs the transfers of the partitions that have not had a successful one recently.
async fn attempt<K: Ord>(
    recent: &mut BTreeMap<K, Instant>,
    mut wanted: Vec<(K, impl Future<Output = bool>)>,
) {
    recent.retain(|_, at| at.elapsed() < REPEAT_AFTER);
    wanted.retain(|(key, _)| !recent.contains_key(key));
    let transfers = Vec::from_iter(
        wanted
            .into_iter()
            .map(|(key, transfer)| async { transfer.await.then(|| (key, Instant::now())) }),
    );
    let done: Vec<_> = stream::iter(transfers)
        .buffer_unordered(ORDERS_AT_ONCE)
        .collect()
        .await;
    recent.extend(done.into_iter().flatten());
}

fn is_stuck(group: &LogGroup) -> bool {
    blocks_readers(group)
        && group
            .cleaner_report()
            .behind_since
            .is_none_or(|since| since.elapsed() >= READER_WAIT_MAX)
}

/// The replica that set the barrier can serve.
async fn hand_over(broker: &Broker, local: Arc<LocalPartition>) -> bool {
    let followers = local.group.followers();
    let able = followers.iter().filter(|it| it.is_voter && it.is_in_sync);
    let able = able.map(|it| (it.replica, broker.may_lead(it.replica)));
    let Some(heir) = next_after(broker.replica(), able) else {
        return false;
    };
    let to = broker.broker_of(heir);
    let outcome = broker
        .transfer_leadership(&local.topic, local.partition, to)
        .await;
    tracing::warn!(topic = %local.topic, partition = %local.partition, ?outcome, "readers wait for compaction, transferring leadership");
    outcome.is_ok()
}

/// In a ring, so that leadership returns to a replica only after all others have had it. One that may not lead would
/// pass it back, and is chosen only if there is no other.
fn next_after(
    here: ReplicaId,
    others: impl Iterator<Item = (ReplicaId, bool)>,
) -> Option<ReplicaId> {
    let next = others.min_by_key(|(other, may_lead)| (!may_lead, *other < here, *other));
    next.map(|(other, _)| other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leadership_passes_every_replica_before_it_returns() {
        // Replica 8 is drained.
        let all = [7, 2, 4, 8, 9].map(|id| (ReplicaId::new(id), id != 8));
        let next = |here: &ReplicaId| next_after(*here, all.into_iter().filter(|it| it.0 != *here));
        let leaders = std::iter::successors(Some(all[0].0), next).map(ReplicaId::get);
        assert_eq!(Vec::from_iter(leaders.take(5)), [7, 9, 2, 4, 7]);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_successful_transfer_delays_the_next() {
        let (mut recent, mut attempts) = (BTreeMap::new(), Vec::new());
        for second in 0..20 {
            let transfer = async {
                attempts.push(second);
                second >= 2
            };
            attempt(&mut recent, vec![((), transfer)]).await;
            sleep(Duration::from_secs(1)).await;
        }
        assert_eq!(attempts, [0, 1, 2, 17]);
    }
}
