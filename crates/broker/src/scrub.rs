//! The scrub: periodically verifies every sealed segment and settled file at a limited rate. Damage is logged and repaired from other
//! replicas; without any, reads of the damaged range fail from then on.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use replication::ReadLogError;
use replication::process::blocking;

use crate::Broker;
use crate::partitions::{Located, heal};

/// How long after a start the first round begins.
const FIRST_AFTER: Duration = Duration::from_secs(10 * 60);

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
    /// Scrubs all partitions once, now, at the rate that is set.
    #[boxed]
    pub async fn scrub_now(&self) {
        // A round may take hours, so each partition is looked up when its turn comes.
        let open = self.partitions.open().into_iter();
        let names: Vec<_> = open
            .map(|(_, it)| (it.topic.clone(), it.partition))
            .collect();
        for (topic, index) in names {
            if !self.is_stopping()
                && let Ok(found) = self.partitions.find(&topic, index)
                && scrub(self, &found).await
                && scrub_settled(self, &found).await
            {
                heal::heal_if_damaged(self, &found.topic, &found.partition).await;
            }
        }
    }
}

/// Scrubs one partition, segment after segment. False if it had to stop early.
async fn scrub(broker: &Broker, found: &Located) -> bool {
    let partition = &found.partition;
    let segments = partition.group.log().segments();
    for segment in segments.into_iter().filter(|segment| segment.sealed) {
        let log = partition.group.log().clone();
        let base = segment.base_index;
        let checked = blocking(move || log.verify(base..base.next())).await;
        let (topic, number) = (&partition.topic, partition.partition);
        match checked {
            Ok(Ok(damages)) => {
                broker.meters.scrubbed_bytes.increment(segment.bytes);
                broker.meters.damage_found.increment(damages.len() as u64);
                for damage in damages {
                    tracing::error!(%topic, partition = %number, file = %damage.file.display(), byte = damage.byte, reason = %damage.reason, "a segment is damaged");
                }
            }
            Ok(Err(error)) => {
                tracing::error!(%topic, partition = %number, %error, "a segment cannot be checked");
            }
            Err(_) => return false,
        }
        if !pace(broker, found, segment.bytes).await {
            return false;
        }
    }
    true
}

/// Like [`scrub`], for the settled files, which log their damage themselves.
async fn scrub_settled(broker: &Broker, found: &Located) -> bool {
    let partition = &found.partition;
    let Some(files) = partition.group.log().settled() else {
        return true;
    };
    for entry in files.entries() {
        let files = files.clone();
        match blocking(move || files.verify(&entry)).await {
            Ok(Ok(())) => broker.meters.scrubbed_bytes.increment(entry.bytes),
            Ok(Err(ReadLogError::Damaged { .. })) => broker.meters.damage_found.increment(1),
            Ok(Err(error)) => {
                tracing::error!(topic = %partition.topic, partition = %partition.partition, %error, "a segment cannot be checked");
            }
            Err(_) => return false,
        }
        if !pace(broker, found, entry.bytes).await {
            return false;
        }
    }
    true
}

/// Waits as long as `bytes` take. False once the broker stops or the replica has left it: its missing files would pass
/// for damage.
async fn pace(broker: &Broker, found: &Located, bytes: u64) -> bool {
    let time = time_for(bytes, broker.settings.scrub_bytes_per_second);
    let index = found.partition.partition;
    broker.pause(time).await && broker.partitions.still_holds(&found.topic, index)
}

/// How long `bytes` take at this rate.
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
