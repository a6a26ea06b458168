//! Repair of a damaged replica, which stays stopped while its missing entries are copied from other replicas.
//!
//! The replica neither votes nor acknowledges, and stays responsible for every entry that it held. Entries are copied
//! from any replica that has the same index and term, even one that is damaged elsewhere and under repair itself. Only
//! a quorum-confirmed leader may establish more: that the committed log has another term at a missing index (the log is
//! then truncated from there), or that the entries are purged below its snapshot (which is then installed). A lost
//! local snapshot is replaced by the leader's or, without a leader, by that of any replica that reaches far enough. If
//! part of the last segment is unreadable, the log end is unknown. The replica must then copy up to that leader's log
//! end, by the same argument as readmission ([`doubt`](crate::modes::recovery::doubt)), and raises its vote to that
//! leader's term.
//!
//! ```text
//! Replication ─ task ── opens the log for repair, then retries: pass ── requests to other replicas
//!                 └──── inbox: serves other replicas' reads of intact entries (a running group does so in `serve`)
//! ```

pub(crate) mod client;
mod inbox;
mod pass;
pub(crate) mod serve;
mod task;
pub(crate) mod wire;

pub use client::OtherReplicas;
pub(crate) use task::RepairTask;
