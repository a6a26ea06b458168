//! `strand security allow`, `deny`, `revoke` and `rules`.

use std::collections::BTreeSet;
use std::net::IpAddr;

use clap::Args;
use serde_json::{Value, json};
use strandline_client::{AccessRule, Grantee, Operation, Permission, ResourceType};

use super::{usage, words};
use crate::failure::{CliError, ExitKind};
use crate::output::{notice, write_json, write_line, write_table};
use crate::queue_rights::QueueResourceArgs;
use crate::session::CliSession;
use crate::waiting::answered;

pub(super) const ALLOW_HELP: &str = "\
Examples:
  strand security allow app write topic orders                 to produce
  strand security allow app read topic orders                  to consume
  strand security allow app read group billing                 to consume in a group
  strand security allow role:readers read topic 'events-*'     every topic with this prefix
  strand security allow app create,delete topic 'app-*'
  strand security allow app read --queue mail                  to receive and settle
  strand security allow app write --exchange 'shop.*' --vhost eu       to publish
  strand security allow anonymous describe cluster --host 10.0.0.7     to scrape /metrics

Allowing read, write, delete or alter also allows describe; alter-configs also allows describe-configs.
A queue counts as the topic /queues/NAME, an exchange as /exchanges/NAME; other vhosts than / add /vhosts/VHOST in front.
So a rule for the topics '*' also covers all queues and exchanges.";

pub(super) const DENY_HELP: &str = "\
Examples:
  strand security deny app all topic 'payroll-*'
  strand security revoke app all topic 'payroll-*' --deny      undoes it";

const REVOKE_HELP: &str = "\
Examples:
  strand security revoke app write topic orders
  strand security revoke app all topic 'payroll-*' --deny

It removes rules exactly as `strand security rules` lists them; `all` removes only a rule for `all`. Other rules may
still allow the request: `strand security check` shows which.";

#[derive(Debug, Args)]
pub(super) struct RuleArgs {
    /// A user, role:NAME, `anonymous`, or `everyone` (which includes anonymous clients)
    #[arg(value_name = "WHO", value_parser = words::grantee)]
    grantee: Grantee,
    /// Separated by commas: read, write, create, delete, alter, describe, describe-configs, alter-configs, all
    #[arg(value_name = "OPERATION,..", value_parser = operations)]
    operations: BTreeSet<Operation>,
    /// topic, group, transactional-id or cluster
    #[arg(value_name = "TYPE", required_unless_present_any = ["queues", "exchanges"])]
    kind: Option<ResourceType>,
    /// A name, a prefix as in 'orders-*', or '*' for all; none for the cluster
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    #[command(flatten)]
    queueing: QueueResourceArgs,
    /// Only for clients with this address [default: every host]
    #[arg(long, value_name = "IP", value_parser = words::host)]
    host: Option<IpAddr>,
}

/// Remove rules
#[derive(Debug, Args)]
#[command(after_help = REVOKE_HELP)]
pub(super) struct RevokeRuleArgs {
    #[command(flatten)]
    rule: RuleArgs,
    /// Remove deny rules instead of allow rules
    #[arg(long)]
    deny: bool,
}

/// List the rules
#[derive(Debug, Args)]
pub(super) struct ListRulesArgs {
    /// Only the rules that name this user, role:NAME, `anonymous` or `everyone`
    #[arg(value_name = "WHO", value_parser = words::grantee)]
    grantee: Option<Grantee>,
}

fn operations(text: &str) -> Result<BTreeSet<Operation>, String> {
    let parsed: Result<_, _> = text
        .split(',')
        .map(|one| one.trim().parse::<Operation>())
        .collect();
    parsed.map_err(|error| error.to_string())
}

impl RuleArgs {
    fn rules(&self, permission: Permission) -> Result<Vec<AccessRule>, String> {
        let mut rules = BTreeSet::new();
        for (kind, name) in words::resources(self.kind, &self.names, &self.queueing)? {
            let (pattern, name) = words::pattern(&name)?;
            rules.extend(self.operations.iter().map(|operation| AccessRule {
                grantee: self.grantee.clone(),
                resource_type: kind,
                pattern,
                name: name.to_owned(),
                host: self.host,
                operation: *operation,
                permission,
            }));
        }
        Ok(rules.into_iter().collect())
    }
}

pub(super) async fn add(
    args: RuleArgs,
    permission: Permission,
    session: &CliSession,
) -> Result<(), CliError> {
    let rules = args.rules(permission).map_err(usage)?;
    let admin = session.admin();
    let added = answered(admin.update_rules(&rules, &[])).await?.added;
    if session.json() {
        return write_json(&json!({"added": added, "rules": rules_json(&rules)}));
    }
    for rule in &rules {
        write_line(&rule.to_string())?;
    }
    // A rule may precede its user, as in Kafka, but more often the name is misspelled.
    if let Grantee::User(name) = &args.grantee
        && let Ok(users) = admin.list_users().await
        && !users.iter().any(|user| user.name == name.as_str())
    {
        notice(&format!(
            "warning: there is no user {name} yet; `strand security user add` creates one"
        ));
    }
    let existing = (rules.len() as u64).saturating_sub(added);
    write_line(&match existing {
        0 => format!("{} added", counted(added)),
        _ => format!("{} added, {existing} existed already", counted(added)),
    })
}

pub(super) async fn revoke(args: RevokeRuleArgs, session: &CliSession) -> Result<(), CliError> {
    let permission = if args.deny {
        Permission::Deny
    } else {
        Permission::Allow
    };
    let rules = args.rule.rules(permission).map_err(usage)?;
    let removed = answered(session.admin().update_rules(&[], &rules))
        .await?
        .removed;
    let hint = "`strand security rules` lists the rules as they must be named";
    if removed == 0 {
        let message = format!("no such {permission} rule, so nothing was revoked; {hint}");
        return Err(CliError::new(ExitKind::NotFound, "UNKNOWN_RULE", message));
    }
    if session.json() {
        return write_json(&json!({"removed": removed}));
    }
    write_line(&match (rules.len() as u64).saturating_sub(removed) {
        0 => format!("{} removed", counted(removed)),
        missing => format!(
            "{} removed, {missing} did not exist; {hint}",
            counted(removed)
        ),
    })
}

pub(super) async fn list(args: ListRulesArgs, session: &CliSession) -> Result<(), CliError> {
    let rules = answered(session.admin().list_rules(args.grantee.as_ref())).await?;
    if session.json() {
        return write_json(&rules_json(&rules));
    }
    if rules.is_empty() {
        return write_line("no rules");
    }
    let rows = rules.iter().map(|rule| {
        [
            rule.permission.to_string(),
            rule.grantee.to_string(),
            rule.operation.to_string(),
            rule.resource_type.to_string(),
            words::shown_name(rule),
            rule.host.map_or("any".to_owned(), |host| host.to_string()),
        ]
    });
    write_table(["EFFECT", "WHO", "OPERATION", "TYPE", "NAME", "HOST"], rows)
}

fn rules_json(rules: &[AccessRule]) -> Vec<Value> {
    rules.iter().map(rule_json).collect()
}

pub(super) fn rule_json(rule: &AccessRule) -> Value {
    json!({
        "permission": rule.permission.as_str(),
        "principal": rule.grantee.to_string(),
        "operation": rule.operation.as_str(),
        "resource_type": rule.resource_type.as_str(),
        "pattern": rule.pattern.as_str(),
        "name": rule.name,
        "host": rule.host,
    })
}

fn counted(rules: u64) -> String {
    match rules {
        1 => "1 rule".to_owned(),
        _ => format!("{rules} rules"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_operation_and_name_makes_one_rule() {
        let args = RuleArgs {
            grantee: words::grantee("app").unwrap(),
            operations: operations("write, Read,read").unwrap(),
            kind: Some(ResourceType::Topic),
            queueing: QueueResourceArgs::default(),
            names: ["a", "b-*", "a"].map(str::to_owned).to_vec(),
            host: None,
        };
        let rules = args.rules(Permission::Allow).unwrap();
        let expected = [
            "allow User:app to read topic `a`",
            "allow User:app to write topic `a`",
            "allow User:app to read topic `b-*`",
            "allow User:app to write topic `b-*`",
        ];
        assert_eq!(
            rules.iter().map(AccessRule::to_string).collect::<Vec<_>>(),
            expected
        );
    }
}
