//! Which requests need a right, and the checks that handlers share.
//!
//! A handler checks the right before it looks a name up, so hidden and missing names get the same response. Only a
//! name's syntax is validated earlier. The rights and error codes are Kafka's.

mod changes;
mod debts;

use std::fmt::Display;

use broker::{AccessDenied, ChangeError, GroupError, TopicDetails};
use kafka_wire::{Api, ErrorCode};
use model::access::{Operation, Resource, ResourceType};
use model::group::{RESERVED_FOR_TRANSFORMS, TRANSFORM_PREFIX};
use model::{GroupName, TopicId, TopicName, TransactionalId};
use queue_service::QueueError;

use crate::call::KafkaRequestContext;
use crate::{failure, numbers};

pub(crate) use changes::{TopicChangeQuota, audit};
pub(crate) use debts::EarlierDebts;

/// Whether every path through an API's handler must check a right, or declare that the request names nothing to check.
///
/// Has no wildcard, so a new API does not compile without a rule. `tests/listener/rights/` lists each API's rights.
pub(crate) const fn needs_check(api: Api) -> bool {
    match api {
        Api::ApiVersions | Api::SaslHandshake | Api::SaslAuthenticate => false,
        // Metadata reports the same addresses to every client.
        Api::DescribeCluster => false,
        Api::Produce
        | Api::Fetch
        | Api::ListOffsets
        | Api::Metadata
        | Api::OffsetCommit
        | Api::OffsetFetch
        | Api::FindCoordinator
        | Api::JoinGroup
        | Api::Heartbeat
        | Api::LeaveGroup
        | Api::SyncGroup
        | Api::DescribeGroups
        | Api::ListGroups
        | Api::CreateTopics
        | Api::DeleteTopics
        | Api::DeleteRecords
        | Api::InitProducerId
        | Api::OffsetForLeaderEpoch
        | Api::AddPartitionsToTxn
        | Api::AddOffsetsToTxn
        | Api::EndTxn
        | Api::WriteTxnMarkers
        | Api::TxnOffsetCommit
        | Api::DescribeProducers
        | Api::DescribeTransactions
        | Api::ListTransactions
        | Api::DescribeAcls
        | Api::CreateAcls
        | Api::DeleteAcls
        | Api::DescribeConfigs
        | Api::AlterConfigs
        | Api::AlterReplicaLogDirs
        | Api::DescribeLogDirs
        | Api::CreatePartitions
        | Api::DeleteGroups
        | Api::ElectLeaders
        | Api::IncrementalAlterConfigs
        | Api::AlterPartitionReassignments
        | Api::ListPartitionReassignments
        | Api::OffsetDelete
        | Api::DescribeClientQuotas
        | Api::AlterClientQuotas
        | Api::DescribeUserScramCredentials
        | Api::AlterUserScramCredentials
        | Api::ConsumerGroupHeartbeat
        | Api::ConsumerGroupDescribe
        | Api::DescribeTopicPartitions
        | Api::ListConfigResources
        | Api::ShareGroupHeartbeat
        | Api::ShareGroupDescribe
        | Api::ShareFetch
        | Api::ShareAcknowledge
        | Api::DescribeShareGroupOffsets
        | Api::AlterShareGroupOffsets
        | Api::DeleteShareGroupOffsets => true,
    }
}

/// An error code with its message. Converts to just the code for responses without a message.
#[derive(Clone, Debug)]
pub(crate) struct KafkaRefusal {
    pub(crate) code: ErrorCode,
    pub(crate) reason: Option<String>,
}

impl KafkaRefusal {
    pub(crate) fn new(code: ErrorCode, reason: impl Display) -> Self {
        let reason = Some(reason.to_string());
        Self { code, reason }
    }

    pub(crate) fn invalid(reason: impl Display) -> Self {
        Self::new(ErrorCode::InvalidRequest, reason)
    }

    /// A missing right on a resource of this type. Without `denied`, there is only the code.
    pub(crate) fn denied(kind: ResourceType, denied: Option<&AccessDenied>) -> Self {
        let code = match kind {
            ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
            ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
            ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
            ResourceType::Cluster | ResourceType::DelegationToken | ResourceType::User => {
                ErrorCode::ClusterAuthorizationFailed
            }
        };
        let reason = denied.map(AccessDenied::to_string);
        Self { code, reason }
    }
}

impl From<ErrorCode> for KafkaRefusal {
    fn from(code: ErrorCode) -> Self {
        Self { code, reason: None }
    }
}

impl From<KafkaRefusal> for ErrorCode {
    fn from(refusal: KafkaRefusal) -> Self {
        refusal.code
    }
}

impl From<ChangeError> for KafkaRefusal {
    fn from(error: ChangeError) -> Self {
        Self::new(failure::change(&error), error)
    }
}

impl From<QueueError> for KafkaRefusal {
    fn from(error: QueueError) -> Self {
        Self::new(failure::queue(&error), error)
    }
}

impl From<GroupError> for KafkaRefusal {
    fn from(error: GroupError) -> Self {
        Self::new(failure::group(&error), error)
    }
}

/// Checks one right. A request's first refusals are audited and have a message.
pub(crate) fn check(
    call: &KafkaRequestContext,
    operation: Operation,
    resource: Resource<'_>,
) -> Result<(), KafkaRefusal> {
    let checked = call
        .caller
        .check_counted(operation, resource, &call.refusals);
    checked.map_err(|denied| match denied {
        // Clients give up after a refusal. They retry this code, in a fetch and in a commit.
        Some(denied) if denied.is_temporary() && resource.kind == ResourceType::Topic => {
            KafkaRefusal::new(ErrorCode::UnknownTopicOrPartition, denied)
        }
        denied => KafkaRefusal::denied(resource.kind, denied.as_ref()),
    })
}

/// Checks that the caller may create a topic.
pub(crate) fn check_create(call: &KafkaRequestContext, topic: &str) -> Result<(), KafkaRefusal> {
    let checked = call
        .caller
        .check_create_topic_counted(topic, &call.refusals);
    checked.map_err(|denied| KafkaRefusal::denied(ResourceType::Topic, denied.as_ref()))
}

/// Parses a topic's name and checks a right on it.
pub(crate) fn topic(
    call: &KafkaRequestContext,
    operation: Operation,
    name: &str,
) -> Result<TopicName, KafkaRefusal> {
    let topic = numbers::topic(name).inspect_err(|_| call.caller.nothing_to_check())?;
    check(call, operation, Resource::topic(name))?;
    Ok(topic)
}

/// Resolves a topic's id and checks a right on it. The id of a topic that the caller may not describe counts as
/// unknown, except to read or write it: clients retry an unknown id for ever, so one that loses its right would never
/// learn why. Ids cannot be guessed, and that refusal has no name. Refusing unknown ids too would make clients fail
/// when their topic is recreated.
pub(crate) fn topic_of_id(
    call: &KafkaRequestContext,
    operation: Operation,
    id: [u8; 16],
) -> Result<TopicName, KafkaRefusal> {
    let Some(topic) = call.broker.topic_of_id(TopicId::from_bytes(id)) else {
        call.caller.nothing_to_check();
        return Err(ErrorCode::UnknownTopicId.into());
    };
    match check(call, operation, Resource::topic(topic.as_str())) {
        Ok(()) => Ok(topic),
        Err(refusal) if is_visible(call, topic.as_str()) => Err(refusal),
        Err(refusal) if matches!(operation, Operation::Read | Operation::Write) => {
            Err(refusal.code.into())
        }
        Err(_) => Err(ErrorCode::UnknownTopicId.into()),
    }
}

/// [`topic_of_id`] from version `ids_since` on, [`topic`] before.
pub(crate) fn topic_by_version(
    call: &KafkaRequestContext,
    operation: Operation,
    (name, id): (&str, [u8; 16]),
    ids_since: i16,
) -> Result<TopicName, KafkaRefusal> {
    match call.version >= ids_since {
        true => topic_of_id(call, operation, id),
        false => topic(call, operation, name),
    }
}

/// Parses a group's name and checks a right on it.
pub(crate) fn group(
    call: &KafkaRequestContext,
    operation: Operation,
    name: &str,
) -> Result<GroupName, KafkaRefusal> {
    let group = GroupName::new(name).map_err(|error| {
        call.caller.nothing_to_check();
        KafkaRefusal::new(ErrorCode::InvalidGroupId, error)
    })?;
    check(call, operation, Resource::group(name))?;
    if operation != Operation::Describe && group.of_transform().is_some() {
        return Err(KafkaRefusal::new(
            ErrorCode::InvalidGroupId,
            RESERVED_FOR_TRANSFORMS,
        ));
    }
    Ok(group)
}

/// Checks a right on a transactional id and parses it.
pub(crate) fn transactional_id(
    call: &KafkaRequestContext,
    operation: Operation,
    id: &str,
) -> Result<TransactionalId, KafkaRefusal> {
    check_transactional_id(call, operation, id)?;
    TransactionalId::new(id).map_err(KafkaRefusal::invalid)
}

/// Checks a right on a transactional id. Those of transforms can only be described.
pub(crate) fn check_transactional_id(
    call: &KafkaRequestContext,
    operation: Operation,
    id: &str,
) -> Result<(), KafkaRefusal> {
    check(call, operation, Resource::transactional_id(id))?;
    match operation != Operation::Describe && id.starts_with(TRANSFORM_PREFIX) {
        true => Err(KafkaRefusal::new(
            ErrorCode::TransactionalIdAuthorizationFailed,
            RESERVED_FOR_TRANSFORMS,
        )),
        false => Ok(()),
    }
}

/// Whether a list may show this topic. Not audited.
pub(crate) fn is_visible(call: &KafkaRequestContext, topic: &str) -> bool {
    call.caller.may(Operation::Describe, Resource::topic(topic))
}

/// All topics that the caller may describe.
pub(crate) fn visible_topics(call: &KafkaRequestContext) -> Vec<TopicDetails> {
    let mut topics = call.broker.describe_topics(None).topics;
    allow_empty(call, &topics);
    topics.retain(|topic| is_visible(call, topic.name.as_str()));
    topics
}

/// For handlers that check each entry of a list: an empty one needs no right.
pub(crate) fn allow_empty<T>(call: &KafkaRequestContext, entries: &[T]) {
    if entries.is_empty() {
        call.caller.nothing_to_check();
    }
}
