//! Builds the responses of the `Group` service.

use std::collections::BTreeSet;

use broker::{
    CommitError, CommitOffsets, CommittedOffset, GroupDetails, GroupOverview, GroupProtocol,
    HEARTBEAT_INTERVAL, MemberAssignment, NamedPartition,
};
use model::MemberId;
use rpc::{v1, wire_offset, wire_partition};

use crate::failure;

pub(super) fn joined(
    member: &MemberId,
    assignment: MemberAssignment,
    coordinator: Option<v1::Leader>,
) -> v1::JoinGroupResponse {
    v1::JoinGroupResponse {
        member: member.to_string(),
        generation: assignment.epoch.cast_signed(),
        assigned: by_topic(&assignment.partitions),
        heartbeat_interval_ms: i32::try_from(HEARTBEAT_INTERVAL.as_millis()).unwrap_or(i32::MAX),
        coordinator,
    }
}

pub(super) fn heartbeat(
    assignment: MemberAssignment,
    coordinator: Option<v1::Leader>,
) -> v1::HeartbeatResponse {
    v1::HeartbeatResponse {
        generation: assignment.epoch.cast_signed(),
        assigned: by_topic(&assignment.partitions),
        coordinator,
    }
}

pub(super) fn committed(
    asked: &CommitOffsets,
    results: Vec<Result<(), CommitError>>,
) -> v1::CommitOffsetsResponse {
    let results = asked.offsets.iter().zip(results);
    let results = results.map(|(((topic, partition), _), result)| v1::CommitResult {
        topic: topic.to_string(),
        partition: wire_partition(*partition),
        error: result.err().map(|error| failure::commit(&error)),
    });
    v1::CommitOffsetsResponse {
        results: results.collect(),
    }
}

pub(super) fn offsets(found: Vec<CommittedOffset>) -> v1::FetchOffsetsResponse {
    let offsets = found
        .into_iter()
        .map(|((topic, partition), kept)| v1::CommittedOffset {
            topic: topic.to_string(),
            partition: wire_partition(partition),
            offset: kept.as_ref().map(|kept| wire_offset(kept.offset)),
            leader_epoch: kept.as_ref().and_then(|kept| kept.leader_epoch).map(number),
            metadata: kept.map(|kept| kept.metadata).unwrap_or_default(),
            is_pending: false,
        });
    v1::FetchOffsetsResponse {
        offsets: offsets.collect(),
    }
}

/// A group as lists show it.
pub fn listing(group: &GroupOverview) -> v1::GroupInfo {
    // A share group stays one without members. The others may be joined by either protocol.
    let protocol = group
        .protocol
        .or((group.kind == GroupProtocol::Share).then_some(group.kind));
    v1::GroupInfo {
        group: group.group.to_string(),
        state: group.state.as_str().to_owned(),
        protocol: protocol.map_or("", |spoken| spoken.as_str()).to_owned(),
        members: i32::try_from(group.members).unwrap_or(i32::MAX),
    }
}

pub(super) fn description(
    group: GroupDetails,
    partitions: Vec<v1::GroupPartition>,
    coordinator: Option<v1::Leader>,
) -> v1::DescribeGroupResponse {
    let members = group.members.iter().map(|(id, member)| v1::GroupMember {
        member: id.to_string(),
        instance: member.settings.instance.clone().unwrap_or_default(),
        client_id: member.settings.client_id.clone(),
        client_host: member.settings.client_host.clone(),
        assigned: by_topic(&member.assigned),
    });
    v1::DescribeGroupResponse {
        info: Some(listing(&group.listing)),
        generation: group.epoch.cast_signed(),
        assignor: group.assignor.clone().unwrap_or_default(),
        members: members.collect(),
        partitions,
        coordinator,
    }
}

fn by_topic(partitions: &BTreeSet<NamedPartition>) -> Vec<v1::TopicPartitions> {
    rpc::by_topic(
        partitions
            .iter()
            .map(|(topic, partition)| (topic, *partition)),
    )
}

/// Epochs never reach `i32::MAX` in practice.
fn number(number: u32) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}
