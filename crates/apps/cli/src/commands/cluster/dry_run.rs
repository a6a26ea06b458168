//! `--dry-run` of `strand cluster drain` and `strand cluster decommission`.

use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{write_json, write_line};
use cli_records::session::CliSession;
use readable::counted;
use serde_json::json;
use strandline_client::{Operation, Reason, Resource};

use super::moves::{MoveJson, write_moves};
use super::rebalance::{LeaderMoveJson, write_leader_moves};
use crate::waiting::answered;

pub(super) async fn drain(broker: i32, session: &CliSession) -> Result<(), CliError> {
    show_drain(broker, session).await?;
    require_alter(session).await
}

pub(super) async fn decommission(broker: i32, session: &CliSession) -> Result<(), CliError> {
    show_decommission(broker, session).await?;
    require_alter(session).await
}

/// A preview needs only Describe. Its user still sees the plan, and then gets the real run's refusal.
async fn require_alter(session: &CliSession) -> Result<(), CliError> {
    let admin = session.admin();
    if answered(admin.check_own_access(Operation::Alter, Resource::CLUSTER)).await? {
        return Ok(());
    }
    let message = "the real run would be refused: you are not allowed to alter the cluster";
    Err(CliError::new(
        ExitKind::Refused,
        Reason::NotAllowed.as_str(),
        message,
    ))
}

async fn show_drain(broker: i32, session: &CliSession) -> Result<(), CliError> {
    let plan = answered(session.admin().preview_drain(broker)).await?;
    if session.json() {
        let moves: Vec<_> = plan.leader_moves.iter().map(LeaderMoveJson::of).collect();
        let needed_by = plan.needed_by.iter();
        let needed_by: Vec<_> = needed_by
            .map(|at| json!({"topic": at.topic.as_str(), "partition": at.partition.get()}))
            .collect();
        return write_json(&json!({
            "broker": broker,
            "leader_moves": moves,
            "moving": plan.moving,
            "staying": plan.staying,
            "needed_by": needed_by,
            "needed_by_total": plan.needed_by_total,
            "is_needed_by_metadata": plan.is_needed_by_metadata,
        }));
    }
    if !plan.leader_moves.is_empty() {
        write_leader_moves(&plan.leader_moves)?;
        write_line("")?;
    }
    let moving = amount(plan.moving, plan.leader_moves.len(), "leadership");
    write_line(&format!("dry run: {moving} would move off broker {broker}"))?;
    if plan.staying > 0 {
        let staying = counted(plan.staying.cast_signed(), "leadership");
        write_line(&format!(
            "{staying} would stay: no other replica can take over now"
        ))?;
    }
    if plan.needed_by_total > 0 {
        let mut names: Vec<_> = plan.needed_by.iter().map(ToString::to_string).collect();
        let others = plan.needed_by_total.saturating_sub(names.len() as u64);
        names.extend((others > 0).then(|| format!("{others} not shown")));
        write_line(&format!(
            "{} would have no quorum if it stopped: {}",
            counted(plan.needed_by_total.cast_signed(), "partition"),
            names.join(", ")
        ))?;
    }
    if plan.is_needed_by_metadata {
        write_line("the cluster's metadata would have no quorum if it stopped")?;
    }
    Ok(())
}

async fn show_decommission(broker: i32, session: &CliSession) -> Result<(), CliError> {
    let plan = answered(session.admin().preview_decommission(broker)).await?;
    if session.json() {
        let moves: Vec<_> = plan.moves.iter().map(MoveJson::of).collect();
        return write_json(&json!({"broker": broker, "moves": moves, "moving": plan.moving}));
    }
    if !plan.moves.is_empty() {
        write_moves(&plan.moves)?;
        write_line("")?;
    }
    let moving = amount(plan.moving, plan.moves.len(), "replica");
    write_line(&format!("dry run: {moving} would move off broker {broker}"))
}

fn amount(total: u64, shown: usize, noun: &str) -> String {
    let amount = counted(total.cast_signed(), noun);
    match total > shown as u64 {
        true => format!("{amount} (the first {shown} are shown)"),
        false => amount,
    }
}
