//! A member's calls to its group coordinator. Any broker forwards them.

use std::collections::{BTreeMap, BTreeSet};

use model::{Offset, TopicName};
use rpc::v1;

use super::settings::{ConsumerSettings, Subscription};
use crate::batch_consumer::ConsumeError;
use crate::call_error::CallError;
use crate::client::Client;
use crate::refusal::Refusal;
use crate::topic_partition::TopicPartition;
use crate::unary::{Groups, RetryPolicy};
use crate::wire::{self, Problem};

/// The member id, generation and assignment last received from the coordinator.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct MemberGrant {
    pub(super) member: String,
    pub(super) generation: i32,
    pub(super) assigned: BTreeSet<TopicPartition>,
}

/// Calls one group's coordinator.
#[derive(Clone, Debug)]
pub(super) struct CoordinatorClient {
    pub(super) client: Client,
    pub(super) name: String,
}

impl CoordinatorClient {
    pub(super) async fn join(
        &self,
        member: String,
        wanted: &Subscription,
        settings: &ConsumerSettings,
    ) -> Result<MemberGrant, CallError> {
        let request = v1::JoinGroupRequest {
            group: self.name.clone(),
            member,
            instance: settings.instance.clone().unwrap_or_default(),
            client_id: settings.client_id.clone(),
            topics: wanted.topics.iter().map(TopicName::to_string).collect(),
            pattern: wanted.pattern.clone().unwrap_or_default(),
            assignor: settings
                .assignor
                .map_or("", |assignor| assignor.as_str())
                .to_owned(),
            session_timeout_ms: wire::small_field(settings.session_timeout.as_millis()),
            rebalance_timeout_ms: wire::small_field(settings.rebalance_timeout.as_millis()),
        };
        let answer = self
            .client
            .call(RetryPolicy::Always, request, Groups::join_group)
            .await?;
        Ok(MemberGrant {
            member: answer.member,
            generation: answer.generation,
            assigned: self.client.checked(read_partitions(answer.assigned))?,
        })
    }

    /// Reports the held partitions and long-polls for a new assignment.
    pub(super) async fn heartbeat(
        &self,
        grant: &MemberGrant,
        holds: &BTreeSet<TopicPartition>,
        wait: std::time::Duration,
    ) -> Result<MemberGrant, CallError> {
        let request = v1::HeartbeatRequest {
            group: self.name.clone(),
            member: grant.member.clone(),
            generation: grant.generation,
            holds: by_topic(holds),
            max_wait_ms: wire::small_field(wait.as_millis()),
        };
        let answer = self
            .client
            .call(RetryPolicy::Always, request, Groups::heartbeat)
            .await?;
        Ok(MemberGrant {
            member: grant.member.clone(),
            generation: answer.generation,
            assigned: self.client.checked(read_partitions(answer.assigned))?,
        })
    }

    pub(super) async fn leave(&self, member: String) -> Result<(), CallError> {
        let group = self.name.clone();
        let request = v1::LeaveGroupRequest { group, member };
        let left = self
            .client
            .call(RetryPolicy::Always, request, Groups::leave_group)
            .await;
        left.map(drop)
    }

    /// Fetches the committed offsets; `None` for a partition without one. Omits those that a transaction has pending.
    pub(super) async fn committed(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, Option<Offset>>, CallError> {
        let request = v1::FetchOffsetsRequest {
            group: self.name.clone(),
            partitions: by_topic(partitions),
            require_stable: true,
        };
        let answer = self
            .client
            .call(RetryPolicy::Always, request, Groups::fetch_offsets)
            .await?;
        let read = |one: v1::CommittedOffset| {
            let of = read_topic_partition(&one.topic, one.partition)?;
            let offset = one.offset.map(|offset| wire::offset("offset", offset));
            Ok((of, offset.transpose()?))
        };
        let stable = answer.offsets.into_iter().filter(|one| !one.is_pending);
        self.client.checked(stable.map(read).collect())
    }

    pub(super) async fn commit(
        &self,
        grant: &MemberGrant,
        offsets: &BTreeMap<TopicPartition, Offset>,
    ) -> Result<(), ConsumeError> {
        let request = self.commit_request(grant, offsets);
        let answer = self
            .client
            .call(RetryPolicy::Always, request, Groups::commit_offsets)
            .await?;
        for (partition, result) in offsets.keys().zip(answer.results) {
            if let Some(error) = result.error {
                return Err(ConsumeError::Partition {
                    partition: partition.clone(),
                    refusal: Refusal::from(error),
                });
            }
        }
        Ok(())
    }

    pub(super) fn commit_request(
        &self,
        grant: &MemberGrant,
        offsets: &BTreeMap<TopicPartition, Offset>,
    ) -> v1::CommitOffsetsRequest {
        v1::CommitOffsetsRequest {
            member: grant.member.clone(),
            generation: grant.generation,
            ..commit_request(&self.name, offsets)
        }
    }
}

/// A commit from outside the group.
pub(crate) fn commit_request(
    group: &str,
    offsets: &BTreeMap<TopicPartition, Offset>,
) -> v1::CommitOffsetsRequest {
    let offset = |(of, offset): (&TopicPartition, &Offset)| v1::CommitOffset {
        topic: of.topic.to_string(),
        partition: rpc::wire_partition(of.partition),
        offset: rpc::wire_offset(*offset),
        ..v1::CommitOffset::default()
    };
    v1::CommitOffsetsRequest {
        group: group.to_owned(),
        offsets: offsets.iter().map(offset).collect(),
        ..v1::CommitOffsetsRequest::default()
    }
}

/// Decodes the API's partition lists.
pub(crate) fn read_partitions(
    topics: Vec<v1::TopicPartitions>,
) -> Result<BTreeSet<TopicPartition>, Problem> {
    let partitions = topics.iter().flat_map(|of| {
        let partitions = of.partitions.iter();
        partitions.map(|partition| read_topic_partition(&of.topic, *partition))
    });
    partitions.collect()
}

pub(crate) fn read_topic_partition(topic: &str, partition: i32) -> Result<TopicPartition, Problem> {
    Ok(TopicPartition {
        topic: TopicName::new(topic).map_err(|error| error.to_string())?,
        partition: wire::partition(partition)?,
    })
}

fn by_topic(partitions: &BTreeSet<TopicPartition>) -> Vec<v1::TopicPartitions> {
    rpc::by_topic(partitions.iter().map(|of| (&of.topic, of.partition)))
}
