//! `strand cluster decommission`.

use std::time::Duration;

use clap::Args;
use cli_records::failure::CliError;
use cli_records::session::CliSession;
use model::BrokerId;
use serde_json::json;
use strandline_client::{BrokerDescription, BrokerState, Move, MoveState};
use tokio::time::{Instant, timeout};

use super::brokers::warn_of_awaited;
use super::dry_run;
use super::moves::show_decided;
use super::settled::progress_note;
use super::stuck::{StallDetector, explain_stall, unreachable};
use crate::arguments::broker;
use crate::confirm::require_confirmation;
use crate::waiting::{WaitArgs, WaitProgress, until_done};

const AFTER_HELP: &str = "\
Examples:
  strand cluster decommission 3 --dry-run    show what would be moved
  strand cluster decommission 3 --wait       broker 3 may be stopped once this exits with 0

This cannot be undone: the broker hosts no replicas afterwards and receives no new ones.";

/// How long the question waits for the state of the broker.
const WARNING_WAIT_MAX: Duration = Duration::from_secs(2);

/// Permanently move all replicas off a broker
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DecommissionArgs {
    /// The broker id
    #[arg(value_name = "ID", value_parser = broker)]
    broker: i32,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
    /// Only show what would be moved
    #[arg(long, conflicts_with = "wait")]
    dry_run: bool,
    #[command(flatten)]
    waiting: WaitArgs,
}

pub(crate) async fn run(args: DecommissionArgs, session: &CliSession) -> Result<(), CliError> {
    let broker = args.broker;
    // A failure shows in the calls below, which name its cause.
    if !session.json()
        && let Ok(Ok(brokers)) = timeout(WARNING_WAIT_MAX, session.admin().list_brokers()).await
    {
        let is_leaver = |it: &&BrokerDescription| i64::from(it.id.get()) == i64::from(broker);
        warn_of_awaited(brokers.iter().filter(is_leaver));
    }
    if args.dry_run {
        return dry_run::decommission(broker, session).await;
    }
    let question = format!("Permanently move all replicas off broker {broker}?");
    require_confirmation(
        args.yes,
        &question,
        &format!("broker {broker} was not decommissioned"),
    )?;
    let began = Instant::now();
    session.discover_brokers().await;
    let moves = args
        .waiting
        .answered(session.admin().decommission(broker))
        .await?;
    if !args.waiting.wait {
        return show_decided(&moves, session);
    }
    let id = BrokerId::new(u32::try_from(broker).unwrap_or(u32::MAX));
    let (mut watch, mut total) = (StallDetector::default(), 0);
    let ask = async || {
        let found = DecommissionStatus::ask(session, id).await?;
        total = total.max(found.left());
        Ok(WaitProgress {
            done: total.saturating_sub(found.left()),
            total,
            note: found.note(&mut watch),
            is_over: found.is_gone,
        })
    };
    let rest = args.waiting.after(began.elapsed());
    until_done(&rest, session, "replicas moved", ask).await?;
    let line = format!("broker {broker} is decommissioned: it may be stopped");
    session.write(&json!({"broker": broker}), &line)
}

/// The remaining work of a decommission.
struct DecommissionStatus {
    id: BrokerId,
    brokers: Vec<BrokerDescription>,
    /// Number of the broker's replicas without a committed move.
    undecided: u64,
    /// The moves off the broker that are in progress.
    moves: Vec<Move>,
    is_gone: bool,
}

impl DecommissionStatus {
    async fn ask(session: &CliSession, id: BrokerId) -> Result<Self, CliError> {
        let admin = session.admin();
        let moves = admin.list_moves(Some(id)).await?.into_iter();
        let leaves = |one: &Move| {
            one.from.contains(&id) && !one.to.contains(&id) && one.state != MoveState::Done
        };
        let moves: Vec<_> = moves.filter(leaves).collect();
        let brokers = admin.list_brokers().await?;
        let found = brokers.iter().find(|found| found.id == id);
        Ok(Self {
            id,
            undecided: found.map_or(0, |found| found.replicas.saturating_sub(moves.len() as u64)),
            moves,
            is_gone: found.is_some_and(|found| found.state == BrokerState::Decommissioned),
            brokers,
        })
    }

    fn left(&self) -> u64 {
        self.undecided + self.moves.len() as u64
    }

    fn note(&self, watch: &mut StallDetector) -> String {
        let now = Instant::now();
        let moves: Vec<&Move> = self.moves.iter().collect();
        if let Some(stuck) = watch.stuck_move(&moves, now) {
            return explain_stall(stuck, &self.brokers);
        }
        let is_stuck = watch.is_count_stuck("undecided", self.undecided, now);
        if is_stuck && self.undecided > 0 && moves.is_empty() {
            let gone = unreachable(&self.brokers, |id| id != self.id);
            let gone = gone.map(|gone| format!(": {gone}")).unwrap_or_default();
            return format!(
                "{}, and no broker is found that can take more{gone}",
                replicas_left(self.undecided)
            );
        }
        match progress_note(&moves) {
            far if far.is_empty() && self.left() > 0 => replicas_left(self.left()),
            far => far,
        }
    }
}

fn replicas_left(count: u64) -> String {
    match count {
        1 => "1 replica is left".to_owned(),
        count => format!("{count} replicas are left"),
    }
}
