//! Prints a queue's messages. The names in JSON are part of the command line's contract.

use serde::Serialize;
use serde_json::{Value, json};
use strandline_client::{AmqpEnvelope, QueueMessage};

use crate::consume::format::ContentsJson;
use crate::failure::CliError;
use crate::output::write_json;

/// How much of a body a table shows.
const PREVIEW_BYTES: usize = 200;

/// Writes a message as a line of JSON. `state` is an object with the command's own fields.
pub fn write_message_json(message: &QueueMessage, state: Value) -> Result<(), CliError> {
    write_json(&QueueMessageJson::of(message, state))
}

#[derive(Serialize)]
pub(super) struct QueueMessageJson<'a> {
    id: &'a str,
    #[serde(flatten)]
    state: Value,
    timestamp: i64,
    #[serde(flatten)]
    contents: ContentsJson<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    amqp: Option<Value>,
}

impl<'a> QueueMessageJson<'a> {
    /// `state` is an object with the fields of the lease or the death.
    pub(super) fn of(message: &'a QueueMessage, state: Value) -> Self {
        Self {
            id: &message.id,
            state,
            timestamp: message.timestamp.as_millis(),
            contents: ContentsJson::of(
                message.key.as_ref(),
                message.value.as_ref(),
                &message.headers,
            ),
            amqp: message.amqp.as_ref().map(envelope_json),
        }
    }
}

fn envelope_json(envelope: &AmqpEnvelope) -> Value {
    let properties = &envelope.properties;
    let mut shown = json!({
        "exchange": envelope.exchange,
        "routing_key": envelope.routing_key,
        "headers": definitions::table::to_json(&properties.headers),
        "content_type": properties.content_type,
        "content_encoding": properties.content_encoding,
        "delivery_mode": properties.delivery_mode,
        "priority": properties.priority,
        "correlation_id": properties.correlation_id,
        "reply_to": properties.reply_to,
        "expiration": properties.expiration,
        "message_id": properties.message_id,
        "timestamp_s": properties.timestamp,
        "type": properties.kind,
        "user_id": properties.user_id,
        "app_id": properties.app_id,
    });
    if let Value::Object(fields) = &mut shown {
        fields.retain(|_, value| !value.is_null());
    }
    shown
}

pub(super) fn body(message: &QueueMessage) -> &[u8] {
    message.value.as_deref().unwrap_or_default()
}

/// The start of a body, for a table.
pub fn preview(message: &QueueMessage) -> String {
    let body = body(message);
    let shown = String::from_utf8_lossy(body.get(..PREVIEW_BYTES).unwrap_or(body));
    match body.len() > PREVIEW_BYTES {
        true => format!("{shown}… ({} bytes)", body.len()),
        false => shown.into_owned(),
    }
}
