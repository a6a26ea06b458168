//! Policies: settings for all queues or exchanges whose names match a pattern.

mod look_around;
mod pattern;
pub(crate) mod ranking;
mod stored_form;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::exchange::ALTERNATE_EXCHANGE;
use crate::limits::{check_argument_bytes, check_name};
use crate::queue::arguments::{KnownArgument, QueueType};
use crate::{FieldTable, TopologyError};
use pattern::PolicyPattern;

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
#[derive(Debug)]
pub(crate) struct CompiledPolicy {
    pub(crate) policy: TopologyPolicy,
    pub(crate) pattern: PolicyPattern,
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
        let pattern = PolicyPattern::new(&policy.pattern).map_err(invalid)?;
        Ok(Self { policy, pattern })
    }

    pub(crate) fn matches_exchange(&self, name: &str) -> bool {
        matches!(self.policy.apply_to.as_str(), "all" | "exchanges") && self.pattern.matches(name)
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
            && self.pattern.matches(name)
            && self.policy.definition.iter().all(|(key, _)| takes(&key))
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
