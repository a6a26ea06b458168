//! `strand security role`.

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::output::{write_json, write_line, write_table};
use cli_records::session::CliSession;
use serde::Serialize;
use serde_json::json;
use strandline_client::{Grantee, RoleName, UserName, UserUpdate};

use super::warn_of_pending;
use super::words::listed;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Examples:
  strand security allow role:readers read topic 'events-*'
  strand security role assign readers alice bob
  strand security role unassign readers bob

A role exists as long as a rule or a user names it.";

/// Give users roles, to which rules can refer
#[derive(Debug, Args)]
#[command(arg_required_else_help = true, after_help = AFTER_HELP)]
pub(super) struct RoleCommand {
    #[command(subcommand)]
    action: RoleAction,
}

#[derive(Debug, Subcommand)]
enum RoleAction {
    /// Give users a role
    Assign(RoleMembersArgs),
    /// Take a role from users
    Unassign(RoleMembersArgs),
    /// List the roles with their users
    List,
}

#[derive(Debug, Args)]
struct RoleMembersArgs {
    /// The role
    #[arg(value_parser = role)]
    role: RoleName,
    /// The users
    #[arg(value_name = "USER", required = true)]
    users: Vec<UserName>,
}

#[derive(Default, Serialize)]
struct RoleListing {
    role: String,
    users: Vec<String>,
    rules: u64,
}

/// Also accepts `role:NAME`, as rules write it.
pub(super) fn role(text: &str) -> Result<RoleName, strandline_client::PrincipalError> {
    let name = text.strip_prefix("role:").or(text.strip_prefix("Role:"));
    name.unwrap_or(text).parse()
}

pub(super) async fn run(command: RoleCommand, session: &CliSession) -> Result<(), CliError> {
    match command.action {
        RoleAction::Assign(args) => change(args, true, session).await,
        RoleAction::Unassign(args) => change(args, false, session).await,
        RoleAction::List => list(session).await,
    }
}

async fn change(
    args: RoleMembersArgs,
    assigns: bool,
    session: &CliSession,
) -> Result<(), CliError> {
    let role = &args.role;
    let mut update = UserUpdate::default();
    let (roles, done) = match assigns {
        true => (&mut update.add_roles, "has"),
        false => (&mut update.remove_roles, "does not have"),
    };
    roles.push(role.clone());
    for user in &args.users {
        let admin = session.admin();
        answered(admin.update_user(user, update.clone())).await?;
        warn_of_pending(&admin);
        if !session.json() {
            write_line(&format!("user {user} {done} the role {role}"))?;
        }
    }
    if !session.json() {
        return Ok(());
    }
    let users: Vec<_> = args.users.iter().map(UserName::as_str).collect();
    write_json(&json!({"role": role.as_str(), "users": users, "assigned": assigns}))
}

async fn list(session: &CliSession) -> Result<(), CliError> {
    let admin = session.admin();
    let mut roles = BTreeMap::<String, RoleListing>::new();
    for user in answered(admin.list_users()).await? {
        for role in user.roles {
            roles.entry(role).or_default().users.push(user.name.clone());
        }
    }
    for rule in answered(admin.list_rules(None)).await? {
        if let Grantee::Role(role) = rule.grantee {
            roles.entry(role.to_string()).or_default().rules += 1;
        }
    }
    let roles = roles
        .into_iter()
        .map(|(role, rest)| RoleListing { role, ..rest });
    let roles: Vec<_> = roles.collect();
    if session.json() {
        return write_json(&roles);
    }
    if roles.is_empty() {
        return write_line("no roles");
    }
    let row = |one: RoleListing| [one.role, one.rules.to_string(), listed(one.users)];
    write_table(["ROLE", "RULES", "USERS"], roles.into_iter().map(row))
}
