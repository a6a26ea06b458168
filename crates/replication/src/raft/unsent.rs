//! Which entries a leader has yet to send, and so keeps in the tail cache.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use model::LogIndex;
use parking_lot::Mutex;

use super::types::RaftLogId;

/// The positions of a group's open pipelines. An unreachable follower has none, and later gets its entries from the files.
#[derive(Default)]
pub(crate) struct UnsentEntries(Mutex<Vec<Weak<AtomicU64>>>);

/// The index of the next entry that one pipeline sends.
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

    /// The first entry below `end` that a pipeline has not sent, or else `end`.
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
