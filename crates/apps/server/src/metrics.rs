//! Renders `/metrics` in Prometheus text format: the counters of all crates, and broker, disk and process gauges. The
//! number of series grows with topics only; per-partition and per-queue series are at `/metrics/partitions`.

mod broker;
mod disk;
mod groups;
mod help;
mod partitions_page;
mod peers;
mod process;
mod queues;
mod transactions;
mod transforms;

use std::path::Path;
use std::sync::{Arc, OnceLock};

use ::peers::PeerStats;
use grpc_admin::GroupLag;
use ports::MetricRecorder;
use ports::metric_text::MetricWriter;
use queue_service::QueueService;
use readable::visible_metrics;

pub(crate) use partitions_page::PartitionsPage;

/// The metrics of this process. Clones share them.
#[derive(Clone)]
pub(crate) struct Metrics {
    recorder: Arc<MetricRecorder>,
}

/// The state that is rendered along with the counters.
pub(crate) struct MetricsSources<'a> {
    /// With the broker, once that has started.
    pub(crate) services: Option<&'a ::transforms::TransformService>,
    pub(crate) peers: Vec<PeerStats>,
    pub(crate) lags: Vec<GroupLag>,
    pub(crate) is_ready: bool,
    /// The data directory.
    pub(crate) data: &'a Path,
}

impl Metrics {
    /// Installs the global recorder. Call it before any counter is created. A second call (a test) returns the same
    /// metrics.
    pub(crate) fn start() -> Result<Self, String> {
        static STARTED: OnceLock<Result<Metrics, String>> = OnceLock::new();
        STARTED.get_or_init(install).clone()
    }

    /// Renders all but the per-partition series. Blocks briefly on the file system.
    pub(crate) fn render(&self, shown: &MetricsSources<'_>) -> String {
        let mut text = String::new();
        if let Some(services) = shown.services {
            let service = &services.queues;
            let broker = service.broker();
            // First, because it updates counters that are rendered below.
            broker::render(&mut text, &broker.stats());
            queues::render(
                &mut text,
                service.queue_stats(),
                service.dropped_with_queues(),
            );
            transactions::render(&mut text, broker);
            transforms::render(&mut text, services);
            let help = "1 while the cluster refuses what no rule allows.";
            let closed = u64::from(broker.is_closed());
            MetricWriter::begin(&mut text, "strandline_cluster_closed", "gauge", help)
                .add("", closed);
        }
        let help = "1 once everything is served and all replicas have caught up.";
        let ready = u64::from(shown.is_ready);
        MetricWriter::begin(&mut text, "strandline_ready", "gauge", help).add("", ready);
        groups::render(&mut text, &shown.lags);
        peers::render(&mut text, &shown.peers);
        self.recorder.render(&mut text);
        disk::render(&mut text, shown.data);
        process::render(&mut text);
        visible_metrics(&text).into_owned()
    }
}

/// Renders the per-partition and per-queue series.
pub(crate) fn render_partitions(service: &Arc<QueueService>, lags: &[GroupLag]) -> PartitionsPage {
    let mut text = String::new();
    broker::render_partitions(&mut text, &service.broker().stats());
    groups::render_partitions(&mut text, lags);
    let queues = queues::QueueSeries::new(service.queue_stats());
    PartitionsPage::new(visible_metrics(&text).into_owned(), queues)
}

fn install() -> Result<Metrics, String> {
    let recorder = MetricRecorder::install().map_err(|error| error.to_string())?;
    help::describe_all();
    // Export rarely incremented counters as 0 from the start.
    metrics::counter!("strandline_connections_refused_total").increment(0);
    metrics::counter!("strandline_connections_evicted_total").increment(0);
    metrics::counter!("strandline_calls_refused_total").increment(0);
    for outcome in ["ok", "failed"] {
        metrics::counter!("strandline_tls_handshakes_total", "outcome" => outcome).increment(0);
    }
    for cause in ["time", "memory", "crash", "other"] {
        metrics::counter!("strandline_worker_deaths_total", "cause" => cause).increment(0);
    }
    metrics::counter!("strandline_registry_requests_total", "status" => "200").increment(0);
    metrics::counter!("strandline_schema_refused_batches_total").increment(0);
    metrics::gauge!("strandline_workers").set(0.0);
    metrics::gauge!("strandline_transactions_hanging").set(0.0);
    metrics::gauge!("strandline_jwt_keys_invalid").set(0.0);
    metrics::gauge!("strandline_jwt_keys_stale").set(0.0);
    Ok(Metrics { recorder })
}
