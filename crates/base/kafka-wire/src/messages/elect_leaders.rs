//! Elects the preferred leaders of partitions.

use crate::message::messages;

messages! {
    struct ElectLeadersRequest {
        election_type: i8 [1..],
        topic_partitions: Option<Vec<ElectLeadersTopicPartitions>>,
        timeout_ms: i32 = 60_000,
    }

    struct ElectLeadersTopicPartitions {
        topic: String,
        partitions: Vec<i32>,
    }

    struct ElectLeadersResponse {
        throttle_time_ms: i32,
        error_code: i16 [1..],
        replica_election_results: Vec<ReplicaElectionResult>,
    }

    struct ReplicaElectionResult {
        topic: String,
        partition_result: Vec<PartitionResult>,
    }

    struct PartitionResult {
        partition_id: i32,
        error_code: i16,
        error_message: Option<String>,
    }
}
