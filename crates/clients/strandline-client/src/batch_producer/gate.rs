//! Counts the batches passed to the network, and can atomically stop further ones.

use std::error::Error;
use std::sync::atomic::{AtomicU64, Ordering};

use tonic::Status;

use crate::refusal::Refusal;

/// A batch that has not passed this gate was certainly not sent.
#[derive(Debug, Default)]
pub(super) struct SendGate {
    /// The number of batches passed, plus the [`SHUT`] bit.
    state: AtomicU64,
}

const SHUT: u64 = 1 << 63;

impl SendGate {
    /// Counts one batch; returns `false` if the gate is shut.
    pub(super) fn pass(&self) -> bool {
        let open = |state: u64| (state & SHUT == 0).then(|| state + 1);
        self.state
            .fetch_update(Ordering::AcqRel, Ordering::Acquire, open)
            .is_ok()
    }

    /// Number of batches passed so far.
    pub(super) fn passed(&self) -> u64 {
        self.state.load(Ordering::Acquire) & !SHUT
    }

    /// Handles a stream that failed to open. If the broker denied access, it read no batch: the count becomes zero.
    pub(super) fn fail_to_open(&self, status: &Status) {
        if status.source().is_none() && Refusal::from(status).is_denial() {
            self.state.store(SHUT, Ordering::Release);
        }
    }

    /// Shuts the gate and returns the final count.
    pub(super) fn shut(&self) -> u64 {
        self.state.fetch_or(SHUT, Ordering::AcqRel) & !SHUT
    }
}
