//! Leadership and membership operations common to log groups and state groups.

use std::sync::Arc;

use boxed::boxed;
use model::ReplicaId;

use crate::error::{ReconfigureError, TransferError};
use crate::group::RaftGroup;
use crate::members::{Follower, Members, Reconfigured};
use crate::status::GroupStatus;

/// A handle to a Raft group of either kind. [`LogGroup`](crate::LogGroup) and [`StateGroup`](crate::StateGroup)
/// dereference to it.
#[derive(Clone)]
pub struct GroupHandle {
    pub(crate) group: Arc<RaftGroup>,
}

impl GroupHandle {
    /// The current status. A state group's offsets are all zero.
    pub fn status(&self) -> GroupStatus {
        self.group.status()
    }

    /// Whether this replica may answer clients: [`GroupStatus::serves`], without the rest of the status.
    pub fn serves(&self) -> bool {
        self.group.serves()
    }

    /// Waits until this replica serves the group, or the group has stopped; returns the status then.
    #[boxed]
    pub async fn serving(&self) -> GroupStatus {
        self.group.serving().await
    }

    /// Whether a quorum has recently confirmed this replica as leader. If not, its high watermark may be stale: use
    /// [`LogGroup::latest`](crate::LogGroup::latest).
    pub fn is_confirmed(&self) -> bool {
        self.group.is_confirmed()
    }

    /// Whether the known leader was recently in contact: with a quorum within one election timeout if it is this
    /// replica, otherwise with this replica within three.
    pub fn hears_leader(&self) -> bool {
        self.group.hears_leader()
    }

    /// The group's members, as far as this replica knows. During a change, this includes both the old and the new ones.
    pub fn members(&self) -> Members {
        self.group.members()
    }

    /// The voters that an unfinished change adds or removes. Until it ends, the old voters still need a quorum of their
    /// own.
    pub fn half_voters(&self) -> Vec<ReplicaId> {
        self.group.half_voters()
    }

    /// The leader's view of the other members; empty if this replica does not lead.
    pub fn followers(&self) -> Vec<Follower> {
        self.group.followers()
    }

    /// Commits one step towards the wanted members; call again until it returns [`Reconfigured::Done`]. Steps run one
    /// at a time, and a new leader can resume after any of them.
    #[boxed]
    pub async fn reconfigure(&self, wanted: &Members) -> Result<Reconfigured, ReconfigureError> {
        self.group.reconfigure(wanted).await
    }

    /// Transfers leadership to another voter; after `Ok` this replica no longer leads. Proposals are refused meanwhile.
    /// Gives up after an election timeout.
    #[boxed]
    pub async fn transfer_leadership(&self, to: ReplicaId) -> Result<(), TransferError> {
        self.group.transfer_leadership(to).await
    }
}
