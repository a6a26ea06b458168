//! `strand security close` and `strand security open`.

use std::io::{self, IsTerminal};

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{notice, write_line};
use cli_records::session::CliSession;
use serde_json::json;
use strandline_client::{AccessReport, FindingKind, Operation, Principal, Reason, Resource};

use super::report;
use super::words::listed;
use crate::confirm::is_confirmed;
use crate::waiting::answered;

pub(super) const CLOSE_HELP: &str = "\
Examples:
  strand security close             shows the report, and asks first if clients would be refused
  strand security close --yes

It takes effect at once, on every port. All brokers must be running and have the cluster key. The admin socket keeps \
working, so `strand security open` on a broker's machine always undoes it. It exits with 5 if a broker has not \
confirmed that it is closed.";

pub(super) const OPEN_HELP: &str = "\
Examples:
  strand security open              asks first, on a terminal
  strand security open --yes";

#[derive(Debug, Args)]
pub(super) struct ConfirmationArgs {
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

pub(super) async fn close(args: ConfirmationArgs, session: &CliSession) -> Result<(), CliError> {
    let found = report::fetch(session).await?;
    if !found.is_closed {
        let is_empty =
            found.findings.is_empty() && found.obstacles.is_empty() && found.warnings.is_empty();
        if !session.json() && !is_empty {
            write_line(&format!("{}\n", report::text(&found)))?;
        }
        if !found.obstacles.is_empty() {
            let message = format!("the cluster stays open: {}", found.obstacles.join("; "));
            let reason = Reason::ClusterKeyNeeded.as_str();
            return Err(CliError::new(ExitKind::Refused, reason, message));
        }
        warn_of_lockout(session).await?;
        if !args.yes && refuses_clients(&found) {
            confirm_refusals()?;
        }
    }
    set_closed(true, session).await
}

pub(super) async fn open(args: ConfirmationArgs, session: &CliSession) -> Result<(), CliError> {
    let question = "Open the cluster? Every client that reaches it may then read, write and delete everything.";
    if !args.yes
        && io::stdin().is_terminal()
        && answered(session.admin().who_am_i()).await?.is_closed
        && !is_confirmed(question)?
    {
        return Err(not_confirmed("the cluster stays closed"));
    }
    set_closed(false, session).await
}

async fn set_closed(closed: bool, session: &CliSession) -> Result<(), CliError> {
    let outcome = answered(session.admin().set_closed(closed)).await?;
    let pending: Vec<_> = outcome.pending_brokers.iter().map(|id| id.get()).collect();
    let changed = outcome.is_changed;
    let json = json!({"closed": closed, "changed": changed, "pending_brokers": pending});
    session.write(&json, outcome_text(closed, changed))?;
    if pending.is_empty() {
        return Ok(());
    }
    let brokers = listed(pending);
    if closed {
        let message = format!(
            "no confirmation from broker {brokers}, which may still serve every client; run `strand security close` \
             again to check, or stop it"
        );
        return Err(CliError::new(
            ExitKind::Unavailable,
            "BROKERS_PENDING",
            message,
        ));
    }
    notice(&format!(
        "warning: no confirmation from broker {brokers}, which may refuse clients until it has caught up"
    ));
    Ok(())
}

fn outcome_text(closed: bool, changed: bool) -> &'static str {
    match (closed, changed) {
        (true, true) => "the cluster is now closed: it refuses what no rule allows",
        (true, false) => "the cluster is already closed",
        (false, true) => "the cluster is now open: every client may do everything",
        (false, false) => "the cluster is already open",
    }
}

fn refuses_clients(found: &AccessReport) -> bool {
    let mut kinds = found.findings.iter().map(|(_, finding)| finding.kind);
    kinds.any(|kind| kind == FindingKind::NotAllowed)
}

fn confirm_refusals() -> Result<(), CliError> {
    if !io::stdin().is_terminal() {
        return Err(not_confirmed(
            "the cluster stays open, because closing would refuse the requests in `strand security report`; allow \
             them, or add --yes",
        ));
    }
    match is_confirmed("Close the cluster and refuse these requests?")? {
        true => Ok(()),
        false => Err(not_confirmed("the cluster stays open")),
    }
}

/// Warns if this client could not open the cluster again.
async fn warn_of_lockout(session: &CliSession) -> Result<(), CliError> {
    let admin = session.admin();
    let principal = admin.who_am_i().await?.principal;
    if let Principal::User(_) | Principal::Anonymous = principal {
        let verdict = admin.check_access(&principal, None, Operation::Alter, Resource::CLUSTER);
        if !verdict.await?.is_allowed {
            notice(&format!(
                "warning: you are {principal}, and no rule for every host allows you to alter the cluster: once it is \
                 closed, you cannot open it or change rules this way. A broker's admin socket always works, and \
                 `strand security user add NAME --admin` creates a remote administrator."
            ));
        }
    }
    Ok(())
}

fn not_confirmed(message: &str) -> CliError {
    CliError::failed("NOT_CONFIRMED", message)
}
