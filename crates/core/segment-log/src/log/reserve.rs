//! A log's methods for reserving disk space in the data directory's budget.

use model::{SpaceDebt, SpacePriority};

use super::Log;
use crate::space::{NoSpace, SealedExtent, SpaceReservation};

impl Log {
    /// Reserves `bytes` of disk space for records before they enter Raft.
    ///
    /// # Errors
    /// The disk is nearly full. The caller may retry at any time.
    pub fn reserve(&self, bytes: u64) -> Result<SpaceReservation, NoSpace> {
        self.reserve_as(SpacePriority::Producing, bytes)
    }

    /// Like [`Log::reserve`], for an entry of any priority.
    pub fn reserve_as(
        &self,
        priority: SpacePriority,
        bytes: u64,
    ) -> Result<SpaceReservation, NoSpace> {
        let shared = &self.inner.shared;
        let ranks = [priority; 2];
        (shared.budget).reserve_between(ranks, &*shared.disk, &self.inner.path, bytes)
    }

    /// Like [`Log::reserve_as`], for entries that a leader has already admitted. Such entries may use the space halfway
    /// to the next higher priority's limit, so that among equally full disks the leader's is the first to refuse.
    pub fn reserve_replicated(
        &self,
        priority: SpacePriority,
        bytes: u64,
    ) -> Result<SpaceReservation, NoSpace> {
        let next = SpacePriority::ALL.get(priority as usize + 1);
        let shared = &self.inner.shared;
        let ranks = [priority, *next.unwrap_or(&priority)];
        (shared.budget).reserve_between(ranks, &*shared.disk, &self.inner.path, bytes)
    }

    /// Sets the log's debt: the bytes that it must still write until its queue messages are consumed. Lower priorities
    /// must leave that much free, plus the space to copy one segment. From the first debt on, the log's segments stay
    /// small compared with the free space.
    pub fn set_debt(&self, debt: SpaceDebt) {
        let state = self.inner.state.lock();
        let sealed = SealedExtent {
            first_index: state.first.index,
            segments: state.sealed.len(),
        };
        let active = state
            .active
            .as_ref()
            .map_or(0, |active| active.summary.bytes);
        let largest = || {
            state
                .summaries()
                .map(|summary| summary.bytes)
                .max()
                .unwrap_or(0)
        };
        let budget = &self.inner.shared.budget;
        budget.set_debt(&self.inner.path, debt, sealed, active, largest);
    }

    /// Whether the log holds queue messages: it has had a debt since it was opened.
    pub fn holds_messages(&self) -> bool {
        self.inner.shared.budget.holds_messages(&self.inner.path)
    }

    /// Makes lower priorities leave enough free space for a checkpoint and a snapshot of this size.
    pub fn set_state_bytes(&self, bytes: usize) {
        (self.inner.shared.budget).set_state_bytes(&self.inner.path, bytes as u64);
    }

    /// Lets a segment grow to the size given to [`Log::set_state_bytes`] while the disk has space. A checkpoint at each
    /// segment's base then costs about as much as the segment, however large the state is.
    pub fn grow_segments_with_state(&self) {
        (self.inner.shared.budget).grow_segments_with_state(&self.inner.path);
    }

    /// Whether the log's checkpoints are large enough that space is kept free for them.
    pub fn has_large_state(&self) -> bool {
        self.inner.shared.budget.has_large_state(&self.inner.path)
    }

    /// Frees a part of the ballast, the reserve file for a full disk, after a small write outside the log has run out
    /// of space. Returns whether any space was freed.
    pub fn release_ballast(&self) -> bool {
        self.inner.shared.ballast.release_step()
    }
}
