//! `strand exchange import`: the definitions that RabbitMQ exports.
//!
//! `file` reads them, [`ImportPlan`] decides what can be imported, `apply` sends it or `check` asks what that would do, and
//! `report` prints the outcome.

mod apply;
mod check;
mod file;
mod report;

use std::path::PathBuf;

use clap::Args;
use definitions::ImportPlan;

use crate::failure::{CliError, ExitKind};
use crate::session::CliSession;
use report::ImportReport;

const AFTER_HELP: &str = "\
Imports vhosts, policies, exchanges, queues and bindings from RabbitMQ 3.8 to 4.x; no messages. Nothing is deleted, and a
policy replaces the one of its name, so the import can be repeated. What has no counterpart here, such as users and
shovels, is listed with what to do. The command fails if the broker refuses a definition, after trying all the others.

With the export of one vhost, --vhost says where to import it. With that of a whole broker, it selects one vhost.

Examples:
  strand exchange import definitions.json --dry-run
  rabbitmqctl export_definitions - | strand exchange import -
  strand exchange import shop.json --vhost shop";

/// Import the definitions that RabbitMQ exports
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ImportArgs {
    /// The JSON file, or - for stdin
    file: PathBuf,
    /// Only show what the broker would create or refuse
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(
    args: ImportArgs,
    vhost: Option<&str>,
    session: &CliSession,
) -> Result<(), CliError> {
    let definitions = file::read(&args.file).await?;
    let plan = ImportPlan::of(definitions, vhost).map_err(|message| {
        CliError::new(ExitKind::NotFound, "UNKNOWN_VHOST", message)
            .followed_by("omit --vhost to import all")
    })?;
    let mut report = ImportReport::default();
    report.omissions = plan.omissions;
    match args.dry_run {
        true => check::run(&plan.items, &session.admin(), &mut report).await?,
        false => apply::run(&plan.items, &session.admin(), &mut report).await?,
    }
    report.finish(args.dry_run, session)
}
