//! Formats the brokers' samples. An unknown value is `?` in a table and `null` in JSON.

use cli_records::output::notice;
use readable::{byte_rate, count, missing_by_cause, moment, rate, size};
use serde_json::{Value, json};
use strandline_client::{SummaryCoverage, SummaryList, SummaryRates, Timestamp};

pub(crate) fn known<T>(value: Option<T>, format: impl FnOnce(T) -> String) -> String {
    value.map_or_else(|| "?".to_owned(), format)
}

/// Every digit, without separators.
pub(crate) fn known_number(number: Option<u64>) -> String {
    known(number, |number| number.to_string())
}

pub(crate) fn known_count(number: Option<u64>) -> String {
    known(number.map(u64::cast_signed), count)
}

pub(crate) fn known_size(bytes: Option<u64>) -> String {
    known(bytes.map(u64::cast_signed), size)
}

/// What is written and what is read, each as `1,204/s (1.2 MiB/s)`.
pub(crate) fn traffic(rates: Option<SummaryRates>) -> [String; 2] {
    let text = |records: f64, bytes: f64| format!("{}/s ({})", rate(records), byte_rate(bytes));
    [
        known(rates, |of| text(of.written_records, of.written_bytes)),
        known(rates, |of| text(of.read_records, of.read_bytes)),
    ]
}

pub(crate) fn rates_json(rates: SummaryRates) -> Value {
    json!({
        "written_records": rates.written_records,
        "written_bytes": rates.written_bytes,
        "read_records": rates.read_records,
        "read_bytes": rates.read_bytes,
    })
}

/// When something began. A bound is only the time at which the broker first saw it.
pub(crate) fn beginning(since: Timestamp, is_bound: bool, now: Timestamp) -> String {
    let bound = if is_bound { " or earlier" } else { "" };
    format!("{}{bound}", moment(since.as_millis(), now.as_millis()))
}

/// Warns on stderr of missing brokers and groups.
pub(crate) fn warn_of_gaps(coverage: &SummaryCoverage) {
    for (brokers, cause) in missing_by_cause(&coverage.missing_brokers, &coverage.slow_brokers) {
        notice(&format!("warning: no figures from {brokers}: {cause}"));
    }
    if coverage.lacks_coordinator {
        notice("warning: some groups are missing: they have no coordinator");
    }
}

/// Says on stderr what a list leaves out.
pub(crate) fn note_omissions<T>(list: &SummaryList<T>) {
    warn_of_gaps(&list.coverage);
    let shown = list.entries.len() as u64;
    if shown < list.total {
        let [shown, total] = [shown, list.total].map(|number| count(number.cast_signed()));
        notice(&format!("showing {shown} of {total}"));
    }
}
