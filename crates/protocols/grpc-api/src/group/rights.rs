//! Checks the rights of group requests, and hides topics in their responses.

use broker::TopicSubscription;
use model::access::{Operation, Resource};
use model::{GroupName, TopicName};
use rpc::{Reason, v1};

use crate::access::GrpcCaller;

/// Validates a group's name and checks the caller's right on it.
pub(crate) async fn allowed_group(
    caller: &GrpcCaller,
    operation: Operation,
    group: &str,
) -> Result<GroupName, v1::Error> {
    let name = GroupName::new(group)?;
    caller.check(operation, Resource::group(group)).await?;
    if operation != Operation::Describe && name.of_transform().is_some() {
        return Err(
            v1::Error::new(Reason::ReservedName, model::group::RESERVED_FOR_TRANSFORMS)
                .with("group", group),
        );
    }
    Ok(name)
}

/// The coordinator knows no rights, so the caller must be allowed to describe whatever it could assign.
pub(super) async fn check_subscription(
    caller: &GrpcCaller,
    subscription: &TopicSubscription,
) -> Result<(), v1::Error> {
    for topic in &subscription.topics {
        caller
            .check(Operation::Describe, Resource::topic(topic.as_str()))
            .await?;
    }
    match &subscription.pattern {
        Some(pattern) => caller.check_pattern(pattern).await,
        None => Ok(()),
    }
}

/// Checks that the caller may describe every topic.
pub(super) async fn check_described(
    caller: &GrpcCaller,
    topics: &[v1::TopicPartitions],
) -> Result<(), v1::Error> {
    for one in topics {
        let topic = TopicName::new(&one.topic)?;
        caller
            .check(Operation::Describe, Resource::topic(topic.as_str()))
            .await?;
    }
    Ok(())
}

/// Refuses an assignment with a hidden topic: the rules have changed since the member joined, or another client joined
/// under this member id. The error does not name the topic.
pub(super) fn check_assignment(
    caller: &GrpcCaller,
    group: &GroupName,
    assigned: &[v1::TopicPartitions],
) -> Result<(), v1::Error> {
    if assigned.iter().all(|one| caller.may_describe(&one.topic)) {
        return Ok(());
    }
    // The session may have ended while the call waited.
    caller.check_now(Operation::Read, Resource::group(group.as_str()))?;
    let principal = caller.identity.principal();
    let message = format!(
        "{principal} may not describe a topic that its member of {} is assigned; allow that, or join with other topics",
        Resource::group(group.as_str())
    );
    let error = v1::Error::new(Reason::NotAllowed, message);
    Err(error.with("principal", principal).with("group", group))
}

/// Leaves out the topics that the caller may not describe.
pub(super) fn visible(
    caller: &GrpcCaller,
    mut group: v1::DescribeGroupResponse,
) -> v1::DescribeGroupResponse {
    group
        .partitions
        .retain(|one| caller.may_describe(&one.topic));
    for member in &mut group.members {
        member
            .assigned
            .retain(|one| caller.may_describe(&one.topic));
    }
    group
}
