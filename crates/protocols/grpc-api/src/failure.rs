//! Maps broker errors to gRPC reasons and error metadata. Invalid batches and names get theirs in `rpc::error`;
//! refused callers, metadata changes and queues get theirs in `rpc_errors`.
//!
//! The broker's messages already name topic, partition, numbers and remedy; this module adds the machine-readable
//! parts.

mod transaction;

use broker::{
    At, COMMIT_METADATA_BYTES_MAX, CommitError, DeleteRecordsError, Explain, FetchError,
    GroupError, InitProducerError, ListOffsetsError, MissingTopicError, NotJoined, PartitionError,
    ProduceBatchError, ProduceRefusal, TransferLeadershipError,
};
use model::{BrokerId, GroupName, PartitionIndex, TopicName};
use rpc::{Reason, v1};
use rpc_errors::change;

use crate::forward::ForwardTarget;
pub(crate) use transaction::transaction;

/// Maps an error of one partition.
pub fn partition(failed: &At<PartitionError>) -> v1::Error {
    not_serving(failed, &failed.error)
}

/// Maps `error`, which is `failed`'s error or is nested in it.
fn not_serving(failed: &At<impl Explain>, error: &PartitionError) -> v1::Error {
    let said = |reason| located(reason, failed);
    match error {
        PartitionError::UnknownTopic => {
            v1::Error::new(Reason::UnknownTopic, failed.to_string()).with("topic", &failed.topic)
        }
        PartitionError::ShuttingDown => v1::Error::new(Reason::ShuttingDown, failed.to_string()),
        PartitionError::NotJoined(reason) => not_joined(reason),
        PartitionError::UnknownPartition { partitions } => {
            said(Reason::UnknownPartition).with("partitions", partitions)
        }
        PartitionError::NotLeader { leader } | PartitionError::BeingRepaired { leader, .. } => {
            with_leader(said(Reason::NotLeader), *leader)
        }
        PartitionError::Lost { .. } => said(Reason::RecordsLost),
        PartitionError::NoQuorum => said(Reason::NoQuorum),
        PartitionError::Damaged { file, byte, .. } => said(Reason::DataDamaged)
            .with("file", file.display())
            .with("byte", byte),
        PartitionError::InDoubt { .. } => said(Reason::ReplicaInDoubt),
        PartitionError::NotOpened { .. } | PartitionError::Stopped { .. } => {
            said(Reason::PartitionStopped)
        }
        PartitionError::Opening | PartitionError::NotCleaned { .. } => said(Reason::NotReady),
    }
}

pub(crate) fn missing_topic(error: &MissingTopicError) -> v1::Error {
    match error {
        MissingTopicError::Unknown { topic } => {
            v1::Error::new(Reason::UnknownTopic, error.to_string()).with("topic", topic)
        }
        MissingTopicError::NotCreated { topic, reason } => {
            reworded(change(reason), error).with("topic", topic)
        }
        MissingTopicError::NotJoined(reason) => not_joined(reason),
    }
}

pub(crate) fn not_joined(error: &NotJoined) -> v1::Error {
    v1::Error::new(Reason::NotReady, error.to_string())
}

pub(crate) fn produce(failed: &At<ProduceBatchError>) -> v1::Error {
    let said = |reason| located(reason, failed);
    let caused = |cause| {
        reworded(cause, failed)
            .with("topic", &failed.topic)
            .with("partition", failed.partition)
    };
    match &failed.error {
        ProduceBatchError::Partition(error) => not_serving(failed, error),
        ProduceBatchError::Invalid { reason } => caused(v1::Error::from(reason)),
        ProduceBatchError::NotCreated { reason } => {
            reworded(change(reason), failed).with("topic", &failed.topic)
        }
        ProduceBatchError::Refused(refusal) => match refusal {
            ProduceRefusal::OutOfOrderSequence {
                expected, found, ..
            } => said(Reason::OutOfOrderSequence)
                .with("expected", expected)
                .with("found", found),
            ProduceRefusal::DuplicateSequence {
                expected, found, ..
            } => said(Reason::DuplicateSequence)
                .with("expected", expected)
                .with("found", found),
            ProduceRefusal::SequenceReused { found, .. } => {
                said(Reason::OutOfOrderSequence).with("found", found)
            }
            ProduceRefusal::Fenced {
                current_epoch,
                found,
                ..
            } => said(Reason::ProducerFenced)
                .with("current_epoch", current_epoch)
                .with("found", found),
            ProduceRefusal::LogMovedOn { expected, actual } => said(Reason::LogMovedOn)
                .with("expected", expected)
                .with("actual", actual),
            ProduceRefusal::TransactionEnded { .. } => said(Reason::InvalidTransactionState),
            ProduceRefusal::TransactionOpen { .. } => said(Reason::TransactionalBatch),
            ProduceRefusal::TooManyTransactions { .. } => said(Reason::TooManyTransactions),
        },
        // Whatever became of the question to the coordinator, the batch was not written.
        ProduceBatchError::Transaction(error) if error.is_transient() => said(Reason::NotReady),
        ProduceBatchError::Transaction(error) => caused(transaction(error)),
        ProduceBatchError::Unfit { .. } => said(Reason::InvalidRecord),
        ProduceBatchError::NotValidated { .. } => said(Reason::NotReady),
        ProduceBatchError::TooManyProducers(full) => {
            said(Reason::Overloaded).with("limit", full.limit)
        }
        ProduceBatchError::InternalTopic => said(Reason::InvalidTopicName),
        ProduceBatchError::NoSpace { needed, free } => said(Reason::NoSpace)
            .with("needed", needed)
            .with("free", free),
        ProduceBatchError::OutcomeUnknown => said(Reason::OutcomeUnknown),
    }
}

pub(crate) fn fetch(failed: &At<FetchError>) -> v1::Error {
    not_read(failed, &failed.error)
}

/// Maps `error`, which is `failed`'s error or is nested in it.
fn not_read(failed: &At<impl Explain>, error: &FetchError) -> v1::Error {
    let said = |reason| located(reason, failed);
    match error {
        FetchError::Partition(error) => not_serving(failed, error),
        FetchError::InternalTopic => said(Reason::InvalidTopicName),
        FetchError::BelowLogStart { wanted, log_start } => said(Reason::OffsetBelowLogStart)
            .with("offset", wanted)
            .with("log_start", log_start),
        FetchError::AboveLogEnd { wanted, log_end } => said(Reason::OffsetAboveLogEnd)
            .with("offset", wanted)
            .with("log_end", log_end),
        FetchError::Damaged { file, byte, .. } => said(Reason::DataDamaged)
            .with("file", file.display())
            .with("byte", byte),
        FetchError::Unreadable { file, .. } => {
            said(Reason::ReadFailed).with("file", file.display())
        }
    }
}

pub(crate) fn list_offsets(failed: &At<ListOffsetsError>) -> v1::Error {
    match &failed.error {
        ListOffsetsError::Read(error) => not_read(failed, error),
        ListOffsetsError::Unfinished { .. } => located(Reason::NotReady, failed),
        ListOffsetsError::Records { reason } => {
            v1::Error::from(reason).in_partition(&failed.topic, failed.partition)
        }
    }
}

/// Maps an error of deleting records.
pub fn delete_records(failed: &At<DeleteRecordsError>) -> v1::Error {
    let said = |reason| located(reason, failed);
    match &failed.error {
        DeleteRecordsError::Partition(error) => not_serving(failed, error),
        DeleteRecordsError::AboveHighWatermark {
            wanted,
            high_watermark,
        } => said(Reason::OffsetAboveLogEnd)
            .with("offset", wanted)
            .with("high_watermark", high_watermark),
        DeleteRecordsError::InternalTopic => said(Reason::InvalidTopicName),
        DeleteRecordsError::NoSpace { needed, free } => said(Reason::NoSpace)
            .with("needed", needed)
            .with("free", free),
        DeleteRecordsError::OutcomeUnknown => said(Reason::OutcomeUnknown),
    }
}

pub(crate) fn group(error: &GroupError) -> v1::Error {
    let said =
        |reason, group: &GroupName| v1::Error::new(reason, error.to_string()).with("group", group);
    match error {
        GroupError::NotCoordinator { group, .. } => said(Reason::NotCoordinator, group),
        GroupError::Unavailable { group, reason } => {
            reworded(change(reason), error).with("group", group)
        }
        GroupError::UnknownGroup { group } => said(Reason::UnknownGroup, group),
        GroupError::UnknownMember { group, member } => {
            said(Reason::UnknownMember, group).with("member", member)
        }
        GroupError::StaleGeneration {
            group,
            member,
            generation,
            current,
            protocol: _,
        } => {
            let said = said(Reason::StaleGeneration, group).with("member", member);
            said.with("generation", generation).with("current", current)
        }
        GroupError::OtherProtocol { group, spoken } => {
            said(Reason::OtherGroupProtocol, group).with("protocol", spoken.as_str())
        }
        GroupError::OtherKind { group, kind } => {
            said(Reason::OtherGroupProtocol, group).with("protocol", kind.as_str())
        }
        GroupError::QueueFailed { group, .. } => said(Reason::OutcomeUnknown, group),
        GroupError::HasMembers { group } => said(Reason::GroupHasMembers, group),
        GroupError::TooManyMembers { group, limit }
        | GroupError::CoordinatorFull { group, limit, .. }
        | GroupError::TooLarge { group, limit, .. } => {
            said(Reason::GroupTooLarge, group).with("limit", limit)
        }
        GroupError::TooManyTransactions { group, limit } => {
            said(Reason::Overloaded, group).with("limit", limit)
        }
        GroupError::SessionTimeout {
            wanted_ms,
            min_ms,
            max_ms,
        } => {
            let said = v1::Error::new(Reason::InvalidSessionTimeout, error.to_string());
            said.with("value", wanted_ms)
                .with("min", min_ms)
                .with("max", max_ms)
        }
        GroupError::Pattern(_) => v1::Error::new(Reason::InvalidPattern, error.to_string()),
        // Only members on the classic protocol get these.
        GroupError::RebalanceInProgress { group }
        | GroupError::MemberIdRequired { group, .. }
        | GroupError::InconsistentProtocol { group }
        | GroupError::FencedInstance { group, .. } => said(Reason::Internal, group),
    }
}

pub(crate) fn commit(error: &CommitError) -> v1::Error {
    match error {
        CommitError::UnknownPartition { topic, partition } => {
            at(Reason::UnknownPartition, error, (topic, *partition))
        }
        CommitError::NotOwned {
            topic,
            partition,
            member,
        } => at(Reason::PartitionNotOwned, error, (topic, *partition)).with("member", member),
        CommitError::StaleGeneration {
            topic,
            partition,
            generation,
            since,
        } => {
            let said = at(Reason::StaleGeneration, error, (topic, *partition));
            said.with("generation", generation).with("since", since)
        }
        CommitError::MetadataTooLarge {
            topic,
            partition,
            bytes,
        } => {
            let said = at(Reason::CommitMetadataTooLarge, error, (topic, *partition));
            said.with("bytes", bytes)
                .with("limit", COMMIT_METADATA_BYTES_MAX)
        }
        CommitError::TooManyPending {
            topic,
            partition,
            limit,
        }
        | CommitError::OverBudget {
            topic,
            partition,
            limit,
        } => at(Reason::GroupTooLarge, error, (topic, *partition)).with("limit", limit),
    }
}

/// The error for groups that currently have no coordinator.
pub fn no_coordinator() -> v1::Error {
    let message = "some groups have no coordinator now, and are not listed; try again";
    v1::Error::new(Reason::NotCoordinator, message)
}

pub(crate) fn coordinator_unreachable(target: &ForwardTarget, cause: &str) -> v1::Error {
    let ForwardTarget { broker, address } = target;
    let message = format!(
        "broker {broker} coordinates the group and gave no answer at {address} ({cause}); try again in a moment"
    );
    v1::Error::new(Reason::OutcomeUnknown, message)
}

/// Maps an error of a leadership transfer.
pub fn transfer(failed: &At<TransferLeadershipError>) -> v1::Error {
    let said = |reason| located(reason, failed);
    match &failed.error {
        TransferLeadershipError::Partition(error) => not_serving(failed, error),
        TransferLeadershipError::NoReplica { broker } => {
            said(Reason::InvalidReplicas).with("broker", broker)
        }
        TransferLeadershipError::OnlyReplica => said(Reason::InvalidReplicas),
        TransferLeadershipError::NoEligibleReplica | TransferLeadershipError::Refused { .. } => {
            said(Reason::NotTransferred)
        }
    }
}

pub(crate) fn init_producer(error: &InitProducerError) -> v1::Error {
    reworded(change(&error.0), error)
}

/// Keeps the reason and metadata of `cause`, with the message of the error that wraps it.
fn reworded(mut cause: v1::Error, error: &impl std::error::Error) -> v1::Error {
    cause.message = error.to_string();
    cause
}

/// An error with `failed`'s message, and its topic and partition as metadata.
fn located(reason: Reason, failed: &At<impl Explain>) -> v1::Error {
    at(reason, failed, (&failed.topic, failed.partition))
}

fn at(
    reason: Reason,
    error: &impl std::error::Error,
    (topic, partition): (&TopicName, PartitionIndex),
) -> v1::Error {
    v1::Error::new(reason, error.to_string())
        .with("topic", topic)
        .with("partition", partition)
}

fn with_leader(error: v1::Error, leader: Option<BrokerId>) -> v1::Error {
    match leader {
        Some(leader) => error.with("leader", leader),
        None => error,
    }
}
