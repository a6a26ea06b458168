//! The scrub, which periodically verifies every sealed segment and settled file at a limited rate. Damage is logged and
//! repaired from other replicas. If there are none, reads of the damaged range fail from then on.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use model::PartitionIndex;
use replication::ReadLogError;
use replication::process::blocking;
use tokio::time::Instant;

use crate::Broker;
use crate::partitions::{LocalPartition, Located, OpenTopic};

/// How long after a start the first scrub begins.
const FIRST_AFTER: Duration = Duration::from_secs(10 * 60);

/// How long a scrub waits for a replica that is being repaired.
const REPAIR_WAIT_MAX: Duration = Duration::from_secs(10 * 60);
const REPAIR_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Scrubs periodically until shutdown.
pub(crate) async fn run(broker: Arc<Broker>) {
    let interval = broker.settings().scrub_interval;
    let mut wait = FIRST_AFTER.min(interval);
    while broker.pause(wait).await {
        broker.scrub_now().await;
        wait = interval;
    }
}

impl Broker {
    /// Scrubs all partitions once, starting now, at `scrub_bytes_per_second`.
    #[boxed]
    pub async fn scrub_now(&self) {
        // A scrub may take hours, so each partition is looked up when its turn comes.
        let open = self.partitions.open().into_iter();
        let names: Vec<_> = open
            .map(
                |Located {
                     partition: local, ..
                 }| (local.topic.clone(), local.partition),
            )
            .collect();
        for (topic, index) in names {
            if let Ok(found) = self.partitions.find(&topic, index) {
                scrub(self, found).await;
            }
        }
    }
}

/// Scrubs one partition, file by file. The log records the damaged files, and `heal` repairs them.
async fn scrub(broker: &Broker, found: Located) -> Option<()> {
    let topic = found.topic.topic.name();
    let number = found.partition.partition;
    let replica = || current_replica(broker, &found.topic, number);
    let failed =
        |error| tracing::error!(%topic, partition = %number, %error, "a segment cannot be checked");
    let pace = |bytes| broker.pause(time_for(bytes, broker.settings.scrub_bytes_per_second));
    let segments = found.partition.group.log().segments();
    drop(found.partition);
    for segment in segments.into_iter().filter(|segment| segment.sealed) {
        let checked = loop {
            let opened = replica().await?;
            let log = opened.group.log().clone();
            let base = segment.base_index;
            let checked = blocking(move || log.verify(base..base.next())).await.ok()?;
            // If the replica was reopened meanwhile, its repair may not know of this segment's damage, so check the
            // segment again.
            if (found.topic.slot(number)?.open()).is_some_and(|now| Arc::ptr_eq(&now, &opened)) {
                break checked;
            }
        };
        if let Ok(damages) = checked.map_err(failed) {
            broker.meters.scrubbed_bytes.increment(segment.bytes);
            broker.meters.damage_found.increment(damages.len() as u64);
            for damage in damages {
                tracing::error!(%topic, partition = %number, file = %damage.file.display(), byte = damage.byte, reason = %damage.reason, "a segment is damaged");
            }
        }
        pace(segment.bytes).await;
    }
    let entries = replica().await?.group.log().settled()?.entries();
    for entry in entries {
        let files = replica().await?.group.log().settled()?.clone();
        match blocking(move || files.verify(&entry)).await.ok()? {
            Ok(()) => broker.meters.scrubbed_bytes.increment(entry.bytes),
            // Settled files log their damage themselves.
            Err(ReadLogError::Damaged { .. }) => broker.meters.damage_found.increment(1),
            Err(error) => failed(error),
        }
        pace(entry.bytes).await;
    }
    Some(())
}

/// The currently open replica, waiting for a repair to reopen it if needed. `None` if the broker stops, if the replica
/// stays closed, or if it was removed from this broker, since its missing files would look like damage.
async fn current_replica(
    broker: &Broker,
    topic: &OpenTopic,
    index: PartitionIndex,
) -> Option<Arc<LocalPartition>> {
    let deadline = Instant::now() + REPAIR_WAIT_MAX;
    while !broker.is_stopping()
        && broker.partitions.still_holds(topic, index)
        && Instant::now() < deadline
    {
        if let Some(replica) = topic.slot(index)?.open() {
            return Some(replica);
        }
        broker.pause(REPAIR_CHECK_INTERVAL).await;
    }
    None
}

/// How long reading `bytes` should take at this rate.
fn time_for(bytes: u64, bytes_per_second: u64) -> Duration {
    Duration::from_secs_f64(bytes as f64 / bytes_per_second.max(1) as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_bounds_the_scrub() {
        assert_eq!(time_for(64 << 20, 32 << 20), Duration::from_secs(2));
        assert_eq!(time_for(0, 0), Duration::ZERO);
    }
}
