//! Explains why a cluster is uneven although a rebalance finds nothing to move.

use metadata::BrokerAdminState;
use model::PartitionIndex;

use super::BrokerOverview;
use crate::Broker;

impl Broker {
    /// The reasons why the cluster is uneven, as part of a sentence; `None` if replicas and leaders are spread evenly
    /// over all brokers.
    pub(super) fn unevenness(&self) -> Option<String> {
        let mut brokers = self.describe_cluster().brokers;
        brokers.retain(|broker| broker.state != BrokerAdminState::Decommissioned);
        let mut reasons: Vec<String> = brokers.iter().filter_map(why_left_out).collect();
        if !self.moves(None).is_empty() {
            reasons.push("partitions that are moving already are left out".to_owned());
        }
        let is_uneven = |count: fn(&BrokerOverview) -> u64| {
            let counts = || brokers.iter().map(count);
            counts().max().unwrap_or(0) > counts().min().unwrap_or(0) + 1
        };
        if reasons.is_empty() && (is_uneven(|it| it.leaders) || is_uneven(|it| it.replicas)) {
            let reason = match self.do_preferred_replicas_lead() {
                true => "racks, replicas_max and the partitions' replicas allow no better spread",
                false => {
                    "leaderships have yet to return to their preferred brokers, which they do by themselves"
                }
            };
            reasons.push(reason.to_owned());
        }
        (!reasons.is_empty()).then(|| reasons.join("; "))
    }

    fn do_preferred_replicas_lead(&self) -> bool {
        self.all_topics().iter().all(|topic| {
            let mut partitions = (0..).map(PartitionIndex::new).zip(topic.partitions());
            partitions.all(|(index, partition)| {
                let leader = self.live_leader_view(topic, index).map(|view| view.leader);
                leader.as_ref() == partition.replicas.first()
            })
        })
    }
}

fn why_left_out(broker: &BrokerOverview) -> Option<String> {
    let state = match broker.state {
        _ if !broker.is_reachable => "unreachable",
        BrokerAdminState::Active => return None,
        BrokerAdminState::Draining { .. } => "drained",
        BrokerAdminState::Decommissioning | BrokerAdminState::Decommissioned => {
            "being decommissioned"
        }
    };
    Some(format!("broker {} is {state} and takes no part", broker.id))
}
