//! `strand group`: lists, describes and deletes consumer groups, and resets their offsets.

mod delete;
mod describe;
mod history;
mod lag;
mod list;
mod reset_offsets;

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::session::CliSession;

/// Show and delete consumer groups, and reset their offsets
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct GroupCommand {
    #[command(subcommand)]
    action: GroupAction,
}

#[derive(Debug, Subcommand)]
enum GroupAction {
    List(list::ListGroupsArgs),
    Describe(describe::DescribeGroupArgs),
    History(history::GroupHistoryArgs),
    ResetOffsets(reset_offsets::ResetOffsetsArgs),
    Delete(delete::DeleteGroupArgs),
}

pub(crate) async fn run(command: GroupCommand, session: &CliSession) -> Result<(), CliError> {
    match command.action {
        GroupAction::List(args) => list::run(args, session).await,
        GroupAction::Describe(args) => describe::run(args, session).await,
        GroupAction::History(args) => history::run(args, session).await,
        GroupAction::ResetOffsets(args) => reset_offsets::run(args, session).await,
        GroupAction::Delete(args) => delete::run(args, session).await,
    }
}
