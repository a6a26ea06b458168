//! Delivers an entry's result to its proposer. A dropped responder reports an unknown outcome.

use std::sync::Arc;

use model::ReplicaId;
use openraft::errors::{ClientWriteError, ForwardReason, ForwardToLeader};
use openraft::raft::ClientWriteResult;
use tokio::sync::oneshot;

use super::proposal::ApplyResult;
use super::types::Types;
use super::waiting::{PendingProposals, ProposalPosition};
use crate::answer::{AnswerSink, ProduceOutcome};
use crate::byte_budget::ByteShare;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WriteOutcome {
    Applied(ApplyResult),
    NotLeader(Option<ReplicaId>),
    /// The leader cannot reach a quorum: not written.
    NoQuorum,
    Unknown,
}

/// The receiver of an entry's outcome. It holds the entry's share of the uncommitted bytes, which is released before
/// the outcome is delivered.
pub(crate) enum Proposer {
    Stream {
        sink: Arc<dyn AnswerSink>,
        tag: u64,
        bytes: ByteShare,
    },
    Caller {
        answer: oneshot::Sender<WriteOutcome>,
        bytes: ByteShare,
    },
}

impl Proposer {
    /// A proposer that discards the outcome.
    pub(crate) fn unheard() -> Self {
        let (answer, _) = oneshot::channel();
        Self::Caller {
            answer,
            bytes: None,
        }
    }

    pub(crate) fn answer(self, outcome: WriteOutcome) {
        match self {
            Self::Stream { sink, tag, bytes } => {
                drop(bytes);
                sink.answer(tag, produced(outcome));
            }
            // The caller may have been cancelled.
            Self::Caller { answer, bytes } => {
                drop(bytes);
                drop(answer.send(outcome));
            }
        }
    }
}

fn produced(outcome: WriteOutcome) -> ProduceOutcome {
    match outcome {
        WriteOutcome::Applied(ApplyResult::Produced(outcome)) => outcome,
        WriteOutcome::NotLeader(leader) => ProduceOutcome::NotLeader { leader },
        WriteOutcome::NoQuorum => ProduceOutcome::NoQuorum,
        WriteOutcome::Applied(_) | WriteOutcome::Unknown => ProduceOutcome::Unknown,
    }
}

/// openraft's responder.
pub(crate) struct AckResponder<T> {
    waiting: Arc<PendingProposals>,
    /// `None` once the proposer has been answered.
    position: Option<ProposalPosition>,
    convert: fn(T) -> WriteOutcome,
}

impl AckResponder<ClientWriteResult<Types>> {
    /// Answers `NotLeader`, for a proposal that was never submitted.
    pub(crate) fn refuse(mut self) {
        if let Some(position) = self.position.take() {
            self.waiting.answer(position, WriteOutcome::NotLeader(None));
        }
    }

    pub(crate) fn new(waiting: Arc<PendingProposals>, position: ProposalPosition) -> Self {
        Self {
            waiting,
            position: Some(position),
            convert: outcome_of,
        }
    }
}

impl<T: Send + 'static> openraft::raft::responder::Responder<Types, T> for AckResponder<T> {
    fn on_complete(mut self, result: T) {
        let outcome = (self.convert)(result);
        if let Some(position) = self.position.take() {
            self.waiting.answer(position, outcome);
        }
    }
}

impl<T> Drop for AckResponder<T> {
    fn drop(&mut self) {
        if let Some(position) = self.position.take() {
            self.waiting.answer(position, WriteOutcome::Unknown);
        }
    }
}

/// Converts openraft's result. Only `ForwardToLeader`, with any reason, guarantees that the entry was not written.
fn outcome_of(result: ClientWriteResult<Types>) -> WriteOutcome {
    match result {
        Ok(response) => WriteOutcome::Applied(response.data),
        Err(ClientWriteError::ForwardToLeader(ForwardToLeader {
            reason: ForwardReason::LeaseExpired,
            ..
        })) => WriteOutcome::NoQuorum,
        Err(ClientWriteError::ForwardToLeader(ForwardToLeader { leader_id, .. })) => {
            WriteOutcome::NotLeader(leader_id.map(ReplicaId::new))
        }
        Err(_) => WriteOutcome::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn forward(reason: ForwardReason, leader_id: Option<u64>) -> ForwardToLeader<Types> {
        ForwardToLeader {
            reason,
            leader_id,
            leader_node: None,
        }
    }

    #[test]
    fn only_what_was_refused_is_known_not_to_be_written() {
        let elsewhere = forward(ForwardReason::NotLeader, Some(2));
        let refused = outcome_of(Err(ClientWriteError::ForwardToLeader(elsewhere.clone())));
        assert_eq!(refused, WriteOutcome::NotLeader(Some(ReplicaId::new(2))));
        let unheard = forward(ForwardReason::LeaseExpired, None);
        let refused = outcome_of(Err(ClientWriteError::ForwardToLeader(unheard)));
        assert_eq!(refused, WriteOutcome::NoQuorum);
        // Another leader may have committed what this one has cut off, or has got a snapshot of.
        let discarded = outcome_of(Err(ClientWriteError::LogEntryDiscarded(elsewhere)));
        assert_eq!(discarded, WriteOutcome::Unknown);
    }
}
