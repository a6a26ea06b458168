//! Prints how far the replicas of a topic are compacted.

use cli_records::failure::CliError;
use cli_records::output::{notice, write_line, write_table};
use cli_records::session::CliSession;
use model::BrokerId;
use serde_json::{Value, json};
use strandline_client::CompactedReplica;

use crate::stats::known_number;
use crate::waiting::answered;

/// Only warns of a failure: the rest of the description is worth showing.
pub(super) async fn read(topic: &str, session: &CliSession) -> Option<Vec<CompactedReplica>> {
    let replicas = answered(session.admin().describe_compaction(topic)).await;
    replicas
        .inspect_err(|error| {
            notice(&format!(
                "warning: the state of compaction is unknown: {error}"
            ))
        })
        .ok()
}

pub(super) fn write(replicas: &[CompactedReplica]) -> Result<(), CliError> {
    let rows = replicas.iter().map(|it| {
        [
            it.partition.to_string(),
            known_number(it.broker.map(|it| it.get().into())),
            known_number(it.statistics.map(|it| it.bytes)),
            known_number(it.statistics.map(|it| it.dirty_from.get())),
            known_number(it.statistics.map(|it| it.dirty_bytes)),
            it.problem.clone().unwrap_or_default(),
        ]
    });
    write_line("")?;
    write_table(
        [
            "PARTITION",
            "BROKER",
            "BYTES",
            "DIRTY FROM",
            "DIRTY BYTES",
            "",
        ],
        rows,
    )
}

/// The names are part of the command line's contract.
pub(super) fn json(replicas: &[CompactedReplica]) -> Value {
    Value::from_iter(replicas.iter().map(|it| {
        json!({
            "partition": it.partition.get(),
            "broker": it.broker.map(BrokerId::get),
            "bytes": it.statistics.map(|it| it.bytes),
            "dirty_from": it.statistics.map(|it| it.dirty_from.get()),
            "dirty_bytes": it.statistics.map(|it| it.dirty_bytes),
            "problem": it.problem,
        })
    }))
}
