//! A no-op, since a broker has one log directory. Reassignment plans still name it.

use kafka_wire::ErrorCode;
use kafka_wire::messages::alter_replica_log_dirs::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
};

use super::KafkaHandler;
use crate::call::KafkaRequestContext;

impl KafkaHandler for AlterReplicaLogDirsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> AlterReplicaLogDirsResponse {
        let mut response = AlterReplicaLogDirsResponse::default();
        for directory in self.dirs {
            let code = match directory.path == call.settings.data_directory {
                true => ErrorCode::None,
                false => ErrorCode::LogDirNotFound,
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
