//! Restates a policy in terms that every replica knows, and back.
//!
//! In RabbitMQ, a policy with a key for mirroring matches no quorum queue, and one with `target-group-size` no classic
//! queue. Replicas take these keys for any type. So such a policy gets a further key that has no effect but a type.

use model::exchange::KEPT_FROM_TOPICS;

use super::look_around::restated;
use crate::queue::arguments::{KnownArgument, QueueType};
use crate::{FieldValue, Topology, TopologyError, TopologyPolicy};

/// The prefix of the keys that have no type in the stored form, and the key that supplies it.
const TYPED_BY: [(&str, &str); 2] = [
    ("ha-", "queue-mode"),
    ("target-group-size", "member-placement-tag"),
];

/// The value of a key that is there only for its type.
const ADDED: &str = "(selects the queue type)";

/// Keeps a pattern that was restated. Replicas accept any key with this prefix.
const GIVEN_PATTERN: &str = "ha-strandline-pattern";

impl TopologyPolicy {
    /// Keeps it from matching windows, whose records it could otherwise dead-letter to anywhere.
    pub fn keep_from_topics(&mut self) {
        self.definition = self.definition.with(KEPT_FROM_TOPICS, true.into());
    }

    /// See [`Self::keep_from_topics`].
    pub fn is_kept_from_topics(&self) -> bool {
        self.definition.get(KEPT_FROM_TOPICS).is_some()
    }

    /// The policy to propose.
    ///
    /// # Errors
    /// It is meant for streams, which take no policy.
    pub fn in_stored_form(self) -> Result<Self, TopologyError> {
        let is_kept_from_topics = self.is_kept_from_topics();
        let mut policy = self.into_given_form();
        if policy.is_for_streams() {
            let Self { name, vhost, .. } = &policy;
            return Err(TopologyError::invalid(format!(
                "invalid policy '{name}' in vhost '{vhost}': policies do not apply to streams; set retention.ms and \
                 retention.bytes of their topics with `strand topic alter`"
            )));
        }
        for key in policy.missing_type_keys() {
            policy.definition = policy.definition.with(key, ADDED.into());
        }
        if let Some(restated) = restated(&policy.pattern) {
            let given = std::mem::replace(&mut policy.pattern, restated);
            policy.definition = policy.definition.with(GIVEN_PATTERN, given.into());
        }
        if is_kept_from_topics && !policy.definition.is_empty() {
            policy.keep_from_topics();
        }
        Ok(policy)
    }

    pub(crate) fn into_given_form(mut self) -> Self {
        if let Some(FieldValue::Text(given)) = self.definition.get(GIVEN_PATTERN) {
            self.pattern = String::from_utf8_lossy(&given).into_owned();
            self.definition = self.definition.without(GIVEN_PATTERN);
        }
        self.definition = self.definition.without(KEPT_FROM_TOPICS);
        for (_, key) in TYPED_BY {
            if self.definition.get(key) == Some(ADDED.into()) {
                self.definition = self.definition.without(key);
            }
        }
        self
    }

    fn missing_type_keys(&self) -> Vec<&'static str> {
        let has = |prefix: &str| {
            let mut keys = self.definition.iter().map(|(key, _)| key);
            keys.any(|key| {
                key.starts_with(prefix.as_bytes())
                    && key != GIVEN_PATTERN
                    && key != KEPT_FROM_TOPICS
            })
        };
        let typed = TYPED_BY.into_iter();
        let missing = typed.filter(|(prefix, key)| has(prefix) && !has(key));
        missing.map(|(_, key)| key).collect()
    }

    fn is_for_streams(&self) -> bool {
        let needs_stream = |known: &KnownArgument| {
            !known.is_for(QueueType::Classic) && !known.is_for(QueueType::Quorum)
        };
        let mut keys = self.definition.iter().map(|(key, _)| key);
        self.apply_to == "streams"
            || keys.any(|key| KnownArgument::of_policy_key(&key).is_some_and(needs_stream))
    }
}

impl Topology {
    /// The names of a vhost's policies that match no window.
    pub fn policies_kept_from_topics(&self, vhost: &str) -> Vec<String> {
        let kept = self
            .stored_policies()
            .filter(|it| &*it.vhost == vhost && it.is_kept_from_topics());
        kept.map(|policy| policy.name.to_string()).collect()
    }

    /// The policies that are stored without the type of their keys, and so match too many queues until they are set
    /// again.
    pub fn untyped_policies(&self) -> impl Iterator<Item = &TopologyPolicy> {
        (self.stored_policies()).filter(|policy| !policy.missing_type_keys().is_empty())
    }
}
