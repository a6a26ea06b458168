//! AMQP's field tables and message properties.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;
use rpc::v1;
use rpc::v1::amqp_value::Kind;

/// Arguments or headers. A key has at most 255 bytes, and tables and arrays nest at most 16 deep.
pub type AmqpTable = BTreeMap<String, AmqpValue>;

/// One value of an [`AmqpTable`].
#[derive(Clone, Debug, PartialEq)]
pub enum AmqpValue {
    /// No value.
    Void,
    /// A string.
    Text(String),
    /// An integer of any width.
    Integer(i64),
    /// A float, a double or a decimal.
    Number(f64),
    /// A boolean.
    Flag(bool),
    /// A byte array, or a string that is not UTF-8.
    Binary(Bytes),
    /// Seconds since the Unix epoch.
    Timestamp(u64),
    /// A nested table.
    Table(AmqpTable),
    /// An array.
    Array(Vec<AmqpValue>),
}

/// The properties of an AMQP message. Each string has at most 255 bytes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AmqpProperties {
    /// The body's MIME type.
    pub content_type: Option<String>,
    /// The body's MIME encoding.
    pub content_encoding: Option<String>,
    /// The application's headers, and the broker's, such as `x-death`.
    pub headers: AmqpTable,
    /// 1 for transient, 2 for persistent. This API stores both durably.
    pub delivery_mode: Option<u8>,
    /// Higher priorities are delivered first.
    pub priority: Option<u8>,
    /// Relates a reply to its request.
    pub correlation_id: Option<String>,
    /// The queue for the reply.
    pub reply_to: Option<String>,
    /// The time to live in milliseconds, as decimal digits.
    pub expiration: Option<String>,
    /// The application's id for the message.
    pub message_id: Option<String>,
    /// Seconds since the Unix epoch.
    pub timestamp: Option<u64>,
    /// The property `type`: the application's name for the kind of message.
    pub kind: Option<String>,
    /// The publisher's user name, which the broker checks.
    pub user_id: Option<String>,
    /// The publishing application.
    pub app_id: Option<String>,
}

/// How a message was published to an exchange.
#[derive(Clone, Debug, PartialEq)]
pub struct AmqpEnvelope {
    /// The exchange; empty for the default one.
    pub exchange: String,
    /// The routing key.
    pub routing_key: String,
    /// The properties and headers.
    pub properties: AmqpProperties,
}

pub(crate) fn read_table(entries: HashMap<String, v1::AmqpValue>) -> AmqpTable {
    let entries = entries.into_iter();
    entries
        .map(|(key, value)| (key, AmqpValue::read(value)))
        .collect()
}

pub(crate) fn table_field(table: AmqpTable) -> HashMap<String, v1::AmqpValue> {
    let entries = table.into_iter();
    entries.map(|(key, value)| (key, value.field())).collect()
}

impl AmqpValue {
    pub(crate) fn read(value: v1::AmqpValue) -> Self {
        match value.kind {
            None => Self::Void,
            Some(Kind::Text(text)) => Self::Text(text),
            Some(Kind::Integer(number)) => Self::Integer(number),
            Some(Kind::Number(number)) => Self::Number(number),
            Some(Kind::Flag(flag)) => Self::Flag(flag),
            Some(Kind::Binary(bytes)) => Self::Binary(bytes),
            Some(Kind::TimestampS(seconds)) => Self::Timestamp(seconds),
            Some(Kind::Table(table)) => Self::Table(read_table(table.entries)),
            Some(Kind::Array(array)) => {
                Self::Array(array.values.into_iter().map(Self::read).collect())
            }
        }
    }

    pub(crate) fn field(self) -> v1::AmqpValue {
        let kind = match self {
            Self::Void => return v1::AmqpValue::default(),
            Self::Text(text) => Kind::Text(text),
            Self::Integer(number) => Kind::Integer(number),
            Self::Number(number) => Kind::Number(number),
            Self::Flag(flag) => Kind::Flag(flag),
            Self::Binary(bytes) => Kind::Binary(bytes),
            Self::Timestamp(seconds) => Kind::TimestampS(seconds),
            Self::Table(table) => Kind::Table(v1::AmqpTable {
                entries: table_field(table),
            }),
            Self::Array(values) => Kind::Array(v1::AmqpArray {
                values: values.into_iter().map(Self::field).collect(),
            }),
        };
        v1::AmqpValue { kind: Some(kind) }
    }
}

impl From<&str> for AmqpValue {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<i64> for AmqpValue {
    fn from(number: i64) -> Self {
        Self::Integer(number)
    }
}

impl From<bool> for AmqpValue {
    fn from(flag: bool) -> Self {
        Self::Flag(flag)
    }
}

impl AmqpProperties {
    fn read(properties: v1::AmqpProperties) -> Self {
        let octet = |number: i32| u8::try_from(number).ok();
        Self {
            content_type: properties.content_type,
            content_encoding: properties.content_encoding,
            headers: read_table(properties.headers),
            delivery_mode: properties.delivery_mode.and_then(octet),
            priority: properties.priority.and_then(octet),
            correlation_id: properties.correlation_id,
            reply_to: properties.reply_to,
            expiration: properties.expiration,
            message_id: properties.message_id,
            timestamp: properties.timestamp_s,
            kind: properties.r#type,
            user_id: properties.user_id,
            app_id: properties.app_id,
        }
    }

    pub(crate) fn field(self) -> v1::AmqpProperties {
        v1::AmqpProperties {
            content_type: self.content_type,
            content_encoding: self.content_encoding,
            headers: table_field(self.headers),
            delivery_mode: self.delivery_mode.map(i32::from),
            priority: self.priority.map(i32::from),
            correlation_id: self.correlation_id,
            reply_to: self.reply_to,
            expiration: self.expiration,
            message_id: self.message_id,
            timestamp_s: self.timestamp,
            r#type: self.kind,
            user_id: self.user_id,
            app_id: self.app_id,
            cluster_id: None,
        }
    }
}

impl AmqpEnvelope {
    pub(crate) fn read(envelope: v1::AmqpEnvelope) -> Self {
        Self {
            exchange: envelope.exchange,
            routing_key: envelope.routing_key,
            properties: AmqpProperties::read(envelope.properties.unwrap_or_default()),
        }
    }
}
