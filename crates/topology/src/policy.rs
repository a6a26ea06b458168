//! Policies: settings for all queues or exchanges whose names match a pattern.

mod look_around;
mod stored_form;

use std::sync::Arc;

use regex::bytes::{Regex, RegexBuilder};
use serde::{Deserialize, Serialize};

use crate::exchange::ALTERNATE_EXCHANGE;
use crate::limits::{check_argument_bytes, check_name};
use crate::queue::arguments::{KnownArgument, QueueType};
use crate::{FieldTable, TopologyError};

const PATTERN_BYTES_MAX: usize = 1024;
/// Bounds a compiled pattern, and its cache.
const REGEX_BYTES_MAX: usize = 128 << 10;

const APPLY_TO: [&str; 6] = [
    "all",
    "queues",
    "exchanges",
    "classic_queues",
    "quorum_queues",
    "streams",
];

/// Keys that are stored without effect, so that RabbitMQ's definitions can be imported. Replication is the log's job.
const INERT_PREFIXES: [&str; 2] = ["ha-", "target-group-size"];

/// A policy. Of those that match a queue or an exchange, only the one with the highest priority applies.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TopologyPolicy {
    /// Its virtual host.
    pub vhost: Arc<str>,
    /// Its name. Among equal priorities, the first name applies.
    pub name: Arc<str>,
    /// A regular expression that must match somewhere in a name. In the stored form, the only look-around is a leading
    /// `^(?!…)`.
    pub pattern: String,
    /// `all`, `queues`, `exchanges`, `classic_queues`, `quorum_queues` or `streams`.
    pub apply_to: String,
    /// Higher wins.
    pub priority: i32,
    /// `alternate-exchange`, and queue arguments without their `x-`.
    pub definition: FieldTable,
}

/// A validated policy.
#[derive(Clone, Debug)]
pub(crate) struct CompiledPolicy {
    pub(crate) policy: TopologyPolicy,
    included: Regex,
    excluded: Option<Regex>,
}

impl CompiledPolicy {
    pub(crate) fn new(policy: TopologyPolicy) -> Result<Self, TopologyError> {
        check_name("policy name", &policy.name)?;
        check_argument_bytes(&policy.definition)?;
        let invalid = |fault: String| {
            let TopologyPolicy { name, vhost, .. } = &policy;
            TopologyError::invalid(format!(
                "invalid policy '{name}' in vhost '{vhost}': {fault}"
            ))
        };
        if !APPLY_TO.contains(&policy.apply_to.as_str()) {
            return Err(invalid(format!(
                "apply-to must be one of {}",
                APPLY_TO.join(", ")
            )));
        }
        check_definition(&policy.definition).map_err(invalid)?;
        let (included, excluded) = compile(&policy.pattern).map_err(invalid)?;
        Ok(Self {
            policy,
            included,
            excluded,
        })
    }

    pub(crate) fn matches_exchange(&self, name: &str) -> bool {
        matches!(self.policy.apply_to.as_str(), "all" | "exchanges") && self.matches(name)
    }

    /// As in RabbitMQ, a policy with a key that the queue's type does not take does not match at all.
    ///
    /// No policy matches a stream: its topic's configs decide what it keeps.
    pub(crate) fn matches_queue(&self, name: &str, kind: QueueType) -> bool {
        let is_addressed = matches!(
            (self.policy.apply_to.as_str(), kind),
            ("all" | "queues" | "classic_queues", QueueType::Classic)
                | ("all" | "queues" | "quorum_queues", QueueType::Quorum)
        );
        let takes =
            |key: &[u8]| KnownArgument::of_policy_key(key).is_none_or(|known| known.is_for(kind));
        is_addressed
            && self.matches(name)
            && self.policy.definition.iter().all(|(key, _)| takes(&key))
    }

    fn matches(&self, name: &str) -> bool {
        let found = |regex: &Regex| regex.is_match(name.as_bytes());
        found(&self.included) && !self.excluded.as_ref().is_some_and(found)
    }
}

impl PartialEq for CompiledPolicy {
    fn eq(&self, other: &Self) -> bool {
        self.policy == other.policy
    }
}

fn check_definition(definition: &FieldTable) -> Result<(), String> {
    if definition.is_empty() {
        return Err("the definition is empty; set at least one key".to_owned());
    }
    for (key, value) in definition.iter() {
        let key = String::from_utf8_lossy(&key);
        let fault = match KnownArgument::of_policy_key(key.as_bytes()) {
            Some(known) => known.fault(&value),
            None if key == ALTERNATE_EXCHANGE => {
                let is_name = value
                    .as_str()
                    .is_some_and(|name| check_name("", name).is_ok());
                (!is_name).then(|| "expected an exchange's name".to_owned())
            }
            None if INERT_PREFIXES.iter().any(|inert| key.starts_with(inert)) => None,
            None => return Err(format!("'{key}' is not a recognised policy setting")),
        };
        if let Some(fault) = fault {
            return Err(format!("invalid value for '{key}': {fault}"));
        }
    }
    Ok(())
}

/// The expression that a name must match, and the one that it must not.
fn compile(pattern: &str) -> Result<(Regex, Option<Regex>), String> {
    if pattern.len() > PATTERN_BYTES_MAX {
        let bytes = pattern.len();
        return Err(format!(
            "the pattern has {bytes} bytes; use at most {PATTERN_BYTES_MAX}"
        ));
    }
    // `^(?!amq\.).*` is a common policy, and `regex` has no look-ahead. The group ends at the first parenthesis
    // that gives a valid expression.
    let split = pattern.strip_prefix("^(?!").and_then(|rest| {
        rest.match_indices(')').find_map(|(at, _)| {
            let (group, after) = rest.split_at(at + 1);
            Some((build(&format!("^(?:{group}")).ok()?, after))
        })
    });
    match split {
        // An alternative after the group would be free of it.
        Some((excluded, after)) if !after.contains('|') => {
            Ok((build(&format!("^(?:{after})"))?, Some(excluded)))
        }
        _ => Ok((build(pattern)?, None)),
    }
}

fn build(pattern: &str) -> Result<Regex, String> {
    RegexBuilder::new(pattern)
        .unicode(false)
        .size_limit(REGEX_BYTES_MAX)
        .dfa_size_limit(REGEX_BYTES_MAX)
        .build()
        .map_err(|error| format!("the pattern is not a supported regular expression: {error}"))
}
