//! Remembers when conditions began.

use std::collections::BTreeMap;
use std::time::Duration;

use readable::millis_of;

/// When a condition was first observed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ConditionStart {
    pub(super) at_ms: i64,
    /// Whether it held in the very first observation, and so may be older.
    pub(super) is_bound: bool,
}

impl ConditionStart {
    pub(super) fn at(at_ms: i64) -> Self {
        let is_bound = false;
        Self { at_ms, is_bound }
    }

    pub(super) fn has_lasted(self, duration: Duration, now_ms: i64) -> bool {
        now_ms.saturating_sub(self.at_ms) >= millis_of(duration)
    }
}

/// The starts of the conditions that held in the last observation. Others are forgotten.
#[derive(Clone, Debug)]
pub(super) struct ConditionStarts<K>(Option<BTreeMap<K, ConditionStart>>);

impl<K> Default for ConditionStarts<K> {
    fn default() -> Self {
        Self(None)
    }
}

impl<K: Ord> ConditionStarts<K> {
    /// Records all conditions that hold now.
    pub(super) fn observe(&mut self, holding: impl IntoIterator<Item = K>, now_ms: i64) {
        let new = ConditionStart {
            at_ms: now_ms,
            is_bound: self.0.is_none(),
        };
        let with_start = |key: K| {
            let mut start = self.of(&key).unwrap_or(new);
            // The clock may have been set back.
            start.at_ms = start.at_ms.min(now_ms);
            (key, start)
        };
        let starts = holding.into_iter().map(with_start).collect();
        self.0 = Some(starts);
    }

    pub(super) fn of(&self, key: &K) -> Option<ConditionStart> {
        self.0.as_ref()?.get(key).copied()
    }
}
