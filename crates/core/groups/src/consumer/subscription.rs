//! Subscriptions by topic name or by pattern.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use metadata::ClusterState;
use model::{MemberId, TopicId, TopicName};
use regex::{Regex, RegexBuilder};
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::ConsumerMember;

/// The most memory that a compiled pattern may take, in bytes.
const PATTERN_MEMORY_MAX: usize = 1 << 20;

/// The topics that a member subscribes to. They need not exist yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicSubscription {
    /// By name.
    pub topics: BTreeSet<TopicName>,
    /// All whose whole name matches this regular expression, too.
    pub pattern: Option<String>,
}

/// An invalid subscription pattern.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("the pattern `{pattern}` is no regular expression: {reason}")]
pub struct PatternError {
    pub pattern: String,
    pub reason: String,
}

impl TopicSubscription {
    /// The approximate encoded size.
    pub(crate) fn bytes(&self) -> usize {
        let names = self.topics.iter().map(|name| name.as_str().len() + 1);
        names.sum::<usize>() + self.pattern.as_ref().map_or(0, String::len)
    }

    /// Checks that the pattern compiles.
    pub fn check(&self) -> Result<(), PatternError> {
        self.pattern.as_deref().map(compile).transpose().map(drop)
    }
}

/// Matching takes linear time for any pattern.
fn compile(pattern: &str) -> Result<Regex, PatternError> {
    let compiled = RegexBuilder::new(&format!("^(?:{pattern})$"))
        .size_limit(PATTERN_MEMORY_MAX)
        .build();
    compiled.map_err(|error| PatternError {
        pattern: pattern.to_owned(),
        // The last line has the reason; earlier lines quote the anchored pattern, which the user did not write.
        reason: error
            .to_string()
            .lines()
            .last()
            .unwrap_or_default()
            .trim_start_matches("error: ")
            .to_owned(),
    })
}

/// The existing topics that each member subscribes to.
pub(super) struct ResolvedSubscriptions<'a> {
    pub(super) by_member: BTreeMap<&'a MemberId, BTreeSet<TopicId>>,
}

impl<'a> ResolvedSubscriptions<'a> {
    pub(super) fn resolve(
        members: &'a BTreeMap<MemberId, Arc<ConsumerMember>>,
        cluster: &ClusterState,
    ) -> Self {
        // Members of a group have the same pattern, as a rule.
        let mut matching: HashMap<&str, BTreeSet<TopicId>> = HashMap::new();
        let mut by_member = BTreeMap::new();
        for (id, member) in members {
            let wanted = &member.settings.subscription;
            let named = wanted.topics.iter();
            let mut topics: BTreeSet<TopicId> = named
                .filter_map(|name| Some(cluster.topic_named(name)?.id()))
                .collect();
            if let Some(pattern) = wanted.pattern.as_deref() {
                let matching = matching.entry(pattern);
                topics.extend(&*matching.or_insert_with(|| match_topics(pattern, cluster)));
            }
            by_member.insert(id, topics);
        }
        Self { by_member }
    }

    /// How many partitions each of them has.
    pub(super) fn topics(&self, cluster: &ClusterState) -> BTreeMap<TopicId, u32> {
        let wanted: BTreeSet<&TopicId> = self.by_member.values().flatten().collect();
        let counted = wanted.into_iter();
        let counted = counted.filter_map(|id| Some((*id, cluster.topic(*id)?.partition_count())));
        counted.collect()
    }
}

fn match_topics(pattern: &str, cluster: &ClusterState) -> BTreeSet<TopicId> {
    // It was compiled when the member joined.
    let Ok(pattern) = compile(pattern) else {
        return BTreeSet::new();
    };
    let matching = cluster
        .topics()
        .filter(|topic| !cluster.is_internal(topic.id()))
        .filter(|topic| pattern.is_match(topic.name().as_str()));
    matching.map(|topic| topic.id()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_may_ignore_case_and_use_the_classes_of_unicode() {
        for pattern in ["(?i)orders.*", r"\p{L}+"] {
            let subscription = TopicSubscription {
                pattern: Some(pattern.to_owned()),
                topics: BTreeSet::new(),
            };
            assert_eq!(subscription.check(), Ok(()));
            assert!(compile(pattern).unwrap().is_match("Orders"));
        }
    }
}
