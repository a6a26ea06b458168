//! The registry's size, and the transforms at this broker.

use ports::metric_text::{MetricWriter, label};
use transforms::TransformService;

pub(super) fn render(text: &mut String, service: &TransformService) {
    let (versions, bytes) = service.registry.catalog.state().size();
    let help = "Versions in all subjects of the registry.";
    MetricWriter::begin(text, "strandline_schema_versions", "gauge", help).add("", versions);
    let help = "Size of the registry, as its limit counts it.";
    MetricWriter::begin(text, "strandline_schema_bytes", "gauge", help).add("", bytes);
    let all: Vec<_> = service
        .stats()
        .into_iter()
        .map(|it| (label("transform", &it.name), it))
        .collect();
    let help = "Records that the lanes here have committed, by kind.";
    let mut records =
        MetricWriter::begin(text, "strandline_transform_records_total", "counter", help);
    for (name, stats) in &all {
        let it = stats.totals;
        for (kind, count) in [
            ("input", it.inputs),
            ("output", it.outputs),
            ("filtered", it.filtered),
            ("error", it.errors),
            ("retried", it.retried),
            ("skipped", it.skipped),
        ] {
            records.add(&format!("{name},{}", label("kind", kind)), count);
        }
    }
    drop(records);
    let help = "Offsets that the lanes here have not passed, while all of them run.";
    let mut lags = MetricWriter::begin(text, "strandline_transform_lag", "gauge", help);
    all.iter()
        .filter_map(|(name, it)| Some((name, it.lag?)))
        .for_each(|(name, lag)| lags.add(name, lag));
    drop(lags);
    let help = "1 if the transform has failed, or a lane here is stalled.";
    let mut stopped = MetricWriter::begin(text, "strandline_transform_stopped", "gauge", help);
    all.iter()
        .for_each(|(name, it)| stopped.add(name, u8::from(it.is_stopped)));
}
