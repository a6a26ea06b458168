//! Gives the internal topics, and the topics that services create for themselves, three replicas once the cluster has
//! three brokers. This is automatic because no user chose their replication factor. The metadata leader proposes
//! ordinary moves.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use metadata::Topic;
use metadata::plan::REPLICATION_FACTOR_DEFAULT;
use model::{PartitionIndex, TopicId};

use crate::{Broker, ChangeError};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

const BROKERS_NEEDED: usize = REPLICATION_FACTOR_DEFAULT as usize;

/// The topics that have already had three replicas. An operator who lowers their count is preparing a decommission or
/// an offline repair, which adding replicas would undo. Every broker tracks this, since any of them may lead the
/// metadata next.
#[derive(Default)]
struct GrownTopics {
    whole: BTreeSet<TopicId>,
    /// The topics whose replica count an operator has lowered. They do not grow again until a broker joins.
    lowered: BTreeSet<TopicId>,
    brokers: usize,
}

impl GrownTopics {
    /// Records which topics have enough replicas (`whole`) and which do not (`few`), and returns those that must grow.
    fn check(
        &mut self,
        brokers: usize,
        whole: BTreeSet<TopicId>,
        few: BTreeSet<TopicId>,
    ) -> BTreeSet<TopicId> {
        // When a broker joins, forget `lowered` but not `whole`: a topic that was whole at the last check may have been
        // lowered after the broker joined.
        if brokers > std::mem::replace(&mut self.brokers, brokers) {
            self.lowered.clear();
        }
        let has_grown = |id: &TopicId| self.whole.contains(id) || self.lowered.contains(id);
        let (lowered, due) = few.into_iter().partition(has_grown);
        self.whole = whole;
        self.lowered = lowered;
        due
    }
}

/// Runs until shutdown.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut grown = GrownTopics::default();
    let mut last_error = None;
    while broker.pause(CHECK_INTERVAL).await {
        let brokers = broker.state(|state| state.staying_broker_count());
        if brokers < BROKERS_NEEDED {
            // Forget everything, so that every topic with too few replicas grows once there are enough brokers.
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

/// Whether every partition of the topic has a leader or is lost. A partition without a leader may need an offline
/// repair, which a move would prevent. A lost partition must not hold up the others.
fn can_move(broker: &Broker, topic: &Topic) -> bool {
    let mut partitions = (0..).map(PartitionIndex::new).zip(topic.partitions());
    partitions.all(|(index, partition)| {
        broker.live_leader_view(topic, index).is_some()
            || broker.lost(topic, index, partition).is_some()
    })
}

/// Adds the replicas, but only if three brokers can take a replica now: a move to any other broker would block.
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
        let one = BTreeSet::from([TOPIC]);
        let none = BTreeSet::new();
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
