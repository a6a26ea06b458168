//! `strand topic accept-loss`.

use std::io::{self, IsTerminal};

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{write_json_lines, write_line};
use cli_records::session::CliSession;
use serde::Serialize;
use strandline_client::AcceptedLoss;

use crate::confirm::is_confirmed;

const AFTER_HELP: &str = "\
After a power cut, a replica of a topic with durability=page-cache may have lost records that it \
acknowledged. The replica stays in doubt until a leader restores them, which needs a quorum of intact \
replicas. Without such a quorum, this command lets the replicas in doubt start with their remaining data: \
records that were not synced before the power cut and that no reachable replica holds are lost. Restart every \
recoverable broker first. A later power cut needs a new acceptance.

An internal topic cannot be deleted. If too many disks of one of its partitions were replaced, this command lets \
that partition begin again, empty. Every broker must be running.

Examples:
  strand topic accept-loss metrics                    asks first, on a terminal
  strand topic accept-loss metrics --partition 3 --yes
  strand topic accept-loss __strandline_queues        queues whose log is lost work again";

/// Let replicas in doubt start with their remaining data, or a lost internal log begin again
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct AcceptLossArgs {
    /// The topic
    name: String,
    /// Only this partition
    #[arg(long, short)]
    partition: Option<i32>,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

pub(crate) async fn run(args: AcceptLossArgs, session: &CliSession) -> Result<(), CliError> {
    let admin = session.admin();
    if !args.yes {
        let at_stake = admin.accept_loss(&args.name, args.partition, true).await?;
        if !io::stdin().is_terminal() || !confirmed(&args.name, &at_stake)? {
            return Err(CliError::failed(
                "NOT_CONFIRMED",
                format!(
                    "no loss of {} was accepted; use --yes to skip the confirmation",
                    args.name
                ),
            ));
        }
    }
    let accepted = admin.accept_loss(&args.name, args.partition, false).await?;
    if session.json() {
        return write_json_lines(accepted.iter().map(LossJson::of));
    }
    accepted
        .iter()
        .try_for_each(|loss| write_line(&format!("{}: accepted", shown(&args.name, loss))))
}

#[derive(Serialize)]
struct LossJson {
    partition: u32,
    brokers: Vec<u32>,
    leader: Option<u32>,
}

impl LossJson {
    fn of(loss: &AcceptedLoss) -> Self {
        Self {
            partition: loss.partition.get(),
            brokers: loss.brokers.iter().map(|broker| broker.get()).collect(),
            leader: loss.leader.map(|leader| leader.get()),
        }
    }
}

fn shown(topic: &str, loss: &AcceptedLoss) -> String {
    let brokers: Vec<_> = loss.brokers.iter().map(ToString::to_string).collect();
    let whose = match brokers.len() {
        0 => "all of its records".to_owned(),
        1 => format!("the replica on broker {}", brokers.concat()),
        _ => format!("the replicas on brokers {}", brokers.join(", ")),
    };
    let leader = loss.leader.map_or_else(String::new, |leader| {
        format!(" (broker {leader} leads: what it holds is given back, and nothing need be lost)")
    });
    format!("{topic}, partition {}: {whose}{leader}", loss.partition)
}

fn confirmed(topic: &str, at_stake: &[AcceptedLoss]) -> Result<bool, CliError> {
    let are_lost = at_stake.iter().all(|loss| loss.brokers.is_empty());
    match are_lost {
        true => eprintln!("Lost with replaced disks:"),
        false => eprintln!("In doubt after a power cut:"),
    }
    for loss in at_stake {
        eprintln!("  {}", shown(topic, loss));
    }
    if are_lost {
        eprintln!(
            "These partitions will begin again, empty, and any remaining replica of them is deleted. Queues keep their\n\
             definitions. Records with a schema stay unreadable until it is imported with its former id."
        );
        return is_confirmed("Accept the loss?");
    }
    eprintln!(
        "Acknowledged records that were not synced before the power cut, and that no reachable replica holds,\n\
         will be lost permanently. First start any broker that may still hold them."
    );
    is_confirmed("Accept the loss?")
}
