//! Commits a group's offsets.

use broker::{CommitError, CommitOffsets, Committer, GroupError, NamedPartition, NewOffset};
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

/// A result for each offset that was passed on, or a code for all.
type CommitResults = Result<Vec<Result<(), CommitError>>, ErrorCode>;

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
        let committed = match group {
            Ok(group) if !offsets.is_empty() => commit(group, &self, offsets, call).await,
            _ => Ok(Vec::new()),
        };
        let mut codes = codes(&wanted, committed);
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

/// The code of each offset of a request.
pub(super) fn codes(
    wanted: &[CheckedOffsetCommit],
    committed: CommitResults,
) -> impl Iterator<Item = ErrorCode> {
    let mut committed = committed.map(Vec::into_iter);
    wanted
        .iter()
        .map(move |wanted| match (wanted, &mut committed) {
            (Err(code), _) => *code,
            (Ok(_), Err(code)) => *code,
            (Ok(_), Ok(committed)) => match committed.next() {
                Some(Ok(())) => ErrorCode::None,
                Some(Err(error)) => failure::commit(&error),
                None => ErrorCode::UnknownServerError,
            },
        })
}

/// `None` for a consumer with manual assignment, or an admin tool.
pub(super) fn committer(member: &str, instance: Option<String>, epoch: i32) -> Option<Committer> {
    Some(Committer {
        member: MemberId::new(member).ok()?,
        instance,
        epoch: u32::try_from(epoch).ok()?,
        must_own: false,
    })
}

pub(super) fn wanted(
    topic: TopicName,
    asked: &OffsetCommitRequestPartition,
) -> CheckedOffsetCommit {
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

async fn commit(
    group: GroupName,
    asked: &OffsetCommitRequest,
    offsets: Vec<(NamedPartition, NewOffset)>,
    call: &KafkaRequestContext,
) -> CommitResults {
    let by = committer(
        &asked.member_id,
        asked.group_instance_id.clone(),
        asked.generation_id_or_member_epoch,
    );
    let committed = call
        .broker
        .commit_offsets(CommitOffsets { group, by, offsets })
        .await;
    committed.map_err(|error| match error {
        // Kafka's code for a non-member's commit to an active group.
        GroupError::HasMembers { .. } => ErrorCode::UnknownMemberId,
        error => failure::group(&error),
    })
}
