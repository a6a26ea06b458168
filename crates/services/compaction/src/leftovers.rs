//! What a broker keeps of replicas that have moved away: their files until it deletes them, and batches in its append journal.

use std::sync::Arc;

use boxed::boxed;
use broker::{Broker, ChangeError};
use futures_util::future::join_all;
use metadata::{BrokerAdminState, Topic};
use model::{BrokerId, PartitionIndex, ReplicaId, TopicId, TopicName};
use replication::process::blocking;

use crate::actions::{PROGRESS_TIMEOUT, call, partitions};
use crate::calls::CheckLeftovers;

/// A broker that may still have records of a partition of which it is no replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaLeftovers {
    /// The broker.
    pub broker: BrokerId,
    /// What it has yet to delete, or why that is unknown.
    pub problem: String,
}

/// Asks every broker, because the metadata does not remember former replicas. Asking hastens the deletion.
#[boxed]
pub async fn leftovers(
    broker: &Broker,
    name: &TopicName,
) -> Result<Vec<ReplicaLeftovers>, ChangeError> {
    let topic = broker.state(|state| state.require_topic(name).cloned())?;
    let hosts: Vec<_> = broker.state(|state| {
        let members = state
            .brokers()
            .filter(|it| it.state != BrokerAdminState::Decommissioned);
        members.map(|it| (it.id, it.replica)).collect()
    });
    let answers = hosts.into_iter().map(|(id, replica)| {
        let asked = CheckLeftovers {
            topic: topic.id(),
            placed: placed_on(&topic, replica),
        };
        async move {
            let answer = call(broker, replica, asked, PROGRESS_TIMEOUT).await;
            answer.err().map(|problem| ReplicaLeftovers {
                broker: id,
                problem,
            })
        }
    });
    let answers = join_all(Vec::from_iter(answers)).await;
    Ok(answers.into_iter().flatten().collect())
}

/// The partitions that a host has a replica of, in ascending order.
fn placed_on(topic: &Topic, host: ReplicaId) -> Vec<PartitionIndex> {
    let is_placed = |index: &PartitionIndex| {
        let found = topic.partition(*index);
        found.is_some_and(|it| it.replicas.iter().chain(&it.removing).any(|it| *it == host))
    };
    partitions(topic).filter(is_placed).collect()
}

/// Fails unless this broker has no records of the topic outside the `placed` partitions, which are sorted.
pub(crate) async fn check_none(
    broker: &Arc<Broker>,
    topic: TopicId,
    placed: Vec<PartitionIndex>,
) -> Result<(), String> {
    let broker = broker.clone();
    let check = blocking(move || {
        let replication = broker.replication();
        // First, since a removal is noted before its directory goes.
        let stored = replication.stored_partitions(topic)?;
        let problem = match stored.iter().find(|it| placed.binary_search(it).is_err()) {
            Some(partition) => Some(format!("it has yet to delete partition {partition}")),
            None if replication.purge_removed()? => None,
            None => Some("it is deleting the files of removed partitions".to_owned()),
        };
        Ok::<_, std::io::Error>(problem)
    });
    let checked = check.await.map_err(|error| error.to_string())?;
    checked
        .map_err(|error| error.to_string())?
        .map_or(Ok(()), Err)
}

/// Frees the append journal of removed partitions' batches, which it would otherwise keep until a file is full.
pub(crate) async fn purge(broker: Arc<Broker>) {
    if broker.replication().has_removed_appends()
        && let Ok(Err(error)) = blocking(move || broker.replication().purge_removed()).await
    {
        tracing::warn!(%error, "the append journal keeps batches of removed partitions, retrying");
    }
}
