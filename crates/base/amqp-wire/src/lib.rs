//! AMQP 0-9-1 frames, methods, properties and field tables, without I/O.
//!
//! [`AmqpFrame::split`] takes frames from a read buffer, and the `put_` functions append them to a write buffer. Both
//! directions are complete, so the crate also serves a client. It knows nothing of connections, channels or the order
//! of frames.
//!
//! The decoder checks each length against the remaining bytes before allocating, and bounds the nesting of tables.
//! Bodies and properties are slices of the read buffer: copy what is kept for long. A method borrows nothing.
//!
//! Source: the AMQP 0-9-1 specification, §4.2. Where RabbitMQ differs from it, as in the types of table fields, this
//! crate follows RabbitMQ.

#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod amqplain;
mod envelope;
mod error;
mod frame;
mod method;
mod primitives;
mod properties;
mod reply_code;
mod routing_key;
mod short_text;
mod table;

pub use amqplain::parse_amqplain;
pub use envelope::{ENVELOPE_HEADER, PARTITION_KEY, ROUTING_KEY_HEADER, RecordEnvelope};
pub use error::{AmqpDecodeError, AmqpFieldError};
pub use frame::write::{
    body_frame_bytes_max, put_body_frame_start, put_content, put_content_header, put_frame_end,
    put_heartbeat, put_method,
};
pub use frame::{AmqpFrame, BASIC_CLASS, FramePayload, PROTOCOL_HEADER};
pub use method::AmqpMethod;
pub use properties::BasicProperties;
pub use reply_code::ReplyCode;
pub use routing_key::RoutingKey;
pub use short_text::{SHORT_STRING_BYTES_MAX, ShortText};
pub use table::value::FieldValue;
pub use table::{FieldTable, TABLE_DEPTH_MAX};
