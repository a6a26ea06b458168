//! Raft groups over the segment log: log store, state machines, snapshots, peer transport.
//!
//! This crate knows logs, offsets, terms and members, but not topic names, clients or protocols. It is the only crate
//! whose code uses openraft, and no openraft type appears in its public interface.
//!
//! ```text
//! Replication ── one per data directory: votes, cores, groups
//!   ├─ LogGroup ───── a partition: its segment files are its Raft log; it may have an AttachedMachine
//!   └─ StateGroup<M>  a state machine in memory, rebuilt from a snapshot and the log after it
//!        └─ raft ──── what openraft sees of them
//! ```

mod answer;
mod attached;
mod byte_budget;
mod changes;
mod cleaning;
mod core_tasks;
mod cores;
mod error;
#[doc(hidden)]
#[cfg(feature = "testing")]
pub mod fuzzing;
mod group;
mod group_handle;
mod home_cores;
mod inbox;
mod keeper;
mod log_group;
mod members;
mod modes;
pub mod offline;
mod peer_call;
pub mod process;
mod producers;
mod pulse;
mod raft;
mod replication;
mod service;
mod settings;
mod state_group;
mod status;
mod stored_groups;

pub use answer::{AnswerSink, ProduceOutcome, ProduceRefusal};
pub use attached::AttachedMachine;
pub use byte_budget::{ByteBudget, ByteShare};
pub use changes::{ChangeWatch, ChangedPartitions};
pub use cleaning::{CleaningOrder, CleaningState};
pub use cores::Cores;
pub use error::{
    OpenGroupError, OpenReplicationError, ProposeError, ReadIndexError, ReconfigureError,
    RemoveGroupError, TransferError,
};
pub use group_handle::GroupHandle;
pub use log_group::{Admission, CleanerReport, LogGroup, PendingCommand};
pub use members::{Follower, GroupStart, Members, Reconfigured};
pub use modes::recovery::repair::OtherReplicas;
pub use peer_call::{PeerCall, ReplyTo};
pub use peers::PEER_FORMAT;
pub use peers::wakes::deferring_wakes;
pub use producers::{ProducerOverview, TooManyProducers, TransactionTerms};
pub use raft::proposal::AppendConditions;
pub use replication::Replication;
pub use service::{
    PeerService, ServiceCallError, ServiceMessage, ServiceRegistration, ServiceReplied,
    ServiceReply,
};
pub use settings::ReplicationSettings;
pub use state_group::{StateGroup, StateMachine};
pub use status::{GroupEnds, GroupStatus, KnownLeader};

// Types in this crate's interface, re-exported so that callers need not depend on `segment-log`.
pub use segment_log::disk::unmap_free_heap;
pub use segment_log::{
    FetchedBatches, FilePart, JournalGeneration, Log, LogSettings, NoSpace, OpenLogError,
    REPAIR_ADVICE, ReadFromError, ReadLogError, SegmentDamage, SegmentInfo, SettleError,
    SettledEnd, SettledEntry, SettledFiles, SettledWriter, SyncFailed, TermEnd,
};
