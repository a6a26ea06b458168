//! A no-op, since a broker has one log directory. Reassignment plans still name it.

use kafka_wire::ErrorCode;
use kafka_wire::messages::alter_replica_log_dirs::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
};
use model::access::{Operation, Resource};

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::rights;

impl KafkaHandler for AlterReplicaLogDirsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> AlterReplicaLogDirsResponse {
        let allowed = rights::check(call, Operation::Alter, Resource::CLUSTER);
        let mut response = AlterReplicaLogDirsResponse::default();
        for directory in self.dirs {
            let code = match &allowed {
                Err(refusal) => refusal.code,
                Ok(()) if directory.path == call.settings.data_directory => ErrorCode::None,
                Ok(()) => ErrorCode::LogDirNotFound,
            };
            let result = |partition_index| AlterReplicaLogDirPartitionResult {
                partition_index,
                error_code: code.into(),
            };
            let topics = directory.topics.into_iter();
            response
                .results
                .extend(topics.map(|topic| AlterReplicaLogDirTopicResult {
                    topic_name: topic.name,
                    partitions: topic.partitions.into_iter().map(result).collect(),
                }));
        }
        response
    }
}
