//! `/drain`: the leaderships that would move, and after the button how far the drain is.

use maud::{Markup, html};
use readable::{count, counted, listed};
use rpc::v1::{self, BrokerState, Operation};

use super::stopping::{is_small, lasting_risks};
use super::{action_heading, broker_facts, moves, named_broker};
use crate::links;
use crate::parts::action::{ActionButton, action_failure, command, unless_allowed};
use crate::parts::finding::{Tone, finding, missing, remark};
use crate::parts::frame::section;
use crate::parts::text::name_link;
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageReply, PageResult};
use crate::visit::{Visit, on_cluster};

const SUMMARY: &str = "A drain moves all leaderships off a broker, so that stopping it interrupts no client. \
    Its replicas stay. The drain ends when the broker restarts.";

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let broker: i32 = visit.query().required_number("broker")?;
    let request = v1::DrainRequest { broker };
    visit.api.cluster().drain(request).await?;
    let address = links::broker_action("drain", broker);
    let notice = format!("Started to drain broker {broker}.");
    Ok(PageReply::done(address, notice))
}

pub(crate) async fn show(visit: &Visit, failure: Option<PageError>) -> PageResult {
    let (broker, brokers) = named_broker(visit).await?;
    let id = broker.id;
    if matches!(
        broker.state(),
        BrokerState::Decommissioning | BrokerState::Decommissioned
    ) && failure.is_none()
    {
        return Ok(PageReply::redirect(links::broker_action(
            "decommission",
            id,
        )));
    }
    let mut monitor = visit.api.monitor();
    let (plan, [may_alter]) = tokio::join!(
        monitor.preview_drain(v1::PreviewDrainRequest { broker: id }),
        visit.may([on_cluster(Operation::Alter)]),
    );
    let plan = plan
        .map(tonic::Response::into_inner)
        .map_err(PageError::from);
    let risks = html! {
        (needed(&broker, plan.as_ref().ok()))
        (lasting_risks(&broker, is_small(&brokers)))
    };
    let is_preview = broker.state() == BrokerState::Active;
    let title = format!("Drain broker {id}");
    let button = ActionButton {
        label: &title,
        obstacle: unless_allowed(may_alter),
        command: command(&["cluster", "drain", &id.to_string(), "--wait"]),
        ..ActionButton::default()
    };
    let content = html! {
        (action_heading(&title, SUMMARY))
        (action_failure("The broker was not drained.", failure.as_ref()))
        div #drain .stack {
            div.findings {
                @if !is_preview { (status(&broker, !risks.0.is_empty())) }
                (risks)
            }
            (broker_facts(&broker))
            @if is_preview {
                (preview(&plan))
                (button.render(visit))
            } @else if may_alter && broker.state() == BrokerState::Drained {
                p { a.button href=(links::broker_action("undrain", id)) { "Undrain" } }
            }
        }
    };
    let page = ConsolePage::new(ConsoleArea::Brokers, title, content).refused(failure.as_ref());
    Ok(PageReply::from(if is_preview {
        page
    } else {
        page.refreshing()
    }))
}

fn preview(plan: &Result<v1::PreviewDrainResponse, PageError>) -> Markup {
    let plan = match plan {
        Ok(plan) => plan,
        Err(error) => return missing("The moves cannot be previewed.", error),
    };
    let beside = html! {
        p {
            (counted(plan.moving, "leadership")) " would move."
            @if plan.staying > 0 { " " (count(plan.staying)) " would stay, because no other replica can lead now." }
        }
    };
    let table =
        html! { @if plan.moving > 0 { (moves::leader_moves(&plan.leader_moves, plan.moving)) } };
    section("preview", "Preview", beside, table)
}

/// How far the drain is. Leaderships that no other broker can take are not waited for.
fn status(broker: &v1::BrokerInfo, has_risks: bool) -> Markup {
    let (id, left) = (broker.id, broker.leaders - broker.leads_alone);
    let (tone, headline, detail) = if broker.state() == BrokerState::Unreachable {
        (
            Tone::Neutral,
            format!("Broker {id} is unreachable."),
            "A drain ends when the broker starts again.",
        )
    } else if left > 0 {
        let headline = format!("Broker {id} still leads {}.", counted(left, "partition"));
        (
            Tone::Neutral,
            headline,
            "Each leadership moves once another replica is in sync and not drained.",
        )
    } else if broker.needed_by > 0 || broker.is_needed_by_metadata {
        (
            Tone::Warning,
            format!("Do not stop broker {id} yet."),
            "Its leaderships have moved, but quorums still need it.",
        )
    } else if has_risks {
        let headline =
            format!("Broker {id} is drained and may be stopped, with the exceptions below.");
        (Tone::Warning, headline, "Waiting does not change them.")
    } else {
        let headline = format!("Broker {id} is drained and may be stopped.");
        (
            Tone::Good,
            headline,
            "It leads nothing, and no quorum needs it.",
        )
    };
    remark(tone, &headline, detail)
}

/// Names the partitions that would lose their quorum.
fn needed(broker: &v1::BrokerInfo, plan: Option<&v1::PreviewDrainResponse>) -> Markup {
    let Some(plan) = plan else {
        return remark(
            Tone::Neutral,
            "Which partitions need it is not known.",
            "Any partition with one or two replicas refuses writes while one of them is stopped.",
        );
    };
    let headline = match (plan.needed_by_total, plan.is_needed_by_metadata) {
        (0, false) => return html! {},
        (0, true) => "The cluster's metadata".to_owned(),
        (total, false) => counted(total, "partition"),
        (total, true) => format!("The cluster's metadata and {}", counted(total, "partition")),
    };
    let headline = html! { (headline) " would have no quorum without it." };
    let named: usize = plan
        .needed_by
        .iter()
        .map(|topic| topic.partitions.len())
        .sum();
    let others = plan.needed_by_total - named as i64;
    let detail = html! {
        @if broker.needed_by > 0 || broker.is_needed_by_metadata {
            "Other replicas are down, out of sync, or on a drained broker that stops first; wait until they are back. "
        } @else if broker.state() == BrokerState::Active {
            "A drained broker with a lower id stops first, and does not count. "
        }
        "A quorum of one or two replicas always needs them all."
        @for topic in &plan.needed_by {
            " " (name_link(links::topic_part(&topic.topic, "partitions"), &topic.topic))
            ": " (listed(&topic.partitions, topic.partitions.len() as i64, 100)) "."
        }
        @if others > 0 { " Not named here: " (count(others)) "." }
    };
    finding(Tone::Warning, headline, detail, html! {})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_may_be_stopped_only_when_it_neither_leads_nor_is_needed() {
        let may_be_stopped = |state: BrokerState, leaders, leads_alone, needed_by| {
            let broker = v1::BrokerInfo {
                state: state.into(),
                leaders,
                leads_alone,
                needed_by,
                ..v1::BrokerInfo::default()
            };
            status(&broker, leads_alone > 0)
                .into_string()
                .contains("may be stopped")
        };
        assert!(may_be_stopped(BrokerState::Drained, 0, 0, 0));
        assert!(may_be_stopped(BrokerState::Drained, 2, 2, 0));
        assert!(!may_be_stopped(BrokerState::Drained, 3, 2, 0));
        assert!(!may_be_stopped(BrokerState::Drained, 0, 0, 1));
        assert!(!may_be_stopped(BrokerState::Unreachable, 0, 0, 0));
    }

    #[test]
    fn partitions_of_hidden_topics_count_as_a_risk() {
        let broker = v1::BrokerInfo::default();
        let shown = |needed_by_total| {
            let plan = v1::PreviewDrainResponse {
                needed_by_total,
                ..v1::PreviewDrainResponse::default()
            };
            needed(&broker, Some(&plan)).into_string()
        };
        assert_eq!(shown(0), "");
        assert!(shown(2).contains("2 partitions would have no quorum"));
        assert!(needed(&broker, None).0.contains("not known"));
    }
}
