//! Gives the internal topics, and those that services have created for themselves, three replicas once the cluster has
//! three brokers. Users never chose their replicas. The leader of the metadata proposes ordinary moves.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use metadata::Topic;
use metadata::plan::REPLICATION_FACTOR_DEFAULT;
use model::{PartitionIndex, TopicId};

use crate::{Broker, ChangeError};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

const BROKERS_NEEDED: usize = REPLICATION_FACTOR_DEFAULT as usize;

/// Runs until shutdown.
pub(crate) async fn run(broker: Arc<Broker>) {
    // The topics that have had their replicas since the last broker joined. An operator who lowers them prepares a
    // decommission or an offline repair, which growth would undo. Every broker keeps this, since any may lead next.
    let mut grown = BTreeSet::<TopicId>::new();
    let (mut known_brokers, mut last_error) = (0, None);
    while broker.pause(CHECK_INTERVAL).await {
        let brokers = broker.state(|state| state.staying_broker_count());
        if brokers > std::mem::replace(&mut known_brokers, brokers) {
            grown.clear();
        }
        if brokers < BROKERS_NEEDED || !broker.is_registered() {
            continue;
        }
        let (done, mut due): (Vec<_>, Vec<_>) = growing_topics(&broker)
            .into_iter()
            .partition(|topic| !topic.has_few_replicas() || grown.contains(&topic.id()));
        grown = done.iter().map(|topic| topic.id()).collect();
        due.retain(|topic| can_move(&broker, topic));
        if due.is_empty() || !broker.metadata.status().serves {
            continue;
        }
        let error = grow(&broker, &due).await.err();
        if let Some(error) = error.as_ref().filter(|it| last_error.as_ref() != Some(*it)) {
            tracing::warn!(%error, "internal topics have not got three replicas, retrying");
        }
        last_error = error;
    }
}

fn growing_topics(broker: &Broker) -> Vec<Arc<Topic>> {
    let lists = broker.services.get().into_iter();
    let lists = lists.flat_map(|services| &services.growing_topics);
    let names: BTreeSet<_> = lists.flat_map(|list| list()).collect();
    broker.state(|state| {
        let named = names.iter().filter_map(|name| state.topic_named(name));
        state.internal_topics().chain(named).cloned().collect()
    })
}

/// A partition without a leader may need an offline repair, which a move would prevent. A lost one must not hold up
/// the others.
fn can_move(broker: &Broker, topic: &Topic) -> bool {
    let mut partitions = (0..).map(PartitionIndex::new).zip(topic.partitions());
    partitions.all(|(index, partition)| {
        broker.live_leader_view(topic, index).is_some()
            || broker.lost(topic, index, partition).is_some()
    })
}

/// Waits for three brokers that can take a replica now: a move to any other would block.
async fn grow(broker: &Broker, topics: &[Arc<Topic>]) -> Result<(), ChangeError> {
    let away = broker.unreachable();
    let able = broker.state(|state| {
        let present = state.brokers().filter(|known| !away.contains(&known.id));
        present.filter(|known| known.state.may_lead()).count()
    });
    if able >= BROKERS_NEEDED {
        broker.add_replicas(topics, false).await?;
        tracing::info!(topics = topics.len(), "internal topics get three replicas");
    }
    Ok(())
}
