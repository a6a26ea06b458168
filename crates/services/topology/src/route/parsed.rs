//! What the router reads from a message's properties.

use std::borrow::Cow;
use std::iter;
use std::time::Duration;

use bytes::Bytes;

use crate::limits::{MILLIS_MAX, check_short};
use crate::{AmqpMessage, BasicProperties, FieldTable, FieldValue, RoutingKey, TopologyError};

/// The headers with further routing keys. Consumers do not get the second.
pub(super) const CC: &str = "CC";
pub(super) const BCC: &str = "BCC";

/// The `delivery-mode` of a persistent message.
const PERSISTENT: u8 = 2;

pub(super) const QUEUE_DELAY: &str = "x-strandline-delay";
const EXCHANGE_DELAY: &str = "x-delay";

/// A validated message.
pub(super) struct ParsedMessage<'a> {
    pub(super) message: &'a AmqpMessage,
    routing_key: Cow<'a, str>,
    /// The other keys, from `CC` and `BCC`, each once.
    copy_keys: Vec<String>,
    /// Without `BCC`.
    pub(super) headers: FieldTable,
    /// The properties without the header `BCC`, and that header, if the message has it.
    pub(super) without_bcc: Option<(Bytes, FieldValue)>,
    pub(super) priority: Option<u8>,
    pub(super) is_persistent: bool,
    pub(super) ttl: Option<Duration>,
    /// The wait in a list.
    pub(super) delay: Duration,
    /// Whether a delayed exchange has already held the message.
    pub(super) was_delayed: bool,
    /// Whether a client waits for the verdict. A stored message is routed as far as it is valid.
    is_published: bool,
}

impl<'a> ParsedMessage<'a> {
    /// Parses a client's message.
    pub(super) fn published(message: &'a AmqpMessage) -> Result<Self, TopologyError> {
        let properties = match message.properties.len() {
            0 => BasicProperties::default(),
            _ => BasicProperties::decode(&message.properties)
                .map_err(|error| TopologyError::invalid(error.to_string()))?,
        };
        let mut parsed = Self::parse(message, properties, true)?;
        if let Some(value) = parsed.headers.get(QUEUE_DELAY) {
            parsed.delay = millis(&value).ok_or_else(|| invalid_delay(QUEUE_DELAY))?;
        }
        Ok(parsed)
    }

    /// Parses a message with these decoded `properties`, ignoring `x-strandline-delay`.
    pub(super) fn new(
        message: &'a AmqpMessage,
        properties: BasicProperties,
    ) -> Result<Self, TopologyError> {
        Self::parse(message, properties, false)
    }

    fn parse(
        message: &'a AmqpMessage,
        mut properties: BasicProperties,
        is_published: bool,
    ) -> Result<Self, TopologyError> {
        check_short("routing key", &message.routing_key)?;
        let routing_key = RoutingKey::text_of(&message.routing_key);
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
                        for key in keys {
                            match copy_key(name, key) {
                                Ok(key) if key != routing_key => copy_keys.push(key.into_owned()),
                                Err(error) if is_published => return Err(error),
                                Ok(_) | Err(_) => {}
                            }
                        }
                    }
                    Some(other) => return Err(unacceptable_type(name, other)),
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
            priority: properties.priority,
            is_persistent: properties.delivery_mode >= Some(PERSISTENT),
            ttl,
            delay: Duration::ZERO,
            was_delayed: false,
            is_published,
        })
    }

    /// The distinct routing keys.
    pub(super) fn keys(&self) -> impl Iterator<Item = &str> {
        iter::once(&*self.routing_key).chain(self.copy_keys.iter().map(String::as_str))
    }

    /// How long a delayed exchange holds the message. A negative `x-delay` means not at all, as in RabbitMQ.
    pub(super) fn exchange_delay(&self) -> Option<Duration> {
        let delay = millis(&self.headers.get(EXCHANGE_DELAY)?)?;
        (!delay.is_zero() && !self.was_delayed).then_some(delay)
    }

    /// Refuses a client's message whose `x-delay` a delayed exchange cannot follow.
    pub(super) fn check_exchange_delay(&self) -> Result<(), TopologyError> {
        let is_valid = |value: FieldValue| {
            value == FieldValue::Void || number(&value).is_some_and(|it| it <= MILLIS_MAX as f64)
        };
        match !self.is_published || self.headers.get(EXCHANGE_DELAY).is_none_or(is_valid) {
            true => Ok(()),
            false => Err(invalid_delay(EXCHANGE_DELAY)),
        }
    }
}

/// An entry of the header `CC` or `BCC`.
fn copy_key<'v>(header: &str, entry: &'v FieldValue) -> Result<Cow<'v, str>, TopologyError> {
    let (FieldValue::Text(key) | FieldValue::Bytes(key)) = entry else {
        return Err(unacceptable_type(header, entry));
    };
    check_short("routing key in CC or BCC", key)?;
    Ok(RoutingKey::text_of(key))
}

fn unacceptable_type(header: &str, value: &FieldValue) -> TopologyError {
    TopologyError::invalid(format!(
        "invalid message: {{unacceptable_type_in_header,\"{header}\",{}}}",
        value.type_name()
    ))
}

fn invalid_delay(header: &str) -> TopologyError {
    TopologyError::invalid(format!(
        "invalid header '{header}': use 0 to {MILLIS_MAX} milliseconds"
    ))
}

/// A number, or its digits.
fn number(value: &FieldValue) -> Option<f64> {
    value.as_f64().or_else(|| value.as_str()?.parse().ok())
}

fn millis(value: &FieldValue) -> Option<Duration> {
    let number = number(value)?;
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
