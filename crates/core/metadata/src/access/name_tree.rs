//! A radix tree of rules by resource name. One walk along a name meets its literal rule and all its prefix rules, so
//! a look-up depends on the name's length and not on the number of rules.

use std::mem;
use std::sync::Arc;

use model::access::{AccessRule, PatternType, WILDCARD};

/// A node, for rules that differ only in name and pattern type. Each node but the root holds a rule or has at least two
/// children, so the depth is at most the longest name's length.
#[derive(Clone, Default)]
pub(super) struct NameTree {
    /// The bytes between the parent's branching byte and this node. Empty at the root.
    label: Vec<u8>,
    literal: Option<Arc<AccessRule>>,
    prefixed: Option<Arc<AccessRule>>,
    /// By ascending branching byte.
    children: Vec<(u8, NameTree)>,
}

/// A rule's name and pattern type, with the wildcard as the empty prefix. No rule has an empty name.
pub(super) fn pattern_of(rule: &AccessRule) -> (&str, PatternType) {
    match rule.pattern {
        PatternType::Literal if rule.name == WILDCARD => ("", PatternType::Prefixed),
        pattern => (rule.name.as_str(), pattern),
    }
}

impl NameTree {
    pub(super) fn is_empty(&self) -> bool {
        !self.holds_rule() && self.children.is_empty()
    }

    /// The broadest rule that matches every name that this pattern matches.
    pub(super) fn covering(&self, name: &str, pattern: PatternType) -> Option<&AccessRule> {
        self.covering_below(name.as_bytes(), pattern)
    }

    /// The broadest rule other than the wildcard that matches this name.
    pub(super) fn covering_by_name(&self, name: &str) -> Option<&AccessRule> {
        let (child, rest) = self.descend(name.as_bytes())?;
        child.covering_below(rest, PatternType::Literal)
    }

    /// The literal rule with exactly this name.
    pub(super) fn literal(&self, name: &str) -> Option<&AccessRule> {
        let (mut node, mut rest) = (self, name.as_bytes());
        while !rest.is_empty() {
            (node, rest) = node.descend(rest)?;
        }
        node.literal.as_deref()
    }

    /// The child on the path of `name`, and the rest of the name below it.
    fn descend<'n>(&self, name: &'n [u8]) -> Option<(&Self, &'n [u8])> {
        let (first, tail) = name.split_first()?;
        let child = self.child(*first)?;
        Some((child, tail.strip_prefix(child.label.as_slice())?))
    }

    fn covering_below(&self, mut rest: &[u8], pattern: PatternType) -> Option<&AccessRule> {
        let mut node = self;
        while node.prefixed.is_none() {
            if rest.is_empty() {
                let literal = node.literal.as_deref();
                return literal.filter(|_| pattern == PatternType::Literal);
            }
            (node, rest) = node.descend(rest)?;
        }
        node.prefixed.as_deref()
    }

    /// Whether a rule matches some name that starts with `prefix`.
    pub(super) fn overlaps(&self, prefix: &str) -> bool {
        let (mut node, mut rest) = (self, prefix.as_bytes());
        while node.prefixed.is_none() {
            let Some((first, tail)) = rest.split_first() else {
                return !node.is_empty();
            };
            let Some(child) = node.child(*first) else {
                return false;
            };
            let Some(below) = tail.strip_prefix(child.label.as_slice()) else {
                return child.label.starts_with(tail);
            };
            (node, rest) = (child, below);
        }
        true
    }

    /// Whether some rule passes the test.
    pub(super) fn any(&self, test: &dyn Fn(&AccessRule) -> bool) -> bool {
        self.prefixed.as_deref().is_some_and(test)
            || self.literal.as_deref().is_some_and(test)
            || self.children.iter().any(|(_, child)| child.any(test))
    }

    pub(super) fn insert(&mut self, rule: &Arc<AccessRule>) {
        let (name, pattern) = pattern_of(rule);
        let (mut node, mut rest) = (self, name.as_bytes());
        while let Some((first, tail)) = rest.split_first() {
            let at = match node.position(*first) {
                Ok(at) => at,
                Err(at) => {
                    let leaf = Self {
                        label: tail.to_vec(),
                        ..Self::default()
                    };
                    node.children.reserve_exact(1);
                    node.children.insert(at, (*first, leaf));
                    at
                }
            };
            node = &mut node.children[at].1;
            let pairs = node.label.iter().zip(tail);
            let common = pairs.take_while(|(ours, theirs)| ours == theirs).count();
            node.split(common);
            rest = &tail[common..];
        }
        *node.slot(pattern) = Some(Arc::clone(rule));
    }

    pub(super) fn remove(&mut self, rule: &AccessRule) {
        let (name, pattern) = pattern_of(rule);
        self.remove_below(name.as_bytes(), pattern);
    }

    fn remove_below(&mut self, rest: &[u8], pattern: PatternType) {
        let Some((first, tail)) = rest.split_first() else {
            *self.slot(pattern) = None;
            return;
        };
        let Ok(at) = self.position(*first) else {
            return;
        };
        let child = &mut self.children[at].1;
        if let Some(below) = tail.strip_prefix(child.label.as_slice()) {
            child.remove_below(below, pattern);
            child.merge();
        }
        if child.is_empty() {
            self.children.remove(at);
        }
    }

    /// Shortens the label to `length` bytes, and moves the node's contents to a new child.
    fn split(&mut self, length: usize) {
        let Some(first) = self.label.get(length).copied() else {
            return;
        };
        let mut lower = mem::take(self);
        self.label = lower.label[..length].to_vec();
        lower.label = lower.label[length + 1..].to_vec();
        self.children = vec![(first, lower)];
    }

    /// Undoes a split that is no longer needed.
    fn merge(&mut self) {
        if !self.holds_rule()
            && self.children.len() == 1
            && let Some((first, mut child)) = self.children.pop()
        {
            self.label.push(first);
            self.label.append(&mut child.label);
            child.label = mem::take(&mut self.label);
            *self = child;
        }
    }

    fn holds_rule(&self) -> bool {
        self.literal.is_some() || self.prefixed.is_some()
    }

    fn slot(&mut self, pattern: PatternType) -> &mut Option<Arc<AccessRule>> {
        match pattern {
            PatternType::Literal => &mut self.literal,
            PatternType::Prefixed => &mut self.prefixed,
        }
    }

    fn child(&self, byte: u8) -> Option<&Self> {
        let (_, child) = self.children.get(self.position(byte).ok()?)?;
        Some(child)
    }

    fn position(&self, byte: u8) -> Result<usize, usize> {
        self.children
            .binary_search_by_key(&byte, |(first, _)| *first)
    }
}
