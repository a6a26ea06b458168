//! The scrub: periodically verifies every sealed segment and settled file at a limited rate. Damage is logged and repaired from other
//! replicas; without any, reads of the damaged range fail from then on.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use replication::ReadLogError;
use replication::process::blocking;

use crate::Broker;
use crate::partitions::{LocalPartition, heal};

/// How long after a start the first round begins.
const FIRST_AFTER: Duration = Duration::from_secs(10 * 60);

/// Scrubs periodically until shutdown.
pub(crate) async fn run(broker: Arc<Broker>) {
    let interval = broker.settings().scrub_interval;
    let mut wait = FIRST_AFTER.min(interval);
    while broker.pause(wait).await {
        if !round(&broker).await {
            return;
        }
        wait = interval;
    }
}

impl Broker {
    /// Scrubs all partitions once, now, at the rate that is set.
    #[boxed]
    pub async fn scrub_now(&self) {
        round(self).await;
    }
}

/// Scrubs all partitions once. False once the broker stops.
async fn round(broker: &Broker) -> bool {
    for (topic, partition) in broker.partitions.open() {
        if !scrub(broker, &partition).await || !scrub_settled(broker, &partition).await {
            return false;
        }
        heal::heal_if_damaged(broker, &topic, &partition).await;
    }
    true
}

/// Scrubs one partition, segment after segment. False once the broker stops.
async fn scrub(broker: &Broker, partition: &Arc<LocalPartition>) -> bool {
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
        let time = time_for(segment.bytes, broker.settings.scrub_bytes_per_second);
        if !broker.pause(time).await {
            return false;
        }
    }
    !broker.is_stopping()
}

/// Like [`scrub`], for the settled files, which log their damage themselves.
async fn scrub_settled(broker: &Broker, partition: &LocalPartition) -> bool {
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
        let time = time_for(entry.bytes, broker.settings.scrub_bytes_per_second);
        if !broker.pause(time).await {
            return false;
        }
    }
    true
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
