//! Looks up the addresses of partition leaders, or of replicas in the client's rack.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::TopicName;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::call_error::CallError;
use crate::client::Client;
use crate::topic_partition::TopicPartition;

/// Timeout of a lookup.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// A background task that looks up the partition leaders of some topics.
#[derive(Debug)]
pub(super) struct LeaderAddressLookup {
    pub(super) topics: BTreeSet<TopicName>,
    task: JoinHandle<BTreeMap<TopicPartition, String>>,
}

impl LeaderAddressLookup {
    pub(super) fn begin(client: &Client, topics: BTreeSet<TopicName>) -> Self {
        let (client, wanted) = (client.clone(), topics.clone());
        let task = tokio::spawn(async move {
            let found = timeout(WAIT_MAX, leaders_of(&client, wanted)).await;
            found.ok().and_then(Result::ok).unwrap_or_default()
        });
        Self { topics, task }
    }

    pub(super) fn is_done(&self) -> bool {
        self.task.is_finished()
    }

    /// Returns the addresses of the known leaders. Cancel safe.
    pub(super) async fn leaders(&mut self) -> BTreeMap<TopicPartition, String> {
        (&mut self.task).await.unwrap_or_default()
    }
}

async fn leaders_of(
    client: &Client,
    topics: BTreeSet<TopicName>,
) -> Result<BTreeMap<TopicPartition, String>, CallError> {
    let brokers = client.learn_brokers().await?;
    let mut leaders = BTreeMap::new();
    for topic in topics {
        let Some(found) = client.admin().find_topic(topic.as_str()).await? else {
            continue;
        };
        for partition in found.partitions {
            let broker = |id: &_| brokers.iter().find(|broker| broker.id == *id);
            let mut in_sync = partition
                .leader
                .iter()
                .chain(&partition.in_sync)
                .filter_map(broker);
            let near = in_sync.find(|it| Some(it.rack.as_str()) == client.rack.as_deref());
            if let Some(leader) = near.or_else(|| broker(&partition.leader?)) {
                let of = TopicPartition {
                    topic: topic.clone(),
                    partition: partition.partition,
                };
                leaders.insert(of, leader.grpc_address.clone());
            }
        }
    }
    Ok(leaders)
}
