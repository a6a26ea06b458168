//! The registry's size, and the transforms at this broker.

use transforms::TransformService;

use super::text::{MetricWriter, label};

pub(super) fn render(text: &mut String, service: &TransformService) {
    let (versions, bytes) = service.registry.catalog.state().size();
    MetricWriter::begin(
        text,
        "strandline_schema_versions",
        "gauge",
        "Versions in all subjects of the registry.",
    )
    .add("", versions);
    MetricWriter::begin(
        text,
        "strandline_schema_bytes",
        "gauge",
        "Size of the registry, as its limit counts it.",
    )
    .add("", bytes);
    let all: Vec<_> = service
        .stats()
        .into_iter()
        .map(|it| (label("transform", &it.name), it))
        .collect();
    let mut records = MetricWriter::begin(
        text,
        "strandline_transform_records_total",
        "counter",
        "Records that the lanes here have committed, by kind.",
    );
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
    let mut lags = MetricWriter::begin(
        text,
        "strandline_transform_lag",
        "gauge",
        "Offsets that the lanes here have not passed, while all of them run.",
    );
    all.iter()
        .filter_map(|(name, it)| Some((name, it.lag?)))
        .for_each(|(name, lag)| lags.add(name, lag));
    drop(lags);
    let mut stopped = MetricWriter::begin(
        text,
        "strandline_transform_stopped",
        "gauge",
        "1 if the transform has failed, or a lane here is stalled.",
    );
    all.iter()
        .for_each(|(name, it)| stopped.add(name, u8::from(it.is_stopped)));
}
