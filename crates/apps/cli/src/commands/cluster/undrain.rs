//! `strand cluster undrain`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::session::CliSession;
use model::BrokerId;
use serde_json::json;
use strandline_client::{LeaderMove, TopicDescription};
use tokio::time::Instant;

use super::settled::wait_for_leaders;
use crate::arguments::broker;
use crate::waiting::WaitArgs;

const AFTER_HELP: &str = "\
Examples:
  strand cluster undrain 2                 its leaderships return over time
  strand cluster undrain 2 --wait          wait until it leads all partitions that prefer it";

/// End a drain: the broker may lead again
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct UndrainArgs {
    /// The broker id
    #[arg(value_name = "ID", value_parser = broker)]
    broker: i32,
    #[command(flatten)]
    waiting: WaitArgs,
}

pub(crate) async fn run(args: UndrainArgs, session: &CliSession) -> Result<(), CliError> {
    let (broker, admin) = (args.broker, session.admin());
    let began = Instant::now();
    session.discover_brokers().await;
    let rest = args.waiting.after(began.elapsed());
    rest.answered(admin.undrain(broker)).await?;
    if args.waiting.wait {
        let rest = args.waiting.after(began.elapsed());
        let topics = rest.answered(admin.list_topics("")).await?;
        let id = BrokerId::new(u32::try_from(broker).unwrap_or(u32::MAX));
        let rest = args.waiting.after(began.elapsed());
        wait_for_leaders(&rest, session, &drifting_to(id, &topics)).await?;
    }
    let line = match args.waiting.wait {
        true => format!("broker {broker} leads again what it is preferred to lead"),
        false => format!("broker {broker} may lead again"),
    };
    session.write(&json!({"broker": broker}), &line)
}

/// The partitions that prefer this broker but are not led by it.
fn drifting_to(broker: BrokerId, topics: &[TopicDescription]) -> Vec<LeaderMove> {
    let partitions = topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(|partition| (&topic.name, partition))
    });
    let drifting = partitions.filter(|(_, partition)| {
        partition.replicas.first() == Some(&broker) && partition.leader != Some(broker)
    });
    drifting
        .map(|(topic, partition)| LeaderMove {
            topic: topic.clone(),
            partition: partition.partition,
            from: partition.leader,
            to: broker,
            epoch: partition.epoch,
        })
        .collect()
}
