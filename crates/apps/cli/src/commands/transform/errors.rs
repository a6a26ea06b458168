//! `strand transform errors`.

use std::time::Duration;

use clap::{Args, value_parser};
use cli_records::failure::CliError;
use cli_records::output::{escaped, notice, quantity, write_json, write_table};
use cli_records::session::CliSession;
use model::{Offset, PartitionIndex, TopicName};
use serde_json::{Value, json};
use strandline_client::{ConsumedRecord, Consumer, ConsumerSettings, TopicPartition};
use tokio::time::timeout;

use super::show;

/// The count may include records that are deleted by now, which never arrive.
const SILENCE_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Args)]
pub(super) struct OpenErrorsArgs {
    /// The transform
    name: String,

    /// List this many at most
    #[arg(long, short = 'n', value_name = "N", default_value_t = 100, value_parser = value_parser!(u64).range(1..=10_000))]
    max: u64,
}

pub(super) async fn list(args: OpenErrorsArgs, session: &CliSession) -> Result<(), CliError> {
    let found = show::find(&args.name, session).await?;
    let unknown = || {
        let message = format!("`{}` does not answer; try again", found.error_topic);
        CliError::failed("NOT_READY", message)
    };
    let (count, mut errors) = (found.open_errors.ok_or_else(unknown)?, Vec::new());
    if let Some(first) = found.open_errors_offset {
        let partition = TopicPartition {
            topic: TopicName::new(&found.error_topic).map_err(|_| unknown())?,
            partition: PartitionIndex::new(0),
        };
        let start = [(partition, Offset::new(first.unsigned_abs()))];
        let client = session.client.read_committed();
        let mut consumer = Consumer::assign(&client, start, ConsumerSettings::default());
        while (errors.len() as u64) < count.min(args.max)
            && let Ok(next) = timeout(SILENCE_MAX, consumer.next()).await
            && let Some(record) = next?
        {
            errors.push(described(&record));
        }
        notice(&escaped(&format!(
            "{} of {}; `strand consume {} --offset {first} --until-end` prints their values",
            errors.len(),
            quantity(count, "open error"),
            found.error_topic
        )));
    }
    if session.json() {
        return write_json(&errors);
    }
    let text = |value: &Value| match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        number => number.to_string(),
    };
    let fields = ["partition", "offset", "version", "stage", "path", "reason"];
    write_table(
        ["PARTITION", "OFFSET", "VERSION", "STAGE", "PATH", "REASON"],
        errors.iter().map(|it| fields.map(|field| text(&it[field]))),
    )
}

/// A record that another producer has written lacks the headers.
fn described(record: &ConsumedRecord) -> Value {
    let text = |name: &str| {
        let name = format!("transform.{name}");
        let header = record
            .headers
            .iter()
            .rfind(|it| it.key == name.as_bytes())?;
        let value = header.value.as_deref().filter(|it| !it.is_empty())?;
        Some(String::from_utf8_lossy(value).into_owned())
    };
    let number = |name: &str| text(name)?.parse::<u64>().ok();
    json!({
        "error_offset": record.offset.get(), "partition": number("partition"), "offset": number("offset"),
        "version": number("version"), "stage": text("stage"), "path": text("path"), "reason": text("reason"),
    })
}
