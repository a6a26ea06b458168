//! Serves work queues for every protocol: declaring them, and publishing, consuming and acknowledging messages.
//!
//! ```text
//! listener ─▶ use cases (one file each) ─▶ link: one per log ─▶ the log's leader ─▶ engine, on every replica
//!                └─ definitions: the topology, a state group on every broker
//! ```
//! A *list* lives in one partition of the queue logs' topic, a *window* in every partition of its own topic. A *stream*
//! is a topic read by offset. Any broker serves any queue.

mod alarms;
mod connections;
mod consumers;
mod dead_letters;
mod declare;
mod definitions;
mod delete;
mod drops;
mod enable;
mod freshness;
mod import;
mod intake;
mod logs;
mod machine;
mod orphans;
mod peek;
mod publish;
mod pull;
mod rights;
mod settle;
mod status;
mod stream;
mod stream_limits;
mod subscription;
mod take;
mod transaction;
mod unread;

mod error;
mod operate;
mod service;
mod share_groups;

// Types in results and errors, re-exported so that users need not depend on their crates.
pub use queues::{
    ConsumerLoad, ConsumerTerms, DeadLetterPolicy, DeathReason, DropCounts, DropReason, HandedRun,
    LeaseClaim, LeaseFault, LeaseRun, LeaseTerm, LivingState, MessageFacts, MessageId, MessageRun,
    OwnerTag, PeekPosition, QueueCounts, QueueNumber, QueueOverflow, QueueSettings, Settlement,
};
pub use topology::*;

pub use connections::{
    DirectReplyMemory, QueueConnection, QueueConnectionDetails, QueueConnectionEvent,
};
pub use consumers::{
    ConsumerAttachments, ConsumerChannel, ConsumerDetails, HeldMessages, ListedConsumer,
    LocalConsumers,
};
pub use dead_letters::RedriveOutcome;
pub use declare::QueueDeclared;
pub use error::QueueError;
pub use import::{ImportPosition, ImportProgress, SourcePosition};
pub use logs::{DeadLetter, QueueStats, SessionLosses};
pub use peek::{PeekCursor, PeekedRecord};
pub use publish::{MESSAGE_BYTES_MAX, PublishHandle};
pub use rights::QueueRights;
pub use service::QueueService;
pub use settle::{LeaseSettlement, MessageLease, SettlementFault, SettlementHandle};
pub use share_groups::{
    AcquireError, AcquireOutput, AcquireParams, AcquiredBatches, AssignedTopic, ShareAssignment,
    SharePartition, share_owner,
};
pub use status::QueueStatus;
pub use stream::{StreamCursor, StreamStart};
pub use subscription::QueueSubscription;
pub use take::{TakeMessages, TakenMessages};
pub use unread::QueueDelivery;
