//! What would become unavailable if a broker stopped.

use maud::{Markup, html};
use readable::counted;
use rpc::v1::{self, BrokerState};

use crate::links;
use crate::parts::finding::{Tone, remark};

/// The fewest replicas that tolerate the loss of one.
const TOLERANT_REPLICAS: i32 = 3;

/// Whether the cluster is too small for any quorum to tolerate a stopped broker.
pub(super) fn is_small(brokers: &[v1::BrokerInfo]) -> bool {
    member_count(brokers) < TOLERANT_REPLICAS as usize
}

/// The number of brokers that are not decommissioned.
pub(super) fn member_count(brokers: &[v1::BrokerInfo]) -> usize {
    let members = brokers
        .iter()
        .filter(|broker| broker.state() != BrokerState::Decommissioned);
    members.count()
}

/// A box for an unreachable broker that partitions wait for.
pub(super) fn must_return(broker: &v1::BrokerInfo) -> Markup {
    let partitions = counted(broker.must_return_for, "partition");
    html! {
        @if broker.must_return_for > 0 {
            (remark(Tone::Bad, &format!("Broker {} must return.", broker.id),
                &format!("It holds replicas of {partitions} without a quorum, which a decommission cannot move.")))
        }
    }
}

/// The cell "Safe to stop". `always_needed_by` is as in `BrokerSummary`, if the visitor may see that.
pub(super) fn verdict(
    broker: &v1::BrokerInfo,
    is_small: bool,
    always_needed_by: Option<i64>,
) -> Markup {
    let details = links::broker_action("drain", broker.id);
    // Both count the partitions with one replica.
    let lasting = broker.leads_alone.max(always_needed_by.unwrap_or(0));
    let needed_by = broker.needed_by + lasting;
    html! {
        @if broker.state() == BrokerState::Decommissioned {
            "Yes"
        } @else if broker.must_return_for > 0 {
            span.warn { "It must return" } span.note { "No quorum in " (counted(broker.must_return_for, "partition")) }
        } @else if broker.state() == BrokerState::Unreachable {
            span.quiet { "Already unreachable" }
        } @else if needed_by > 0 {
            span.warn { "No" } span.note { a href=(details) { "Needed by " (counted(needed_by, "partition")) } }
        } @else if broker.is_needed_by_metadata {
            span.warn { "No" } span.note { a href=(details) { "Needed by the cluster's metadata" } }
        } @else if is_small {
            span.warn { "No" } span.note { "Fewer than three brokers" }
        } @else {
            "Yes"
            @if always_needed_by.is_none() { span.note { a href=(details) { "Except for topics with two replicas" } } }
        }
    }
}

/// Boxes for what stops with the broker however long one waits.
pub(super) fn lasting_risks(broker: &v1::BrokerInfo, is_small: bool) -> Markup {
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
        let shown = |broker, is_small, always| verdict(&broker, is_small, always).into_string();
        assert_eq!(shown(broker(0, 0), false, Some(0)), "Yes");
        assert!(shown(broker(2, 1), false, Some(1)).contains("Needed by 3 partitions"));
        assert!(shown(broker(0, 0), false, Some(2)).contains("Needed by 2 partitions"));
        assert!(shown(broker(0, 0), true, Some(0)).contains(">No<"));
        assert!(shown(broker(0, 0), false, None).contains("Except"));
    }

    #[test]
    fn the_metadata_is_no_partition_and_an_awaited_broker_must_return() {
        let mut broker = v1::BrokerInfo {
            state: BrokerState::Active.into(),
            is_needed_by_metadata: true,
            ..v1::BrokerInfo::default()
        };
        let shown = verdict(&broker, false, Some(0)).into_string();
        assert!(shown.contains("metadata") && !shown.contains("partition"));
        assert_eq!(must_return(&broker).into_string(), "");
        broker.set_state(BrokerState::Unreachable);
        broker.must_return_for = 2;
        assert!(verdict(&broker, false, Some(2)).0.contains("must return"));
        assert!(must_return(&broker).0.contains("2 partitions"));
    }
}
