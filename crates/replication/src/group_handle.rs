//! Leadership and membership operations common to log groups and state groups.

use std::sync::Arc;

use model::ReplicaId;

use crate::error::{ReconfigureError, TransferError};
use crate::group::Group;
use crate::members::{Follower, Members, Reconfigured};
use crate::status::GroupStatus;

/// A handle to a Raft group of either kind. [`LogGroup`](crate::LogGroup) and [`StateGroup`](crate::StateGroup) dereference to it.
#[derive(Clone)]
pub struct GroupHandle {
    pub(crate) group: Arc<Group>,
}

impl GroupHandle {
    /// The group now; a state group's offsets are all zero.
    pub fn status(&self) -> GroupStatus {
        self.group.status()
    }

    /// Whether this replica may answer clients: [`GroupStatus::serves`], without the rest of the status.
    pub fn serves(&self) -> bool {
        self.group.serves()
    }

    /// Waits until this replica serves the group, or the group has stopped; returns the status then.
    pub async fn serving(&self) -> GroupStatus {
        self.group.serving().await
    }

    /// Whether this replica leads, as a quorum has said a moment ago. A leader that was cut off or paused does not know
    /// that another leads, and its high watermark is an old one: ask [`LogGroup::latest`](crate::LogGroup::latest) then.
    pub fn is_confirmed(&self) -> bool {
        self.group.is_confirmed()
    }

    /// Whether the leader that this replica knows was heard lately: by a quorum within an election timeout where it is this one,
    /// else by this one within three.
    pub fn hears_leader(&self) -> bool {
        self.group.hears_leader()
    }

    /// The group's members, as far as this replica knows; in the midst of a change, those before and after it.
    pub fn members(&self) -> Members {
        self.group.members()
    }

    /// What the leader knows of the other members; empty where this replica does not lead.
    pub fn followers(&self) -> Vec<Follower> {
        self.group.followers()
    }

    /// Does one step towards the wanted members; to be called again until it says [`Reconfigured::Done`]. One step of a
    /// group is done at a time, and each is committed: whoever leads next can go on.
    ///
    /// # Errors
    /// [`ReconfigureError`].
    pub async fn reconfigure(&self, wanted: &Members) -> Result<Reconfigured, ReconfigureError> {
        self.group.reconfigure(wanted).await
    }

    /// Lets another voter lead; when this returns `Ok`, this replica does not. Meanwhile proposals are refused.
    ///
    /// # Errors
    /// [`TransferError`]; given up after an election timeout.
    pub async fn transfer_leadership(&self, to: ReplicaId) -> Result<(), TransferError> {
        self.group.transfer_leadership(to).await
    }
}
