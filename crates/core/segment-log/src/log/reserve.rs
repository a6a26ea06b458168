//! A log's part in the directory's space budget.

use model::{SpaceDebt, SpacePriority};

use super::Log;
use crate::space::{NoSpace, SpaceReservation};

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
        let (shared, ranks) = (&self.inner.shared, [priority; 2]);
        (shared.budget).reserve_between(ranks, &*shared.disk, &self.inner.path, bytes)
    }

    /// Like [`Log::reserve_as`], for entries that a leader has admitted. They may go halfway to the next priority's
    /// limit, so that of equal disks the leader's is the first to refuse.
    pub fn reserve_replicated(
        &self,
        priority: SpacePriority,
        bytes: u64,
    ) -> Result<SpaceReservation, NoSpace> {
        let next = SpacePriority::ALL.get(priority as usize + 1);
        let (shared, ranks) = (&self.inner.shared, [priority, *next.unwrap_or(&priority)]);
        (shared.budget).reserve_between(ranks, &*shared.disk, &self.inner.path, bytes)
    }

    /// Keeps this debt, and the space to copy one segment, from lower priorities. From the first debt on, the log's
    /// segments are small compared with the free space.
    pub fn set_debt(&self, debt: SpaceDebt) {
        let state = self.inner.state.lock();
        let sealed = (state.first.index, state.sealed.len());
        let active = state.active.as_ref().map_or(0, |active| active.facts.bytes);
        let largest = || state.facts().map(|facts| facts.bytes).max().unwrap_or(0);
        let budget = &self.inner.shared.budget;
        budget.set_debt(&self.inner.path, debt, sealed, active, largest);
    }

    /// Whether the log has had a debt since it was opened.
    pub fn holds_messages(&self) -> bool {
        self.inner.shared.budget.holds_messages(&self.inner.path)
    }

    /// Keeps the space for a checkpoint and a snapshot of this size from lower priorities.
    pub fn set_state_bytes(&self, bytes: usize) {
        (self.inner.shared.budget).set_state_bytes(&self.inner.path, bytes as u64);
    }

    /// Lets a segment grow to the size given to [`Log::set_state_bytes`] while the disk has space. A checkpoint at each
    /// segment's base then costs about as much as the segment, however large the state is.
    pub fn grow_segments_with_state(&self) {
        (self.inner.shared.budget).grow_segments_with_state(&self.inner.path);
    }

    /// Whether space is kept back for its checkpoints.
    pub fn has_large_state(&self) -> bool {
        self.inner.shared.budget.has_large_state(&self.inner.path)
    }

    /// Frees a part of the ballast, for a small write outside the log that has found the disk full. Returns whether
    /// there was any.
    pub fn release_ballast(&self) -> bool {
        self.inner.shared.ballast.release_step()
    }
}
