//! Keeps each rule on the topics `*` together with its [mark](AccessRule::topics_only_mark), the companion rule that
//! keeps it from covering queues and exchanges. The proposer does this, so that the command means the same to every
//! replica.

use std::collections::BTreeSet;

use metadata::AccessState;
use model::access::AccessRule;

use super::AccessChanged;
use crate::Broker;

impl Broker {
    /// The mark to add together with a rule on the topics `*`, so that a new rule covers only topics. `None` for a rule
    /// that is already stored without a mark, which must keep covering queues and exchanges.
    pub fn mark_to_add(&self, rule: &AccessRule) -> Option<AccessRule> {
        let mark = rule.topics_only_mark()?;
        (self.has_rule(&mark) || !self.has_rule(rule)).then_some(mark)
    }
}

/// Corrections to the counts of added and removed rules, so that a rule and its mark count as one rule.
#[derive(Default)]
pub(super) struct RuleCountCorrection {
    added: u64,
    removed: u64,
    /// Rules that stay and lose their mark.
    widened: u64,
}

impl RuleCountCorrection {
    pub(super) fn apply_to(&self, changed: AccessChanged) -> AccessChanged {
        AccessChanged {
            added: changed.added.saturating_sub(self.added) + self.widened,
            removed: changed.removed.saturating_sub(self.removed),
        }
    }
}

/// Extends `remove` with the stored mark of each rule that is removed, or that is added without its mark.
pub(super) fn remove_topics_only_marks(
    state: &AccessState,
    add: &[AccessRule],
    remove: &mut Vec<AccessRule>,
) -> RuleCountCorrection {
    let mut counts = RuleCountCorrection::default();
    let add: BTreeSet<&AccessRule> = add.iter().collect();
    let named: BTreeSet<&AccessRule> = remove.iter().chain(add.iter().copied()).collect();
    let mut marks = Vec::new();
    for rule in named {
        let Some(mark) = rule.topics_only_mark() else {
            continue;
        };
        let has_rule = state.has_rule(rule);
        let has_mark = state.has_rule(&mark);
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
