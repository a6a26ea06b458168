//! The format of RabbitMQ's definitions. Unknown fields are ignored, and optional ones may be null.

use std::path::Path;

use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use strandline_client::AmqpTable;

use crate::amqp_table;
use crate::commands::produce::input::InputReader;
use crate::commands::produce::text::{Recoder, TextArgs};
use crate::failure::{CliError, ExitKind};

const FILE_BYTES_MAX: usize = 256 << 20;

/// The export of one vhost has no `vhosts`, and its entries name no vhost.
#[derive(Debug, Deserialize)]
#[serde(expecting = "an object with queues, exchanges and bindings")]
pub(super) struct DefinitionsFile {
    pub(super) vhosts: Option<Vec<ExportedVhost>>,
    pub(super) policies: Option<Vec<ExportedPolicy>>,
    pub(super) exchanges: Option<Vec<ExportedExchange>>,
    pub(super) queues: Option<Vec<ExportedQueue>>,
    pub(super) bindings: Option<Vec<ExportedBinding>>,
    pub(super) users: Option<Vec<ExportedOther>>,
    pub(super) permissions: Option<Vec<ExportedOther>>,
    pub(super) topic_permissions: Option<Vec<ExportedOther>>,
    pub(super) parameters: Option<Vec<ExportedOther>>,
    pub(super) global_parameters: Option<Vec<ExportedOther>>,
    /// In the export of one vhost, that vhost's.
    #[serde(default)]
    pub(super) metadata: Value,
}

#[derive(Debug, Deserialize)]
pub(super) struct ExportedVhost {
    pub(super) name: String,
    pub(super) default_queue_type: Option<String>,
    #[serde(default)]
    pub(super) metadata: Value,
}

#[derive(Debug, Deserialize)]
pub(super) struct ExportedPolicy {
    pub(super) vhost: Option<String>,
    pub(super) name: String,
    pub(super) pattern: String,
    #[serde(rename = "apply-to", alias = "apply_to")]
    pub(super) apply_to: Option<String>,
    pub(super) priority: Option<i32>,
    #[serde(deserialize_with = "table")]
    pub(super) definition: AmqpTable,
}

#[derive(Debug, Deserialize)]
pub(super) struct ExportedExchange {
    pub(super) vhost: Option<String>,
    pub(super) name: String,
    #[serde(rename = "type")]
    pub(super) kind: String,
    pub(super) durable: Option<bool>,
    pub(super) auto_delete: Option<bool>,
    pub(super) internal: Option<bool>,
    #[serde(default, deserialize_with = "table")]
    pub(super) arguments: AmqpTable,
}

#[derive(Debug, Deserialize)]
pub(super) struct ExportedQueue {
    pub(super) vhost: Option<String>,
    pub(super) name: String,
    #[serde(rename = "type")]
    pub(super) kind: Option<String>,
    pub(super) durable: Option<bool>,
    pub(super) auto_delete: Option<bool>,
    #[serde(default, deserialize_with = "table")]
    pub(super) arguments: AmqpTable,
}

impl ExportedQueue {
    pub(super) fn is_stream(&self) -> bool {
        matches!(self.kind.as_deref(), Some("stream" | "rabbit_stream_queue"))
            || self.arguments.get("x-queue-type") == Some(&"stream".into())
    }
}

#[derive(Debug, Deserialize)]
pub(super) struct ExportedBinding {
    pub(super) vhost: Option<String>,
    pub(super) source: String,
    pub(super) destination: String,
    pub(super) destination_type: ExportedDestinationType,
    pub(super) routing_key: Option<String>,
    #[serde(default, deserialize_with = "table")]
    pub(super) arguments: AmqpTable,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum ExportedDestinationType {
    Queue,
    Exchange,
}

/// What names a user, permission or parameter. Their hashes and URIs are secrets, and are not kept.
#[derive(Debug, Deserialize)]
pub(super) struct ExportedOther {
    pub(super) vhost: Option<String>,
    pub(super) name: Option<String>,
    pub(super) user: Option<String>,
    pub(super) component: Option<String>,
}

/// Some versions write an empty table as `[]`.
fn table<'de, D: Deserializer<'de>>(deserializer: D) -> Result<AmqpTable, D::Error> {
    match Value::deserialize(deserializer)? {
        Value::Object(object) => Ok(amqp_table::from_json(object)),
        Value::Null => Ok(AmqpTable::new()),
        Value::Array(values) if values.is_empty() => Ok(AmqpTable::new()),
        _ => Err(D::Error::custom("expected an object of arguments")),
    }
}

/// Reads a file, or stdin for `-`.
pub(super) async fn read(path: &Path) -> Result<DefinitionsFile, CliError> {
    let file = Some(path).filter(|path| path.as_os_str() != "-");
    let name = file.map_or_else(|| "stdin".to_owned(), |path| path.display().to_string());
    let (mut input, mut bytes) = (InputReader::open_raw(file)?, Vec::new());
    while let Some(chunk) = input.next().await {
        let unreadable = |error| {
            CliError::new(
                ExitKind::Failed,
                "INPUT",
                format!("cannot read {name}: {error}"),
            )
        };
        bytes.extend_from_slice(&chunk.map_err(unreadable)?);
        if bytes.len() > FILE_BYTES_MAX {
            let message = format!(
                "{name} has more than {} MiB; export one vhost at a time",
                FILE_BYTES_MAX >> 20
            );
            return Err(CliError::new(
                ExitKind::OverLimit,
                "FILE_TOO_LARGE",
                message,
            ));
        }
    }
    parse(&bytes).map_err(|problem| {
        let message = format!(
            "{name} is not a file of RabbitMQ's definitions: {problem}; nothing was imported"
        );
        CliError::new(ExitKind::Refused, "INVALID_DEFINITIONS", message)
    })
}

pub(super) fn parse(bytes: &[u8]) -> Result<DefinitionsFile, String> {
    let text = Recoder::new(TextArgs::for_text(bytes)).recode(bytes, true);
    let text = text.map_err(|_| "it starts as UTF-16 but is not; save it as UTF-8")?;
    let text = str::from_utf8(&text).map_err(|error| {
        let line = text
            .iter()
            .take(error.valid_up_to())
            .filter(|byte| **byte == b'\n')
            .count()
            + 1;
        format!("line {line} is not UTF-8; save it as UTF-8")
    })?;
    let file: DefinitionsFile = serde_json::from_str(text).map_err(|error| error.to_string())?;
    let sections = [
        file.vhosts.is_some(),
        file.policies.is_some(),
        file.exchanges.is_some(),
        file.queues.is_some(),
        file.bindings.is_some(),
        file.users.is_some(),
        file.parameters.is_some(),
    ];
    match sections.contains(&true) {
        true => Ok(file),
        false => Err("it has no vhosts, policies, exchanges, queues or bindings".to_owned()),
    }
}
