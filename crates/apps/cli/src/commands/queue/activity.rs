//! `strand queue history` and `consumers`. The names in JSON are part of the command line's contract.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{notice, or_dash, write_json, write_json_lines, write_line, write_table};
use cli_records::session::CliSession;
use readable::{count, moment, rate};
use serde_json::{Value, json};
use strandline_client::{
    Admin, ConsumerDescription, GroupLagSpan, MessageRates, QueueHistoryPoint,
};

use crate::stats::{known, known_number, warn_of_gaps};
use crate::waiting::answered;

const HISTORY_HELP: &str = "\
Examples:
  strand queue history mail
  strand queue history mail --day --json       every point

A row has the means of 5 minutes, or of an hour with --day. The history is in the leaders' memory. Each broker keeps that \
of the 1,000 queues that had traffic last.";

const CONSUMERS_HELP: &str = "\
Examples:
  strand queue consumers mail
  strand queue peek mail --state held          the messages that they hold

Clients that poll are not listed. `strand group describe` lists the members of a share group.";

pub(super) const RATE_HEADINGS: [&str; 3] = ["SENT/S", "DELIVERED/S", "ACKED/S"];

/// Show a queue's length and rates over the last hour or day
#[derive(Debug, Args)]
#[command(after_help = HISTORY_HELP)]
pub(super) struct QueueHistoryArgs {
    /// The queue
    name: String,
    /// Show the last day
    #[arg(long)]
    day: bool,
}

/// List a queue's consumers at all brokers, with their prefetch and what they hold
#[derive(Debug, Args)]
#[command(after_help = CONSUMERS_HELP)]
pub(super) struct QueueConsumersArgs {
    /// The queue
    name: String,
}

pub(super) async fn history(
    args: QueueHistoryArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let (span, step_ms) = match args.day {
        true => (GroupLagSpan::Day, 3_600_000),
        false => (GroupLagSpan::Hour, 300_000),
    };
    let found = answered(admin.queue_activity(&args.name, span)).await?;
    warn_of_gaps(&found.coverage);
    let now_ms = found.coverage.as_of.as_millis();
    if session.json() {
        let point = |it: &QueueHistoryPoint| json!({"time_ms": it.time.as_millis(), "ready": it.ready, "held": it.held, "rates": rates_json(it.rates)});
        let points: Value = found.points.iter().map(point).collect();
        return write_json(
            &json!({"queue": args.name, "as_of_ms": now_ms, "rates": found.rates.map(rates_json), "points": points}),
        );
    }
    if found.points.is_empty() {
        return write_line("no history yet");
    }
    let step = |point: &QueueHistoryPoint| (point.time.as_millis() - 1).div_euclid(step_ms);
    let rows = found
        .points
        .chunk_by(|one, next| step(one) == step(next))
        .map(|points| {
            let mean = |value: fn(&QueueHistoryPoint) -> Option<f64>| {
                Some(points.iter().map(value).sum::<Option<f64>>()? / points.len() as f64)
            };
            let whole = |mean: f64| count(mean.round() as i64);
            [
                moment(step(&points[0]) * step_ms, now_ms),
                known(mean(|it| Some(it.ready)), whole),
                // A stream has neither.
                known(mean(|it| it.rates.delivered.and(Some(it.held))), whole),
                known(mean(|it| Some(it.rates.sent)), rate),
                known(mean(|it| it.rates.delivered), rate),
                known(mean(|it| it.rates.acknowledged), rate),
            ]
        });
    let [sent, delivered, acknowledged] = RATE_HEADINGS;
    write_table(
        ["FROM", "READY", "HELD", sent, delivered, acknowledged],
        rows,
    )
}

pub(super) async fn consumers(
    args: QueueConsumersArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let found = answered(admin.queue_activity(&args.name, GroupLagSpan::Hour)).await?;
    warn_of_gaps(&found.coverage);
    if found.omitted_consumers > 0 {
        notice(&format!(
            "{} more consumers are not listed",
            found.omitted_consumers
        ));
    }
    if session.json() {
        return write_json_lines(found.consumers.iter().map(consumer_json));
    }
    if found.consumers.is_empty() {
        return write_line(if found.coverage.is_complete() {
            "no consumers"
        } else {
            "no consumers at the brokers that answered"
        });
    }
    let rows = found.consumers.iter().map(|one| {
        [
            or_dash(Some(&one.name).filter(|name| !name.is_empty())),
            known(one.is_active, |it| {
                if it { "active" } else { "waiting" }.to_owned()
            }),
            known_number(one.held),
            match one.acknowledges {
                true => or_dash(one.prefetch),
                false => "auto-ack".to_owned(),
            },
            one.user.clone(),
            one.host.clone(),
            one.broker.to_string(),
            one.connection
                .map_or("gRPC".to_owned(), |id| id.to_string()),
            moment(one.since.as_millis(), found.coverage.as_of.as_millis()),
        ]
    });
    write_table(
        [
            "CONSUMER",
            "STATE",
            "HELD",
            "PREFETCH",
            "USER",
            "FROM",
            "BROKER",
            "CONNECTION",
            "SINCE",
        ],
        rows,
    )
}

fn consumer_json(one: &ConsumerDescription) -> Value {
    json!({
        "name": one.name,
        "active": one.is_active,
        "held": one.held,
        "prefetch": one.prefetch,
        "acknowledges": one.acknowledges,
        "user": one.user,
        "host": one.host,
        "broker": one.broker.get(),
        "connection": one.connection,
        "channel": one.channel,
        "since_ms": one.since.as_millis(),
    })
}

pub(super) fn rate_cells(rates: Option<MessageRates>) -> [String; 3] {
    let rates = rates.map(|it| [Some(it.sent), it.delivered, it.acknowledged]);
    rates.unwrap_or_default().map(|it| known(it, rate))
}

pub(super) fn rates_json(rates: MessageRates) -> Value {
    json!({"sent": rates.sent, "delivered": rates.delivered, "acknowledged": rates.acknowledged})
}
