//! The admin calls. There is none that changes a single config: the older one is there, which replaces all that is set.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, anyhow};
use futures_executor::block_on;
use rdkafka::admin::{
    AdminClient, AdminOptions, AlterConfig, ConfigSource, NewPartitions, NewTopic,
    ResourceSpecifier, TopicReplication,
};
use rdkafka::client::DefaultClientContext;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::types::RDKafkaErrorCode;
use rdkafka::{ClientConfig, Offset, TopicPartitionList};
use serde::Deserialize;
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Deserialize)]
#[serde(tag = "do", rename_all = "snake_case")]
pub enum AdminCommand {
    CreateTopic {
        topic: String,
        partitions: i32,
        configs: BTreeMap<String, String>,
    },
    DescribeTopic {
        topic: String,
    },
    DeleteTopic {
        topic: String,
    },
    AddPartitions {
        topic: String,
        total: usize,
    },
    DescribeConfigs {
        topic: String,
    },
    SetConfig {
        topic: String,
        name: String,
        value: String,
    },
    DeleteConfig {
        topic: String,
    },
    ListGroups,
    DescribeGroup {
        group: String,
    },
    Committed {
        group: String,
        topic: String,
    },
    DeleteGroup {
        group: String,
    },
    ListOffsets {
        topic: String,
        partition: i32,
        at: At,
    },
    DeleteRecords {
        topic: String,
        partition: i32,
        before: i64,
    },
}

#[derive(Deserialize)]
#[serde(untagged)]
pub enum At {
    Time(i64),
    End(String),
}

pub struct Admin {
    config: ClientConfig,
    client: AdminClient<DefaultClientContext>,
}

impl Admin {
    pub fn new(config: &ClientConfig) -> Result<Self> {
        Ok(Self {
            config: config.clone(),
            client: config.create()?,
        })
    }

    pub fn carry_out(&self, command: AdminCommand) -> Result<Value> {
        let options = AdminOptions::new();
        match command {
            AdminCommand::CreateTopic {
                topic,
                partitions,
                configs,
            } => {
                let mut new = NewTopic::new(&topic, partitions, TopicReplication::Fixed(-1));
                for (name, value) in &configs {
                    new = new.set(name, value);
                }
                single(block_on(self.client.create_topics([&new], &options)))
            }
            AdminCommand::DescribeTopic { topic } => self.describe_topic(&topic),
            AdminCommand::DeleteTopic { topic } => {
                single(block_on(self.client.delete_topics(&[&topic], &options)))
            }
            AdminCommand::AddPartitions { topic, total } => {
                let new = NewPartitions::new(&topic, total);
                single(block_on(self.client.create_partitions([&new], &options)))
            }
            AdminCommand::DescribeConfigs { topic } => self.describe_configs(&topic),
            AdminCommand::SetConfig { topic, name, value } => {
                self.alter(AlterConfig::new(ResourceSpecifier::Topic(&topic)).set(&name, &value))
            }
            AdminCommand::DeleteConfig { topic } => {
                self.alter(AlterConfig::new(ResourceSpecifier::Topic(&topic)))
            }
            AdminCommand::ListGroups => {
                let found = self.client.inner().fetch_group_list(None, TIMEOUT)?;
                let names: Vec<_> = found.groups().iter().map(|group| group.name()).collect();
                Ok(json!({ "groups": names }))
            }
            AdminCommand::DescribeGroup { group } => {
                let found = self
                    .client
                    .inner()
                    .fetch_group_list(Some(&group), TIMEOUT)?;
                let found = found
                    .groups()
                    .first()
                    .ok_or_else(|| anyhow!("no {group}"))?;
                Ok(json!({ "state": found.state(), "members": found.members().len() }))
            }
            AdminCommand::Committed { group, topic } => self.committed(&group, &topic),
            AdminCommand::DeleteGroup { group } => {
                single(block_on(self.client.delete_groups(&[&group], &options)))
            }
            AdminCommand::ListOffsets {
                topic,
                partition,
                at,
            } => self.list_offsets(&topic, partition, at),
            AdminCommand::DeleteRecords {
                topic,
                partition,
                before,
            } => {
                let mut list = TopicPartitionList::new();
                list.add_partition_offset(&topic, partition, Offset::Offset(before))?;
                let done = block_on(self.client.delete_records(&list, &options))?;
                done.elements()
                    .first()
                    .map_or(Ok(()), |element| element.error())?;
                Ok(Value::Null)
            }
        }
    }

    fn describe_topic(&self, topic: &str) -> Result<Value> {
        let metadata = self.client.inner().fetch_metadata(Some(topic), TIMEOUT)?;
        let found = metadata
            .topics()
            .first()
            .ok_or_else(|| anyhow!("no {topic}"))?;
        if let Some(error) = found.error() {
            return Err(KafkaError::MetadataFetch(error.into()).into());
        }
        Ok(json!({ "partitions": found.partitions().len() }))
    }

    fn describe_configs(&self, topic: &str) -> Result<Value> {
        let topic = ResourceSpecifier::Topic(topic);
        let found = block_on(self.client.describe_configs([&topic], &AdminOptions::new()))?;
        let found = found
            .into_iter()
            .next()
            .ok_or_else(|| anyhow!("no configs"))?;
        let entries = found.map_err(KafkaError::AdminOp)?.entries.into_iter();
        let is_set = |source| source == ConfigSource::DynamicTopic;
        Ok(entries
            .map(|entry| {
                let value = json!({ "value": entry.value, "is_set": is_set(entry.source) });
                (entry.name, value)
            })
            .collect())
    }

    fn alter(&self, change: AlterConfig<'_>) -> Result<Value> {
        let done = block_on(self.client.alter_configs([&change], &AdminOptions::new()))?;
        for result in done {
            result.map_err(|(_, code)| KafkaError::AdminOp(code))?;
        }
        Ok(Value::Null)
    }

    fn committed(&self, group: &str, topic: &str) -> Result<Value> {
        let consumer = self.consumer(group)?;
        let metadata = consumer.fetch_metadata(Some(topic), TIMEOUT)?;
        let mut list = TopicPartitionList::new();
        for partition in metadata
            .topics()
            .iter()
            .flat_map(|found| found.partitions())
        {
            list.add_partition(topic, partition.id());
        }
        let found = consumer.committed_offsets(list, TIMEOUT)?;
        let offsets: BTreeMap<_, _> = found
            .elements()
            .iter()
            .filter_map(|element| {
                Some((element.partition().to_string(), element.offset().to_raw()?))
            })
            .collect();
        Ok(json!({ "offsets": offsets }))
    }

    fn list_offsets(&self, topic: &str, partition: i32, at: At) -> Result<Value> {
        let consumer = self.consumer("none")?;
        let offset = match at {
            At::Time(time) => {
                let mut list = TopicPartitionList::new();
                list.add_partition_offset(topic, partition, Offset::Offset(time))?;
                let found = consumer.offsets_for_times(list, TIMEOUT)?;
                found
                    .elements()
                    .first()
                    .and_then(|element| element.offset().to_raw())
            }
            At::End(name) => {
                let (low, high) = consumer.fetch_watermarks(topic, partition, TIMEOUT)?;
                Some(if name == "earliest" { low } else { high })
            }
        };
        Ok(json!({ "offset": offset }))
    }

    /// Some things only a consumer is told.
    fn consumer(&self, group: &str) -> Result<BaseConsumer> {
        Ok(self.config.clone().set("group.id", group).create()?)
    }
}

type ResultOfEach = Vec<Result<String, (String, RDKafkaErrorCode)>>;

/// The result of a call about many things, with one.
fn single(results: Result<ResultOfEach, KafkaError>) -> Result<Value> {
    for result in results? {
        result.map_err(|(_, code)| KafkaError::AdminOp(code))?;
    }
    Ok(Value::Null)
}
