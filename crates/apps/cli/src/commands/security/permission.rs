//! `strand security permission` and `strand security user tags`: rights in RabbitMQ's terms.

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::output::{write_json, write_line, write_table};
use cli_records::session::CliSession;
use model::name::DEFAULT_VHOST;
use serde_json::json;
use strandline_client::{AmqpUserUpdate, UserName, VhostPermission};

use super::warn_of_pending;
use crate::commands::queue::VhostOption;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
As in RabbitMQ, each pattern is a regular expression that may match anywhere in a name, and an empty one matches \
nothing. Permissions give no right on topics, and a deny rule still wins.

Examples:
  strand security permission set app '^app\\.' '^(app\\.|amq\\.default$)' '.*' --vhost shop
  strand security permission clear app --vhost shop
  strand security permission list";

/// Give users RabbitMQ's permissions on the queues and exchanges of a vhost
#[derive(Debug, Args)]
#[command(arg_required_else_help = true, after_help = AFTER_HELP)]
pub(super) struct PermissionCommand {
    #[command(flatten)]
    vhost: VhostOption,
    #[command(subcommand)]
    action: PermissionAction,
}

#[derive(Debug, Subcommand)]
enum PermissionAction {
    /// Replace a user's permission in a vhost
    Set {
        /// The user
        user: UserName,
        /// What it may create and delete
        configure: String,
        /// The exchanges that it may publish to, and the destinations of its bindings
        write: String,
        /// The queues that it may consume and purge, and the sources of its bindings
        read: String,
    },
    /// Remove a user's permission in a vhost
    Clear {
        /// The user
        user: UserName,
    },
    /// List the permissions; without --vhost, those of all vhosts
    List,
}

pub(super) async fn run(command: PermissionCommand, session: &CliSession) -> Result<(), CliError> {
    let chosen = command.vhost.vhost.as_deref();
    let vhost = chosen.unwrap_or(DEFAULT_VHOST).to_owned();
    let mut update = AmqpUserUpdate::default();
    match command.action {
        PermissionAction::Set {
            user,
            configure,
            write,
            read,
        } => {
            let done = format!("has this permission in {vhost}");
            update.set_permissions.push(VhostPermission {
                vhost,
                configure,
                write,
                read,
            });
            change(&user, update, &done, session).await
        }
        PermissionAction::Clear { user } => {
            let done = format!("has no permission in {vhost}");
            update.clear_permissions.push(vhost);
            change(&user, update, &done, session).await
        }
        PermissionAction::List => list(chosen, session).await,
    }
}

pub(super) async fn set_tags(
    user: &UserName,
    tags: Vec<String>,
    session: &CliSession,
) -> Result<(), CliError> {
    let done = match tags.is_empty() {
        true => "has no tags".to_owned(),
        false => format!("has the tags {}", tags.join(", ")),
    };
    let mut update = AmqpUserUpdate::default();
    update.tags = Some(tags);
    change(user, update, &done, session).await
}

async fn change(
    user: &UserName,
    update: AmqpUserUpdate,
    done: &str,
    session: &CliSession,
) -> Result<(), CliError> {
    let admin = session.admin();
    let is_changed = answered(admin.update_amqp_user(user, update)).await?;
    warn_of_pending(&admin);
    let when = if is_changed { "now" } else { "already" };
    session.write(
        &json!({"user": user.as_str(), "changed": is_changed}),
        &format!("user {user} {when} {done}"),
    )
}

async fn list(vhost: Option<&str>, session: &CliSession) -> Result<(), CliError> {
    let mut rows = Vec::new();
    for user in answered(session.admin().list_users()).await? {
        let permissions = user.permissions.into_iter();
        let chosen = permissions.filter(|it| vhost.is_none_or(|vhost| vhost == it.vhost));
        rows.extend(
            chosen.map(|it| [user.name.clone(), it.vhost, it.configure, it.write, it.read]),
        );
    }
    if session.json() {
        let json = |[user, vhost, configure, write, read]: &[String; 5]| json!({"user": user, "vhost": vhost, "configure": configure, "write": write, "read": read});
        return write_json(&rows.iter().map(json).collect::<Vec<_>>());
    }
    match rows.is_empty() {
        true => write_line("no permissions"),
        false => write_table(["USER", "VHOST", "CONFIGURE", "WRITE", "READ"], rows),
    }
}
