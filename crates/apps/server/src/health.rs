//! Broker readiness, for `/readyz` and the gRPC health service.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use broker::Broker;
use grpc_admin::{GroupLag, GrpcMonitor};
use parking_lot::Mutex;
use peers::PeerNetwork;
use queue_service::QueueService;
use serde::Serialize;
use tonic_health::server::HealthReporter;
use transforms::TransformService;

/// Poll intervals while the broker is unready and ready.
const POLL_UNREADY: Duration = Duration::from_millis(50);
const POLL_READY: Duration = Duration::from_secs(1);

/// Poll interval during startup.
const POLL_STARTING: Duration = Duration::from_millis(2);

/// How long a metrics scrape waits for other brokers.
const LAGS_WAIT_MAX: Duration = Duration::from_secs(2);

/// A readiness check visits every partition. The pause after it is at least this multiple of its duration, which bounds
/// its CPU share with thousands of partitions.
const PAUSE_FACTOR: u32 = 50;

/// How long the broker is unready before it logs that. Every new partition and every election makes it so for a moment.
const UNREADY_LOGGED_AFTER: Duration = Duration::from_secs(5);

/// Default not-ready reason during startup.
pub(crate) const RECOVERING: &str = "the broker is starting: recovering its data";

/// Shared readiness state of the process.
#[derive(Default)]
pub(crate) struct Health {
    /// With the broker, once that has started.
    services: OnceLock<Arc<TransformService>>,
    network: OnceLock<Arc<PeerNetwork>>,
    lags: OnceLock<GrpcMonitor>,
    /// Not-ready reason until the broker has started.
    stage: Mutex<Option<String>>,
    stopping: AtomicBool,
}

/// The body of `/readyz`.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct ReadinessReport {
    pub(crate) ready: bool,
    /// Number of partitions on this broker.
    pub(crate) partitions: usize,
    pub(crate) not_ready: Vec<NotReadyItem>,
}

/// An unavailable partition or component, with the reason.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct NotReadyItem {
    /// `None` unless a partition is affected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) topic: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) partition: Option<u32>,
    pub(crate) reason: String,
}

impl Health {
    /// Sets the not-ready reason shown during startup.
    pub(crate) fn set_stage(&self, stage: impl Into<String>) {
        *self.stage.lock() = Some(stage.into());
    }

    /// Delegates readiness to the started broker.
    pub(crate) fn started(&self, services: Arc<TransformService>) {
        // Only startup sets this, once.
        let _ = self.services.set(services);
    }

    /// Makes the peer network available to metrics.
    pub(crate) fn set_network(&self, network: Arc<PeerNetwork>) {
        // Only startup sets this, once.
        let _ = self.network.set(network);
    }

    /// Makes consumer group lag available to metrics.
    pub(crate) fn set_group_lags(&self, lags: GrpcMonitor) {
        // Only startup sets this, once.
        let _ = self.lags.set(lags);
    }

    /// Lag of the groups that this broker coordinates. Omits partitions whose leaders time out.
    pub(crate) async fn group_lags(&self) -> Vec<GroupLag> {
        let Some(lags) = self.lags.get() else {
            return Vec::new();
        };
        lags.group_lags(LAGS_WAIT_MAX).await
    }

    /// The peer network; `None` for a standalone broker.
    pub(crate) fn network(&self) -> Option<Arc<PeerNetwork>> {
        self.network.get().cloned()
    }

    /// The broker, once it has started.
    pub(crate) fn broker(&self) -> Option<Arc<Broker>> {
        self.queues().map(|queues| queues.broker().clone())
    }

    /// The queues, once the broker has started.
    pub(crate) fn queues(&self) -> Option<Arc<QueueService>> {
        self.services.get().map(|it| it.queues.clone())
    }

    /// The transforms, which hold the other services.
    pub(crate) fn services(&self) -> Option<Arc<TransformService>> {
        self.services.get().cloned()
    }

    /// Reports the broker as not ready from now on.
    pub(crate) fn stopping(&self) {
        self.stopping.store(true, Ordering::Relaxed);
    }

    pub(crate) fn report(&self) -> ReadinessReport {
        let Some(broker) = self.broker() else {
            let stage = self.stage.lock().clone();
            return ReadinessReport::unready(stage.as_deref().unwrap_or(RECOVERING));
        };
        if self.stopping.load(Ordering::Relaxed) {
            return ReadinessReport::unready("the broker is stopping");
        }
        let readiness = broker.readiness();
        let metadata = readiness
            .metadata
            .iter()
            .map(|reason| NotReadyItem::whole(reason));
        let partitions = readiness.not_ready.iter().map(|missing| NotReadyItem {
            topic: Some(missing.topic.to_string()),
            partition: Some(missing.partition.get()),
            reason: missing.reason.to_string(),
        });
        ReadinessReport {
            ready: readiness.is_ready(),
            partitions: readiness.partitions,
            not_ready: metadata.chain(partitions).collect(),
        }
    }

    /// Waits up to `at_most` for readiness: a damaged partition never becomes ready.
    pub(crate) async fn wait_until_ready(&self, at_most: Duration) -> ReadinessReport {
        let began = Instant::now();
        loop {
            let asked = Instant::now();
            let report = self.report();
            if report.ready || began.elapsed() >= at_most {
                return report;
            }
            tokio::time::sleep(pause_after(asked.elapsed(), POLL_STARTING)).await;
        }
    }

    /// Publishes readiness changes to the gRPC health service, and logs those that last. Never returns.
    pub(crate) async fn publish_changes(&self, reporter: &HealthReporter) {
        let (mut published, mut logged) = (None, LoggedReadiness::default());
        loop {
            let asked = Instant::now();
            let report = self.report();
            let took = asked.elapsed();
            if published != Some(report.ready) {
                grpc_admin::set_serving(reporter, report.ready).await;
                published = Some(report.ready);
            }
            if logged.changes(report.ready, asked) {
                log_change(&report);
            }
            let pause = if report.ready {
                POLL_READY
            } else {
                POLL_UNREADY
            };
            tokio::time::sleep(pause_after(took, pause)).await;
        }
    }
}

/// What the log has last said about readiness.
#[derive(Default)]
struct LoggedReadiness {
    is_ready: bool,
    unready_since: Option<Instant>,
}

impl LoggedReadiness {
    /// Whether the result of this check is to be logged.
    fn changes(&mut self, is_ready: bool, now: Instant) -> bool {
        self.unready_since = (!is_ready).then(|| self.unready_since.unwrap_or(now));
        let is_brief = |since: Instant| now - since < UNREADY_LOGGED_AFTER;
        !self.unready_since.is_some_and(is_brief)
            && std::mem::replace(&mut self.is_ready, is_ready) != is_ready
    }
}

/// The pause after a readiness check that lasted `took`.
fn pause_after(took: Duration, at_least: Duration) -> Duration {
    at_least.max(took * PAUSE_FACTOR).min(POLL_READY)
}

impl ReadinessReport {
    pub(crate) fn names_topics(&self) -> bool {
        self.not_ready.iter().any(|item| item.topic.is_some())
    }

    /// Replaces the unavailable partitions with their number.
    pub(crate) fn hide_topics(&mut self) {
        let before = self.not_ready.len();
        self.not_ready.retain(|item| item.topic.is_none());
        let hidden = before - self.not_ready.len();
        let reason = format!(
            "partitions that are not ready: {hidden}; listing them needs Describe on the cluster"
        );
        self.not_ready.push(NotReadyItem::whole(&reason));
    }

    fn unready(reason: &str) -> Self {
        Self {
            ready: false,
            partitions: 0,
            not_ready: vec![NotReadyItem::whole(reason)],
        }
    }
}

impl NotReadyItem {
    fn whole(reason: &str) -> Self {
        Self {
            topic: None,
            partition: None,
            reason: reason.to_owned(),
        }
    }
}

fn log_change(report: &ReadinessReport) {
    if report.ready {
        tracing::info!(partitions = report.partitions, "ready");
        return;
    }
    let first = report.not_ready.first();
    tracing::warn!(
        missing = report.not_ready.len(),
        topic = first.and_then(|missing| missing.topic.as_deref()),
        partition = first.and_then(|missing| missing.partition),
        reason = first.map(|missing| missing.reason.as_str()),
        "not ready"
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_that_has_not_started_is_not_ready_and_says_so() {
        let report = Health::default().report();
        assert!(!report.ready);
        let json = serde_json::to_string(&report).unwrap();
        assert_eq!(
            json,
            "{\"ready\":false,\"partitions\":0,\"not_ready\":[{\"reason\":\"the broker is starting: recovering its data\"}]}"
        );
    }

    #[test]
    fn a_report_without_topics_keeps_the_other_reasons_and_counts_the_partitions() {
        let mut report = ReadinessReport::unready("no metadata leader");
        report.not_ready.push(NotReadyItem {
            topic: Some("orders".to_owned()),
            partition: Some(0),
            reason: "orders has no leader".to_owned(),
        });
        assert!(report.names_topics());
        report.hide_topics();
        let json = serde_json::to_string(&report).unwrap();
        assert!(!json.contains("orders"), "{json}");
        assert!(
            json.contains("no metadata leader") && json.contains("not ready: 1;"),
            "{json}"
        );
    }

    #[test]
    fn only_unreadiness_that_lasts_is_logged() {
        let (mut logged, began) = (LoggedReadiness::default(), Instant::now());
        let is_ready = |second: u64| !matches!(second, 2..4 | 6..20);
        let at = |second| began + Duration::from_secs(second);
        let lines = (0..30).filter(|second| logged.changes(is_ready(*second), at(*second)));
        assert_eq!(lines.collect::<Vec<_>>(), [0, 11, 20]);
    }

    #[test]
    fn a_slower_check_runs_less_often() {
        let of = |took| pause_after(Duration::from_millis(took), POLL_UNREADY);
        assert_eq!(of(0), POLL_UNREADY);
        assert_eq!(of(4), Duration::from_millis(200));
        assert_eq!(of(1_000), POLL_READY);
    }
}
