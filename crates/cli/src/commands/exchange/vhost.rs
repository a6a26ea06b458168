//! `strand exchange vhost`.

use clap::{Args, Subcommand};
use serde_json::json;
use strandline_client::Admin;

use crate::confirm::require_confirmation;
use crate::failure::CliError;
use crate::output::escaped;
use crate::session::CliSession;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
A vhost is a namespace of queues, exchanges and policies. The vhost / always exists.

Examples:
  strand exchange vhost create shop
  strand queue create mail --vhost shop
  strand exchange vhost delete shop        asks first, on a terminal";

/// Create, list and delete virtual hosts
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
