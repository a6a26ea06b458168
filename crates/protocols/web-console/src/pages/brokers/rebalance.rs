//! `/rebalance`: the moves that would spread replicas and leaders evenly.

use maud::html;
use readable::counted;
use rpc::v1;

use super::{action_heading, moves};
use crate::address::hidden;
use crate::links;
use crate::parts::action::{ActionButton, action_failure, check_pinned, command};
use crate::parts::finding::{Tone, remark};
use crate::parts::frame::section;
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageReply, PageResult};
use crate::visit::Visit;

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let plan = rebalance(visit, true).await?;
    check_pinned(visit, &pin(&plan), "the plan")?;
    let started = rebalance(visit, false).await?;
    let notice = format!("Started {}.", extent(&started));
    Ok(PageReply::done(links::page("brokers"), notice))
}

async fn rebalance(visit: &Visit, dry_run: bool) -> Result<v1::RebalanceResponse, PageError> {
    let request = v1::RebalanceRequest { dry_run };
    let plan = visit.api.cluster().rebalance(request).await?;
    Ok(plan.into_inner())
}

fn pin(plan: &v1::RebalanceResponse) -> String {
    moves::checksum(&plan.moves, &plan.leader_moves).to_string()
}

fn extent(plan: &v1::RebalanceResponse) -> String {
    let replicas = counted(plan.moves.len() as i64, "replica move");
    let leaders = counted(plan.leader_moves.len() as i64, "leader move");
    match (plan.moves.len(), plan.leader_moves.len()) {
        (_, 0) => replicas,
        (0, _) => leaders,
        _ => format!("{replicas} and {leaders}"),
    }
}

pub(crate) async fn show(visit: &Visit, failure: Option<PageError>) -> PageResult {
    let (plan, moving) = tokio::join!(rebalance(visit, true), moves::current(visit, None));
    let plan = plan?;
    let label = format!("Start {}", extent(&plan));
    let button = ActionButton {
        label: &label,
        fields: hidden("pinned", pin(&plan)),
        command: command(&["cluster", "rebalance", "--wait"]),
        ..ActionButton::default()
    };
    let summary = "A rebalance spreads replicas and leaders evenly over the brokers. \
        Nothing changes until you confirm below.";
    let content = html! {
        (action_heading("Rebalance", summary))
        (action_failure("The rebalance was not started.", failure.as_ref()))
        @if !plan.moves.is_empty() {
            (section("replicas", "Replicas that would move", html! { p { "Each move copies a partition's records." } },
                moves::replica_moves(&plan.moves, plan.moves.len() as i64)))
        }
        @if !plan.leader_moves.is_empty() {
            (section("leaders", "Leaders that would change", html! { p { "No records are copied." } },
                moves::leader_moves(&plan.leader_moves, plan.leader_moves.len() as i64)))
        }
        @if plan.moves.is_empty() && plan.leader_moves.is_empty() {
            @if plan.unevenness.is_empty() {
                (remark(Tone::Good, "There is nothing to move.", "Replicas and leaders are spread evenly."))
            } @else {
                (remark(Tone::Neutral, "There is nothing to move now.", &format!("The reason: {}.", plan.unevenness)))
            }
        } @else {
            (button.render(visit))
        }
        @if moving.as_ref().is_ok_and(|moving| !moving.is_empty()) { (moves::in_progress(&moving)) }
    };
    let page = ConsolePage::new(ConsoleArea::Brokers, "Rebalance", content);
    Ok(page.refused(failure.as_ref()).into())
}
