//! What the router reads from a message's properties.

use std::iter;
use std::time::Duration;

use bytes::Bytes;

use crate::limits::{MILLIS_MAX, check_short};
use crate::{AmqpMessage, BasicProperties, FieldTable, FieldValue, TopologyError};

/// The headers with further routing keys. Consumers do not get the second.
pub(super) const CC: &str = "CC";
pub(super) const BCC: &str = "BCC";

const QUEUE_DELAY: &str = "x-strandline-delay";

/// A validated message.
pub(super) struct ParsedMessage<'a> {
    pub(super) message: &'a AmqpMessage,
    routing_key: &'a str,
    /// The other keys, from `CC` and `BCC`, each once.
    copy_keys: Vec<String>,
    /// Without `BCC`.
    pub(super) headers: FieldTable,
    /// The properties without the header `BCC`, and that header, if the message has it.
    pub(super) without_bcc: Option<(Bytes, FieldValue)>,
    pub(super) priority: u8,
    pub(super) ttl: Option<Duration>,
    /// The wait in a list.
    pub(super) delay: Duration,
    /// Whether a delayed exchange has already held the message.
    pub(super) was_delayed: bool,
}

impl<'a> ParsedMessage<'a> {
    /// Parses a client's message.
    pub(super) fn published(message: &'a AmqpMessage) -> Result<Self, TopologyError> {
        let properties = match message.properties.len() {
            0 => BasicProperties::default(),
            _ => BasicProperties::decode(&message.properties)
                .map_err(|error| TopologyError::invalid(error.to_string()))?,
        };
        let mut parsed = Self::new(message, properties)?;
        if let Some(value) = parsed.headers.get(QUEUE_DELAY) {
            parsed.delay = millis(&value).ok_or_else(|| {
                TopologyError::invalid(format!(
                    "invalid header '{QUEUE_DELAY}': use 0 to {MILLIS_MAX} milliseconds"
                ))
            })?;
        }
        Ok(parsed)
    }

    /// Parses a message with these decoded `properties`, ignoring `x-strandline-delay`.
    pub(super) fn new(
        message: &'a AmqpMessage,
        mut properties: BasicProperties,
    ) -> Result<Self, TopologyError> {
        check_short("routing key", &message.routing_key)?;
        let routing_key = str::from_utf8(&message.routing_key)
            .map_err(|_| TopologyError::invalid("the routing key is not UTF-8"))?;
        let ttl = properties
            .expiration
            .as_deref()
            .map(parse_expiration)
            .transpose()?;
        let mut copy_keys = Vec::new();
        let mut without_bcc = None;
        if let Some(headers) = &properties.headers {
            let bcc = headers.get(BCC);
            for (name, value) in [(CC, &headers.get(CC)), (BCC, &bcc)] {
                match value {
                    None => {}
                    Some(FieldValue::Array(keys)) => {
                        let keys = keys.iter().filter_map(FieldValue::as_str);
                        let keys = keys.filter(|key| {
                            *key != routing_key && check_short("", key.as_bytes()).is_ok()
                        });
                        copy_keys.extend(keys.map(str::to_owned));
                    }
                    Some(other) => {
                        return Err(TopologyError::invalid(format!(
                            "invalid message: {{unacceptable_type_in_header,\"{name}\",{}}}",
                            other.type_name()
                        )));
                    }
                }
            }
            copy_keys.sort_unstable();
            copy_keys.dedup();
            if let Some(bcc) = bcc {
                properties.headers = Some(headers.without(BCC));
                without_bcc = Some((properties.encode(), bcc));
            }
        }
        Ok(Self {
            message,
            routing_key,
            copy_keys,
            headers: properties.headers.unwrap_or_default(),
            without_bcc,
            priority: properties.priority.unwrap_or(0),
            ttl,
            delay: Duration::ZERO,
            was_delayed: false,
        })
    }

    /// The distinct routing keys.
    pub(super) fn keys(&self) -> impl Iterator<Item = &str> {
        iter::once(self.routing_key).chain(self.copy_keys.iter().map(String::as_str))
    }

    /// How long a delayed exchange holds the message. An invalid `x-delay` means not at all, as in RabbitMQ.
    pub(super) fn exchange_delay(&self) -> Option<Duration> {
        millis(&self.headers.get("x-delay")?).filter(|delay| !delay.is_zero() && !self.was_delayed)
    }
}

/// A number, or its digits.
fn millis(value: &FieldValue) -> Option<Duration> {
    let number = value.as_f64().or_else(|| value.as_str()?.parse().ok())?;
    (0.0..=MILLIS_MAX as f64)
        .contains(&number)
        .then(|| Duration::from_millis(number as u64))
}

fn parse_expiration(expiration: &[u8]) -> Result<Duration, TopologyError> {
    let text = String::from_utf8_lossy(expiration);
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(&text);
    let leftover = unsigned.trim_start_matches(|c: char| c.is_ascii_digit());
    let fault = match text.parse::<i64>() {
        Ok(millis @ 0..=MILLIS_MAX) => return Ok(Duration::from_millis(millis.unsigned_abs())),
        _ if leftover == unsigned => "no_integer".to_owned(),
        _ if !leftover.is_empty() => format!("{{leftover_string,\"{leftover}\"}}"),
        _ if text.starts_with('-') => format!("{{value_negative,{text}}}"),
        _ => format!("{{value_too_large,{text}}}"),
    };
    Err(TopologyError::invalid(format!(
        "invalid expiration '{text}': {fault}"
    )))
}
