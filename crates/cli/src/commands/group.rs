//! `strand group`: lists, describes and deletes consumer groups, and resets their offsets.

mod delete;
mod describe;
mod list;
mod reset_offsets;

use clap::{Args, Subcommand};

use crate::failure::Failure;
use crate::session::Session;

/// Show and delete consumer groups, and reset their offsets
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct GroupCommand {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    List(list::ListArgs),
    Describe(describe::DescribeArgs),
    ResetOffsets(reset_offsets::ResetOffsetsArgs),
    Delete(delete::DeleteArgs),
}

pub(crate) async fn run(command: GroupCommand, session: &Session) -> Result<(), Failure> {
    match command.action {
        Action::List(args) => list::run(args, session).await,
        Action::Describe(args) => describe::run(args, session).await,
        Action::ResetOffsets(args) => reset_offsets::run(args, session).await,
        Action::Delete(args) => delete::run(args, session).await,
    }
}
