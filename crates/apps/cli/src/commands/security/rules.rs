//! `strand security allow`, `deny`, `revoke` and `rules`.

use std::collections::BTreeSet;
use std::net::IpAddr;

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{notice, quantity, write_json, write_line, write_table};
use cli_records::session::CliSession;
use serde_json::{Value, json};
use strandline_client::{AccessRule, Grantee, Operation, PatternType, Permission, ResourceType};

use super::{warn_of_pending, words};
use crate::queue_rights::QueueResourceArgs;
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
  strand security allow prometheus describe topic /metrics     to scrape only the metrics

Allowing read, write, delete or alter also allows describe; alter-configs also allows describe-configs. \
A queue counts as the topic /queues/NAME, an exchange as /exchanges/NAME; other vhosts than / add /vhosts/VHOST in front. \
Allowing the topics '*' covers only topics; the topics '/*' are all queues, exchanges, subjects and transforms.";

pub(super) const DENY_HELP: &str = "\
Examples:
  strand security deny app all topic 'payroll-*'
  strand security revoke app all topic 'payroll-*' --deny      undoes it

Denying the topics '*' also covers all queues, exchanges, subjects and transforms, unless the rule has --topics-only.";

const REVOKE_HELP: &str = "\
Examples:
  strand security revoke app write topic orders
  strand security revoke app all topic 'payroll-*' --deny

It removes rules exactly as `strand security rules` lists them; `all` removes only a rule for `all`, and a name marked \
(literal) needs --literal. Other rules may still allow the request: `strand security check` shows which.";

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
    /// Take a `*` in a name as an ordinary character, not as a prefix
    #[arg(long)]
    literal: bool,
    /// With the topics '*': leave out queues and exchanges, as a new allow rule always does
    #[arg(long)]
    topics_only: bool,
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
    fn rules(&self, permission: Permission, is_removal: bool) -> Result<Vec<AccessRule>, String> {
        let mut rules = BTreeSet::new();
        for (kind, name) in words::resources(self.kind, &self.names, &self.queueing)? {
            let (pattern, name) = match (self.literal, is_removal) {
                (true, _) => (PatternType::Literal, name.as_str()),
                (false, true) => words::stored_pattern(&name),
                (false, false) => words::pattern(&name)?,
            };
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
        if self.topics_only && rules.iter().all(|rule| rule.topics_only_mark().is_none()) {
            return Err("--topics-only needs the topics '*'".to_owned());
        }
        Ok(rules.into_iter().collect())
    }
}

pub(super) async fn add(
    args: RuleArgs,
    permission: Permission,
    session: &CliSession,
) -> Result<(), CliError> {
    let rules = args.rules(permission, false).map_err(CliError::usage)?;
    let marks = rules.iter().filter_map(AccessRule::topics_only_mark);
    let mut marks: BTreeSet<_> = marks.filter(|_| args.topics_only).collect();
    let with_marks: Vec<_> = rules.iter().chain(&marks).cloned().collect();
    let admin = session.admin();
    let added = answered(admin.update_rules(&with_marks, &[])).await?.added;
    warn_of_pending(&admin);
    if permission == Permission::Allow && rules.iter().any(|rule| rule.topics_only_mark().is_some())
    {
        // Only the broker knows whether the rule is new, and so covers only topics.
        let stored = answered(admin.list_rules(Some(&args.grantee))).await?;
        marks.extend(stored.into_iter().filter(AccessRule::is_topics_only_mark));
    }
    for rule in &rules {
        if let Some(flaw) = rule.flaw() {
            notice(&format!(
                "warning: the rule \"{rule}\" has no effect: {flaw}"
            ));
        }
    }
    if session.json() {
        return write_json(&json!({"added": added, "rules": rules_json(&rules, &marks)}));
    }
    for rule in &rules {
        write_line(&mark_of(rule, &marks).unwrap_or(rule).to_string())?;
    }
    if permission == Permission::Deny && admin.who_am_i().await.is_ok_and(|one| !one.is_closed) {
        notice("warning: the cluster is open, and refuses nothing until `strand security close`");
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
        0 => format!("{} added", quantity(added, "rule")),
        _ => format!(
            "{} added, {existing} existed already",
            quantity(added, "rule")
        ),
    })
}

pub(super) async fn revoke(args: RevokeRuleArgs, session: &CliSession) -> Result<(), CliError> {
    let permission = if args.deny {
        Permission::Deny
    } else {
        Permission::Allow
    };
    let rules = args.rule.rules(permission, true).map_err(CliError::usage)?;
    let admin = session.admin();
    if args.rule.topics_only {
        let stored = answered(admin.list_rules(Some(&args.rule.grantee))).await?;
        let is_wider = |rule: &&AccessRule| {
            let mark = rule.topics_only_mark();
            stored.contains(rule) && mark.is_some_and(|mark| !stored.contains(&mark))
        };
        if let Some(rule) = rules.iter().find(is_wider) {
            let message = format!(
                "the rule \"{rule}\" also covers queues and exchanges, so nothing was revoked; omit --topics-only to revoke it"
            );
            return Err(CliError::new(ExitKind::NotFound, "UNKNOWN_RULE", message));
        }
    }
    let removed = answered(admin.update_rules(&[], &rules)).await?.removed;
    warn_of_pending(&admin);
    let hint = "`strand security rules` lists the rules as they must be named";
    if removed == 0 {
        let message = format!("no such {permission} rule, so nothing was revoked; {hint}");
        return Err(CliError::new(ExitKind::NotFound, "UNKNOWN_RULE", message));
    }
    if session.json() {
        return write_json(&json!({"removed": removed}));
    }
    write_line(&match (rules.len() as u64).saturating_sub(removed) {
        0 => format!("{} removed", quantity(removed, "rule")),
        missing => format!(
            "{} removed, {missing} did not exist; {hint}",
            quantity(removed, "rule")
        ),
    })
}

pub(super) async fn list(args: ListRulesArgs, session: &CliSession) -> Result<(), CliError> {
    let rules = answered(session.admin().list_rules(args.grantee.as_ref())).await?;
    let (marks, rules): (Vec<_>, _) = rules.into_iter().partition(AccessRule::is_topics_only_mark);
    let marks = BTreeSet::from_iter(marks);
    if session.json() {
        return write_json(&rules_json(&rules, &marks));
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
            words::shown_name(rule, mark_of(rule, &marks).is_some()),
            rule.host.map_or("any".to_owned(), |host| host.to_string()),
        ]
    });
    write_table(["EFFECT", "WHO", "OPERATION", "TYPE", "NAME", "HOST"], rows)
}

/// The rule's mark, if it is among `marks`.
fn mark_of<'a>(rule: &AccessRule, marks: &'a BTreeSet<AccessRule>) -> Option<&'a AccessRule> {
    marks.get(&rule.topics_only_mark()?)
}

fn rules_json(rules: &[AccessRule], marks: &BTreeSet<AccessRule>) -> Vec<Value> {
    let with_mark = |rule| {
        let mut json = rule_json(rule);
        if mark_of(rule, marks).is_some() {
            json["topics_only"] = true.into();
        }
        json
    };
    rules.iter().map(with_mark).collect()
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
            literal: false,
            topics_only: false,
        };
        let rules = args.rules(Permission::Allow, false).unwrap();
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
