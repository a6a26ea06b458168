//! Compiles a policy's pattern.
//!
//! Replicas must agree on which patterns are valid, so `regex` decides that. What it builds can take megabytes for capture
//! groups and searches for literals, so a leaner automaton of the same library does the matching.

use std::fmt::Display;
use std::sync::{Mutex, PoisonError};

use regex::bytes::RegexBuilder;
use regex_automata::Input;
use regex_automata::meta::{Cache, Regex};
use regex_automata::nfa::thompson::WhichCaptures;
use regex_automata::util::syntax;

const PATTERN_BYTES_MAX: usize = 1024;
/// Bounds a compiled expression.
const REGEX_BYTES_MAX: usize = 128 << 10;
/// Bounds the states that matching keeps. An expression that needs more is matched more slowly.
const CACHE_BYTES_MAX: usize = 16 << 10;

/// The expression that a name must match, and the one that it must not.
#[derive(Debug)]
pub(crate) struct PolicyPattern {
    included: NameExpression,
    excluded: Option<NameExpression>,
}

#[derive(Debug)]
pub(super) struct NameExpression {
    regex: Regex,
    /// The expression's own pool would keep one for each thread.
    cache: Mutex<Cache>,
}

impl PolicyPattern {
    pub(super) fn new(pattern: &str) -> Result<Self, String> {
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
                Some((NameExpression::new(&format!("^(?:{group}")).ok()?, after))
            })
        });
        Ok(match split {
            // An alternative after the group would be free of it.
            Some((excluded, after)) if !after.contains('|') => Self {
                included: NameExpression::new(&format!("^(?:{after})"))?,
                excluded: Some(excluded),
            },
            _ => Self {
                included: NameExpression::new(pattern)?,
                excluded: None,
            },
        })
    }

    pub(crate) fn matches(&self, name: &str) -> bool {
        #[cfg(test)]
        tests::MATCHES.set(tests::MATCHES.get() + 1);
        self.included.matches(name) && !self.excluded.as_ref().is_some_and(|it| it.matches(name))
    }

    /// The bytes of its automata. Their caches take about as much again.
    pub(crate) fn memory(&self) -> usize {
        let excluded = self.excluded.as_ref();
        self.included.regex.memory_usage() + excluded.map_or(0, |it| it.regex.memory_usage())
    }
}

impl NameExpression {
    pub(super) fn new(pattern: &str) -> Result<Self, String> {
        RegexBuilder::new(pattern)
            .unicode(false)
            .size_limit(REGEX_BYTES_MAX)
            .build()
            .map_err(unsupported)?;
        // `regex` accepts `a|[a&&b]x{999999999}` as a search for a literal, without building its automaton.
        let regex = lean_regex(pattern, false).or_else(|_| lean_regex(pattern, true))?;
        let cache = Mutex::new(regex.create_cache());
        Ok(Self { regex, cache })
    }

    fn matches(&self, name: &str) -> bool {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let input = Input::new(name).earliest(true);
        self.regex.search_half_with(&mut cache, &input).is_some()
    }
}

fn lean_regex(pattern: &str, searches_literals: bool) -> Result<Regex, String> {
    let config = Regex::config()
        .utf8_empty(false)
        .which_captures(WhichCaptures::Implicit)
        .auto_prefilter(searches_literals)
        .onepass(false)
        .backtrack(false)
        .nfa_size_limit(Some(2 * REGEX_BYTES_MAX))
        .hybrid_cache_capacity(CACHE_BYTES_MAX);
    Regex::builder()
        .configure(config)
        .syntax(syntax::Config::new().unicode(false).utf8(false))
        .build(pattern)
        .map_err(unsupported)
}

fn unsupported(error: impl Display) -> String {
    format!("the pattern is not a supported regular expression: {error}")
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use model::PartitionIndex;

    use super::*;
    use crate::{
        FieldTable, QueueDeclaration, QueuePath, QueueStorage, Topology, TopologyChange,
        TopologyPolicy,
    };

    thread_local! {
        pub(super) static MATCHES: Cell<usize> = const { Cell::new(0) };
    }

    #[test]
    fn a_new_policy_is_matched_about_once_with_each_queue() {
        const COUNT: usize = 60;
        for has_own_queue in [true, false] {
            let mut topology = Topology::default();
            for number in 0..COUNT {
                let declaration = QueueDeclaration::plain(QueuePath::new("/", number.to_string()));
                let storage = QueueStorage::List {
                    log: PartitionIndex::new(1),
                };
                let declare = TopologyChange::DeclareQueue {
                    declaration,
                    storage,
                };
                topology.apply(&declare).unwrap();
            }
            MATCHES.set(0);
            for number in 0..COUNT {
                let policy = TopologyPolicy {
                    vhost: "/".into(),
                    name: number.to_string().into(),
                    pattern: if has_own_queue {
                        format!("^{number}$")
                    } else {
                        String::new()
                    },
                    apply_to: "all".to_owned(),
                    priority: 0,
                    definition: FieldTable::default().with("max-length", 1.into()),
                };
                topology.apply(&TopologyChange::SetPolicy(policy)).unwrap();
            }
            assert!(MATCHES.get() < 3 * COUNT * COUNT, "{}", MATCHES.get());
        }
    }

    #[test]
    fn groups_and_literals_take_little_memory() {
        for contrived in [
            format!("{}x{{200}}", "(a?)".repeat(200)),
            "[a-j][a-j]y{90}".to_owned(),
            "[ab]*a[ab]{14}c".to_owned(),
            "foo|[a&&b]x{100000}".to_owned(),
        ] {
            let pattern = PolicyPattern::new(&contrived).unwrap();
            for number in 0..200_u64 {
                let bits = format!("{:b}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15));
                assert!(!pattern.matches(&bits.replace('0', "a").replace('1', "b")));
            }
            let cache = pattern.included.cache.lock().unwrap().memory_usage();
            assert!(pattern.memory() + cache < 128 << 10, "{contrived}");
        }
    }
}
