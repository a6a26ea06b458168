//! Creates, describes, changes and deletes topics.

use std::collections::BTreeMap;

use model::{BrokerId, Offset, PartitionIndex};
use rpc::v1;

use super::Admin;
use super::description::TopicDescription;
use crate::call_error::CallError;
use crate::refusal::Refusal;
use crate::unary::Topics;
use crate::wire;

/// A topic to create. The broker validates the fields.
#[derive(Clone, Debug, Default)]
pub struct NewTopic {
    /// The topic name.
    pub name: String,
    /// Number of partitions; `None` uses the broker's default.
    pub partitions: Option<i32>,
    /// Replicas per partition; `None` uses the broker's default.
    pub replication_factor: Option<i32>,
    /// Configs to set.
    pub configs: BTreeMap<String, String>,
    /// Validates the request without creating the topic.
    pub validate_only: bool,
}

/// A topic that was created.
#[derive(Clone, Debug)]
pub struct CreatedTopic {
    /// The topic.
    pub topic: TopicDescription,
    /// A warning for the user; empty if there is none.
    pub warning: String,
}

/// An atomic change of configs.
#[derive(Clone, Debug, Default)]
pub struct TopicChange {
    /// Configs to set.
    pub set: BTreeMap<String, String>,
    /// Configs to reset to their defaults.
    pub remove: Vec<String>,
}

/// A partition's log start after a deletion.
#[derive(Clone, Debug)]
pub struct LogStart {
    /// The partition.
    pub partition: PartitionIndex,
    /// The first available offset, or the error.
    pub outcome: Result<Offset, Refusal>,
}

/// A partition whose data loss is accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcceptedLoss {
    /// The partition.
    pub partition: PartitionIndex,
    /// The brokers whose replicas may start with their remaining data.
    pub brokers: Vec<BrokerId>,
    /// The leader, if known. It restores the missing records.
    pub leader: Option<BrokerId>,
}

impl Admin {
    /// Creates a topic.
    pub async fn create_topic(&self, topic: NewTopic) -> Result<CreatedTopic, CallError> {
        let request = v1::CreateTopicRequest {
            name: topic.name,
            partitions: topic.partitions,
            replication_factor: topic.replication_factor,
            configs: topic.configs.into_iter().collect(),
            validate_only: topic.validate_only,
        };
        let answer = self.at_most_once(request, Topics::create_topic).await?;
        Ok(CreatedTopic {
            topic: self.topic(answer.topic)?,
            warning: answer.warning,
        })
    }

    /// Returns a topic with its partitions and configs.
    pub async fn get_topic(&self, name: &str) -> Result<TopicDescription, CallError> {
        let request = v1::GetTopicRequest {
            name: name.to_owned(),
        };
        let answer = self.idempotent(request, Topics::get_topic).await?;
        let info = self.checked(answer.topic.ok_or("the topic is missing"))?;
        self.checked(TopicDescription::read(info))
    }

    /// Lists the topics whose names start with `prefix`, sorted by name, without configs.
    pub async fn list_topics(&self, prefix: &str) -> Result<Vec<TopicDescription>, CallError> {
        let page = |page_token| async move {
            let request = v1::ListTopicsRequest {
                page_size: 0,
                page_token,
                prefix: prefix.to_owned(),
            };
            let page = self.idempotent(request, Topics::list_topics).await?;
            Ok((page.topics, page.next_page_token))
        };
        let topics = self.client.all_pages(page).await?.into_iter();
        self.checked(topics.map(TopicDescription::read).collect::<Result<_, _>>())
    }

    /// Sets configs and resets others to their defaults.
    pub async fn update_topic(
        &self,
        name: &str,
        change: TopicChange,
    ) -> Result<TopicDescription, CallError> {
        let request = v1::UpdateTopicRequest {
            name: name.to_owned(),
            set: change.set.into_iter().collect(),
            remove: change.remove,
            validate_only: false,
        };
        let answer = self.idempotent(request, Topics::update_topic).await?;
        self.topic(answer.topic)
    }

    /// Deletes a topic with all its records. Returns the deleted topic's id.
    pub async fn delete_topic(&self, name: &str) -> Result<String, CallError> {
        let request = v1::DeleteTopicRequest {
            name: name.to_owned(),
        };
        let answer = self.at_most_once(request, Topics::delete_topic).await?;
        Ok(answer.id)
    }

    /// Adds partitions, up to `total`.
    pub async fn create_partitions(
        &self,
        name: &str,
        total: i32,
    ) -> Result<TopicDescription, CallError> {
        let name = name.to_owned();
        let request = v1::CreatePartitionsRequest { name, total };
        let answer = self
            .at_most_once(request, Topics::create_partitions)
            .await?;
        self.topic(answer.topic)
    }

    /// Deletes the records below an offset (`None`: all records) from partitions of a topic. Per-partition errors are
    /// in the result.
    pub async fn delete_records(
        &self,
        topic: &str,
        partitions: impl IntoIterator<Item = (i32, Option<i64>)>,
    ) -> Result<Vec<LogStart>, CallError> {
        let partitions =
            partitions
                .into_iter()
                .map(|(partition, before_offset)| v1::DeleteRecordsPartition {
                    topic: topic.to_owned(),
                    partition,
                    before_offset,
                });
        let request = v1::DeleteRecordsRequest {
            partitions: partitions.collect(),
        };
        let answer = self.idempotent(request, Topics::delete_records).await?;
        self.log_starts(answer.results)
    }

    /// Applies a topic's retention now. Per-partition errors are in the result.
    pub async fn apply_retention(&self, name: &str) -> Result<Vec<LogStart>, CallError> {
        let request = v1::ApplyRetentionRequest {
            name: name.to_owned(),
        };
        let answer = self.idempotent(request, Topics::apply_retention).await?;
        self.log_starts(answer.results)
    }

    /// Lets the replicas in doubt of a partition (`None`: of all partitions) start with the data that survived a power
    /// cut. `validate_only` only reports what would be accepted.
    ///
    /// # Errors
    /// The broker refuses the call if no replica is in doubt.
    pub async fn accept_loss(
        &self,
        name: &str,
        partition: Option<i32>,
        validate_only: bool,
    ) -> Result<Vec<AcceptedLoss>, CallError> {
        let request = v1::AcceptLossRequest {
            name: name.to_owned(),
            partition,
            validate_only,
        };
        let answer = self.at_most_once(request, Topics::accept_loss).await?;
        let read = |loss: v1::AcceptedLoss| {
            Ok(AcceptedLoss {
                partition: wire::partition(loss.partition)?,
                brokers: wire::brokers(loss.brokers)?,
                leader: loss.leader.map(wire::broker).transpose()?,
            })
        };
        self.client
            .checked(answer.accepted.into_iter().map(read).collect())
    }

    pub(super) fn topic(&self, info: Option<v1::TopicInfo>) -> Result<TopicDescription, CallError> {
        let info = info.ok_or_else(|| self.client.malformed("the topic is missing"))?;
        self.client.checked(TopicDescription::read(info))
    }

    fn log_starts(&self, results: Vec<v1::LogStartResult>) -> Result<Vec<LogStart>, CallError> {
        let read = |result: v1::LogStartResult| {
            Ok(LogStart {
                partition: wire::partition(result.partition)?,
                outcome: match result.error {
                    Some(error) => Err(Refusal::from(error)),
                    None => Ok(wire::offset("log_start", result.log_start)?),
                },
            })
        };
        self.client.checked(results.into_iter().map(read).collect())
    }
}
