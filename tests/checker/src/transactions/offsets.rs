//! T5: a group's stable offset is that of its last committed transaction.

use std::collections::BTreeMap;

use super::Committed;
use super::TransactionAnomaly::{self, OffsetBehind, OffsetUncommitted};

pub(super) fn check(committed: &Committed<'_>) -> Vec<TransactionAnomaly> {
    // Each committed offset, and the span of time in which its transaction was decided.
    let mut groups = BTreeMap::<&str, BTreeMap<u64, _>>::new();
    for (index, one) in committed.history.transactions.iter().enumerate() {
        if let (Some((group, offset)), Some(commit)) = (&one.offset, one.commit)
            && let Some(known) = committed.known_at(index)
        {
            groups
                .entry(group)
                .or_default()
                .insert(*offset, commit.began..known);
        }
    }
    let mut found = Vec::new();
    for read in &committed.history.offsets {
        let commits = groups.entry(&read.group).or_default();
        if let Some(offset) = read.offset
            && commits
                .get(&offset)
                .is_none_or(|span| read.ended < span.start)
        {
            let group = read.group.clone();
            found.push(OffsetUncommitted { group, offset });
        }
        if let Some((last, _)) = commits.iter().rfind(|(_, span)| span.end < read.began)
            && read.offset < Some(*last)
        {
            found.push(OffsetBehind {
                group: read.group.clone(),
                found: read.offset,
                committed: *last,
            });
        }
    }
    found
}
