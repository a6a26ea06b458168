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

/// The topics that have had their replicas. An operator who lowers them prepares a decommission or an offline repair,
/// which growth would undo. Every broker keeps this, since any may lead next.
#[derive(Default)]
struct GrownTopics {
    whole: BTreeSet<TopicId>,
    /// These stay as they are until a broker joins.
    lowered: BTreeSet<TopicId>,
    brokers: usize,
}

impl GrownTopics {
    /// Notes what a check sees, and returns the topics that must grow.
    fn check(
        &mut self,
        brokers: usize,
        whole: BTreeSet<TopicId>,
        few: BTreeSet<TopicId>,
    ) -> BTreeSet<TopicId> {
        // A topic that was whole at the last check may have been lowered after the broker joined.
        if brokers > std::mem::replace(&mut self.brokers, brokers) {
            self.lowered.clear();
        }
        let has_grown = |id: &TopicId| self.whole.contains(id) || self.lowered.contains(id);
        let (lowered, due) = few.into_iter().partition(has_grown);
        (self.whole, self.lowered) = (whole, lowered);
        due
    }
}

/// Runs until shutdown.
pub(crate) async fn run(broker: Arc<Broker>) {
    let (mut grown, mut last_error) = (GrownTopics::default(), None);
    while broker.pause(CHECK_INTERVAL).await {
        let brokers = broker.state(|state| state.staying_broker_count());
        if brokers < BROKERS_NEEDED {
            // Whatever has few replicas will grow when a broker joins.
            grown = GrownTopics::default();
            continue;
        }
        let topics = growing_topics(&broker).into_iter();
        let (mut due, whole): (Vec<_>, Vec<_>) = topics.partition(|topic| topic.has_few_replicas());
        let ids = |topics: &[Arc<Topic>]| topics.iter().map(|topic| topic.id()).collect();
        let must_grow = grown.check(brokers, ids(&whole), ids(&due));
        due.retain(|topic| must_grow.contains(&topic.id()) && can_move(&broker, topic));
        if due.is_empty() || !broker.is_registered() || !broker.metadata.status().serves {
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

#[cfg(test)]
mod tests {
    use super::*;

    const TOPIC: TopicId = TopicId::from_bytes([1; 16]);

    fn must_grow(grown: &mut GrownTopics, brokers: usize, replicas: usize) -> bool {
        let (one, none) = (BTreeSet::from([TOPIC]), BTreeSet::new());
        let due = if replicas < BROKERS_NEEDED {
            grown.check(brokers, none, one)
        } else {
            grown.check(brokers, one, none)
        };
        due.contains(&TOPIC)
    }

    #[test]
    fn a_lowered_topic_grows_again_only_after_a_broker_has_joined() {
        let grown = &mut GrownTopics::default();
        assert!(must_grow(grown, 3, 1));
        assert!(!must_grow(grown, 3, 3));
        assert!(!must_grow(grown, 3, 2));
        assert!(!must_grow(grown, 3, 2));
        assert!(must_grow(grown, 4, 2));
        assert!(must_grow(grown, 4, 2));
    }

    #[test]
    fn a_topic_that_is_lowered_just_after_a_broker_has_joined_stays_so() {
        let grown = &mut GrownTopics::default();
        assert!(!must_grow(grown, 3, 3));
        assert!(!must_grow(grown, 4, 1));
        assert!(!must_grow(grown, 4, 1));
    }
}
