//! Which of Kafka's codes each error of the broker has. The only place that knows.
//!
//! Clients act on codes: which ones they try again, after looking who leads or not, and which may have been done all the same.
//! The broker's texts go along where a response has room for them.

mod refusal;

use broker::{
    At, ChangeError, CommitError, DeleteOffsetError, DeleteRecordsError, FetchError, GroupError,
    GroupProtocol, ListOffsetsError, PartitionError, ProduceError, ProduceRefusal,
    TransferLeadershipError,
};
use kafka_wire::ErrorCode;
use model::batch::{BatchError, HeaderError, InvalidBatch};

/// Why a partition does not serve. But where there is none, clients look who leads, and try again.
pub(crate) const fn partition(error: &PartitionError) -> ErrorCode {
    match error {
        PartitionError::UnknownTopic | PartitionError::UnknownPartition { .. } => {
            ErrorCode::UnknownTopicOrPartition
        }
        PartitionError::NotLeader { .. }
        | PartitionError::BeingRepaired { .. }
        | PartitionError::NoQuorum
        | PartitionError::Opening
        | PartitionError::NotJoined(_)
        | PartitionError::ShuttingDown => ErrorCode::NotLeaderOrFollower,
        PartitionError::Lost { .. }
        | PartitionError::Damaged { .. }
        | PartitionError::InDoubt { .. }
        | PartitionError::NotOpened { .. }
        | PartitionError::Stopped { .. } => ErrorCode::KafkaStorageError,
    }
}

/// Why a batch was not acknowledged.
pub(crate) const fn produce(failed: &At<ProduceError>) -> ErrorCode {
    match &failed.error {
        // Without a quorum, too: a code that says so would have clients try again here for ever, while another leads.
        ProduceError::Partition(reason) => partition(reason),
        ProduceError::Invalid { reason, .. } => batch(reason),
        ProduceError::NotCreated { .. } => ErrorCode::UnknownTopicOrPartition,
        ProduceError::Refused(ProduceRefusal::OutOfOrderSequence { .. }) => {
            ErrorCode::OutOfOrderSequenceNumber
        }
        ProduceError::Refused(ProduceRefusal::DuplicateSequence { .. }) => {
            ErrorCode::DuplicateSequenceNumber
        }
        ProduceError::Refused(ProduceRefusal::Fenced { .. }) => ErrorCode::InvalidProducerEpoch,
        // Kafka's clients cannot ask for an offset.
        ProduceError::Refused(ProduceRefusal::LogMovedOn { .. }) => ErrorCode::InvalidRequest,
        ProduceError::NoSpace { .. } => ErrorCode::KafkaStorageError,
        ProduceError::OutcomeUnknown => ErrorCode::NotEnoughReplicasAfterAppend,
    }
}

/// Which rule a batch breaks.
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

/// Why nothing was read.
pub(crate) const fn fetch(error: &FetchError) -> ErrorCode {
    match error {
        FetchError::Partition(reason) => partition(reason),
        FetchError::BelowLogStart { .. } | FetchError::AboveLogEnd { .. } => {
            ErrorCode::OffsetOutOfRange
        }
        FetchError::Damaged { .. } => ErrorCode::CorruptMessage,
        FetchError::Unreadable { .. } => ErrorCode::KafkaStorageError,
    }
}

/// Why an offset was not found.
pub(crate) const fn list_offsets(failed: &At<ListOffsetsError>) -> ErrorCode {
    match &failed.error {
        ListOffsetsError::Read(reason) => fetch(reason),
        ListOffsetsError::Records { .. } => ErrorCode::CorruptMessage,
    }
}

/// Why records were not deleted.
pub(crate) const fn delete_records(failed: &At<DeleteRecordsError>) -> ErrorCode {
    match &failed.error {
        DeleteRecordsError::Partition(reason) => partition(reason),
        DeleteRecordsError::AboveHighWatermark { .. } => ErrorCode::OffsetOutOfRange,
        DeleteRecordsError::NoSpace { .. } => ErrorCode::KafkaStorageError,
        DeleteRecordsError::OutcomeUnknown => ErrorCode::RequestTimedOut,
    }
}

/// Why a leadership was not handed over.
pub(crate) const fn transfer(failed: &At<TransferLeadershipError>) -> ErrorCode {
    match &failed.error {
        TransferLeadershipError::Partition(reason) => partition(reason),
        TransferLeadershipError::NoReplica { .. }
        | TransferLeadershipError::OnlyReplica
        | TransferLeadershipError::NobodyElse
        | TransferLeadershipError::Refused { .. } => ErrorCode::PreferredLeaderNotAvailable,
    }
}

/// Why the cluster's state was not changed. What may have been done times out, as in Kafka.
pub(crate) const fn change(error: &ChangeError) -> ErrorCode {
    match error {
        ChangeError::Refused(refusal) => refusal::of(refusal),
        ChangeError::TooLarge { .. } => ErrorCode::InvalidRequest,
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

/// Why a group does not do what is asked of it.
pub(crate) const fn group(error: &GroupError) -> ErrorCode {
    match error {
        GroupError::NotCoordinator { .. } => ErrorCode::NotCoordinator,
        GroupError::Unavailable { .. } => ErrorCode::CoordinatorNotAvailable,
        GroupError::UnknownGroup { .. } => ErrorCode::GroupIdNotFound,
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

/// Why an offset was not committed.
pub(crate) const fn commit(error: &CommitError) -> ErrorCode {
    match error {
        CommitError::UnknownPartition { .. } => ErrorCode::UnknownTopicOrPartition,
        CommitError::NotOwned { .. } | CommitError::StaleGeneration { .. } => {
            ErrorCode::StaleMemberEpoch
        }
        CommitError::MetadataTooLarge { .. } => ErrorCode::OffsetMetadataTooLarge,
    }
}

/// Why a committed offset was not deleted.
pub(crate) const fn delete_offset(error: &DeleteOffsetError) -> ErrorCode {
    match error {
        DeleteOffsetError::UnknownPartition { .. } => ErrorCode::UnknownTopicOrPartition,
        DeleteOffsetError::Subscribed { .. } => ErrorCode::GroupSubscribedToTopic,
    }
}
