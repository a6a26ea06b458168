//! The recorder behind the macros of `metrics`. A handle points directly at its series' atomics, so recording takes no
//! lock. A series is never removed, so label values must come from a small fixed set.

mod histograms;

use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use metrics::atomics::AtomicU64;
use metrics::{
    Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SetRecorderError, SharedString,
    Unit,
};
use parking_lot::{Mutex, RwLock};

use self::histograms::Buckets;
use crate::metric_text::{label, write_series};

/// Every series that a crate has registered, and the help texts.
#[derive(Default)]
pub struct MetricRecorder {
    counters: SeriesMap<AtomicU64>,
    /// A gauge's atomic holds the bits of an `f64`.
    gauges: SeriesMap<AtomicU64>,
    histograms: SeriesMap<Buckets>,
    /// The texts are kept by name, whatever the metric's kind. They are not escaped, so none may contain a backslash or
    /// a line break.
    help: Mutex<HashMap<KeyName, SharedString>>,
}

impl MetricRecorder {
    /// Creates a recorder and makes it the global one. Fails if the process already has one.
    pub fn install() -> Result<Arc<Self>, SetRecorderError<Arc<Self>>> {
        let recorder = Arc::new(Self::default());
        metrics::set_global_recorder(recorder.clone())?;
        Ok(recorder)
    }

    /// Renders all series in Prometheus text format.
    pub fn render(&self, text: &mut String) {
        self.render_kind(text, "counter", &self.counters, render_counter);
        self.render_kind(text, "gauge", &self.gauges, render_gauge);
        self.render_kind(text, "histogram", &self.histograms, Buckets::render);
    }

    fn render_kind<T>(
        &self,
        text: &mut String,
        kind: &str,
        series: &SeriesMap<T>,
        render_series: fn(&T, &mut String, &str, &str),
    ) {
        for (name, by_labels) in series.by_name_and_labels() {
            // Writing to a string does not fail.
            if let Some(help) = self.help.lock().get(name.as_str()) {
                let _ = writeln!(text, "# HELP {name} {help}");
            }
            let _ = writeln!(text, "# TYPE {name} {kind}");
            for (labels, value) in by_labels {
                render_series(&value, text, &name, &labels);
            }
            text.push('\n');
        }
    }
}

impl Recorder for MetricRecorder {
    fn describe_counter(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.help.lock().insert(name, help);
    }

    fn describe_gauge(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.help.lock().insert(name, help);
    }

    fn describe_histogram(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.help.lock().insert(name, help);
    }

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        Counter::from_arc(self.counters.get_or_create(key))
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::from_arc(self.gauges.get_or_create(key))
    }

    fn register_histogram(&self, key: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::from_arc(self.histograms.get_or_create(key))
    }
}

/// The series of all metrics of one kind.
#[derive(Default)]
struct SeriesMap<T>(RwLock<HashMap<Key, Arc<T>>>);

impl<T> SeriesMap<T> {
    /// Some callers register on every request, so a known series costs only a read lock and no allocation.
    fn get_or_create(&self, key: &Key) -> Arc<T>
    where
        T: Default,
    {
        let known = self.0.read().get(key).cloned();
        known.unwrap_or_else(|| self.0.write().entry(key.clone()).or_default().clone())
    }

    /// Returns the series sorted by their metric's name, and then by their rendered labels.
    fn by_name_and_labels(&self) -> BTreeMap<String, BTreeMap<String, Arc<T>>> {
        let mut sorted = BTreeMap::<String, BTreeMap<_, _>>::new();
        for (key, value) in self.0.read().iter() {
            let labels = key.labels().map(|pair| label(pair.key(), pair.value()));
            let by_labels = sorted.entry(key.name().to_owned()).or_default();
            by_labels.insert(labels.collect::<Vec<_>>().join(","), value.clone());
        }
        sorted
    }
}

fn render_counter(count: &AtomicU64, text: &mut String, name: &str, labels: &str) {
    write_series(text, name, labels, count.load(Ordering::Acquire));
}

fn render_gauge(bits: &AtomicU64, text: &mut String, name: &str, labels: &str) {
    let value = f64::from_bits(bits.load(Ordering::Acquire));
    write_series(text, name, labels, value);
}

#[cfg(test)]
mod tests {
    use metrics::{
        counter, describe_counter, describe_gauge, describe_histogram, gauge, histogram,
        with_local_recorder,
    };

    use super::*;

    fn page_of(recorder: &MetricRecorder) -> String {
        let mut text = String::new();
        recorder.render(&mut text);
        text
    }

    fn page_after(record: impl FnOnce()) -> String {
        let recorder = MetricRecorder::default();
        with_local_recorder(&recorder, record);
        page_of(&recorder)
    }

    #[test]
    fn a_registered_metric_has_one_heading_above_its_sorted_series() {
        let page = page_after(|| {
            describe_counter!("calls_total", "Calls.");
            describe_counter!("unused_total", "Never registered.");
            counter!("calls_total", "rpc" => "Produce").increment(u64::MAX);
            counter!("undescribed_total").increment(0);
            counter!("calls_total", "rpc" => "Fetch", "topic" => "a\"b\\c\nd").increment(2);
        });
        let expected = r#"# HELP calls_total Calls.
# TYPE calls_total counter
calls_total{rpc="Fetch",topic="a\"b\\c\nd"} 2
calls_total{rpc="Produce"} 18446744073709551615

# TYPE undescribed_total counter
undescribed_total 0

"#;
        assert_eq!(page, expected);
    }

    #[test]
    fn gauges_are_written_without_an_exponent_or_trailing_zeros() {
        let page = page_after(|| {
            gauge!("level", "case" => "large").set(1e18);
            gauge!("level", "case" => "moved").increment(1.0);
            gauge!("level", "case" => "moved").decrement(2.5);
            let _unset = gauge!("level", "case" => "unset");
            describe_gauge!("level", "A level.");
        });
        let expected = r#"# HELP level A level.
# TYPE level gauge
level{case="large"} 1000000000000000000
level{case="moved"} -1.5
level{case="unset"} 0

"#;
        assert_eq!(page, expected);
    }

    #[test]
    fn registering_a_histogram_again_finds_the_same_series() {
        let page = page_after(|| {
            describe_histogram!("took_seconds", "Time.");
            histogram!("took_seconds").record(0.5);
            histogram!("took_seconds").record(1.0);
        });
        let heading = "# HELP took_seconds Time.\n# TYPE took_seconds histogram\n";
        let totals = "took_seconds_sum 1.5\ntook_seconds_count 2\n\n";
        assert!(page.starts_with(heading), "{page}");
        assert!(page.ends_with(totals), "{page}");
    }

    #[test]
    fn threads_that_register_on_every_call_share_one_series() {
        let recorder = MetricRecorder::default();
        let count = || {
            for _ in 0..1000 {
                counter!("calls_total", "status" => 200.to_string()).increment(1);
            }
        };
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| with_local_recorder(&recorder, count));
            }
        });
        assert_eq!(
            page_of(&recorder),
            "# TYPE calls_total counter\ncalls_total{status=\"200\"} 4000\n\n"
        );
    }
}
