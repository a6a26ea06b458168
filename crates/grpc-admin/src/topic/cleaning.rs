//! CompactTopic, EraseKey and DescribeCompaction.

use compaction::{CompactionError, OrderedCleaning, ReplicaCleaning};
use grpc_api::access::GrpcCaller;
use grpc_api::failure;
use grpc_api::numbers::{broker_id, count};
use model::TopicName;
use model::access::Operation;
use rpc::{InvalidField, Reason, v1, wire_offset, wire_partition};

use super::{TopicService, requests};

/// The key travels with each search.
const KEY_BYTES_MAX: usize = 1 << 20;

impl TopicService {
    pub(super) async fn compact(
        &self,
        caller: &GrpcCaller,
        request: v1::CompactTopicRequest,
    ) -> Result<v1::CompactTopicResponse, v1::Error> {
        let name = requests::allowed_name(caller, Operation::Delete, &request.name).await?;
        let change = caller.begin_change(format!("compacted topic `{name}`"));
        let ordered = compaction::compact(&self.broker, &name).await;
        let cleanings = change.finish_with(cleanings(&name, ordered))?;
        Ok(v1::CompactTopicResponse { cleanings })
    }

    pub(super) async fn erase(
        &self,
        caller: &GrpcCaller,
        request: v1::EraseKeyRequest,
    ) -> Result<v1::EraseKeyResponse, v1::Error> {
        let name = requests::allowed_name(caller, Operation::Delete, &request.name).await?;
        if request.key.len() > KEY_BYTES_MAX {
            return Err(InvalidField::new(
                "key",
                format!("{} bytes", request.key.len()),
                "at most 1 MiB",
            )
            .into());
        }
        // Without the key, which may be personal data itself.
        let change = caller.begin_change(format!("erased a key of topic `{name}`"));
        let ordered = compaction::erase(&self.broker, &name, &request.key).await;
        let cleanings = change.finish_with(cleanings(&name, ordered))?;
        Ok(v1::EraseKeyResponse { cleanings })
    }

    pub(super) async fn cleaning_progress(
        &self,
        caller: &GrpcCaller,
        request: v1::DescribeCompactionRequest,
    ) -> Result<v1::DescribeCompactionResponse, v1::Error> {
        let name = requests::allowed_name(caller, Operation::Describe, &request.name).await?;
        let replicas = compaction::describe(&self.broker, &name).await;
        let replicas = replicas.map_err(|error| failure::change(&error))?;
        caller.check_still_admitted()?;
        Ok(v1::DescribeCompactionResponse {
            replicas: replicas.into_iter().map(replica).collect(),
        })
    }
}

fn cleanings(
    name: &TopicName,
    ordered: Result<Vec<OrderedCleaning>, CompactionError>,
) -> Result<Vec<v1::PartitionCleaning>, v1::Error> {
    let ordered = ordered.map_err(|error| refusal(&error).in_topic(name.as_str()))?;
    let cleanings = ordered.into_iter().map(|it| v1::PartitionCleaning {
        partition: wire_partition(it.partition),
        number: count(it.number),
        had_key: it.had_key,
    });
    Ok(cleanings.collect())
}

fn refusal(error: &CompactionError) -> v1::Error {
    let said = |reason| v1::Error::new(reason, error.to_string());
    match error {
        CompactionError::Change(error) => failure::change(error),
        CompactionError::NotCompacted(_) | CompactionError::LagForbids(..) => {
            said(Reason::InvalidConfig)
        }
        CompactionError::Undecodable(_, partition, _) => {
            said(Reason::UnreadableRecords).with("partition", partition)
        }
        CompactionError::Unavailable(_, partition, _) => {
            said(Reason::OutcomeUnknown).with("partition", partition)
        }
    }
}

fn replica(replica: ReplicaCleaning) -> v1::ReplicaCompaction {
    v1::ReplicaCompaction {
        partition: wire_partition(replica.partition),
        broker: replica.broker.map(broker_id),
        progress: replica
            .progress
            .as_ref()
            .ok()
            .map(|it| v1::CompactionProgress {
                completed: count(it.completed),
                dirty_from: wire_offset(it.dirty_from),
                bytes: count(it.bytes),
                dirty_bytes: count(it.dirty_bytes),
            }),
        problem: replica
            .progress
            .map_or_else(Some, |it| it.problem)
            .unwrap_or_default(),
    }
}
