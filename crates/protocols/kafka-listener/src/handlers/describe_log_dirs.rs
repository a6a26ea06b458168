//! Reports the disk usage of this broker's logs.

use broker::TopicDetails;
use kafka_wire::messages::describe_log_dirs::{
    DescribeLogDirsPartition, DescribeLogDirsRequest, DescribeLogDirsResponse,
    DescribeLogDirsResult, DescribeLogDirsTopic,
};
use model::access::{Operation, Resource};

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::{numbers, rights};

impl KafkaHandler for DescribeLogDirsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DescribeLogDirsResponse {
        if let Err(refusal) = rights::check(call, Operation::Describe, Resource::CLUSTER) {
            // Versions without this code get an empty list, as from Kafka.
            return DescribeLogDirsResponse {
                error_code: refusal.code.into(),
                ..DescribeLogDirsResponse::default()
            };
        }
        let wanted = (self.topics)
            .map(|all| numbers::by_topic(all.into_iter().map(|of| (of.topic, of.partitions))));
        let here = call.broker.settings().identity.broker;
        let show = |topic: TopicDetails| {
            let name = topic.name.to_string();
            let of_topic = match &wanted {
                Some(wanted) => Some(wanted.get(&name)?),
                None => None,
            };
            let partitions = topic.partitions.iter();
            let held = partitions.filter(|one| {
                let index = numbers::wire_partition(one.partition);
                (one.replicas.contains(&here) || one.removing.contains(&here))
                    && of_topic.is_none_or(|some| some.contains(&index))
            });
            let held: Vec<_> = held
                .map(|one| DescribeLogDirsPartition {
                    partition_index: numbers::wire_partition(one.partition),
                    partition_size: i64::try_from(one.bytes).unwrap_or(i64::MAX),
                    ..DescribeLogDirsPartition::default()
                })
                .collect();
            let partitions = (!held.is_empty()).then_some(held)?;
            Some(DescribeLogDirsTopic { name, partitions })
        };
        let topics = rights::visible_topics(call).into_iter();
        let disk = rustix::fs::statvfs(&call.settings.data_directory).ok();
        let bytes = |blocks: u64, block: u64| {
            i64::try_from(blocks.saturating_mul(block)).unwrap_or(i64::MAX)
        };
        let directory = DescribeLogDirsResult {
            log_dir: call.settings.data_directory.clone(),
            topics: topics.filter_map(show).collect(),
            total_bytes: disk
                .as_ref()
                .map_or(-1, |disk| bytes(disk.f_blocks, disk.f_frsize)),
            usable_bytes: disk
                .as_ref()
                .map_or(-1, |disk| bytes(disk.f_bavail, disk.f_frsize)),
            ..DescribeLogDirsResult::default()
        };
        DescribeLogDirsResponse {
            results: vec![directory],
            ..DescribeLogDirsResponse::default()
        }
    }
}
