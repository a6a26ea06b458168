//! Why the broker closes a channel or a connection, and the reply codes of the broker's errors.

use std::fmt::Display;
use std::io;
use std::time::Duration;

use amqp_wire::{AmqpDecodeError, AmqpMethod, ReplyCode};
use broker::{AccessDenied, LoginError};
use queue_service::{QueueError, TopologyError, TopologyErrorKind};
use thiserror::Error;

/// The class id and method id of `basic.publish`.
pub(crate) const PUBLISH_IDS: (u16, u16) = (60, 40);

/// How long a close waits for the broker after an urgent fault.
pub(crate) const URGENT_WAIT_MAX: Duration = Duration::from_millis(250);

/// The content of a `channel.close` or `connection.close`. The code decides which of the two it is.
#[derive(Debug, Error)]
#[error("{code} - {text}")]
pub(crate) struct AmqpFault {
    pub(crate) code: ReplyCode,
    text: String,
    /// The class id and method id of the cause.
    pub(crate) ids: Option<(u16, u16)>,
    /// Whether the other brokers do not answer, so that the close must not wait for them.
    pub(crate) is_urgent: bool,
    /// Whether the text may quote a record, as when that fails its topic's schema.
    is_private: bool,
}

/// Why a connection ends.
#[derive(Debug, Error)]
pub(crate) enum AmqpConnectionEnd {
    #[error("the client closed it")]
    ClosedByClient,
    /// The broker sends `connection.close`.
    #[error(transparent)]
    Closed(#[from] AmqpFault),
    #[error("the connection is broken: {0}")]
    Broken(#[from] io::Error),
    /// The broker closes the socket without a method.
    #[error("{0}")]
    Dropped(String),
}

impl AmqpFault {
    pub(crate) fn new(code: ReplyCode, text: impl Display) -> Self {
        Self {
            code,
            text: text.to_string(),
            ids: None,
            is_urgent: false,
            is_private: false,
        }
    }

    pub(crate) fn precondition(text: impl Display) -> Self {
        Self::new(ReplyCode::PreconditionFailed, text)
    }

    /// Sends the client to another broker at once.
    pub(crate) fn lost_contact(text: impl Display) -> Self {
        Self {
            is_urgent: true,
            ..Self::new(ReplyCode::ConnectionForced, text)
        }
    }

    /// Whether the broker closes the connection for a reason of its own, such as a shutdown, a lost quorum or a full disk.
    pub(crate) fn sends_away(&self) -> bool {
        use ReplyCode::{ConnectionForced, InternalError, ResourceError};
        matches!(self.code, ConnectionForced | InternalError | ResourceError)
    }

    /// Names the method that caused the fault, unless one is named already.
    pub(crate) fn caused_by(mut self, ids: (u16, u16)) -> Self {
        self.ids.get_or_insert(ids);
        self
    }

    /// The text, as far as the log may show it.
    pub(crate) fn logged_text(&self) -> &str {
        match self.is_private {
            true => {
                "a queue or its topic has refused; the reason may quote a record, so only the client gets it"
            }
            false => &self.text,
        }
    }

    pub(crate) fn to_channel_close(&self) -> AmqpMethod {
        let (class_id, method_id) = self.ids.unwrap_or_default();
        AmqpMethod::ChannelClose {
            reply_code: self.code.number(),
            reply_text: self.to_string().into(),
            class_id,
            method_id,
        }
    }

    pub(crate) fn to_connection_close(&self) -> AmqpMethod {
        let (class_id, method_id) = self.ids.unwrap_or_default();
        AmqpMethod::ConnectionClose {
            reply_code: self.code.number(),
            reply_text: self.to_string().into(),
            class_id,
            method_id,
        }
    }
}

impl AmqpConnectionEnd {
    /// Whether this needs no warning: an ordinary disconnect, a shutdown, or a failed login.
    pub(crate) fn is_usual(&self) -> bool {
        match self {
            Self::ClosedByClient | Self::Broken(_) => true,
            Self::Closed(fault) => matches!(
                fault.code,
                ReplyCode::ConnectionForced | ReplyCode::AccessRefused
            ),
            Self::Dropped(_) => false,
        }
    }
}

/// Whether the error says that the queue does not exist, or not any more.
pub(crate) fn is_missing_queue(error: &QueueError) -> bool {
    match error {
        QueueError::Topology(error) => error.kind == TopologyErrorKind::UnknownQueue,
        other => matches!(other, QueueError::Deleted { .. }),
    }
}

impl From<QueueError> for AmqpFault {
    fn from(error: QueueError) -> Self {
        let code = match error {
            QueueError::Topology(error) => return error.into(),
            QueueError::Deleted { queue } => {
                return Self::new(ReplyCode::NotFound, format_args!("no {queue}"));
            }
            QueueError::ExclusiveConsumer { .. } => ReplyCode::AccessRefused,
            QueueError::QueueFull { .. }
            | QueueError::TooLarge { .. }
            | QueueError::Refused { .. } => ReplyCode::PreconditionFailed,
            QueueError::Unsupported { .. } => ReplyCode::NotImplemented,
            QueueError::NoSpace { .. } => ReplyCode::ResourceError,
            // Clients reconnect after this code, and restore their consumers.
            QueueError::SessionLost => return Self::lost_contact(error),
            QueueError::NotEnabled(_)
            | QueueError::FormatNotRaised(_)
            | QueueError::Unavailable { .. }
            | QueueError::OutcomeUnknown { .. } => ReplyCode::InternalError,
        };
        Self {
            is_urgent: code == ReplyCode::InternalError,
            is_private: matches!(error, QueueError::Refused { .. }),
            ..Self::new(code, error)
        }
    }
}

impl From<TopologyError> for AmqpFault {
    fn from(error: TopologyError) -> Self {
        let code = match error.kind {
            TopologyErrorKind::UnknownVhost => ReplyCode::NotAllowed,
            TopologyErrorKind::UnknownQueue
            | TopologyErrorKind::UnknownExchange
            | TopologyErrorKind::UnknownTopic => ReplyCode::NotFound,
            TopologyErrorKind::Reserved => ReplyCode::AccessRefused,
            TopologyErrorKind::Locked => ReplyCode::ResourceLocked,
            TopologyErrorKind::Inequivalent
            | TopologyErrorKind::InvalidArgument
            | TopologyErrorKind::UnknownExchangeType
            | TopologyErrorKind::InUse
            | TopologyErrorKind::OtherKind
            | TopologyErrorKind::OverLimit => ReplyCode::PreconditionFailed,
        };
        Self::new(code, error)
    }
}

impl From<AccessDenied> for AmqpFault {
    fn from(denied: AccessDenied) -> Self {
        match denied.is_unauthenticated() || denied.is_temporary() {
            true => Self::new(ReplyCode::ConnectionForced, denied),
            false => Self::new(ReplyCode::AccessRefused, denied),
        }
    }
}

impl From<LoginError> for AmqpFault {
    fn from(error: LoginError) -> Self {
        let code = match error {
            LoginError::Failed | LoginError::Rejected { .. } | LoginError::NeedsTls => {
                ReplyCode::AccessRefused
            }
            // Clients give up after 403, but here another attempt may succeed.
            LoginError::SessionEnded { .. } | LoginError::Busy | LoginError::NotJoined => {
                ReplyCode::ConnectionForced
            }
        };
        Self::new(code, error)
    }
}

impl From<AmqpDecodeError> for AmqpFault {
    fn from(error: AmqpDecodeError) -> Self {
        Self {
            ids: error.method_ids(),
            ..Self::new(error.reply_code(), error)
        }
    }
}
