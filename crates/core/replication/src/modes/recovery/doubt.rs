//! Readmission of a replica that may have lost acknowledged entries: the rule for `page-cache` partitions after a power
//! cut.
//!
//! The replica stays stopped (no votes, no acknowledgements) until it again holds everything up to the log end of a
//! quorum-confirmed leader. It truncates what differs, copies what is missing, installs the leader's snapshot for
//! entries at or below it, and syncs all of it. Then it starts under its own id, with its stored vote. Removing the
//! replica and adding it as a new one would copy the same log under a new id, at the cost of two membership changes and
//! a smaller quorum in between.
//!
//! **Why this loses nothing.** Consider the same execution of the cluster, except that the replica loses nothing and is
//! only paused from the power cut on. No other replica can distinguish the two: in both it sends no responses, its
//! earlier messages are in flight, and votes are always synced. The second execution is ordinary Raft, in which the
//! confirmed leader L of term T sends the paused replica its whole log. The replica's log would then be:
//! - Below L's end: L's log, entry by entry.
//! - Above L's end: empty. L writes an entry of its own term before it responds here, so an entry above its end has
//!   term T or later. An entry of term T came from L, so L has it. An entry of a later term came from a leader that a
//!   quorum elected before the power cut. A member of that quorum, other than this replica, is also in the quorum that
//!   confirmed L after the restart, and would have refused.
//!
//! So in both executions the log equals L's log up to that end, and from then on they are identical. This holds
//! whatever was committed with the help of a lost acknowledgement, whatever older leaders still count, and whichever
//! members, learners included, were added or removed. The bound is L's log end, not its high watermark: L may still
//! count a lost acknowledgement towards a future commit, and openraft never accepts that a follower holds less than it
//! acknowledged. A vote below T is raised to the vote for L, as L's entries would have raised it.
//!
//! **A sole voter** starts at once with what it holds: no other replica acknowledged what it lost. Its own log decides
//! whether it is the sole voter. That is reliable because a membership change is acknowledged only after it is synced,
//! whatever the partition's durability ([`membership entries`](crate::raft::append)). A replica that never saved a
//! vote is not in doubt either: it never acknowledged anything.
//!
//! **If no quorum is left** without the replicas in doubt, an operator accepts the loss. Such a replica first tries
//! readmission. If that fails, it copies the most up-to-date log (by Raft's comparison) among the reachable replicas,
//! confirmed or not, provided that log is ahead of its own. This minimizes the loss. Then it starts in a new term: a
//! leader that still counts its old acknowledgements must be elected again, and then probes every follower's log again.
//!
//! ```text
//! Replication ─ task ── opens the log, then retries: requests L's log summary, copies entries
//!                 └──── inbox: serves other replicas' reads of the local log
//! ```

mod follow;
mod inbox;
mod sole;
mod task;

pub(crate) use sole::is_sole_voter;
pub(crate) use task::{DoubtEnded, DoubtTask};
