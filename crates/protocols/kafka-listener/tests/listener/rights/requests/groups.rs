//! Requests that need a right on a group.

use kafka_wire::messages::consumer_group_describe::ConsumerGroupDescribeRequest;
use kafka_wire::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use kafka_wire::messages::delete_groups::DeleteGroupsRequest;
use kafka_wire::messages::describe_groups::DescribeGroupsRequest;
use kafka_wire::messages::find_coordinator::FindCoordinatorRequest;
use kafka_wire::messages::heartbeat::HeartbeatRequest;
use kafka_wire::messages::join_group::JoinGroupRequest;
use kafka_wire::messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use kafka_wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_wire::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use kafka_wire::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use kafka_wire::messages::sync_group::SyncGroupRequest;

use super::Names;

/// No group has this member, so no request waits for a rebalance.
const MEMBER: &str = "member";

impl Names {
    pub(in crate::rights) fn find_coordinator(&self, key_type: i8) -> FindCoordinatorRequest {
        FindCoordinatorRequest {
            key: self.group.to_owned(),
            key_type,
            coordinator_keys: vec![self.group.to_owned()],
        }
    }

    pub(in crate::rights) fn join_group(&self) -> JoinGroupRequest {
        JoinGroupRequest {
            group_id: self.group.to_owned(),
            member_id: MEMBER.to_owned(),
            session_timeout_ms: 10_000,
            ..Default::default()
        }
    }

    pub(in crate::rights) fn heartbeat(&self) -> HeartbeatRequest {
        HeartbeatRequest {
            group_id: self.group.to_owned(),
            member_id: MEMBER.to_owned(),
            ..Default::default()
        }
    }

    pub(in crate::rights) fn leave_group(&self) -> LeaveGroupRequest {
        LeaveGroupRequest {
            group_id: self.group.to_owned(),
            member_id: MEMBER.to_owned(),
            members: vec![MemberIdentity {
                member_id: MEMBER.to_owned(),
                ..Default::default()
            }],
        }
    }

    pub(in crate::rights) fn sync_group(&self) -> SyncGroupRequest {
        SyncGroupRequest {
            group_id: self.group.to_owned(),
            member_id: MEMBER.to_owned(),
            ..Default::default()
        }
    }

    pub(in crate::rights) fn consumer_group_heartbeat(&self) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest {
            group_id: self.group.to_owned(),
            member_id: MEMBER.to_owned(),
            member_epoch: 1,
            subscribed_topic_names: Some(vec![self.topic.to_owned()]),
            ..Default::default()
        }
    }

    pub(in crate::rights) fn offset_commit(&self) -> OffsetCommitRequest {
        OffsetCommitRequest {
            group_id: self.group.to_owned(),
            topics: vec![OffsetCommitRequestTopic {
                name: self.topic.to_owned(),
                topic_id: self.id,
                partitions: vec![OffsetCommitRequestPartition::default()],
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn offset_fetch(&self) -> OffsetFetchRequest {
        OffsetFetchRequest {
            group_id: self.group.to_owned(),
            topics: Some(vec![OffsetFetchRequestTopic {
                name: self.topic.to_owned(),
                partition_indexes: vec![0],
            }]),
            groups: vec![OffsetFetchRequestGroup {
                group_id: self.group.to_owned(),
                topics: Some(vec![OffsetFetchRequestTopics {
                    name: self.topic.to_owned(),
                    topic_id: self.id,
                    partition_indexes: vec![0],
                }]),
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn offset_delete(&self) -> OffsetDeleteRequest {
        OffsetDeleteRequest {
            group_id: self.group.to_owned(),
            topics: vec![OffsetDeleteRequestTopic {
                name: self.topic.to_owned(),
                partitions: vec![OffsetDeleteRequestPartition::default()],
            }],
        }
    }

    pub(in crate::rights) fn describe_groups(&self) -> DescribeGroupsRequest {
        DescribeGroupsRequest {
            groups: vec![self.group.to_owned()],
            include_authorized_operations: true,
        }
    }

    pub(in crate::rights) fn consumer_group_describe(&self) -> ConsumerGroupDescribeRequest {
        ConsumerGroupDescribeRequest {
            group_ids: vec![self.group.to_owned()],
            include_authorized_operations: true,
        }
    }

    pub(in crate::rights) fn delete_groups(&self) -> DeleteGroupsRequest {
        DeleteGroupsRequest {
            groups_names: vec![self.group.to_owned()],
        }
    }
}
