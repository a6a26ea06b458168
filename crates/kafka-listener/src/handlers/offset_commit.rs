//! Commits a group's offsets.

use broker::{CommitOffsets, Committer, GroupError, NamedPartition, NewOffset};
use kafka_wire::ErrorCode;
use kafka_wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitResponse,
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use model::access::Operation;
use model::{GroupName, MemberId, TopicName};

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::{failure, numbers, rights};

/// First version with topic ids.
const IDS_SINCE: i16 = 10;

type CheckedOffsetCommit = Result<(NamedPartition, NewOffset), ErrorCode>;

impl KafkaHandler for OffsetCommitRequest {
    async fn handle(self, call: &KafkaRequestContext) -> OffsetCommitResponse {
        let group = rights::group(call, Operation::Read, &self.group_id);
        let group = group.map_err(|refusal| refusal.code);
        let wanted: Vec<CheckedOffsetCommit> = (self.topics.iter())
            .flat_map(|topic| {
                let named = (topic.name.as_str(), topic.topic_id);
                let name = match &group {
                    Ok(_) => rights::topic_by_version(call, Operation::Read, named, IDS_SINCE)
                        .map_err(|refusal| refusal.code),
                    Err(code) => Err(*code),
                };
                topic
                    .partitions
                    .iter()
                    .map(move |one| wanted(name.clone()?, one))
            })
            .collect();
        let offsets: Vec<_> = wanted.iter().flatten().cloned().collect();
        let mut committed = match group {
            Ok(group) if !offsets.is_empty() => commit(group, &self, offsets, call).await,
            _ => Ok(Vec::new()),
        }
        .map(Vec::into_iter);
        let mut codes = wanted.iter().map(|wanted| match (wanted, &mut committed) {
            (Err(code), _) => *code,
            (Ok(_), Err(code)) => *code,
            (Ok(_), Ok(committed)) => committed.next().unwrap_or(ErrorCode::UnknownServerError),
        });
        let mut partition = |asked: &OffsetCommitRequestPartition| OffsetCommitResponsePartition {
            partition_index: asked.partition_index,
            error_code: codes.next().unwrap_or(ErrorCode::UnknownServerError).into(),
        };
        let topics = self.topics.iter().map(|topic| OffsetCommitResponseTopic {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partitions: topic.partitions.iter().map(&mut partition).collect(),
        });
        OffsetCommitResponse {
            topics: topics.collect(),
            ..OffsetCommitResponse::default()
        }
    }
}

fn wanted(topic: TopicName, asked: &OffsetCommitRequestPartition) -> CheckedOffsetCommit {
    let partition = numbers::partition(asked.partition_index);
    let named = (topic, partition.ok_or(ErrorCode::UnknownTopicOrPartition)?);
    let new = NewOffset {
        // kafkajs commits -1 or -2 to reset its position, and clients read a negative offset as "none".
        offset: numbers::offset(asked.committed_offset),
        leader_epoch: u32::try_from(asked.committed_leader_epoch).ok(),
        metadata: asked.committed_metadata.clone().unwrap_or_default(),
    };
    Ok((named, new))
}

/// A code for each offset, or one for all.
async fn commit(
    group: GroupName,
    asked: &OffsetCommitRequest,
    offsets: Vec<(NamedPartition, NewOffset)>,
    call: &KafkaRequestContext,
) -> Result<Vec<ErrorCode>, ErrorCode> {
    let epoch = u32::try_from(asked.generation_id_or_member_epoch);
    let by = match (MemberId::new(&asked.member_id), epoch) {
        (Ok(member), Ok(epoch)) => Some(Committer {
            member,
            instance: asked.group_instance_id.clone(),
            epoch,
            must_own: false,
        }),
        // A consumer with manual assignment, or an admin tool.
        _ => None,
    };
    let committed = call
        .broker
        .commit_offsets(CommitOffsets { group, by, offsets })
        .await;
    let committed = committed.map_err(|error| match error {
        // Kafka's code for a non-member's commit to an active group.
        GroupError::HasMembers { .. } => ErrorCode::UnknownMemberId,
        error => failure::group(&error),
    })?;
    let code = |result: Result<(), _>| {
        result.map_or_else(|error| failure::commit(&error), |()| ErrorCode::None)
    };
    Ok(committed.into_iter().map(code).collect())
}
