//! Requests that need a right on a topic.

use kafka_wire::messages::alter_configs::{AlterConfigsRequest, AlterConfigsResource};
use kafka_wire::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use kafka_wire::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use kafka_wire::messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use kafka_wire::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use kafka_wire::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use kafka_wire::messages::describe_topic_partitions::{
    DescribeTopicPartitionsRequest, TopicRequest,
};
use kafka_wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use kafka_wire::messages::incremental_alter_configs::{
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource,
};
use kafka_wire::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use kafka_wire::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use kafka_wire::messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_wire::messages::produce::ProduceRequest;

use super::{GROUP_CONFIGS, Names, TOPIC_CONFIGS};
use crate::stage::{batch, produce_request};

impl Names {
    pub(in crate::rights) fn produce(&self) -> ProduceRequest {
        let mut request = produce_request(self.topic, -1, vec![batch(&["a"]).to_bytes()]);
        request.topic_data[0].topic_id = self.id;
        request
    }

    pub(in crate::rights) fn transactional_produce(&self) -> ProduceRequest {
        ProduceRequest {
            transactional_id: Some(self.group.to_owned()),
            ..self.produce()
        }
    }

    pub(in crate::rights) fn fetch(&self) -> FetchRequest {
        FetchRequest {
            topics: vec![FetchTopic {
                topic: self.topic.to_owned(),
                topic_id: self.id,
                partitions: vec![FetchPartition {
                    partition_max_bytes: 1 << 20,
                    ..Default::default()
                }],
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn list_offsets(&self) -> ListOffsetsRequest {
        ListOffsetsRequest {
            topics: vec![ListOffsetsTopic {
                name: self.topic.to_owned(),
                partitions: vec![ListOffsetsPartition::default()],
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn offset_for_leader_epoch(&self) -> OffsetForLeaderEpochRequest {
        OffsetForLeaderEpochRequest {
            topics: vec![OffsetForLeaderTopic {
                topic: self.topic.to_owned(),
                partitions: vec![OffsetForLeaderPartition::default()],
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn metadata(&self) -> MetadataRequest {
        MetadataRequest {
            topics: Some(vec![MetadataRequestTopic {
                name: Some(self.topic.to_owned()),
                topic_id: [0; 16],
            }]),
            ..Default::default()
        }
    }

    pub(in crate::rights) fn metadata_by_id(&self) -> MetadataRequest {
        MetadataRequest {
            topics: Some(vec![MetadataRequestTopic {
                name: None,
                topic_id: self.id,
            }]),
            ..Default::default()
        }
    }

    pub(in crate::rights) fn describe_topic_partitions(&self) -> DescribeTopicPartitionsRequest {
        DescribeTopicPartitionsRequest {
            topics: vec![TopicRequest {
                name: self.topic.to_owned(),
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn create_topics(&self) -> CreateTopicsRequest {
        CreateTopicsRequest {
            topics: vec![CreatableTopic {
                name: self.topic.to_owned(),
                num_partitions: 1,
                replication_factor: 1,
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn create_partitions(&self) -> CreatePartitionsRequest {
        CreatePartitionsRequest {
            topics: vec![CreatePartitionsTopic {
                name: self.topic.to_owned(),
                count: 2,
                assignments: None,
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn delete_topics(&self) -> DeleteTopicsRequest {
        DeleteTopicsRequest {
            topics: vec![DeleteTopicState {
                name: Some(self.topic.to_owned()),
                topic_id: [0; 16],
            }],
            topic_names: vec![self.topic.to_owned()],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn delete_topics_by_id(&self) -> DeleteTopicsRequest {
        DeleteTopicsRequest {
            topics: vec![DeleteTopicState {
                name: None,
                topic_id: self.id,
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn delete_records(&self) -> DeleteRecordsRequest {
        DeleteRecordsRequest {
            topics: vec![DeleteRecordsTopic {
                name: self.topic.to_owned(),
                partitions: vec![DeleteRecordsPartition::default()],
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn describe_configs(&self, resource_type: i8) -> DescribeConfigsRequest {
        DescribeConfigsRequest {
            resources: vec![DescribeConfigsResource {
                resource_type,
                resource_name: self.config_resource(resource_type),
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn alter_configs(&self, resource_type: i8) -> AlterConfigsRequest {
        AlterConfigsRequest {
            resources: vec![AlterConfigsResource {
                resource_type,
                resource_name: self.config_resource(resource_type),
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    pub(in crate::rights) fn change_configs(
        &self,
        resource_type: i8,
    ) -> IncrementalAlterConfigsRequest {
        IncrementalAlterConfigsRequest {
            resources: vec![IncrementalAlterConfigsResource {
                resource_type,
                resource_name: self.config_resource(resource_type),
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    fn config_resource(&self, resource_type: i8) -> String {
        match resource_type {
            TOPIC_CONFIGS => self.topic.to_owned(),
            GROUP_CONFIGS => self.group.to_owned(),
            _ => "0".to_owned(),
        }
    }
}
