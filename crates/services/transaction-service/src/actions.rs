//! A producer's requests to its coordinator, and to the coordinator of a group.

use std::collections::BTreeSet;

use boxed::boxed;
use broker::{Broker, ChangeError, CommitError, CommitOffsets, GroupError};
use groups::{CommitPendingOffsets, PENDING_COMMIT_TIME_MAX};
use metadata::format::TRANSACTIONS_SINCE;
use model::{ProducerIdAndEpoch, TransactionNumber, TransactionalId};
use tokio::time::timeout;

use crate::calls::{ActOnTransaction, call};
use crate::{Participant, TransactionAction, TransactionError, TransactionGrant};

/// How a partition or group joins a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Enlistment {
    /// The producer has added it before it writes.
    Explicit,
    /// The first write adds it (KIP-890).
    Implicit,
}

/// Why no offset was added to a transaction, or that is unknown.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PendingCommitError {
    Transaction(TransactionError),
    Group(GroupError),
}

/// Performs an action, if this broker coordinates the id.
#[boxed]
pub async fn coordinate(
    broker: &Broker,
    id: &TransactionalId,
    action: TransactionAction,
) -> Result<TransactionGrant, TransactionError> {
    match broker.decide_transaction(id, action.clone(), None).await {
        Err(TransactionError::NeedsProducerId(_)) => {}
        answer => return answer,
    }
    // Every id begins here, so no new format is written before this.
    enable(broker, id)
        .await
        .map_err(|error| unavailable(id, error))?;
    let spare = broker
        .init_producer()
        .await
        .map_err(|error| unavailable(id, error))?;
    broker.decide_transaction(id, action, Some(spare)).await
}

/// Raises the metadata format to that of transactions. Fails while a broker is too old for it, or down.
#[boxed]
pub async fn enable(broker: &Broker, id: &TransactionalId) -> Result<(), ChangeError> {
    if is_enabled(broker) {
        return Ok(());
    }
    let raised = broker.require_format(TRANSACTIONS_SINCE).await;
    raised.inspect_err(|error| {
        tracing::warn!(transactional_id = %id, %error, "transactions cannot be enabled yet");
    })
}

/// Whether the cluster has ever had a transactional producer, as far as this broker knows.
pub fn is_enabled(broker: &Broker) -> bool {
    broker.metadata_version() >= TRANSACTIONS_SINCE
}

/// Adds offsets to a transaction, if this broker coordinates their group: one result for each, in the same order.
#[boxed]
pub async fn commit_offsets(
    broker: &Broker,
    id: &TransactionalId,
    producer: ProducerIdAndEpoch,
    enlistment: Enlistment,
    commit: CommitOffsets,
) -> Result<Vec<Result<(), CommitError>>, PendingCommitError> {
    commit_pending(broker, id, producer, enlistment, commit, false).await
}

/// Like [`commit_offsets`], but fails with [`GroupError::HasMembers`] unless the group is empty.
#[boxed]
pub async fn commit_offsets_of_empty_group(
    broker: &Broker,
    id: &TransactionalId,
    producer: ProducerIdAndEpoch,
    enlistment: Enlistment,
    commit: CommitOffsets,
) -> Result<Vec<Result<(), CommitError>>, PendingCommitError> {
    commit_pending(broker, id, producer, enlistment, commit, true).await
}

async fn commit_pending(
    broker: &Broker,
    id: &TransactionalId,
    producer: ProducerIdAndEpoch,
    enlistment: Enlistment,
    commit: CommitOffsets,
    needs_empty_group: bool,
) -> Result<Vec<Result<(), CommitError>>, PendingCommitError> {
    use PendingCommitError::{Group, Transaction};
    let committing = async {
        let group = BTreeSet::from([Participant::Group(commit.group.clone())]);
        let number = enlist(broker, id, producer, enlistment, group)
            .await
            .map_err(Transaction)?;
        let request = CommitPendingOffsets {
            commit,
            needs_empty_group,
            producer: producer.id,
            number,
        };
        let results = broker
            .commit_pending_offsets(request)
            .await
            .map_err(Group)?;
        results.ok_or_else(|| Transaction(TransactionError::Fenced(id.clone())))
    };
    let committed = timeout(PENDING_COMMIT_TIME_MAX, committing).await;
    committed.map_err(|elapsed| Transaction(unavailable(id, elapsed)))?
}

/// Asks the id's coordinator, wherever it is, for the number of the transaction that has these participants.
pub(crate) async fn enlist(
    broker: &Broker,
    id: &TransactionalId,
    producer: ProducerIdAndEpoch,
    enlistment: Enlistment,
    participants: BTreeSet<Participant>,
) -> Result<TransactionNumber, TransactionError> {
    let action = match enlistment {
        Enlistment::Explicit => TransactionAction::Verify(producer, participants),
        Enlistment::Implicit => TransactionAction::Add(producer, participants),
    };
    Ok(act_at_coordinator(broker, id, action).await?.number)
}

/// Calls [`coordinate`] on the id's coordinator, once. It checks no rights.
#[boxed]
pub async fn act_at_coordinator(
    broker: &Broker,
    id: &TransactionalId,
    action: TransactionAction,
) -> Result<TransactionGrant, TransactionError> {
    let coordinator = broker.coordinator_of(id.coordinator_key());
    let asked = ActOnTransaction {
        id: id.clone(),
        action,
    };
    let answer = call(broker, coordinator, asked).await;
    match answer.map_err(|failure| unavailable(id, failure.reason))? {
        Err(TransactionError::NotCoordinator(_)) => {
            Err(unavailable(id, "its coordinator is changing"))
        }
        answer => answer,
    }
}

fn unavailable(id: &TransactionalId, reason: impl ToString) -> TransactionError {
    TransactionError::Unavailable(id.clone(), reason.to_string())
}
