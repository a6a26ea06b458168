//! Divides `offsets_memory_max` among the coordinators, and reports its use in metrics and a warning.

use std::convert::Infallible;
use std::time::Duration;

use metrics::{Counter, counter, gauge};
use replication::StateGroup;
use tokio::time::{Instant, sleep};

use crate::Broker;
use crate::coordinators::{COORDINATORS, CoordinatorMachine};

const PUBLISH_INTERVAL: Duration = Duration::from_secs(1);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// One coordinator's limit in bytes. The limit is divided because every broker holds the state of all coordinators.
pub(super) fn share(broker: &Broker) -> u64 {
    broker.settings.offsets_memory_max / COORDINATORS.len() as u64
}

/// Updates the gauges whenever `group` has changed, on followers too.
pub(super) async fn publish(broker: &Broker, group: &StateGroup<CoordinatorMachine>) -> Infallible {
    gauge!("strandline_committed_offsets_bytes_max").set(share(broker) as f64);
    let mut applied = group.applied();
    loop {
        for coordinator in broker.coordinators.iter() {
            if let Some(state) = coordinator.group() {
                let bytes = state.read(|machine| machine.groups.offset_bytes());
                gauge!("strandline_committed_offsets_bytes", "coordinator" => coordinator.name())
                    .set(bytes as f64);
            }
        }
        sleep(PUBLISH_INTERVAL).await;
        if applied.changed().await.is_err() {
            return std::future::pending().await;
        }
    }
}

/// Counts and logs refused offsets: Kafka's response has no field for the reason.
pub(super) struct OffsetRefusals {
    total: Counter,
    warned: Option<Instant>,
}

impl OffsetRefusals {
    pub(super) fn new() -> Self {
        Self {
            total: counter!("strandline_committed_offsets_refused_total"),
            warned: None,
        }
    }

    pub(super) fn record(&mut self, offsets: u64, broker: &Broker) {
        if offsets == 0 {
            return;
        }
        self.total.increment(offsets);
        if self
            .warned
            .is_none_or(|at| at.elapsed() >= WARNING_INTERVAL)
        {
            self.warned = Some(Instant::now());
            let limit = share(broker);
            tracing::warn!(
                limit,
                "commits of new offsets are refused: delete unused groups or raise offsets_memory_max"
            );
        }
    }
}
