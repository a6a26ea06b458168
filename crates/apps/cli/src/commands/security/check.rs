//! `strand security check`.

use std::net::IpAddr;

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{write_json, write_line};
use cli_records::session::CliSession;
use serde_json::json;
use strandline_client::{Grantee, Operation, Principal, Reason, Resource, ResourceType};

use super::rules::rule_json;
use super::words;
use crate::queue_rights::QueueResourceArgs;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Examples:
  strand security check app write topic orders
  strand security check app read --queue mail
  strand security check anonymous describe topic /metrics --host 10.0.0.7

The exit code is 0 if the rules allow the request and 4 if not, also while the cluster is open.";

/// Show which rule decides a request
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct CheckAccessArgs {
    /// A user, or `anonymous`
    #[arg(value_name = "WHO", value_parser = principal)]
    principal: Principal,
    /// read, write, create, delete, alter, describe, describe-configs or alter-configs
    operation: Operation,
    /// topic, group, transactional-id or cluster
    #[arg(value_name = "TYPE", required_unless_present_any = ["queues", "exchanges"])]
    kind: Option<ResourceType>,
    /// The resource's name; none for the cluster
    name: Option<String>,
    #[command(flatten)]
    queueing: QueueResourceArgs,
    /// The client's address [default: only the rules for every host apply]
    #[arg(long, value_name = "IP", value_parser = words::host)]
    host: Option<IpAddr>,
}

fn principal(text: &str) -> Result<Principal, String> {
    match words::grantee(text).map_err(|error| error.to_string())? {
        Grantee::User(user) => Ok(Principal::User(user)),
        Grantee::Anonymous => Ok(Principal::Anonymous),
        Grantee::Role(_) | Grantee::Everyone => {
            Err("requests come from users; name one, or `anonymous`".to_owned())
        }
    }
}

pub(super) async fn run(args: CheckAccessArgs, session: &CliSession) -> Result<(), CliError> {
    let (principal, operation) = (&args.principal, args.operation);
    let resources = words::resources(args.kind, args.name.as_slice(), &args.queueing)
        .map_err(CliError::usage)?;
    let [(kind, name)] = resources.as_slice() else {
        return Err(CliError::usage(
            "a request has one resource; check each on its own",
        ));
    };
    let resource = Resource {
        kind: *kind,
        name: name.as_str(),
    };
    let admin = session.admin();
    let verdict = answered(admin.check_access(principal, args.host, operation, resource)).await?;
    let cause = match &verdict.rule {
        Some(rule) => format!("the rule \"{rule}\" decides"),
        None if verdict.is_allowed => "a permission or a tag allows it".to_owned(),
        None => "no rule allows it".to_owned(),
    };
    if session.json() {
        write_json(&json!({
            "allowed": verdict.is_allowed,
            "rule": verdict.rule.as_ref().map(rule_json),
            "closed": verdict.is_closed,
        }))?;
    } else if verdict.is_allowed {
        write_line(&format!("{principal} may {operation} {resource}: {cause}"))?;
    }
    if verdict.is_allowed {
        return Ok(());
    }
    let message = format!("{principal} may not {operation} {resource}: {cause}");
    let error = CliError::new(ExitKind::Refused, Reason::NotAllowed.as_str(), message);
    Err(match verdict.is_closed {
        true => error,
        false => error.followed_by("the cluster is open and serves it anyway"),
    })
}
