//! `strand security`: keys, users, rules and quotas, and whether the cluster is closed.

mod cert;
mod check;
mod client_files;
mod closing;
mod key;
mod password;
mod permission;
mod quota;
mod report;
mod role;
mod rules;
mod secret_file;
mod status;
mod token;
mod user;
mod words;

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::output::{OutputFormat, notice};
use cli_records::session::CliSession;
use strandline_client::{Admin, Permission};

const AFTER_HELP: &str = "\
Examples:
  strand security key --to cluster.pem            once; then start every broker with --cluster-key
  strand security user add app --profile-to app.toml --kafka-to client.properties
  strand security allow app read,write topic orders
  strand security allow app read group billing
  strand security report                          what closing would refuse
  strand security close                           refuse what no rule allows

Without --server and a profile, these commands use the admin socket of a broker on this machine. It is admin.sock in \
the data directory, or STRAND_ADMIN_SOCKET. It needs no credentials and may do everything.";

/// Manage keys, users, rules and quotas; close and open the cluster
#[derive(Debug, Args)]
#[command(arg_required_else_help = true, after_help = AFTER_HELP)]
pub(crate) struct SecurityCommand {
    #[command(subcommand)]
    action: SecurityAction,
}

#[derive(Debug, Subcommand)]
enum SecurityAction {
    Key(key::ClusterKeyArgs),
    /// Print the CA certificates that clients should trust, as PEM
    Ca,
    /// Show who you are to the cluster, and whether it is closed
    #[command(visible_alias = "whoami")]
    Status,
    /// Refuse every request that no rule allows
    #[command(after_help = closing::CLOSE_HELP)]
    Close(closing::ConfirmationArgs),
    /// Let every client do everything again; users and rules are kept
    #[command(after_help = closing::OPEN_HELP)]
    Open(closing::ConfirmationArgs),
    /// Show what is or would be refused, and who connects without credentials or TLS
    #[command(after_help = report::AFTER_HELP)]
    Report,
    User(user::UserCommand),
    /// Allow operations on topics, groups, queues, exchanges or the cluster
    #[command(after_help = rules::ALLOW_HELP)]
    Allow(rules::RuleArgs),
    /// Deny operations, whatever other rules allow
    #[command(after_help = rules::DENY_HELP)]
    Deny(rules::RuleArgs),
    Revoke(rules::RevokeRuleArgs),
    Rules(rules::ListRulesArgs),
    Check(check::CheckAccessArgs),
    Permission(permission::PermissionCommand),
    Role(role::RoleCommand),
    Token(token::TokenCommand),
    Cert(cert::CertArgs),
    Quota(quota::QuotaCommand),
}

impl SecurityCommand {
    pub(crate) fn is_offline(&self) -> bool {
        matches!(self.action, SecurityAction::Key(_))
    }

    /// Runs the command if it needs no broker.
    pub(crate) fn run_offline(&self, format: OutputFormat) -> Option<Result<(), CliError>> {
        match &self.action {
            SecurityAction::Key(args) => Some(key::run(args, format)),
            _ => None,
        }
    }
}

pub(crate) async fn run(command: SecurityCommand, session: &CliSession) -> Result<(), CliError> {
    match command.action {
        SecurityAction::Key(args) => key::run(&args, session.format),
        SecurityAction::Ca => status::ca(session).await,
        SecurityAction::Status => status::run(session).await,
        SecurityAction::Close(args) => closing::close(args, session).await,
        SecurityAction::Open(args) => closing::open(args, session).await,
        SecurityAction::Report => report::run(session).await,
        SecurityAction::User(command) => user::run(command, session).await,
        SecurityAction::Allow(args) => rules::add(args, Permission::Allow, session).await,
        SecurityAction::Deny(args) => rules::add(args, Permission::Deny, session).await,
        SecurityAction::Revoke(args) => rules::revoke(args, session).await,
        SecurityAction::Rules(args) => rules::list(args, session).await,
        SecurityAction::Check(args) => check::run(args, session).await,
        SecurityAction::Permission(command) => permission::run(command, session).await,
        SecurityAction::Role(command) => role::run(command, session).await,
        SecurityAction::Token(command) => token::run(command, session).await,
        SecurityAction::Cert(args) => cert::run(args, session).await,
        SecurityAction::Quota(command) => quota::run(command, session).await,
    }
}

/// Names the brokers at which the last change of `admin` may not be in force yet.
fn warn_of_pending(admin: &Admin) {
    let pending = admin.pending_brokers();
    if !pending.is_empty() {
        let brokers = words::listed(pending.iter().map(|id| id.get()));
        notice(&format!(
            "warning: no confirmation from broker {brokers}; if it is running, it serves clients as before until it has \
             caught up"
        ));
    }
}

#[cfg(test)]
mod tests;
