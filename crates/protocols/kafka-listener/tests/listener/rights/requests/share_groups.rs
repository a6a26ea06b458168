//! Requests of share groups.

use kafka_wire::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
};
use kafka_wire::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic,
};
use kafka_wire::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
    DescribeShareGroupOffsetsRequestTopic,
};
use kafka_wire::messages::incremental_alter_configs::{
    IncrementalAlterConfigsRequest, IncrementalAlterableConfig,
};
use kafka_wire::messages::share_acknowledge::{
    AcknowledgePartition, AcknowledgeTopic, ShareAcknowledgeRequest,
};
use kafka_wire::messages::share_fetch::ShareFetchRequest;
use kafka_wire::messages::share_group_describe::ShareGroupDescribeRequest;
use kafka_wire::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;

use super::{GROUP_CONFIGS, Names};

const MEMBER: &str = "member";

impl Names {
    pub(in crate::rights) fn share_heartbeat(&self) -> ShareGroupHeartbeatRequest {
        ShareGroupHeartbeatRequest {
            group_id: self.group.to_owned(),
            member_id: MEMBER.to_owned(),
            member_epoch: 1,
            rack_id: None,
            subscribed_topic_names: Some(vec![self.topic.to_owned()]),
        }
    }

    pub(in crate::rights) fn share_describe(&self) -> ShareGroupDescribeRequest {
        ShareGroupDescribeRequest {
            group_ids: vec![self.group.to_owned()],
            include_authorized_operations: true,
        }
    }

    pub(in crate::rights) fn share_fetch(&self) -> ShareFetchRequest {
        ShareFetchRequest {
            group_id: Some(self.group.to_owned()),
            member_id: Some(MEMBER.to_owned()),
            max_records: 1,
            topics: self.share_acknowledge().topics,
            ..Default::default()
        }
    }

    /// Closing needs no session.
    pub(in crate::rights) fn share_acknowledge(&self) -> ShareAcknowledgeRequest {
        ShareAcknowledgeRequest {
            group_id: Some(self.group.to_owned()),
            member_id: Some(MEMBER.to_owned()),
            share_session_epoch: -1,
            is_renew_ack: false,
            topics: vec![AcknowledgeTopic {
                topic_id: self.id,
                partitions: vec![AcknowledgePartition::default()],
            }],
        }
    }

    pub(in crate::rights) fn describe_share_offsets(&self) -> DescribeShareGroupOffsetsRequest {
        DescribeShareGroupOffsetsRequest {
            groups: vec![DescribeShareGroupOffsetsRequestGroup {
                group_id: self.group.to_owned(),
                topics: Some(vec![DescribeShareGroupOffsetsRequestTopic {
                    topic_name: self.topic.to_owned(),
                    partitions: vec![0],
                }]),
            }],
        }
    }

    pub(in crate::rights) fn alter_share_offsets(&self) -> AlterShareGroupOffsetsRequest {
        AlterShareGroupOffsetsRequest {
            group_id: self.group.to_owned(),
            topics: vec![AlterShareGroupOffsetsRequestTopic {
                topic_name: self.topic.to_owned(),
                partitions: vec![AlterShareGroupOffsetsRequestPartition::default()],
            }],
        }
    }

    pub(in crate::rights) fn delete_share_offsets(&self) -> DeleteShareGroupOffsetsRequest {
        DeleteShareGroupOffsetsRequest {
            group_id: self.group.to_owned(),
            topics: vec![DeleteShareGroupOffsetsRequestTopic {
                topic_name: self.topic.to_owned(),
            }],
        }
    }

    pub(in crate::rights) fn set_dead_letter_topic(&self) -> IncrementalAlterConfigsRequest {
        let mut request = self.change_configs(GROUP_CONFIGS);
        request.resources[0].configs = vec![IncrementalAlterableConfig {
            name: "errors.deadletterqueue.topic.name".to_owned(),
            config_operation: 0,
            value: Some(self.topic.to_owned()),
        }];
        request
    }
}
