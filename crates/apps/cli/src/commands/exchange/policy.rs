//! `strand exchange policy`.

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::output::{escaped, notice, write_json_lines, write_line, write_table};
use cli_records::parsers::{KeyValueArg, assignment};
use cli_records::session::CliSession;
use serde_json::{Value, json};
use strandline_client::{Admin, PolicyDescription};

use crate::amqp_table;
use crate::arguments::distinct_keys;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
A policy gives settings to the queues or exchanges whose names match, also to existing ones. Its keys are AMQP arguments \
without their `x-`; times are in milliseconds. Of the matching policies only the one with the highest priority applies.

Examples:
  strand exchange policy set short-lived '^tmp\\.' message-ttl=60000 max-length=1000 \\
    --apply-to queues
  strand exchange policy list
  strand exchange policy delete short-lived";

const APPLY_TO: [&str; 6] = [
    "all",
    "queues",
    "exchanges",
    "classic_queues",
    "quorum_queues",
    "streams",
];

/// Set, list and delete policies
#[derive(Debug, Args)]
#[command(arg_required_else_help = true, after_help = AFTER_HELP)]
pub(super) struct PolicyCommand {
    #[command(subcommand)]
    action: PolicyAction,
}

#[derive(Debug, Subcommand)]
enum PolicyAction {
    Set(SetPolicyArgs),
    /// List the policies
    List,
    /// Delete a policy
    Delete {
        /// The policy
        name: String,
    },
}

/// Create or replace a policy
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
struct SetPolicyArgs {
    /// The policy's name
    name: String,
    /// A regular expression for the names of the queues or exchanges
    pattern: String,
    /// The settings; a value that is valid JSON has that type, any other is text
    #[arg(value_name = "K=V", required = true, value_parser = assignment)]
    definition: Vec<KeyValueArg>,
    /// What it applies to
    #[arg(long, value_name = "KIND", default_value = "all", value_parser = APPLY_TO)]
    apply_to: String,
    /// The higher one wins
    #[arg(
        long,
        value_name = "N",
        default_value_t = 0,
        allow_negative_numbers = true
    )]
    priority: i32,
}

pub(super) async fn run(
    command: PolicyCommand,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    match command.action {
        PolicyAction::Set(args) => {
            distinct_keys("the policy", args.definition.clone())?;
            let policy = PolicyDescription {
                name: args.name,
                pattern: args.pattern,
                apply_to: args.apply_to,
                priority: args.priority,
                definition: amqp_table::from_pairs(args.definition),
            };
            answered(admin.set_policy(policy.clone())).await?;
            for key in policy.definition.keys() {
                if let Some(reason) = why_without_effect(key, &policy.apply_to) {
                    notice(&format!(
                        "warning: `{}` has no effect: {reason}",
                        escaped(key)
                    ));
                }
            }
            session.write(&policy_json(&policy), &format!("{} set", policy.name))
        }
        PolicyAction::List => {
            let policies = answered(admin.list_policies()).await?;
            if session.json() {
                return write_json_lines(policies.iter().map(policy_json));
            }
            if policies.is_empty() {
                return write_line("no policies");
            }
            write_table(
                ["POLICY", "PATTERN", "APPLIES TO", "PRIORITY", "DEFINITION"],
                policies.iter().map(row),
            )
        }
        PolicyAction::Delete { name } => {
            admin.delete_policy(&name).await?;
            session.write(&json!({"name": name}), &format!("{name} deleted"))
        }
    }
}

/// The broker stores such a key, as RabbitMQ does.
fn why_without_effect(key: &str, apply_to: &str) -> Option<&'static str> {
    let is_for_exchanges = key == "alternate-exchange";
    match apply_to {
        _ if key.starts_with("ha-") || key == "target-group-size" => {
            Some("the cluster decides how queues are replicated")
        }
        "streams" => Some("no policy applies to a stream; change its topic's configs"),
        "all" => None,
        "exchanges" => (!is_for_exchanges).then_some("it is no setting of exchanges"),
        _ => is_for_exchanges.then_some("it is no setting of queues"),
    }
}

fn policy_json(policy: &PolicyDescription) -> Value {
    json!({
        "name": policy.name,
        "pattern": policy.pattern,
        "apply_to": policy.apply_to,
        "priority": policy.priority,
        "definition": amqp_table::to_json(&policy.definition),
    })
}

fn row(policy: &PolicyDescription) -> [String; 5] {
    [
        policy.name.clone(),
        policy.pattern.clone(),
        policy.apply_to.clone(),
        policy.priority.to_string(),
        amqp_table::to_text(&policy.definition),
    ]
}
