//! Which entries a leader has yet to send, and so keeps in the tail cache.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use model::LogIndex;
use parking_lot::Mutex;

use super::types::RaftLogId;

/// The send positions of a group's followers. An unreachable follower has none, and later gets its entries from the
/// files.
#[derive(Default)]
pub(crate) struct UnsentEntries(Mutex<Vec<Weak<AtomicU64>>>);

/// The index of the next entry to send to one follower.
pub(super) struct SendPosition(Arc<AtomicU64>);

impl UnsentEntries {
    pub(super) fn position(&self, sent: Option<RaftLogId>) -> SendPosition {
        let position = SendPosition(Arc::default());
        position.advance(sent);
        let mut all = self.0.lock();
        all.retain(|one| one.strong_count() > 0);
        all.push(Arc::downgrade(&position.0));
        position
    }

    /// The first entry below `end` that a follower was not sent, or else `end`.
    pub(super) fn first_below(&self, end: LogIndex) -> LogIndex {
        let all = self.0.lock();
        let open = all.iter().filter_map(Weak::upgrade);
        open.map(|one| LogIndex::new(one.load(Ordering::Relaxed)))
            .fold(end, Ord::min)
    }
}

impl SendPosition {
    pub(super) fn advance(&self, sent: Option<RaftLogId>) {
        self.0
            .store(sent.map_or(0, |sent| sent.index + 1), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::raft_id;

    #[test]
    fn the_slowest_follower_keeps_its_entries_while_it_has_a_position() {
        let id = |index| Some(raft_id(0, index));
        let unsent = UnsentEntries::default();
        let kept_from = || unsent.first_below(LogIndex::new(9)).get();
        let slow = unsent.position(id(2));
        let _fast = unsent.position(id(20));
        assert_eq!(kept_from(), 3);
        slow.advance(id(5));
        assert_eq!(kept_from(), 6);
        drop(slow);
        assert_eq!(kept_from(), 9);
    }
}
