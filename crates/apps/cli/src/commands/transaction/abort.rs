//! `strand transaction abort`.

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::escaped;
use cli_records::parsers::topic_name;
use cli_records::session::CliSession;
use model::PartitionIndex;
use serde_json::json;
use strandline_client::{Reason, TopicPartition};

use crate::confirm::require_confirmation;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Examples:
  strand transaction abort billing-0           asks first, on a terminal
  strand transaction abort --topic orders --partition 3 --producer-id 1007

The first form also fences the producer, which must be started again. The second is for a hanging transaction, which no \
coordinator knows; `strand cluster health` names it.";

const NOT_CONFIRMED: &str = "the transaction was not aborted";

/// Abort an ongoing transaction, which discards its records and offsets
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct AbortTransactionArgs {
    /// The transactional id
    #[arg(required_unless_present = "topic", conflicts_with_all = ["topic", "partition", "producer_id"])]
    id: Option<String>,
    /// The topic of a hanging transaction
    #[arg(long, requires_all = ["partition", "producer_id"])]
    topic: Option<String>,
    /// Its partition
    #[arg(long, value_name = "N", requires = "topic")]
    partition: Option<u32>,
    /// Its producer
    #[arg(long, value_name = "N", requires = "topic")]
    producer_id: Option<u64>,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

pub(crate) async fn run(args: AbortTransactionArgs, session: &CliSession) -> Result<(), CliError> {
    let admin = session.admin();
    if let (Some(topic), Some(partition), Some(producer)) =
        (args.topic, args.partition, args.producer_id)
    {
        let of = TopicPartition {
            topic: topic_name(&topic)?,
            partition: PartitionIndex::new(partition),
        };
        let what = format!("the transaction of producer {producer} in {of}");
        require_confirmation(args.yes, &format!("Abort {what}?"), NOT_CONFIRMED)?;
        admin.abort_hanging_transaction(&of, producer).await?;
        let json = json!({ "topic": topic, "partition": partition, "producer_id": producer });
        return session.write(&json, &format!("{what} is aborted"));
    }
    let id = args.id.unwrap_or_default();
    let found = answered(admin.describe_transaction(&id)).await?;
    let what = format!("the transaction of {}", escaped(&id));
    if found.listing.state != "ongoing" {
        let state = escaped(&found.listing.state);
        return Err(CliError::new(
            ExitKind::Refused,
            Reason::InvalidTransactionState.as_str(),
            format!("{what} is {state}; only an ongoing one can be aborted"),
        ));
    }
    require_confirmation(
        args.yes,
        &format!("Abort {what} and fence its producer?"),
        NOT_CONFIRMED,
    )?;
    admin.abort_transaction(&found.listing).await?;
    session.write(
        &json!({ "transactional_id": id }),
        &format!("{what} is aborted"),
    )
}
