//! Join, heartbeat and leave in the consumer protocol (KIP-848).

use std::collections::BTreeSet;

use broker::{
    GroupError, GroupHeartbeat, HEARTBEAT_INTERVAL, JoinGroup, LeaveGroup, MemberAssignment,
    MemberSettings, NamedPartition, SESSION_TIMEOUT, ServerAssignor, TopicSubscription,
};
use kafka_wire::ErrorCode;
use kafka_wire::messages::consumer_group_heartbeat::{
    Assignment, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, TopicPartitions,
};
use model::access::{Operation, Resource, ResourceType};
use model::{GroupName, MemberId, TopicId};
use tokio::time::Instant;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::rights::{self, KafkaRefusal};
use crate::{failure, numbers};

/// Special member epochs.
const JOINS: i32 = 0;
const LEAVES: i32 = -1;
/// A static member leaves temporarily and keeps its partitions.
const LEAVES_FOR_A_WHILE: i32 = -2;

/// Default time for a member to release revoked partitions.
const REBALANCE_TIMEOUT_MS: u32 = 5 * 60_000;

impl KafkaHandler for ConsumerGroupHeartbeatRequest {
    async fn handle(self, call: &KafkaRequestContext) -> ConsumerGroupHeartbeatResponse {
        let heartbeat_interval_ms =
            i32::try_from(HEARTBEAT_INTERVAL.as_millis()).unwrap_or(i32::MAX);
        match answer(self, call).await {
            Ok((member, epoch, assigned)) => ConsumerGroupHeartbeatResponse {
                member_id: Some(member.to_string()),
                member_epoch: epoch,
                heartbeat_interval_ms,
                assignment: assigned.map(|assigned| Assignment {
                    topic_partitions: by_topic(&assigned, call),
                }),
                ..ConsumerGroupHeartbeatResponse::default()
            },
            Err(KafkaRefusal { code, reason }) => ConsumerGroupHeartbeatResponse {
                error_code: code.into(),
                error_message: reason,
                ..ConsumerGroupHeartbeatResponse::default()
            },
        }
    }
}

/// Returns the member's id, epoch and assignment.
async fn answer(
    request: ConsumerGroupHeartbeatRequest,
    call: &KafkaRequestContext,
) -> Result<(MemberId, i32, Option<BTreeSet<NamedPartition>>), KafkaRefusal> {
    let group = rights::group(call, Operation::Read, &request.group_id)?;
    let new = uuid::Uuid::new_v4().to_string();
    let member = match request.member_id.as_str() {
        // In version 0 the coordinator generates the id.
        "" if request.member_epoch == JOINS => &new,
        id => id,
    };
    let member = MemberId::new(member).map_err(KafkaRefusal::invalid)?;
    let epoch = request.member_epoch;
    if epoch == LEAVES {
        let leaver = member.clone();
        let left = call
            .broker
            .leave_group(LeaveGroup {
                group,
                member: leaver,
            })
            .await;
        left.map_err(refused)?;
        return Ok((member, epoch, None));
    }
    if epoch == LEAVES_FOR_A_WHILE {
        return Ok((member, epoch, None));
    }
    check_subscription(&request, call)?;
    let current = match u32::try_from(epoch) {
        Ok(0) => join(&group, &member, &request, MemberSettings::default(), call).await?,
        Ok(epoch) => stay(&group, &member, epoch, &request, call).await?,
        Err(_) => {
            let reason = format!("a member's epoch cannot be {epoch}");
            return Err(KafkaRefusal::invalid(reason));
        }
    };
    Ok((
        member,
        current.epoch.cast_signed(),
        Some(current.partitions),
    ))
}

/// The coordinator knows no rights and assigns every topic that a subscription names or matches.
fn check_subscription(
    request: &ConsumerGroupHeartbeatRequest,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    for topic in request.subscribed_topic_names.iter().flatten() {
        rights::check(call, Operation::Describe, Resource::topic(topic))?;
    }
    match request.subscribed_topic_regex.as_deref() {
        None | Some("") => Ok(()),
        Some(pattern) => {
            let checked = call.caller.check_pattern(pattern);
            checked.map_err(|denied| KafkaRefusal::denied(ResourceType::Topic, Some(&denied)))
        }
    }
}

/// Joins, or updates the member's settings. Omitted fields keep their values from `before`.
async fn join(
    group: &GroupName,
    member: &MemberId,
    request: &ConsumerGroupHeartbeatRequest,
    before: MemberSettings,
    call: &KafkaRequestContext,
) -> Result<MemberAssignment, KafkaRefusal> {
    let assignor = match request.server_assignor.as_deref() {
        None => None,
        Some(name) => Some(ServerAssignor::of_name(name).ok_or_else(|| {
            let reason = format!("there is no assignor `{name}`; use uniform or range");
            KafkaRefusal::new(ErrorCode::UnsupportedAssignor, reason)
        })?),
    };
    let invalid =
        |error: model::NameError| KafkaRefusal::new(ErrorCode::InvalidTopicException, error);
    let topics = match &request.subscribed_topic_names {
        Some(names) => {
            let names = names.iter().map(|name| model::TopicName::new(name));
            names.collect::<Result<_, _>>().map_err(invalid)?
        }
        None => before.subscription.topics,
    };
    let pattern = match request.subscribed_topic_regex.as_deref() {
        Some("") => None,
        Some(pattern) => Some(pattern.to_owned()),
        None => before.subscription.pattern,
    };
    let rebalance_timeout = u32::try_from(request.rebalance_timeout_ms).ok();
    let known = Some(before.rebalance_timeout_ms).filter(|known| *known > 0);
    let settings = MemberSettings {
        instance: request.instance_id.clone().or(before.instance),
        client_id: call.client_id.clone(),
        client_host: format!("/{}", call.client_host),
        subscription: TopicSubscription { topics, pattern },
        session_timeout_ms: u32::try_from(SESSION_TIMEOUT.as_millis()).unwrap_or(u32::MAX),
        rebalance_timeout_ms: rebalance_timeout.or(known).unwrap_or(REBALANCE_TIMEOUT_MS),
    };
    let wanted = JoinGroup::new(group.clone(), member.clone(), settings, assignor);
    call.broker.join_group(wanted).await.map_err(refused)
}

async fn stay(
    group: &GroupName,
    member: &MemberId,
    epoch: u32,
    request: &ConsumerGroupHeartbeatRequest,
    call: &KafkaRequestContext,
) -> Result<MemberAssignment, KafkaRefusal> {
    let has_wishes = request.subscribed_topic_names.is_some()
        || request.subscribed_topic_regex.is_some()
        || request.server_assignor.is_some();
    if has_wishes {
        let known = described(group, member, request, call).await?;
        join(group, member, request, known, call).await?;
    }
    let held = request
        .topic_partitions
        .as_deref()
        .map(|held| topic_partitions(held, call));
    // Kafka clients send heartbeats periodically, so do not long-poll.
    let now = Instant::now();
    let heartbeat = GroupHeartbeat::new(group.clone(), member.clone(), epoch, held, now);
    match call.broker.heartbeat_group(heartbeat).await {
        // Another process may have taken over the instance id.
        Err(GroupError::UnknownMember { .. }) if request.instance_id.is_some() => {
            described(group, member, request, call).await?;
            let (group, member) = (group.clone(), member.clone());
            Err(refused(GroupError::UnknownMember { group, member }))
        }
        result => result.map_err(refused),
    }
}

/// Returns a member's current settings. Fences it if another process has its instance id; otherwise the two would
/// replace each other forever.
async fn described(
    group: &GroupName,
    member: &MemberId,
    request: &ConsumerGroupHeartbeatRequest,
    call: &KafkaRequestContext,
) -> Result<MemberSettings, KafkaRefusal> {
    let unknown = || {
        let (group, member) = (group.clone(), member.clone());
        refused(GroupError::UnknownMember { group, member })
    };
    let described = match call.broker.describe_group(group.clone()).await {
        Err(GroupError::UnknownGroup { .. }) => return Err(unknown()),
        described => described.map_err(refused)?,
    };
    if let Some(known) = described.members.get(member) {
        return Ok(known.settings.clone());
    }
    let instance = request.instance_id.as_ref();
    let mut others = described.members.values();
    let is_taken =
        instance.is_some() && others.any(|one| one.settings.instance.as_ref() == instance);
    match instance.filter(|_| is_taken) {
        Some(instance) => Err(refused(GroupError::FencedInstance {
            group: group.clone(),
            instance: instance.clone(),
        })),
        None => Err(unknown()),
    }
}

fn refused(error: GroupError) -> KafkaRefusal {
    let code = match &error {
        // The member releases all partitions and rejoins.
        GroupError::StaleGeneration { .. } => ErrorCode::FencedMemberEpoch,
        GroupError::OtherProtocol { .. } => ErrorCode::GroupIdNotFound,
        error => failure::group(error),
    };
    KafkaRefusal::new(code, error)
}

fn topic_partitions(
    held: &[TopicPartitions],
    call: &KafkaRequestContext,
) -> BTreeSet<NamedPartition> {
    let of_topic = |of: &TopicPartitions| {
        // Skip deleted topics.
        let name = call.broker.topic_of_id(TopicId::from_bytes(of.topic_id));
        let partitions = of.partitions.iter();
        let named =
            partitions.filter_map(move |index| Some((name.clone()?, numbers::partition(*index)?)));
        named.collect::<Vec<_>>()
    };
    held.iter().flat_map(of_topic).collect()
}

/// Partitions by the ids of their topics.
fn by_topic(
    partitions: &BTreeSet<NamedPartition>,
    call: &KafkaRequestContext,
) -> Vec<TopicPartitions> {
    let mut topics: Vec<TopicPartitions> = Vec::new();
    for (topic, partition) in partitions {
        let Some(id) = call.broker.id_of_topic(topic) else {
            continue;
        };
        let partition = numbers::wire_partition(*partition);
        match topics
            .last_mut()
            .filter(|last| last.topic_id == *id.as_bytes())
        {
            Some(last) => last.partitions.push(partition),
            None => topics.push(TopicPartitions {
                topic_id: *id.as_bytes(),
                partitions: vec![partition],
            }),
        }
    }
    topics
}
