//! Assembles a message from its method, header and body frames.
//!
//! The parts are copied into one allocation, which grows with the bytes received and not with the size announced. So a
//! waiting message keeps no read buffer alive.

use std::mem;

use amqp_wire::{BASIC_CLASS, ReplyCode, RoutingKey, ShortText};
use bytes::Bytes;
use queue_service::{AmqpMessage, MESSAGE_BYTES_MAX};

use crate::client::without_line_ends;
use crate::fault::{AmqpFault, PUBLISH_IDS};
use crate::inbox::{ChannelCommand, PublishCommand};

/// How much of an announced body is allocated before it arrives.
const FIRST_BODY_BYTES: usize = 4 << 10;

/// The frame that a channel expects next.
#[derive(Default)]
pub(super) enum ArrivingContent {
    #[default]
    Method,
    Header {
        exchange: ShortText,
        routing_key: RoutingKey,
        is_mandatory: bool,
    },
    Body(PartialMessage),
    /// The body of a refused message, or a method.
    Refused,
}

pub(super) struct PartialMessage {
    /// Exchange, routing key, properties, body.
    parts: Vec<u8>,
    /// The lengths of the first three.
    lengths: [usize; 3],
    /// The length of `parts` once the body is complete.
    total_bytes: usize,
    is_mandatory: bool,
}

impl ArrivingContent {
    /// The memory that the incomplete message takes.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Body(partial) => partial.parts.capacity(),
            Self::Method | Self::Header { .. } | Self::Refused => 0,
        }
    }

    /// Checks that no message is incomplete.
    pub(super) fn expect_method(&self) -> Result<(), AmqpFault> {
        match self {
            Self::Method | Self::Refused => Ok(()),
            Self::Header { .. } | Self::Body(_) => Err(self.unexpected("a method")),
        }
    }

    /// Returns a command if the message is complete or refused.
    pub(super) fn add_header(
        &mut self,
        class: u16,
        body_bytes: u64,
        properties: &[u8],
    ) -> Result<Option<ChannelCommand>, AmqpFault> {
        let Self::Header {
            exchange,
            routing_key,
            is_mandatory,
        } = &*self
        else {
            return Err(self.unexpected("a content header"));
        };
        if class != BASIC_CLASS {
            return Err(self.unexpected(&format!("one for class {class}")));
        }
        if body_bytes > MESSAGE_BYTES_MAX {
            *self = Self::Refused;
            let text = format!(
                "message size {body_bytes} is larger than max size {MESSAGE_BYTES_MAX}; split the message"
            );
            let fault = AmqpFault::precondition(text).caused_by(PUBLISH_IDS);
            return Ok(Some(ChannelCommand::Fail(fault)));
        }
        let exchange = without_line_ends(exchange);
        let head = [exchange.as_bytes(), routing_key.as_bytes(), properties];
        let lengths = head.map(<[u8]>::len);
        let (head_bytes, body_bytes) = (lengths.iter().sum::<usize>(), body_bytes as usize);
        let mut parts = Vec::with_capacity(head_bytes + body_bytes.min(FIRST_BODY_BYTES));
        for part in head {
            parts.extend_from_slice(part);
        }
        *self = Self::Body(PartialMessage {
            parts,
            lengths,
            total_bytes: head_bytes + body_bytes,
            is_mandatory: *is_mandatory,
        });
        Ok(self.take_complete())
    }

    /// Returns a command if the message is complete.
    pub(super) fn add_body(&mut self, part: &[u8]) -> Result<Option<ChannelCommand>, AmqpFault> {
        let partial = match self {
            Self::Body(partial) => partial,
            Self::Refused => return Ok(None),
            Self::Method | Self::Header { .. } => return Err(self.unexpected("a content body")),
        };
        let (had, total) = (partial.parts.len(), partial.total_bytes);
        let needed = had + part.len();
        if needed > total {
            let excess = needed - total;
            let text = format!("the body is {excess} bytes longer than its content header says");
            return Err(AmqpFault::new(ReplyCode::FrameError, text).caused_by(PUBLISH_IDS));
        }
        if needed > partial.parts.capacity() {
            partial.parts.reserve_exact(total.min(2 * needed) - had);
        }
        partial.parts.extend_from_slice(part);
        Ok(self.take_complete())
    }

    fn take_complete(&mut self) -> Option<ChannelCommand> {
        let Self::Body(partial) = self else {
            return None;
        };
        if partial.parts.len() < partial.total_bytes {
            return None;
        }
        let mut body = Bytes::from(mem::take(&mut partial.parts));
        let [exchange, routing_key, properties] = partial.lengths.map(|bytes| body.split_to(bytes));
        let command = PublishCommand {
            message: AmqpMessage {
                exchange,
                routing_key,
                properties,
                body,
            },
            is_mandatory: partial.is_mandatory,
            memory: None,
        };
        *self = Self::Method;
        Some(ChannelCommand::Publish(command))
    }

    fn unexpected(&self, got: &str) -> AmqpFault {
        let expected = match self {
            Self::Method | Self::Refused => "a method",
            Self::Header { .. } => "a content header for class 60",
            Self::Body(_) => "a content body",
        };
        let text = format!("expected {expected}, got {got} instead");
        AmqpFault::new(ReplyCode::UnexpectedFrame, text)
    }
}
