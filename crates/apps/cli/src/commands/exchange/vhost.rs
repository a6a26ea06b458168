//! `strand exchange vhost`.

use clap::{Args, Subcommand};
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::escaped;
use cli_records::session::CliSession;
use serde_json::json;
use strandline_client::Admin;

use crate::confirm::require_confirmation;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
A vhost is a namespace of queues, exchanges and policies. The vhost / always exists.

Examples:
  strand exchange vhost create shop
  strand queue create mail --vhost shop
  strand exchange vhost delete shop        asks first, on a terminal";

/// Create, configure, list and delete virtual hosts
#[derive(Debug, Args)]
#[command(arg_required_else_help = true, after_help = AFTER_HELP)]
pub(super) struct VhostCommand {
    #[command(subcommand)]
    action: VhostAction,
}

#[derive(Debug, Subcommand)]
enum VhostAction {
    /// Create a vhost with its built-in exchanges
    Create {
        /// The vhost's name: 1 to 255 bytes
        name: String,
    },
    /// Show or change a vhost's settings
    Configure(ConfigureVhostArgs),
    /// List the vhosts
    List,
    /// Delete a vhost with its queues, messages, exchanges and policies
    Delete {
        /// The vhost
        name: String,
        /// Do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
    },
}

#[derive(Debug, Args)]
struct ConfigureVhostArgs {
    /// The vhost
    name: String,
    /// What it is for
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// The type of a new durable list that is declared without x-queue-type
    #[arg(long, value_name = "TYPE", value_parser = ["classic", "quorum"])]
    default_queue_type: Option<String>,
}

pub(super) async fn run(
    command: VhostCommand,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    match command.action {
        VhostAction::Create { name } => {
            let is_new = answered(admin.create_vhost(&name)).await?;
            let done = if is_new { "created" } else { "exists already" };
            session.write(
                &json!({"name": name, "created": is_new}),
                &format!("{name} {done}"),
            )
        }
        VhostAction::Configure(args) => configure(args, admin, session).await,
        VhostAction::List => {
            let names = answered(admin.list_vhosts()).await?;
            names
                .iter()
                .try_for_each(|name| session.write(&json!({"name": name}), &escaped(name)))
        }
        VhostAction::Delete { name, yes } => {
            let question =
                format!("Delete the vhost {name} with all its queues, messages and exchanges?");
            require_confirmation(yes, &question, &format!("{name} was not deleted"))?;
            admin.delete_vhost(&name).await?;
            session.write(&json!({"name": name}), &format!("{name} deleted"))
        }
    }
}

async fn configure(
    args: ConfigureVhostArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let name = &args.name;
    let Some(current) = answered(admin.describe_vhosts()).await?.remove(name) else {
        let message = format!("no vhost '{name}'");
        return Err(CliError::new(ExitKind::NotFound, "UNKNOWN_VHOST", message));
    };
    let mut options = current.clone();
    options.description = args.description.unwrap_or(options.description);
    options.default_queue_type = args
        .default_queue_type
        .unwrap_or(options.default_queue_type);
    if options != current {
        answered(
            admin
                .clone()
                .in_vhost(name)
                .configure_vhost(options.clone()),
        )
        .await?;
    }
    let kind = match options.default_queue_type.as_str() {
        "" => "classic",
        kind => kind,
    };
    let [description, tags] =
        [&options.description, &options.tags.join(", ")].map(|it| escaped(it));
    session.write(
        &json!({"name": name, "description": options.description, "tags": options.tags, "default_queue_type": kind}),
        &format!("description         {description}\ntags                {tags}\ndefault queue type  {kind}"),
    )
}
