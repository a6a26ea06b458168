//! `strand topic describe`.

use std::time::Duration;

use clap::Args;
use tokio::time::timeout;

use super::show;
use crate::failure::CliError;
use crate::session::CliSession;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Examples:
  strand topic describe orders
  strand topic describe orders --json | jq '.partitions[].high_watermark'";

/// How long to wait for the cluster-wide figures. The broker waits 1 s for a peer.
const USAGE_WAIT: Duration = Duration::from_secs(2);

/// Show a topic: its partitions and configs
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DescribeTopicArgs {
    /// The topic
    name: String,
}

pub(crate) async fn run(args: DescribeTopicArgs, session: &CliSession) -> Result<(), CliError> {
    let topic = answered(session.admin().get_topic(&args.name)).await?;
    // The description does not depend on the figures, which an older broker lacks.
    let usage = timeout(USAGE_WAIT, session.admin().topic_usage(&args.name)).await;
    let usage = usage.ok().and_then(Result::ok);
    show::topic_with_usage(&topic, usage.as_ref(), session)
}
