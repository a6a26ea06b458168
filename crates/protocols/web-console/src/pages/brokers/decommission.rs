//! `/decommission`: the moves that would empty a broker for good, and after the button how far they are.

use maud::{Markup, html};
use readable::counted;
use rpc::v1::{self, BrokerState, Operation};

use super::stopping::must_return;
use super::{action_heading, moves, named_broker};
use crate::address::hidden;
use crate::links;
use crate::parts::action::{
    ActionButton, action_failure, check_pinned, check_typed, command, unless_allowed,
};
use crate::parts::finding::{Tone, explained, remark};
use crate::parts::frame::section;
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageReply, PageResult};
use crate::visit::{Visit, on_cluster};

const SUMMARY: &str = "Decommissioning moves every replica off a broker permanently. \
    To restart a broker, drain it instead.";

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let broker: i32 = visit.query().required_number("broker")?;
    check_typed(visit, &format!("broker {broker}"))?;
    let planned = plan(visit, broker).await?;
    check_pinned(visit, &pin(&planned), "the plan")?;
    let request = v1::DecommissionRequest { broker };
    visit.api.cluster().decommission(request).await?;
    let notice = format!("Started to decommission broker {broker}.");
    let address = links::broker_action("decommission", broker);
    Ok(PageReply::done(address, notice))
}

fn pin(plan: &v1::PreviewDecommissionResponse) -> String {
    format!("{} {}", plan.total, moves::checksum(&plan.moves, &[]))
}

async fn plan(visit: &Visit, broker: i32) -> Result<v1::PreviewDecommissionResponse, PageError> {
    let request = v1::PreviewDecommissionRequest { broker };
    let planned = visit.api.monitor().preview_decommission(request).await?;
    Ok(planned.into_inner())
}

pub(crate) async fn show(visit: &Visit, failure: Option<PageError>) -> PageResult {
    let (broker, _) = named_broker(visit).await?;
    let id = broker.id;
    let moving = moves::current(visit, Some(id)).await;
    let leaves = |one: &&v1::Move| one.from.contains(&id) && !one.to.contains(&id);
    let leaving = moving
        .as_ref()
        .ok()
        .map(|moving| moving.iter().filter(leaves).count() as i64);
    let has_begun = match broker.state() {
        BrokerState::Decommissioning | BrokerState::Decommissioned => true,
        // This state hides the other two, so only the moves show that the broker is being emptied.
        BrokerState::Unreachable => {
            leaving.is_some_and(|leaving| leaving > 0 && leaving >= broker.replicas)
        }
        _ => false,
    };
    let title = format!("Decommission broker {id}");
    let previewed = match has_begun {
        true => html! {},
        false => preview(visit, id, &title).await,
    };
    let content = html! {
        (action_heading(&title, SUMMARY))
        (action_failure("The broker was not decommissioned.", failure.as_ref()))
        div #status .findings { (must_return(&broker)) @if has_begun { (status(&broker)) } }
        (previewed)
        @if has_begun || leaving.is_some_and(|leaving| leaving > 0) { (moves::in_progress(&moving)) }
    };
    let page = ConsolePage::new(ConsoleArea::Brokers, title, content).refused(failure.as_ref());
    Ok(PageReply::from(if has_begun {
        page.refreshing()
    } else {
        page
    }))
}

fn status(broker: &v1::BrokerInfo) -> Markup {
    let id = broker.id;
    if broker.state() == BrokerState::Decommissioned {
        let headline = format!("Broker {id} is decommissioned and may be stopped.");
        return remark(
            Tone::Good,
            &headline,
            "It hosts no replicas and receives no new ones.",
        );
    }
    let detail = match broker.replicas {
        0 => "Its replicas have moved; the cluster's metadata still needs it.".to_owned(),
        left => format!("Left to move: {}.", counted(left, "replica")),
    };
    remark(
        Tone::Neutral,
        &format!("Broker {id} is being decommissioned."),
        &detail,
    )
}

async fn preview(visit: &Visit, id: i32, label: &str) -> Markup {
    let (planned, [is_allowed]) =
        tokio::join!(plan(visit, id), visit.may([on_cluster(Operation::Alter)]));
    let planned = match planned {
        Ok(planned) => planned,
        Err(error) => {
            let headline = "It cannot be decommissioned now.";
            return explained(Tone::Warning, headline, &error.message);
        }
    };
    let typed = format!("broker {id}");
    let button = ActionButton {
        label,
        fields: hidden("pinned", pin(&planned)),
        typed_name: Some(&typed),
        obstacle: unless_allowed(is_allowed),
        command: command(&["cluster", "decommission", &id.to_string(), "--wait"]),
    };
    let beside =
        html! { p { (counted(planned.total, "replica")) " would move to other brokers." } };
    let table =
        html! { @if planned.total > 0 { (moves::replica_moves(&planned.moves, planned.total)) } };
    html! {
        (section("preview", "Preview", beside, table))
        (remark(Tone::Warning, "This cannot be undone.",
            "The broker hosts no replicas afterwards and receives no new ones."))
        (button.render(visit))
    }
}
