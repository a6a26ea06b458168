//! Reports to a reader which of its partitions have changed. Unchanged partitions cost nothing.

use std::mem;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use crate::log_group::LogGroup;
use crate::status::GroupEnds;

/// The keys of one reader's watches that have fired.
#[derive(Default)]
pub struct ChangedPartitions {
    keys: Mutex<Vec<u64>>,
    added: Notify,
}

/// A watch on one partition. It fires at most once, dropping it cancels it, and it does not keep its group open.
pub struct ChangeWatch {
    changed: Arc<ChangedPartitions>,
    key: u64,
}

/// The watches on one group.
#[derive(Default)]
pub(crate) struct ChangeWatches(Mutex<Vec<Weak<ChangeWatch>>>);

impl ChangedPartitions {
    /// Reports `key` as soon as the group's ends differ from `known`, its leadership changes, or this replica cannot
    /// serve the reader. A leader serves any reader; a current follower serves only one that `is_near`. New records are
    /// reported before their producer is answered.
    pub fn watch(
        self: &Arc<Self>,
        group: &LogGroup,
        known: GroupEnds,
        key: u64,
        is_near: bool,
    ) -> Arc<ChangeWatch> {
        let watch = Arc::new(ChangeWatch {
            changed: self.clone(),
            key,
        });
        group.group.shared.watches.add(&watch);
        if group.ends() != known || !(group.serves() || (is_near && group.is_current_follower())) {
            watch.fire();
        }
        watch
    }

    /// Takes the keys that have fired since the last call. A key may appear more than once.
    pub fn take(&self) -> Vec<u64> {
        mem::take(&mut self.keys.lock())
    }

    /// Resolves after a key has fired. The key may already have been taken by then.
    pub fn added(&self) -> Notified<'_> {
        self.added.notified()
    }
}

impl ChangeWatch {
    fn fire(&self) {
        self.changed.keys.lock().push(self.key);
        self.changed.added.notify_one();
    }
}

impl ChangeWatches {
    fn add(&self, watch: &Arc<ChangeWatch>) {
        let mut all = self.0.lock();
        // Dropped watches would pile up on a partition that never changes.
        if all.len() == all.capacity() {
            all.retain(|one| one.strong_count() > 0);
            let live = all.len();
            all.reserve(live);
        }
        all.push(Arc::downgrade(watch));
    }

    pub(crate) fn fire(&self) {
        let all = mem::take(&mut *self.0.lock());
        all.iter()
            .filter_map(Weak::upgrade)
            .for_each(|one| one.fire());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_watches_neither_fire_nor_pile_up() {
        let watches = ChangeWatches::default();
        let changed = Arc::<ChangedPartitions>::default();
        let watch = |key| {
            Arc::new(ChangeWatch {
                changed: changed.clone(),
                key,
            })
        };
        let kept = watch(0);
        watches.add(&kept);
        (1..1_000).for_each(|key| watches.add(&watch(key)));
        assert!(watches.0.lock().capacity() <= 8);
        watches.fire();
        watches.fire();
        assert_eq!(changed.take(), [0]);
    }
}
