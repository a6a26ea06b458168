//! `strand topic`: creates, shows, changes and deletes topics.

mod accept_loss;
mod alter;
mod apply_retention;
mod compact;
mod compaction;
mod create;
mod delete;
mod delete_records;
mod describe;
mod list;
mod reassign;
mod show;
mod usage;

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::session::CliSession;

/// Create, show, change and delete topics
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct TopicCommand {
    #[command(subcommand)]
    action: TopicAction,
}

#[derive(Debug, Subcommand)]
enum TopicAction {
    Create(create::CreateArgs),
    List(list::ListTopicsArgs),
    Describe(describe::DescribeTopicArgs),
    Alter(alter::AlterArgs),
    Delete(delete::DeleteTopicArgs),
    DeleteRecords(delete_records::DeleteRecordsArgs),
    ApplyRetention(apply_retention::ApplyRetentionArgs),
    Compact(compact::CompactArgs),
    Erase(compact::EraseArgs),
    Reassign(reassign::ReassignArgs),
    AcceptLoss(accept_loss::AcceptLossArgs),
}

pub(crate) async fn run(command: TopicCommand, session: &CliSession) -> Result<(), CliError> {
    match command.action {
        TopicAction::Create(args) => create::run(args, session).await,
        TopicAction::List(args) => list::run(args, session).await,
        TopicAction::Describe(args) => describe::run(args, session).await,
        TopicAction::Alter(args) => alter::run(args, session).await,
        TopicAction::Delete(args) => delete::run(args, session).await,
        TopicAction::DeleteRecords(args) => delete_records::run(args, session).await,
        TopicAction::ApplyRetention(args) => apply_retention::run(args, session).await,
        TopicAction::Compact(args) => compact::compact(args, session).await,
        TopicAction::Erase(args) => compact::erase(args, session).await,
        TopicAction::Reassign(args) => reassign::run(args, session).await,
        TopicAction::AcceptLoss(args) => accept_loss::run(args, session).await,
    }
}

/// The one partition that was named, or else all of the topic.
async fn partitions(
    topic: &str,
    named: Option<i32>,
    session: &CliSession,
) -> Result<Vec<i32>, CliError> {
    if let Some(partition) = named {
        return Ok(vec![partition]);
    }
    let all = session.admin().get_topic(topic).await?.partitions;
    // Each index was an `i32` in the API, so it fits.
    Ok(Vec::from_iter(
        all.iter().map(|it| it.partition.get().cast_signed()),
    ))
}
