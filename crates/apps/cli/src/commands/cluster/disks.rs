//! `strand cluster disks`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{write_json, write_table};
use cli_records::session::CliSession;
use readable::moment;
use serde_json::json;
use strandline_client::Timestamp;

use crate::stats::{known_size, rates_json, traffic, warn_of_gaps};
use crate::waiting::answered;

const AFTER_HELP: &str = "\
DATA is the data directory; FREE and TOTAL are its file system. FULL AT extrapolates the last day or hour, \
and needs 30 minutes of steady growth, or an hour after a calm day. WRITTEN and READ are records and bytes per second. \
ALWAYS NEEDED counts the partitions with one or two replicas, which stop with the broker. `?` is unknown.";

/// Show each broker's disk space and traffic
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DisksArgs {}

pub(crate) async fn run(_args: DisksArgs, session: &CliSession) -> Result<(), CliError> {
    let (brokers, coverage) = answered(session.admin().broker_usage()).await?;
    warn_of_gaps(&coverage);
    if session.json() {
        return brokers.iter().try_for_each(|usage| {
            write_json(&json!({
                "id": usage.broker.id.get(),
                "state": usage.broker.state.as_str(),
                "disk_bytes": usage.broker.disk_bytes,
                "free_bytes": usage.free_bytes,
                "total_bytes": usage.total_bytes,
                "full_at_ms": usage.full_at.map(Timestamp::as_millis),
                "always_needed_by": usage.always_needed_by,
                "rates": usage.rates.map(rates_json),
            }))
        });
    }
    let headings = [
        "BROKER",
        "STATE",
        "DATA",
        "FREE",
        "TOTAL",
        "FULL AT",
        "WRITTEN",
        "READ",
        "ALWAYS NEEDED",
    ];
    let rows = brokers.iter().map(|usage| {
        let [written, read] = traffic(usage.rates);
        let full_at = match (usage.full_at, usage.total_bytes) {
            (Some(time), _) => moment(time.as_millis(), coverage.as_of.as_millis()),
            (None, Some(_)) => "-".to_owned(),
            (None, None) => "?".to_owned(),
        };
        [
            usage.broker.id.to_string(),
            usage.broker.state.as_str().to_owned(),
            known_size(usage.broker.disk_bytes),
            known_size(usage.free_bytes),
            known_size(usage.total_bytes),
            full_at,
            written,
            read,
            usage.always_needed_by.to_string(),
        ]
    });
    write_table(headings, rows)
}
