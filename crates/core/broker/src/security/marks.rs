//! Keeps each rule on the topics `*` and its [mark](AccessRule::topics_only_mark) together. The proposer does that, so
//! the command means the same to every replica.

use std::collections::BTreeSet;

use metadata::AccessState;
use model::access::AccessRule;

use super::AccessChanged;
use crate::Broker;

impl Broker {
    /// The mark to add with a rule on the topics `*`, so that a new rule covers only topics and a stored one keeps its
    /// reach.
    pub fn mark_to_add(&self, rule: &AccessRule) -> Option<AccessRule> {
        let mark = rule.topics_only_mark()?;
        (self.has_rule(&mark) || !self.has_rule(rule)).then_some(mark)
    }
}

/// How the marks of a change distort its counts, in which a rule with its mark is one rule.
#[derive(Default)]
pub(super) struct MarkCounts {
    added: u64,
    removed: u64,
    /// Rules that stay and lose their mark.
    widened: u64,
}

impl MarkCounts {
    pub(super) fn correct(&self, changed: AccessChanged) -> AccessChanged {
        AccessChanged {
            added: changed.added.saturating_sub(self.added) + self.widened,
            removed: changed.removed.saturating_sub(self.removed),
        }
    }
}

/// Also removes the mark of each rule that is removed, or added without it.
pub(super) fn remove_marks(
    state: &AccessState,
    add: &[AccessRule],
    remove: &mut Vec<AccessRule>,
) -> MarkCounts {
    let mut counts = MarkCounts::default();
    let add: BTreeSet<&AccessRule> = add.iter().collect();
    let named: BTreeSet<&AccessRule> = remove.iter().chain(add.iter().copied()).collect();
    let mut marks = Vec::new();
    for rule in named {
        let Some(mark) = rule.topics_only_mark() else {
            continue;
        };
        let (has_rule, has_mark) = (state.has_rule(rule), state.has_rule(&mark));
        if add.contains(&mark) {
            counts.added += u64::from(!has_rule && !has_mark);
        } else if has_mark {
            counts.removed += 1;
            counts.widened += u64::from(has_rule && add.contains(rule));
            marks.push(mark);
        }
    }
    remove.extend(marks);
    counts
}
