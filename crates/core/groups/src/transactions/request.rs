//! The requests of a transactional id. Brokers exchange actions and grants by position.

use std::collections::BTreeSet;
use std::time::Duration;

use model::{
    GroupName, ProducerId, ProducerIdAndEpoch, TransactionNumber, TransactionOutcome,
    TransactionalId,
};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::{Participant, TransactionError};
use crate::request::{CoordinatorRequest, DecisionContext, GroupDecision};

/// How long a request waits for the last transaction's markers. Clients sleep before they retry.
const ENDING_WAIT_MAX: Duration = Duration::from_secs(1);

/// What to do with a transactional id. Each action may be repeated.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransactionAction {
    /// Fences the id's producer, aborts its transaction and grants a new epoch. A producer that recovers from an error
    /// names itself as `current`, and fails if another has taken over (KIP-360).
    Init {
        timeout_ms: u32,
        current: Option<ProducerIdAndEpoch>,
    },
    /// Adds participants, and begins a transaction if none is ongoing.
    Add(ProducerIdAndEpoch, BTreeSet<Participant>),
    /// Checks that participants were added.
    Verify(ProducerIdAndEpoch, BTreeSet<Participant>),
    /// Decides the outcome.
    End(ProducerIdAndEpoch, TransactionOutcome, EndOrigin),
    /// Reports that all markers of this transaction are written.
    Complete(TransactionNumber),
    /// An operator aborts the ongoing transaction, or only the one with this number. Its producer is fenced for good.
    Abort(Option<TransactionNumber>),
}

/// What keeps a delayed request from ending the next transaction (KAFKA-17754).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EndOrigin {
    /// The producer takes a new epoch for each transaction (KIP-890).
    Epoch,
    /// Its connection must have added to the transaction, or be younger than it. A live client reconnects and repeats a
    /// refused request; a delayed message does not.
    Connection {
        /// [`GroupsMachine::next_transaction`](crate::GroupsMachine::next_transaction) when it was accepted.
        since: TransactionNumber,
        /// The transaction that it last added to.
        added: Option<TransactionNumber>,
    },
}

/// The id's producer and last transaction after an action.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactionGrant {
    pub producer: ProducerIdAndEpoch,
    pub number: TransactionNumber,
}

/// An action at its coordinator.
#[derive(Debug)]
pub struct TransactionRequest {
    pub(super) id: TransactionalId,
    pub(super) action: TransactionAction,
    pub(super) spare: Option<ProducerId>,
    parked_until: Option<Instant>,
}

impl TransactionRequest {
    /// `spare` is an unused producer id, after [`TransactionError::NeedsProducerId`].
    pub fn new(id: TransactionalId, action: TransactionAction, spare: Option<ProducerId>) -> Self {
        Self {
            id,
            action,
            spare,
            parked_until: None,
        }
    }
}

impl CoordinatorRequest for TransactionRequest {
    type Answer = Result<TransactionGrant, TransactionError>;

    fn group(&self) -> &GroupName {
        self.id.coordinator_key()
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let (answer, now) = (self.perform(context.round), context.round.now);
        let waits = matches!(answer, Err(TransactionError::StillEnding(_)))
            && now < *self.parked_until.get_or_insert(now + ENDING_WAIT_MAX);
        Ok((!waits).then_some(answer))
    }

    /// A stale number is harmless; a stale outcome or refusal is not.
    fn needs_quorum(&self, answer: &Self::Answer) -> bool {
        match answer {
            Ok(_) => !matches!(
                self.action,
                TransactionAction::Add(..) | TransactionAction::Verify(..)
            ),
            Err(error) => !error.is_transient(),
        }
    }

    fn ask_again_at(&self) -> Option<Instant> {
        self.parked_until
    }
}
