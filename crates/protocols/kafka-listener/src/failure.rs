//! Maps broker errors to Kafka error codes.
//!
//! The code decides whether a client retries, refreshes its metadata first, or assumes that the request may have been
//! applied. The broker's message is included if the response has a field for it.

mod metadata_refusal;

use broker::{
    At, ChangeError, CommitError, DeleteOffsetError, DeleteRecordsError, FetchError, GroupError,
    GroupProtocol, ListOffsetsError, PartitionError, ProduceBatchError, ProduceRefusal,
    TransferLeadershipError,
};
use kafka_wire::ErrorCode;
use model::batch::{BatchError, HeaderError, InvalidBatch};
use queue_service::{QueueError, TopologyErrorKind};
use transaction_service::TransactionError;

pub(crate) use metadata_refusal::access;

/// Unless the partition does not exist, these codes make clients refresh their metadata and retry.
pub(crate) const fn partition(error: &PartitionError) -> ErrorCode {
    match error {
        PartitionError::UnknownTopic | PartitionError::UnknownPartition { .. } => {
            ErrorCode::UnknownTopicOrPartition
        }
        PartitionError::NotLeader { .. }
        | PartitionError::BeingRepaired { .. }
        | PartitionError::NoQuorum
        | PartitionError::Opening
        | PartitionError::NotCleaned { .. }
        | PartitionError::NotJoined(_)
        | PartitionError::ShuttingDown => ErrorCode::NotLeaderOrFollower,
        PartitionError::Lost { .. }
        | PartitionError::Damaged { .. }
        | PartitionError::InDoubt { .. }
        | PartitionError::NotOpened { .. }
        | PartitionError::Stopped { .. } => ErrorCode::KafkaStorageError,
    }
}

pub(crate) const fn produce(failed: &At<ProduceBatchError>) -> ErrorCode {
    match &failed.error {
        // Includes `NoQuorum`: a code for that would make clients retry here forever while another broker leads.
        ProduceBatchError::Partition(reason) => partition(reason),
        ProduceBatchError::Invalid { reason, .. } => batch(reason),
        ProduceBatchError::NotCreated { .. } => ErrorCode::UnknownTopicOrPartition,
        ProduceBatchError::Refused(ProduceRefusal::OutOfOrderSequence { .. }) => {
            ErrorCode::OutOfOrderSequenceNumber
        }
        ProduceBatchError::Refused(ProduceRefusal::DuplicateSequence { .. }) => {
            ErrorCode::DuplicateSequenceNumber
        }
        // With this code librdkafka aborts and takes a new epoch. With that of a gap it would fail for good.
        ProduceBatchError::Refused(ProduceRefusal::SequenceReused { .. }) => {
            ErrorCode::UnknownProducerId
        }
        ProduceBatchError::Refused(ProduceRefusal::Fenced { .. }) => {
            ErrorCode::InvalidProducerEpoch
        }
        ProduceBatchError::Refused(
            ProduceRefusal::TransactionEnded { .. } | ProduceRefusal::TransactionOpen { .. },
        ) => ErrorCode::InvalidTxnState,
        ProduceBatchError::Refused(ProduceRefusal::TooManyTransactions { .. }) => {
            ErrorCode::PolicyViolation
        }
        // Producers do not expect a coordinator's codes here.
        ProduceBatchError::Transaction(reason) if reason.is_transient() => {
            ErrorCode::NotEnoughReplicas
        }
        ProduceBatchError::Transaction(reason) => transaction(reason, false),
        // Kafka clients cannot set an expected offset.
        ProduceBatchError::Refused(ProduceRefusal::LogMovedOn { .. }) => ErrorCode::InvalidRequest,
        ProduceBatchError::Unfit { .. } => ErrorCode::InvalidRecord,
        // Every client retries this code, and takes the batch for unwritten.
        ProduceBatchError::NotValidated { .. } | ProduceBatchError::TooManyProducers(_) => {
            ErrorCode::NotEnoughReplicas
        }
        ProduceBatchError::InternalTopic => ErrorCode::InvalidTopicException,
        ProduceBatchError::NoSpace { .. } => ErrorCode::KafkaStorageError,
        ProduceBatchError::OutcomeUnknown => ErrorCode::NotEnoughReplicasAfterAppend,
    }
}

/// `knows_fenced`: whether the request's version has `ProducerFenced`.
pub(crate) const fn transaction(error: &TransactionError, knows_fenced: bool) -> ErrorCode {
    match error {
        TransactionError::NotCoordinator(_) => ErrorCode::NotCoordinator,
        TransactionError::Unavailable(..)
        | TransactionError::NeedsProducerId(_)
        | TransactionError::StaleConnection(_) => ErrorCode::CoordinatorNotAvailable,
        TransactionError::StillEnding(_) => ErrorCode::ConcurrentTransactions,
        TransactionError::UnknownProducer(_) => ErrorCode::InvalidProducerIdMapping,
        TransactionError::Fenced(_) if knows_fenced => ErrorCode::ProducerFenced,
        TransactionError::Fenced(_) => ErrorCode::InvalidProducerEpoch,
        TransactionError::NotOngoing(_) | TransactionError::NotAdded(_) => {
            ErrorCode::InvalidTxnState
        }
        TransactionError::UnknownPartition(_) => ErrorCode::UnknownTopicOrPartition,
        TransactionError::Timeout { .. } => ErrorCode::InvalidTransactionTimeout,
        TransactionError::TooManyIds { .. } | TransactionError::TooManyParticipants { .. } => {
            ErrorCode::PolicyViolation
        }
    }
}

pub(crate) const fn batch(reason: &InvalidBatch) -> ErrorCode {
    match reason {
        InvalidBatch::Corrupt(BatchError::Header(HeaderError::UnsupportedMagic { .. }))
        | InvalidBatch::Corrupt(BatchError::TrailingBytes { .. })
        | InvalidBatch::Control
        | InvalidBatch::MissingKey { .. }
        | InvalidBatch::Transactional
        | InvalidBatch::UnknownAttributes { .. }
        | InvalidBatch::WrongCount { .. }
        | InvalidBatch::NegativeSequence { .. } => ErrorCode::InvalidRecord,
        InvalidBatch::Corrupt(_) => ErrorCode::CorruptMessage,
        InvalidBatch::TooLarge { .. } => ErrorCode::MessageTooLarge,
        InvalidBatch::UnknownCodec { .. } => ErrorCode::UnsupportedCompressionType,
        InvalidBatch::TimestampOutOfRange { .. } => ErrorCode::InvalidTimestamp,
    }
}

pub(crate) const fn fetch(error: &FetchError) -> ErrorCode {
    match error {
        FetchError::Partition(reason) => partition(reason),
        // Consumers retry most codes forever, but report this one.
        FetchError::InternalTopic => ErrorCode::TopicAuthorizationFailed,
        FetchError::BelowLogStart { .. } | FetchError::AboveLogEnd { .. } => {
            ErrorCode::OffsetOutOfRange
        }
        FetchError::Damaged { .. } => ErrorCode::CorruptMessage,
        FetchError::Unreadable { .. } => ErrorCode::KafkaStorageError,
    }
}

pub(crate) const fn list_offsets(failed: &At<ListOffsetsError>) -> ErrorCode {
    match &failed.error {
        ListOffsetsError::Read(reason) => fetch(reason),
        ListOffsetsError::Unfinished { .. } => ErrorCode::RequestTimedOut,
        ListOffsetsError::Records { .. } => ErrorCode::CorruptMessage,
    }
}

pub(crate) const fn delete_records(failed: &At<DeleteRecordsError>) -> ErrorCode {
    match &failed.error {
        DeleteRecordsError::Partition(reason) => partition(reason),
        DeleteRecordsError::AboveHighWatermark { .. } => ErrorCode::OffsetOutOfRange,
        DeleteRecordsError::InternalTopic => ErrorCode::InvalidTopicException,
        DeleteRecordsError::NoSpace { .. } => ErrorCode::KafkaStorageError,
        DeleteRecordsError::OutcomeUnknown => ErrorCode::RequestTimedOut,
    }
}

pub(crate) const fn transfer(failed: &At<TransferLeadershipError>) -> ErrorCode {
    match &failed.error {
        TransferLeadershipError::Partition(reason) => partition(reason),
        TransferLeadershipError::NoReplica { .. }
        | TransferLeadershipError::OnlyReplica
        | TransferLeadershipError::NoEligibleReplica
        | TransferLeadershipError::Refused { .. } => ErrorCode::PreferredLeaderNotAvailable,
    }
}

/// Maps a failed change of the cluster metadata. An unknown outcome is a timeout, as in Kafka.
pub(crate) const fn change(error: &ChangeError) -> ErrorCode {
    match error {
        ChangeError::Refused(refusal) => metadata_refusal::of(refusal),
        ChangeError::TooLarge { .. } => ErrorCode::InvalidRequest,
        ChangeError::OverQuota { .. } => ErrorCode::ThrottlingQuotaExceeded,
        ChangeError::TooManyReplicas { .. } | ChangeError::UpgradeFirst { .. } => {
            ErrorCode::PolicyViolation
        }
        ChangeError::NoSpace { .. }
        | ChangeError::NoSpaceForReplicas { .. }
        | ChangeError::Stopped { .. } => ErrorCode::KafkaStorageError,
        ChangeError::NotLeader { .. }
        | ChangeError::NoQuorum
        | ChangeError::TooManyWaiting { .. }
        | ChangeError::OutcomeUnknown
        | ChangeError::ShuttingDown => ErrorCode::RequestTimedOut,
    }
}

/// The code that answers a change, also one that succeeded.
pub(crate) fn of_change<T>(changed: &Result<T, ChangeError>) -> ErrorCode {
    changed.as_ref().err().map_or(ErrorCode::None, change)
}

pub(crate) const fn group(error: &GroupError) -> ErrorCode {
    match error {
        GroupError::NotCoordinator { .. } => ErrorCode::NotCoordinator,
        GroupError::Unavailable { .. } | GroupError::TooManyTransactions { .. } => {
            ErrorCode::CoordinatorNotAvailable
        }
        GroupError::UnknownGroup { .. } | GroupError::OtherKind { .. } => {
            ErrorCode::GroupIdNotFound
        }
        GroupError::QueueFailed {
            is_transient: true, ..
        } => ErrorCode::CoordinatorNotAvailable,
        GroupError::QueueFailed { .. } => ErrorCode::InvalidRequest,
        GroupError::UnknownMember { .. } => ErrorCode::UnknownMemberId,
        GroupError::StaleGeneration {
            protocol: GroupProtocol::Classic,
            ..
        } => ErrorCode::IllegalGeneration,
        GroupError::StaleGeneration { .. } => ErrorCode::StaleMemberEpoch,
        GroupError::OtherProtocol { .. } | GroupError::InconsistentProtocol { .. } => {
            ErrorCode::InconsistentGroupProtocol
        }
        GroupError::HasMembers { .. } => ErrorCode::NonEmptyGroup,
        GroupError::TooManyMembers { .. }
        | GroupError::CoordinatorFull { .. }
        | GroupError::TooLarge { .. } => ErrorCode::GroupMaxSizeReached,
        GroupError::SessionTimeout { .. } => ErrorCode::InvalidSessionTimeout,
        GroupError::Pattern(_) => ErrorCode::InvalidRegularExpression,
        GroupError::RebalanceInProgress { .. } => ErrorCode::RebalanceInProgress,
        GroupError::MemberIdRequired { .. } => ErrorCode::MemberIdRequired,
        GroupError::FencedInstance { .. } => ErrorCode::FencedInstanceId,
    }
}

/// Maps an error of a share group's queue.
pub(crate) const fn queue(error: &QueueError) -> ErrorCode {
    match error {
        QueueError::Topology(error) if matches!(error.kind, TopologyErrorKind::UnknownQueue) => {
            ErrorCode::UnknownTopicOrPartition
        }
        QueueError::Deleted { .. } => ErrorCode::UnknownTopicOrPartition,
        QueueError::NotEnabled(reason) | QueueError::FormatNotRaised(reason) => change(reason),
        QueueError::NoSpace { .. } => ErrorCode::KafkaStorageError,
        QueueError::SessionLost
        | QueueError::Unavailable { .. }
        | QueueError::OutcomeUnknown { .. } => ErrorCode::RequestTimedOut,
        QueueError::Topology(_)
        | QueueError::ExclusiveConsumer { .. }
        | QueueError::QueueFull { .. }
        | QueueError::Unsupported { .. }
        | QueueError::TooLarge { .. }
        | QueueError::Refused { .. } => ErrorCode::InvalidRequest,
    }
}

pub(crate) const fn commit(error: &CommitError) -> ErrorCode {
    match error {
        CommitError::UnknownPartition { .. } => ErrorCode::UnknownTopicOrPartition,
        CommitError::NotOwned { .. } | CommitError::StaleGeneration { .. } => {
            ErrorCode::StaleMemberEpoch
        }
        CommitError::MetadataTooLarge { .. } => ErrorCode::OffsetMetadataTooLarge,
        CommitError::OverBudget { .. } | CommitError::TooManyPending { .. } => {
            ErrorCode::InvalidCommitOffsetSize
        }
    }
}

pub(crate) const fn delete_offset(error: &DeleteOffsetError) -> ErrorCode {
    match error {
        DeleteOffsetError::UnknownPartition { .. } => ErrorCode::UnknownTopicOrPartition,
        DeleteOffsetError::Subscribed { .. } => ErrorCode::GroupSubscribedToTopic,
    }
}

#[cfg(test)]
mod tests {
    use broker_fixture::{name, partition};
    use model::{ProducerId, TransactionalId};

    use super::*;

    #[test]
    fn a_limit_on_transactions_is_an_error_that_no_client_retries() {
        let (id, limit) = (|| TransactionalId::new("payer").unwrap(), 1);
        let producer = ProducerId::new(1);
        let of_batch = |error| produce(&At::new(&name("t"), partition(0), error));
        let codes = [
            transaction(&TransactionError::TooManyIds { id: id(), limit }, true),
            of_batch(ProduceBatchError::Transaction(
                TransactionError::TooManyParticipants { id: id(), limit },
            )),
            of_batch(ProduceBatchError::Refused(
                ProduceRefusal::TooManyTransactions { producer },
            )),
        ];
        assert_eq!(codes, [ErrorCode::PolicyViolation; 3]);
    }
}
