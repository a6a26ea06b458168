//! T3 and T8: the last stable offset never goes back, and follows the high watermark.

use std::collections::BTreeSet;
use std::time::Duration;

use super::TransactionAnomaly::{self, Hanging, StableWentBack};
use super::TransactionHistory;
use crate::running_max::RunningMax;

pub(super) fn check(history: &TransactionHistory, within: Duration) -> Vec<TransactionAnomaly> {
    let mut found = Vec::new();
    for partition in BTreeSet::from_iter(history.ends.iter().map(|it| it.partition)) {
        let ends = || history.ends.iter().filter(|it| it.partition == partition);
        let reads = history.reads.iter().filter(|it| it.partition == partition);
        let fetched = reads.map(|it| (it.ended, it.last_stable));
        let stable = RunningMax::new(ends().map(|it| (it.ended, it.last_stable)).chain(fetched));
        // A transaction with records below a high watermark had begun when that was read.
        let due =
            RunningMax::new(ends().filter_map(|it| {
                Some((it.ended.max(history.healed?) + within, it.high_watermark))
            }));
        for read in ends() {
            let (at, last_stable) = (read.began, read.last_stable);
            if let Some(from) = stable.before(at).filter(|from| *from > last_stable) {
                found.push(StableWentBack {
                    partition,
                    at,
                    from,
                    to: last_stable,
                });
            }
            if let Some(due) = due.before(at).filter(|due| *due > last_stable) {
                found.push(Hanging {
                    partition,
                    last_stable,
                    due,
                });
            }
        }
    }
    found
}
