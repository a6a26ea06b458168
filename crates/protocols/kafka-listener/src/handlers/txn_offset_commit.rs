//! Commits a group's offsets within a transaction.

use broker::{CommitOffsets, GroupError};
use kafka_wire::ErrorCode;
use kafka_wire::messages::add_partitions_to_txn::{TxnPartitionResult, TxnTopicResult};
use kafka_wire::messages::offset_commit::OffsetCommitRequestPartition;
use kafka_wire::messages::txn_offset_commit::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use model::access::Operation;
use transaction_service::{
    Enlistment, PendingCommitError, commit_offsets, commit_offsets_of_empty_group,
};

use super::KafkaHandler;
use super::offset_commit::{codes, committer, wanted};
use super::transactions::owner;
use crate::call::KafkaRequestContext;
use crate::{failure, rights};

/// First version that adds the group to the transaction.
const ENLISTS_SINCE: i16 = 5;

impl KafkaHandler for TxnOffsetCommitRequest {
    async fn handle(self, call: &KafkaRequestContext) -> TxnOffsetCommitResponse {
        let owner = owner(
            call,
            &self.transactional_id,
            self.producer_id,
            self.producer_epoch,
        );
        let named = owner
            .and_then(|owner| Ok((owner, rights::group(call, Operation::Read, &self.group_id)?)));
        let mut checked = Vec::new();
        for topic in &self.topics {
            let name = named
                .clone()
                .and_then(|_| Ok(rights::topic(call, Operation::Read, &topic.name)?));
            checked.extend(topic.partitions.iter().map(|one| {
                let asked = OffsetCommitRequestPartition {
                    partition_index: one.partition_index,
                    committed_offset: one.committed_offset,
                    committed_leader_epoch: one.committed_leader_epoch,
                    committed_metadata: one.committed_metadata.clone(),
                };
                wanted(name.clone()?, &asked)
            }));
        }
        let offsets: Vec<_> = checked.iter().flatten().cloned().collect();
        let enlistment = match call.version >= ENLISTS_SINCE {
            true => Enlistment::Implicit,
            false => Enlistment::Explicit,
        };
        let has_generation = self.generation_id >= 0;
        let is_named = !self.member_id.is_empty() || self.group_instance_id.is_some();
        let by = committer(&self.member_id, self.group_instance_id, self.generation_id);
        let committed = match named {
            // The consumer was evicted, and has lost its id.
            Ok(_) if by.is_none() && has_generation => Err(ErrorCode::UnknownMemberId),
            Ok(((id, producer), group)) if !offsets.is_empty() => {
                let (broker, commit) = (&call.broker, CommitOffsets { group, by, offsets });
                // The consumer assigns its partitions itself, or was evicted. A member may then have taken them over.
                let committed = match is_named && !has_generation {
                    true => {
                        commit_offsets_of_empty_group(broker, &id, producer, enlistment, commit)
                            .await
                    }
                    false => commit_offsets(broker, &id, producer, enlistment, commit).await,
                };
                committed.map_err(code)
            }
            _ => Ok(Vec::new()),
        };
        let mut codes = codes(&checked, committed);
        let topics = self.topics.into_iter().map(|topic| TxnTopicResult {
            name: topic.name,
            partitions: (topic.partitions.iter().zip(&mut codes))
                .map(|(one, code)| TxnPartitionResult {
                    partition_index: one.partition_index,
                    error_code: code.into(),
                })
                .collect(),
        });
        TxnOffsetCommitResponse {
            throttle_time_ms: 0,
            topics: topics.collect(),
        }
    }
}

fn code(error: PendingCommitError) -> ErrorCode {
    match error {
        PendingCommitError::Transaction(error) if error.is_transient() => {
            ErrorCode::CoordinatorNotAvailable
        }
        PendingCommitError::Transaction(error) => failure::transaction(&error, false),
        // Producers know only the classic protocol's code.
        PendingCommitError::Group(GroupError::StaleGeneration { .. }) => {
            ErrorCode::IllegalGeneration
        }
        PendingCommitError::Group(GroupError::HasMembers { .. }) => ErrorCode::UnknownMemberId,
        PendingCommitError::Group(error) => failure::group(&error),
    }
}
