//! CompactTopic, EraseKey and DescribeCompaction.

mod erasure;

use compaction::{CompactionError, OrderedCleaning, ReplicaCleaning};
use grpc_api::access::GrpcCaller;
use grpc_api::numbers::{broker_id, count};
use model::TopicName;
use model::access::Operation;
use rpc::{InvalidField, Reason, v1, wire_offset, wire_partition};

use super::{TopicService, requests};
use erasure::TopicErasure;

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
        let response = TopicErasure::run(self, caller, &name, request.key).await?;
        caller.check_still_admitted()?;
        if request.allows_partial {
            Ok(response)
        } else if !response.unreached.is_empty() && !response.is_unknown_key {
            let message = format!(
                "the key is erased from topic `{name}`, but copies may remain: {}",
                response.unreached.join("; ")
            );
            Err(v1::Error::new(Reason::StillInUse, message).in_topic(name.as_str()))
        } else if response.is_unknown_key {
            Err(InvalidField::new("key", "in no record", "the key of a record of the topic").into())
        } else {
            Ok(response)
        }
    }

    pub(super) async fn cleaning_progress(
        &self,
        caller: &GrpcCaller,
        request: v1::DescribeCompactionRequest,
    ) -> Result<v1::DescribeCompactionResponse, v1::Error> {
        let name = requests::allowed_name(caller, Operation::Describe, &request.name).await?;
        let (replicas, leftovers) = tokio::join!(
            biased;
            compaction::describe(&self.broker, &name),
            compaction::leftovers(&self.broker, &name)
        );
        let leftovers = leftovers.map_err(|error| rpc_errors::change(&error))?;
        let replicas = replicas.map_err(|error| rpc_errors::change(&error))?;
        caller.check_still_admitted()?;
        Ok(v1::DescribeCompactionResponse {
            replicas: replicas.into_iter().map(replica).collect(),
            leftovers: Vec::from_iter(leftovers.into_iter().map(|it| v1::BrokerLeftovers {
                broker: broker_id(it.broker),
                problem: it.problem,
            })),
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
        CompactionError::Change(error) => rpc_errors::change(error),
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
