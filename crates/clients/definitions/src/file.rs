//! The format of RabbitMQ's definitions. Unknown fields are ignored, and optional ones may be null.

use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use strandline_client::{AmqpTable, VhostOptions};

use crate::table::from_json;
use crate::users::{ExportedPermission, ExportedUser};

/// The export of one vhost has no `vhosts`, and its entries name no vhost.
#[derive(Deserialize)]
#[serde(expecting = "an object with queues, exchanges and bindings")]
pub struct DefinitionsFile {
    pub(crate) vhosts: Option<Vec<ExportedVhost>>,
    pub(crate) policies: Option<Vec<ExportedPolicy>>,
    pub(crate) exchanges: Option<Vec<ExportedExchange>>,
    pub(crate) queues: Option<Vec<ExportedQueue>>,
    pub(crate) bindings: Option<Vec<ExportedBinding>>,
    /// The aliases are those of our own export.
    #[serde(alias = "strandline_users")]
    pub(crate) users: Option<Vec<ExportedUser>>,
    #[serde(alias = "strandline_permissions")]
    pub(crate) permissions: Option<Vec<ExportedPermission>>,
    pub(crate) topic_permissions: Option<Vec<ExportedPermission>>,
    pub(crate) parameters: Option<Vec<ExportedParameter>>,
    pub(crate) global_parameters: Option<Vec<ExportedParameter>>,
    /// In the export of one vhost, that vhost's.
    #[serde(default)]
    pub(crate) metadata: Value,
}

#[derive(Debug, Deserialize)]
pub(crate) struct ExportedVhost {
    pub(crate) name: String,
    #[serde(flatten)]
    pub(crate) fields: Value,
}

/// A setting of a vhost, which versions write beside its name or in its `metadata`.
pub(crate) fn vhost_setting<'a>(vhost: &'a Value, key: &str) -> &'a Value {
    vhost
        .get(key)
        .filter(|it| !it.is_null())
        .unwrap_or(&vhost["metadata"][key])
}

/// The settings of a vhost that exist here.
pub fn vhost_options(vhost: &Value) -> VhostOptions {
    let field = |key| vhost_setting(vhost, key);
    let mut options = VhostOptions::default();
    field("description")
        .as_str()
        .unwrap_or_default()
        .clone_into(&mut options.description);
    options.tags = words(field("tags"));
    let kind = field("default_queue_type")
        .as_str()
        .filter(|kind| !matches!(*kind, "" | "undefined"));
    kind.unwrap_or("classic")
        .clone_into(&mut options.default_queue_type);
    options
}

/// Tags come as a list, or as one text with commas.
pub(crate) fn words(tags: &Value) -> Vec<String> {
    let listed = tags
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str);
    let joined = tags
        .as_str()
        .into_iter()
        .flat_map(|text| text.split(','))
        .map(str::trim);
    listed
        .chain(joined)
        .filter(|word| !word.is_empty())
        .map(str::to_owned)
        .collect()
}

#[derive(Debug, Deserialize)]
pub(crate) struct ExportedPolicy {
    pub(crate) vhost: Option<String>,
    pub(crate) name: String,
    pub(crate) pattern: String,
    #[serde(rename = "apply-to", alias = "apply_to")]
    pub(crate) apply_to: Option<String>,
    pub(crate) priority: Option<i32>,
    #[serde(default)]
    pub(crate) strandline_kept_from_topics: bool,
    #[serde(deserialize_with = "table")]
    pub(crate) definition: AmqpTable,
}

#[derive(Debug, Deserialize)]
pub(crate) struct ExportedExchange {
    pub(crate) vhost: Option<String>,
    pub(crate) name: String,
    #[serde(rename = "type")]
    pub(crate) kind: String,
    pub(crate) durable: Option<bool>,
    pub(crate) auto_delete: Option<bool>,
    pub(crate) internal: Option<bool>,
    #[serde(default, deserialize_with = "table")]
    pub(crate) arguments: AmqpTable,
}

#[derive(Debug, Deserialize)]
pub(crate) struct ExportedQueue {
    pub(crate) vhost: Option<String>,
    pub(crate) name: String,
    #[serde(rename = "type")]
    pub(crate) kind: Option<String>,
    pub(crate) durable: Option<bool>,
    pub(crate) auto_delete: Option<bool>,
    #[serde(default, deserialize_with = "table")]
    pub(crate) arguments: AmqpTable,
}

impl ExportedQueue {
    pub(crate) fn is_stream(&self) -> bool {
        matches!(self.kind.as_deref(), Some("stream" | "rabbit_stream_queue"))
            || self.arguments.get("x-queue-type") == Some(&"stream".into())
    }
}

#[derive(Debug, Deserialize)]
pub(crate) struct ExportedBinding {
    pub(crate) vhost: Option<String>,
    pub(crate) source: String,
    pub(crate) destination: String,
    pub(crate) destination_type: ExportedDestinationType,
    pub(crate) routing_key: Option<String>,
    #[serde(default, deserialize_with = "table")]
    pub(crate) arguments: AmqpTable,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ExportedDestinationType {
    Queue,
    Exchange,
}

/// What names a parameter. Its value may hold secrets, and is not kept.
#[derive(Debug, Deserialize)]
pub(crate) struct ExportedParameter {
    pub(crate) vhost: Option<String>,
    pub(crate) name: Option<String>,
    pub(crate) component: Option<String>,
}

/// Some versions write an empty table as `[]`.
fn table<'de, D: Deserializer<'de>>(deserializer: D) -> Result<AmqpTable, D::Error> {
    match Value::deserialize(deserializer)? {
        Value::Object(object) => Ok(from_json(object)),
        Value::Null => Ok(AmqpTable::new()),
        Value::Array(values) if values.is_empty() => Ok(AmqpTable::new()),
        _ => Err(D::Error::custom("expected an object of arguments")),
    }
}

/// Reads a file.
///
/// # Errors
/// What is wrong with it, and where.
pub fn parse(text: &str) -> Result<DefinitionsFile, String> {
    let file: DefinitionsFile = serde_json::from_str(text).map_err(|error| error.to_string())?;
    let sections = [
        file.vhosts.is_some(),
        file.policies.is_some(),
        file.exchanges.is_some(),
        file.queues.is_some(),
        file.bindings.is_some(),
        file.users.is_some(),
        file.permissions.is_some(),
        file.parameters.is_some(),
    ];
    match sections.contains(&true) {
        true => Ok(file),
        false => Err("it has no vhosts, policies, exchanges, queues or bindings".to_owned()),
    }
}
