//! Why received bytes were refused.

use thiserror::Error;

use crate::{ReplyCode, TABLE_DEPTH_MAX};

/// Bytes that are not valid AMQP 0-9-1. Each of these errors closes the connection.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum AmqpDecodeError {
    /// A frame's header announces more than the connection allows.
    #[error(
        "frame of {frame_bytes} bytes exceeds frame_max of {frame_bytes_max}: \
         split the body, or send smaller headers and arguments"
    )]
    FrameTooLarge {
        /// The announced size, with the frame's header and end.
        frame_bytes: u64,
        /// The connection's limit.
        frame_bytes_max: u32,
    },
    /// The byte after a frame's payload, which is not the end marker.
    #[error("frame ends with byte {0}, expected 206")]
    BadFrameEnd(u8),
    /// A frame's type byte.
    #[error("unknown frame type {0}, expected 1, 2, 3 or 8")]
    UnknownFrameType(u8),
    /// A frame's payload does not fit its type.
    #[error("malformed {kind} frame: {cause}")]
    Frame {
        /// `method`, `header` or `heartbeat`.
        kind: &'static str,
        /// The first fault.
        cause: AmqpFieldError,
    },
    /// The protocol has no method with these ids.
    #[error("unknown method {method} of class {class}")]
    UnknownMethod {
        /// The class id.
        class: u16,
        /// The method id.
        method: u16,
    },
    /// A known method with malformed arguments.
    #[error("malformed {name}: {cause}")]
    Method {
        /// The class id and the method id.
        ids: (u16, u16),
        /// Such as `queue.declare`.
        name: &'static str,
        /// The first fault.
        cause: AmqpFieldError,
    },
    /// A malformed property list.
    #[error("malformed message properties: {0}")]
    Properties(AmqpFieldError),
    /// A malformed field table.
    #[error("malformed field table: {0}")]
    Table(AmqpFieldError),
    /// An AMQPLAIN response lacks this entry.
    #[error("the AMQPLAIN response needs a long string named {0}")]
    MissingLoginField(&'static str),
}

impl AmqpDecodeError {
    /// The code for `connection.close`.
    pub fn reply_code(&self) -> ReplyCode {
        match self {
            Self::UnknownMethod { .. } => ReplyCode::NotImplemented,
            Self::MissingLoginField(_) => ReplyCode::SyntaxError,
            Self::FrameTooLarge { .. }
            | Self::BadFrameEnd(_)
            | Self::UnknownFrameType(_)
            | Self::Frame { .. }
            | Self::Method { .. }
            | Self::Properties(_)
            | Self::Table(_) => ReplyCode::FrameError,
        }
    }

    /// The class id and method id for `connection.close`, if a method is the cause.
    pub fn method_ids(&self) -> Option<(u16, u16)> {
        match *self {
            Self::UnknownMethod { class, method } => Some((class, method)),
            Self::Method { ids, .. } => Some(ids),
            _ => None,
        }
    }

    /// Whether the start of the next frame is unknown, so that not even `connection.close-ok` can be read.
    pub fn loses_framing(&self) -> bool {
        matches!(self, Self::FrameTooLarge { .. } | Self::BadFrameEnd(_))
    }
}

/// A fault inside a method's arguments, a property list or a table.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum AmqpFieldError {
    /// The input ends inside a field.
    #[error("a field is cut short")]
    Truncated,
    /// The number of bytes after the last field.
    #[error("{0} bytes follow the last field")]
    TrailingBytes(usize),
    /// A method's short string, other than a routing key, is not UTF-8.
    #[error("a short string is not UTF-8")]
    NotUtf8,
    /// A table value's type byte.
    #[error("unknown field type '{}'", .0.escape_ascii())]
    UnknownType(u8),
    /// The nesting exceeds [`TABLE_DEPTH_MAX`].
    #[error("tables and arrays nest more than {TABLE_DEPTH_MAX} deep")]
    TooDeep,
    /// Property flags that announce more than the 14 properties of the class `basic`.
    #[error("flags {0:#06x} announce an unknown property")]
    UnknownProperty(u16),
}
