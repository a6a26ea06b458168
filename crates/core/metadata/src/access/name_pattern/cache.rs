//! The compiled form of the patterns in use.
//!
//! A cluster may have 80,000 patterns, and a compiled one takes from some KiB to a MiB. So not all can stay compiled.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

use regex::bytes::Regex;

use super::{COMPILED_BYTES_MAX, compile};

/// `regex` does not report a pattern's size, so a pattern counts as the lowest of these limits that it compiles within.
const SIZES: [usize; 2] = [16 << 10, COMPILED_BYTES_MAX];

/// 2,048 usual patterns, or 128 large ones.
const CACHED_BYTES_MAX: usize = 32 << 20;

static CACHE: Mutex<PatternCache> = Mutex::new(PatternCache::new());

struct PatternCache {
    /// `None` for a text that does not compile.
    by_text: BTreeMap<String, Option<Arc<Regex>>>,
    /// The texts with their sizes, oldest first.
    order: VecDeque<(String, usize)>,
    bytes: usize,
}

/// Compiles outside the lock, so that a large pattern delays no other.
pub(super) fn compiled(text: &str) -> Option<Arc<Regex>> {
    let lock = || CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = lock().by_text.get(text) {
        return known.clone();
    }
    let within = |bytes| Some((Arc::new(compile(text, bytes).ok()?), bytes));
    let (regex, bytes) = SIZES.into_iter().find_map(within).unzip();
    lock().insert(text, regex.clone(), bytes.unwrap_or(SIZES[0]));
    regex
}

impl PatternCache {
    const fn new() -> Self {
        Self {
            by_text: BTreeMap::new(),
            order: VecDeque::new(),
            bytes: 0,
        }
    }

    fn insert(&mut self, text: &str, regex: Option<Arc<Regex>>, bytes: usize) {
        if self.by_text.insert(text.to_owned(), regex).is_some() {
            return;
        }
        self.order.push_back((text.to_owned(), bytes));
        self.bytes += bytes;
        while self.bytes > CACHED_BYTES_MAX
            && let Some((oldest, freed)) = self.order.pop_front()
        {
            self.by_text.remove(&oldest);
            self.bytes -= freed;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NamePattern;

    #[test]
    fn a_used_pattern_stays_compiled_until_many_others_are_used_and_matches_after_that() {
        let pattern = |number| NamePattern::stored(format!("^app-{number}$"));
        let (first, most) = (pattern(0), CACHED_BYTES_MAX / SIZES[0]);
        let kept = Arc::downgrade(&compiled(first.as_str()).unwrap());
        for (others, references) in [(1..most / 4, 1), (most..2 * most, 0)] {
            for number in others {
                assert!(pattern(number).matches(&format!("app-{number}")));
            }
            assert_eq!(kept.strong_count(), references);
        }
        assert!(first.matches("app-0") && !first.matches("app-1"));
    }

    #[test]
    fn a_large_pattern_matches() {
        let text = "^a{2000}$";
        assert!(compile(text, SIZES[0]).is_err());
        assert!(compiled(text).unwrap().is_match(&[b'a'; 2000]));
    }
}
