//! `strand topic reassign`.

use std::collections::BTreeSet;

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{notice, write_line};
use cli_records::session::CliSession;
use strandline_client::Reassignment;
use tokio::time::Instant;

use crate::arguments::brokers;
use crate::commands::cluster::{show_decided, wait_for_moves, write_moves};
use crate::waiting::WaitArgs;

const AFTER_HELP: &str = "\
Examples:
  strand topic reassign orders --replicas 1,2,3 --wait
  strand topic reassign orders --partition 4 --replicas 3,1,2      broker 3 is the preferred leader";

/// Move a topic's replicas to other brokers
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct ReassignArgs {
    /// The topic
    name: String,
    /// Only this partition [default: all]
    #[arg(long, value_name = "N")]
    partition: Option<i32>,
    /// The brokers to host the replicas. The first is the preferred leader, unless that would unbalance leaderships.
    /// The number of replicas can change only if all partitions are reassigned
    #[arg(long, value_name = "ID,..", value_parser = brokers, required = true)]
    replicas: Replicas,
    /// Validate without moving anything
    #[arg(long, conflicts_with = "wait")]
    validate_only: bool,
    #[command(flatten)]
    waiting: WaitArgs,
}

/// An alias, because clap would treat a plain `Vec` as a repeated option.
type Replicas = std::vec::Vec<i32>;

pub(crate) async fn run(args: ReassignArgs, session: &CliSession) -> Result<(), CliError> {
    let began = Instant::now();
    session.discover_brokers().await;
    let admin = session.admin();
    let partitions = super::partitions(&args.name, args.partition, session).await?;
    let wanted = partitions.into_iter().map(|partition| Reassignment {
        topic: args.name.clone(),
        partition,
        replicas: args.replicas.clone(),
    });
    let results = admin.reassign_partitions(wanted.collect(), args.validate_only);
    let (mut moves, mut refused) = (Vec::new(), None);
    let mut warned = BTreeSet::new();
    let rest = args.waiting.after(began.elapsed());
    for result in rest.answered(results).await? {
        if !result.warning.is_empty() && warned.insert(result.warning.clone()) {
            notice(&format!("warning: {}", result.warning));
        }
        match result.outcome {
            Ok(decided) => moves.push(decided),
            // The first refusal fails the command; accepted moves continue.
            Err(refusal) => refused = refused.or(Some(refusal)),
        }
    }
    if args.waiting.wait {
        let rest = args.waiting.after(began.elapsed());
        wait_for_moves(&rest, session, &moves).await?;
        if refused.is_none() && !session.json() {
            write_line(&format!(
                "{} partitions of {} moved",
                moves.len(),
                args.name
            ))?;
        }
    } else if args.validate_only && !session.json() {
        if !moves.is_empty() {
            write_moves(&moves)?;
            write_line("\nonly validated: nothing was moved")?;
        }
    } else if refused.is_none() || !moves.is_empty() {
        show_decided(&moves, session)?;
    }
    refused.map_or(Ok(()), |refusal| Err(refusal.into()))
}
