//! What would become unavailable if a broker stopped.
//!
//! `BrokerInfo::needed_by` leaves out partitions with one or two replicas, which need every replica. So these pages
//! look for such topics themselves.

use maud::{Markup, html};
use readable::{counted, listed};
use rpc::v1::{self, BrokerState};

use crate::links;
use crate::parts::finding::{Tone, remark};
use crate::visit::Visit;

/// The fewest replicas that tolerate the loss of one.
const TOLERANT_REPLICAS: i32 = 3;

/// The topics with one or two replicas.
#[derive(Default)]
pub(super) struct FragileTopics {
    names: Vec<String>,
    /// Whether all topics were checked.
    is_complete: bool,
}

impl FragileTopics {
    /// Checks the 1,000 largest topics, on one broker or on all.
    pub(super) async fn find(visit: &Visit, broker: Option<i32>) -> Self {
        let request = v1::ListTopicSummariesRequest {
            broker,
            order: v1::TopicOrder::Size.into(),
            ..v1::ListTopicSummariesRequest::default()
        };
        let Ok(found) = visit.api.monitor().list_topic_summaries(request).await else {
            return Self::default();
        };
        let found = found.into_inner();
        let fragile = found
            .topics
            .into_iter()
            .filter(|topic| topic.replication_factor < TOLERANT_REPLICAS);
        Self {
            names: fragile.map(|topic| topic.name).collect(),
            is_complete: found
                .position
                .is_none_or(|place| place.next_page_token.is_empty()),
        }
    }

    fn are_ruled_out(&self) -> bool {
        self.is_complete && self.names.is_empty()
    }
}

/// Whether the cluster is too small for any quorum to tolerate a stopped broker.
pub(super) fn is_small(brokers: &[v1::BrokerInfo]) -> bool {
    let members = brokers
        .iter()
        .filter(|broker| broker.state() != BrokerState::Decommissioned);
    members.count() < TOLERANT_REPLICAS as usize
}

/// The cell "Safe to stop". `fragile` are those of the whole cluster.
pub(super) fn verdict(broker: &v1::BrokerInfo, is_small: bool, fragile: &FragileTopics) -> Markup {
    let details = links::broker_action("drain", broker.id);
    let needed_by = broker.needed_by + broker.leads_alone;
    html! {
        @if broker.state() == BrokerState::Decommissioned {
            "Yes"
        } @else if broker.state() == BrokerState::Unreachable {
            span.quiet { "Already unreachable" }
        } @else if needed_by > 0 {
            span.warn { "No" } span.note { a href=(details) { "Needed by " (counted(needed_by, "partition")) } }
        } @else if is_small {
            span.warn { "No" } span.note { "Fewer than three brokers" }
        } @else {
            "Yes"
            @if !fragile.are_ruled_out() { span.note { a href=(details) { "Except for topics with two replicas" } } }
        }
    }
}

/// Boxes for what stops with the broker however long one waits. `fragile` are those of this broker.
pub(super) fn lasting_risks(
    broker: &v1::BrokerInfo,
    is_small: bool,
    fragile: &FragileTopics,
) -> Markup {
    let topics = listed(&fragile.names, fragile.names.len() as i64, 10);
    html! {
        @if is_small {
            (remark(Tone::Warning, "The cluster has fewer than three brokers.",
                "A quorum of one or two needs all its members, so stopping a broker interrupts service."))
        }
        @if broker.leads_alone > 0 {
            (remark(Tone::Warning,
                &format!("No other broker can take over {}.", counted(broker.leads_alone, "partition")),
                "They have no other replica, or all brokers are drained. Stopping it makes them unavailable."))
        }
        @if !fragile.names.is_empty() {
            (remark(Tone::Warning, "It hosts topics with one or two replicas.",
                &format!("While it is stopped, its partitions of {topics} refuse writes.")))
        }
        @if !fragile.is_complete {
            (remark(Tone::Neutral, "Not all its topics were checked.",
                "Any partition with one or two replicas refuses writes while one of them is stopped."))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_yes_needs_every_topic_checked() {
        let broker = |needed_by, leads_alone| v1::BrokerInfo {
            state: BrokerState::Active.into(),
            needed_by,
            leads_alone,
            ..v1::BrokerInfo::default()
        };
        let checked = FragileTopics {
            names: Vec::new(),
            is_complete: true,
        };
        let shown = |broker, is_small, fragile| verdict(&broker, is_small, fragile).into_string();
        assert_eq!(shown(broker(0, 0), false, &checked), "Yes");
        assert!(shown(broker(2, 1), false, &checked).contains("Needed by 3 partitions"));
        assert!(shown(broker(0, 0), true, &checked).contains(">No<"));
        let unchecked = verdict(&broker(0, 0), false, &FragileTopics::default());
        assert!(unchecked.into_string().contains("Except"));
    }
}
