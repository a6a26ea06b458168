//! Gossips this broker's leaderships and load to all peers until shutdown.

mod space;

use std::sync::Arc;
use std::time::Duration;

use model::{GroupId, PartitionIndex};

use crate::Broker;
use crate::cluster::leaders;
use crate::cluster_gossip::LeaderView;

pub use space::BrokerHeadroom;
pub(crate) use space::{ClusterSpace, PLENTY_BYTES};

/// How often leaderships are published.
const INTERVAL: Duration = Duration::from_millis(500);

/// How long to wait before publishing that some followers are out of sync. A newly elected leader has not heard from
/// its followers yet, and reporting that would make their brokers unready.
const FIRST_ANSWER_WAIT: Duration = Duration::from_millis(100);

/// Gossip about deleted topics is dropped every this many intervals.
const SWEEP_EVERY: u32 = 60;

pub(crate) async fn run(broker: Arc<Broker>) {
    let leaderships = async {
        let mut intervals = 0_u32;
        loop {
            let next = tokio::time::sleep(INTERVAL);
            let mut own = leaderships(&broker);
            if !own.are_in_sync {
                tokio::time::sleep(FIRST_ANSWER_WAIT).await;
                own = leaderships(&broker);
            }
            broker.gossip.publish_leaderships(own.leads);
            if intervals.is_multiple_of(SWEEP_EVERY) {
                sweep(&broker);
            }
            intervals = intervals.wrapping_add(1);
            next.await;
        }
    };
    tokio::select! {
        biased;
        () = broker.wait_for_shutdown() => {}
        () = leaderships => {}
        () = space::run(&broker) => {}
    }
}

/// Publishes this broker's leaderships with their in-sync sets.
pub(crate) fn publish_leaderships(broker: &Broker) {
    broker.gossip.publish_leaderships(leaderships(broker).leads);
}

/// Drops gossip about deleted topics, if the local metadata is current.
fn sweep(broker: &Broker) {
    if broker.joined().is_ok() && broker.metadata.status().leader.is_some() {
        let topics = broker.state(|state| state.topics().map(|topic| topic.id()).collect());
        broker.gossip.forget_all_but(&topics);
    }
}

/// The groups that this broker leads.
struct OwnLeaderships {
    leads: Vec<(GroupId, LeaderView)>,
    /// Whether all voters of the partitions among `leads` are in sync.
    are_in_sync: bool,
}

fn leaderships(broker: &Broker) -> OwnLeaderships {
    let here = broker.replica();
    let mut leads = Vec::new();
    let mut are_in_sync = true;
    for topic in broker.partitions.topics().values() {
        for (index, slot) in (0..).zip(&topic.slots) {
            let Some(partition) = slot
                .open()
                .filter(|one| one.group.leader().leader == Some(here))
            else {
                continue;
            };
            let status = partition.group.status();
            if status.leader == Some(here)
                && let Some(view) = leaders::of_status(&status)
            {
                let group = GroupId::Log {
                    topic: topic.topic.id(),
                    partition: PartitionIndex::new(index),
                };
                are_in_sync &= status.in_sync.len() == status.voters.len();
                leads.push((group, view));
            }
        }
    }
    // Every broker knows the metadata's leader from its own replica.
    let state_groups = broker.state_groups().into_iter();
    for open in state_groups.filter(|open| open.id != GroupId::METADATA) {
        let status = open.group.status();
        if status.leader == Some(here)
            && let Some(view) = leaders::of_status(&status)
        {
            leads.push((open.id, view));
        }
    }
    OwnLeaderships { leads, are_in_sync }
}
