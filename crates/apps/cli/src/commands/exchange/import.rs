//! `strand exchange import`: the definitions that RabbitMQ exports.
//!
//! `file` reads them, [`ImportPlan`] decides what can be imported, `apply` sends it or `check` asks what that would do, and
//! `report` prints the outcome.

mod apply;
mod check;
mod file;
mod report;
mod users;

use std::mem;
use std::path::PathBuf;

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::session::CliSession;
use definitions::{ImportKind, ImportPlan};

use report::ImportReport;

const AFTER_HELP: &str = "\
Imports vhosts, policies, exchanges, queues, bindings, users and permissions from RabbitMQ 3.8 to 4.x. Nothing is deleted, \
and the file replaces the policies and imported users of its names, so the import can be repeated. What has no counterpart \
here, such as shovels, is listed with what to do. The command fails if the broker refuses a definition, after trying all \
the others. `strand queue import` moves the messages.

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
    /// Leave out users and permissions
    #[arg(long)]
    without_users: bool,
}

pub(super) async fn run(
    args: ImportArgs,
    vhost: Option<&str>,
    session: &CliSession,
) -> Result<(), CliError> {
    let definitions = file::read(&args.file).await?;
    let mut plan = ImportPlan::of(definitions, vhost).map_err(|message| {
        CliError::new(ExitKind::NotFound, "UNKNOWN_VHOST", message)
            .followed_by("omit --vhost to import all")
    })?;
    let admin = &session.admin();
    let mut report = ImportReport::default();
    report.omissions = plan.omissions;
    if args.without_users {
        mem::take(&mut plan.users).abandon(
            "--without-users was given",
            "import again without it",
            &mut report.omissions,
        );
    }
    let imported = async {
        match args.dry_run {
            true => check::run(&plan.items, admin, &mut report).await?,
            false => apply::run(&plan.items, admin, &mut report).await?,
        }
        users::configure_vhosts(plan.settings, args.dry_run, admin, &mut report).await?;
        Ok::<_, CliError>(users::import(plan.users, args.dry_run, admin, &mut report).await?)
    };
    match imported.await {
        Ok(()) => report.finish(args.dry_run, session),
        Err(error) if args.dry_run || !report.has_imported(ImportKind::Vhosts) => Err(error),
        Err(error) => {
            // It lists what was done until then. Its own error would hide the cause.
            let _ = report.finish(false, session);
            Err(error.followed_by("the import is incomplete: run it again"))
        }
    }
}
