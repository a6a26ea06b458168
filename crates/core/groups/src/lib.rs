//! Consumer groups: membership, partition assignment and committed offsets. Their coordinators also decide transactions.
//!
//! A group's name hashes to one of a few coordinators. Each coordinator's groups are a replicated state, and the broker
//! that leads it decides:
//!
//! ```text
//! group API ────request──▶ tenure ─────── a round: decide pending requests ──▶ one entry ──▶ state, on every broker
//!                              ├─ sessions    session timers, not replicated
//!                              ├─ consumer    reconciliation (KIP-848); assign: the target assignment
//!                              ├─ classic     the group leader assigns
//!                              ├─ mixed       both protocols in one group
//!                              ├─ share       members of share groups (KIP-932)
//!                              ├─ transactions, pending_offsets
//!                              └─ commit, committed, describe, delete, delete_offsets
//! ```
//! Requests are decided purely: state, request and time in, changes and responses out. Only the tenure reads a clock.
//! `broker` has the group API and the loop that replicates each round.

mod assign;
mod classic;
mod commit;
mod committed;
mod consumer;
mod delete;
mod delete_offsets;
mod describe;
mod error;
mod group;
mod machine;
mod membership;
mod mixed;
mod offset_budget;
mod offsets;
mod partition_id;
mod pending_offsets;
mod positions;
mod request;
mod round;
mod sessions;
mod share;
mod state;
mod tenure;
#[cfg(test)]
mod tests;
mod transactions;
mod work;

pub use assign::ServerAssignor;
pub use classic::join::{JoinClassicGroup, JoinedGeneration};
pub use classic::sync::{ClassicHeartbeat, SyncClassicGroup};
pub use classic::{JoinProtocol, RequestProgress};
pub use commit::{CommitOffsets, Committer, NewOffset};
pub use committed::{CommittedOffset, FetchOffsets};
pub use consumer::{MemberSettings, PatternError, TopicSubscription};
pub use delete::DeleteGroup;
pub use delete_offsets::DeleteOffsets;
pub use describe::{DescribeGroup, GroupDetails, GroupOverview, MemberDescription};
pub use error::{CommitError, DeleteOffsetError, GroupError};
pub use group::{GroupProtocol, GroupState};
pub use machine::GroupsMachine;
pub use membership::{GroupHeartbeat, JoinGroup, LeaveGroup, MemberAssignment};
pub use offsets::{COMMIT_METADATA_BYTES_MAX, OFFSETS_MEMORY_DEFAULT, OffsetAndMetadata};
pub use partition_id::PartitionId;
pub use pending_offsets::{
    CommitPendingOffsets, EndPendingOffsets, FetchStableOffsets, PENDING_COMMIT_TIME_MAX,
    StableOffsets,
};
pub use positions::{CommitPosition, DeletedOffsets, GroupPositions};
pub use request::{CoordinatorRequest, DecisionContext};
pub use round::NamedPartition;
pub use sessions::{HEARTBEAT_INTERVAL, MemberSessions, SESSION_TIMEOUT, TICK};
pub use share::{LeaveShareGroup, RequireEmptyShareGroup};
pub use share::{ShareHeartbeat, ShareMembership};
pub use tenure::{CoordinatorTenure, DecidedRound, ROUND_REQUESTS_MAX, RoundInputs};
pub use transactions::{
    EndOrigin, Participant, TransactionAction, TransactionError, TransactionGrant,
    TransactionPhase, TransactionRecord, TransactionRequest, transaction_timeout,
};
pub use work::{CoordinatorWork, coordinator_work};
