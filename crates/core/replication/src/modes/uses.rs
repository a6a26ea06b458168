//! Keeps a Raft instance from hibernating while callers use it.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::instance::Instance;

/// Counts the callers that use the running instance, so that it is not shut down meanwhile. The lowest bit is set while
/// the instance is being shut down or there is none.
pub(super) struct Uses(AtomicU64);

const CLOSED: u64 = 1;
const ONE: u64 = 2;

impl Uses {
    pub(super) fn new(runs: bool) -> Self {
        Self(AtomicU64::new(if runs { 0 } else { CLOSED }))
    }

    /// Keeps the running instance, or else the next one, from hibernating.
    pub(super) fn claim(&self) -> UseClaim<'_> {
        self.0.fetch_add(ONE, Ordering::AcqRel);
        UseClaim(self)
    }

    /// Claims the instance that `current` returns; `None` if it is closed to new users.
    pub(super) fn of(&self, current: impl FnOnce() -> Option<Arc<Instance>>) -> Option<InUse<'_>> {
        let claim = self.claim();
        let is_open = self.0.load(Ordering::Acquire) & CLOSED == 0;
        let raft = is_open.then(current).flatten()?;
        Some(InUse {
            raft,
            _claim: claim,
        })
    }

    /// Closes the instance to new users; returns false if it is in use.
    pub(super) fn close(&self) -> bool {
        self.0
            .compare_exchange(0, CLOSED, Ordering::AcqRel, Ordering::Acquire)
            .is_ok()
    }

    /// Whether the instance is open and has no user.
    pub(super) fn is_free(&self) -> bool {
        self.0.load(Ordering::Acquire) == 0
    }

    pub(super) fn open(&self) {
        self.0.fetch_and(!CLOSED, Ordering::AcqRel);
    }
}

/// A guard that keeps the running instance from hibernating. The instance may still be replaced or stopped.
pub(crate) struct InUse<'a> {
    raft: Arc<Instance>,
    _claim: UseClaim<'a>,
}

impl Deref for InUse<'_> {
    type Target = Arc<Instance>;

    fn deref(&self) -> &Arc<Instance> {
        &self.raft
    }
}

pub(super) struct UseClaim<'a>(&'a Uses);

impl Drop for UseClaim<'_> {
    fn drop(&mut self) {
        self.0.0.fetch_sub(ONE, Ordering::AcqRel);
    }
}
