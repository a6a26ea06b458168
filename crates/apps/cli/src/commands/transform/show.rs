//! `strand transform list` and `describe`.

use cli_records::failure::CliError;
use cli_records::output::{escaped, table_text, write_json, write_line, write_table};
use cli_records::session::CliSession;
use rpc::v1;
use serde_json::{Value, json};

pub(super) async fn find(name: &str, session: &CliSession) -> Result<v1::TransformInfo, CliError> {
    let found = session
        .admin()
        .list_transforms(v1::ListTransformsRequest {
            name: name.to_owned(),
        })
        .await?
        .transforms
        .pop();
    found
        .filter(|_| !name.is_empty())
        .ok_or_else(|| CliError::usage("a transform's name is not empty"))
}

pub(super) async fn list(session: &CliSession) -> Result<(), CliError> {
    let all = session
        .admin()
        .list_transforms(v1::ListTransformsRequest::default())
        .await?
        .transforms;
    if session.json() {
        return write_json(&Value::from_iter(all.iter().map(summary_json)));
    }
    let rows = all.into_iter().map(|it| {
        let spec = it.spec.unwrap_or_default();
        let [lag, inputs, outputs, errors] = [
            it.lag,
            it.totals.map(|it| it.inputs),
            it.totals.map(|it| it.outputs),
            it.open_errors,
        ]
        .map(known);
        [
            spec.name.clone(),
            it.state,
            it.source_topic,
            destinations(&spec),
            lag,
            inputs,
            outputs,
            errors,
        ]
    });
    write_table(
        [
            "TRANSFORM",
            "STATE",
            "FROM",
            "TO",
            "LAG",
            "INPUTS",
            "OUTPUTS",
            "OPEN ERRORS",
        ],
        rows,
    )
}

pub(super) async fn describe(name: &str, session: &CliSession) -> Result<(), CliError> {
    let found = find(name, session).await?;
    let (mut json, spec) = (summary_json(&found), found.spec.unwrap_or_default());
    if session.json() {
        json["program"] = spec.program.into();
        json["partitions"] = found.partitions.iter().map(|it| json!({"partition": it.partition, "broker": it.broker, "offset": it.offset, "end": it.end})).collect();
        return write_json(&json);
    }
    let choice = |name: &str| json[name].as_str().unwrap_or_default().to_owned();
    let records = found.totals.map(|it| {
        format!(
            "{} inputs, {} outputs, {} filtered, {} errors, {} retried, {} skipped by retention",
            it.inputs, it.outputs, it.filtered, it.errors, it.retried, it.skipped
        )
    });
    let open = format!("{} open", known(found.open_errors));
    let errors = match found.has_errors {
        _ if found.is_retry_waiting => format!("{open}; their retry waits until it is resumed"),
        _ if found.is_retrying => format!("{open}; a retry is under way"),
        Some(true) => format!(
            "{open}; see `strand transform errors {name}`, then `strand transform retry {name}`"
        ),
        none => known(none.map(|_| "none to retry")),
    };
    let facts = [
        (
            "transform",
            format!(
                "{name}, version {}, with the rights of {}",
                found.version, found.owner
            ),
        ),
        (
            "state",
            if found.problem.is_empty() {
                found.state
            } else {
                format!("{}: {}", found.state, found.problem)
            },
        ),
        ("from", found.source_topic),
        ("to", destinations(&spec)),
        ("input", choice("input")),
        (
            "output",
            choice("output")
                + &json["output_schema_id"]
                    .as_u64()
                    .map(|id| format!(", schema {id}"))
                    .unwrap_or_default(),
        ),
        ("tombstones", choice("tombstones")),
        ("on error", choice("on_error")),
        ("records", known(records)),
        ("errors", errors),
    ];
    let facts = facts
        .map(|(name, value)| format!("{name:<12}{}\n", escaped(&value)))
        .concat();
    let rows = found.partitions.iter().map(|it| {
        let lane = it.partition.unsigned_abs().checked_rem(found.lanes);
        [
            it.partition.to_string(),
            known(lane),
            known(it.broker),
            known(it.offset),
            known(it.end),
            known(
                it.end
                    .zip(it.offset)
                    .map(|(end, offset)| (end - offset).max(0)),
            ),
        ]
    });
    write_line(&format!(
        "{facts}\n{}\n\n{}",
        spec.program.trim_end(),
        table_text(
            ["PARTITION", "LANE", "BROKER", "OFFSET", "END", "LAG"],
            rows
        )
    ))
}

fn known(value: Option<impl ToString>) -> String {
    value.map_or("unknown".to_owned(), |it| it.to_string())
}

fn destinations(spec: &v1::TransformSpec) -> String {
    Vec::from_iter(
        spec.topics
            .iter()
            .cloned()
            .chain(spec.queues.iter().map(|name| format!("queue {name}"))),
    )
    .join(", ")
}

fn summary_json(info: &v1::TransformInfo) -> Value {
    let spec = info.spec.clone().unwrap_or_default();
    let or = |given: &str, default: &str| if given.is_empty() { default } else { given }.to_owned();
    let totals = info.totals.map(|it| json!({"inputs": it.inputs, "outputs": it.outputs, "filtered": it.filtered, "errors": it.errors, "retried": it.retried, "skipped": it.skipped}));
    json!({
        "name": spec.name, "version": info.version, "owner": info.owner, "lanes": info.lanes,
        "state": info.state, "problem": Some(&info.problem).filter(|it| !it.is_empty()),
        "from": info.source_topic, "to": spec.topics, "to_queues": spec.queues, "vhost": or(&spec.vhost, "/"),
        "input": or(&spec.input, "auto"), "output": or(&spec.output, "same"),
        "output_schema_id": Some(info.output_schema_id).filter(|it| *it > 0),
        "message": Some(&spec.output_message).filter(|it| !it.is_empty()),
        "tombstones": or(&spec.tombstones, "pass"), "on_error": or(&spec.on_error, "topic"),
        "error_topic": info.error_topic, "has_errors": info.has_errors, "retrying": info.is_retrying,
        "open_errors": info.open_errors, "retry_waiting": info.is_retry_waiting,
        "totals": totals, "lag": info.lag,
    })
}
