//! Maps the errors of queues and of their topology.

use queue_service::{QueueError, QueuePath, TopologyError, TopologyErrorKind};
use rpc::{Reason, v1};

use crate::change;

/// Maps an error of the queue service.
pub fn queue(error: QueueError) -> v1::Error {
    let said = |reason| v1::Error::new(reason, error.to_string());
    let of = |reason, queue: &QueuePath| {
        let said = said(reason).with("vhost", &queue.vhost);
        said.with("queue", &queue.name)
    };
    match &error {
        QueueError::Topology(refusal) => topology(refusal.clone()),
        QueueError::NotEnabled(cause) => v1::Error {
            message: error.to_string(),
            ..change(cause)
        },
        QueueError::FormatNotRaised(cause) => change(cause),
        QueueError::Deleted { queue } => of(Reason::UnknownQueue, queue),
        QueueError::ExclusiveConsumer { queue } => of(Reason::QueueLocked, queue),
        QueueError::QueueFull { queue } => of(Reason::QueueFull, queue),
        QueueError::Unsupported { queue, .. } => of(Reason::UnsupportedByQueue, queue),
        QueueError::TooLarge { bytes, limit } => said(Reason::MessageTooLarge)
            .with("bytes", bytes)
            .with("limit", limit),
        QueueError::NoSpace { .. } => said(Reason::NoSpace),
        QueueError::Refused { .. } => said(Reason::RefusedByTopic),
        QueueError::SessionLost | QueueError::Unavailable { .. } => said(Reason::NotReady),
        QueueError::OutcomeUnknown { .. } => said(Reason::OutcomeUnknown),
    }
}

/// Maps a refusal by the topology.
pub fn topology(error: TopologyError) -> v1::Error {
    let reason = match error.kind {
        TopologyErrorKind::UnknownVhost => Reason::UnknownVhost,
        TopologyErrorKind::UnknownQueue => Reason::UnknownQueue,
        TopologyErrorKind::UnknownExchange => Reason::UnknownExchange,
        TopologyErrorKind::UnknownTopic => Reason::UnknownTopic,
        TopologyErrorKind::Inequivalent => Reason::DeclaredDifferently,
        TopologyErrorKind::InvalidArgument | TopologyErrorKind::UnknownExchangeType => {
            Reason::InvalidAmqpArgument
        }
        TopologyErrorKind::Reserved => Reason::ReservedName,
        TopologyErrorKind::Locked => Reason::QueueLocked,
        TopologyErrorKind::InUse => Reason::StillInUse,
        TopologyErrorKind::OtherKind => Reason::NameInUse,
        TopologyErrorKind::OverLimit => Reason::TopologyLimit,
    };
    v1::Error::new(reason, error.in_plain_words())
}
