//! Matches routing keys against a topic exchange's patterns, in which `*` stands for one word and `#` for any number.
//!
//! The sorted binding keys serve as a trie, so it costs no memory: a node is a prefix of whole words, and a search
//! finds its child. All nodes that fit the words so far advance together, which needs no backtracking: a word costs
//! a few searches for each such node.

use std::collections::BTreeSet;
use std::mem;

use super::budget::{RouteBudget, SEARCH_STEPS};
use crate::binding::BindingIndex;

/// The first words of a pattern; `None` is the root. The empty key has no words, so `Some("")` is one empty word.
type PatternNode<'a> = Option<&'a str>;

/// Keys to look up in `bindings`: all the patterns that match one of `keys`, and some prefixes that have no binding.
pub(super) fn matching_patterns<'a, 'k>(
    bindings: &'a BindingIndex,
    keys: impl Iterator<Item = &'k str>,
    budget: &RouteBudget<'_>,
) -> BTreeSet<&'a str> {
    let mut search = PatternSearch {
        bindings,
        nodes: BTreeSet::new(),
        prefix: String::new(),
    };
    let mut patterns = BTreeSet::new();
    for key in keys {
        if !budget.spend(SEARCH_STEPS) {
            break;
        }
        search.enter(None);
        if !key.is_empty() {
            key.split('.').for_each(|word| search.advance(word, budget));
        }
        budget.spend(SEARCH_STEPS * search.nodes.len());
        let ends = mem::take(&mut search.nodes).into_iter();
        patterns.extend(
            ends.filter(|node| *node != Some(""))
                .map(Option::unwrap_or_default),
        );
    }
    patterns
}

struct PatternSearch<'a> {
    bindings: &'a BindingIndex,
    nodes: BTreeSet<PatternNode<'a>>,
    /// A buffer for searches.
    prefix: String,
}

impl<'a> PatternSearch<'a> {
    fn advance(&mut self, word: &str, budget: &RouteBudget<'_>) {
        for node in mem::take(&mut self.nodes) {
            if !budget.spend(3 * SEARCH_STEPS) {
                return;
            }
            if node.is_some_and(|words| words == "#" || words.ends_with(".#")) {
                self.enter(node);
            }
            for step in [word, "*"] {
                if let Some(child) = self.child(node, step) {
                    self.enter(Some(child));
                }
            }
        }
    }

    /// Adds a node, and each `#` after it, which may stand for no word.
    fn enter(&mut self, mut node: PatternNode<'a>) {
        while self.nodes.insert(node)
            && let Some(child) = self.child(node, "#")
        {
            node = Some(child);
        }
    }

    fn child(&mut self, node: PatternNode<'a>, word: &str) -> Option<&'a str> {
        self.prefix.clear();
        self.prefix
            .extend(node.into_iter().flat_map(|words| [words, "."]));
        self.prefix.push_str(word);
        let length = self.prefix.len();
        let mut key = self.bindings.first_key_with(&self.prefix)?;
        if key.as_bytes().get(length).is_some_and(|next| *next != b'.') {
            // That key has a longer word here, but `a-b` sorts before `a.b`.
            self.prefix.push('.');
            key = self.bindings.first_key_with(&self.prefix)?;
        }
        key.get(..length)
    }
}
