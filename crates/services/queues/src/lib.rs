//! The queue engine: a pure state machine in a partition's log.
//!
//! [`QueueEngine`] applies [`QueueCommand`]s and reports to each broker through its session's outbox. It knows messages
//! only by id, as runs of consecutive ids in equal states, and has no I/O, clock or randomness.
//!
//! ```text
//! delayed ──▶ ready              due
//! ready   ──▶ held               handed out
//! held    ──▶ ready or delayed   failed or requeued; an accepted message leaves the queue
//! any     ──▶ dead               rejected, expired, over a length limit or the delivery limit
//! dead    ──▶ ready              redriven
//! ```
//!
//! Each layer uses only those after it: `engine` (sessions, rounds, timers), `step` (changes to one queue), `queue`,
//! `consumers` and `records` (state), `runs` and `pages` (collections).

mod command;
mod consumers;
mod drops;
mod engine;
mod event;
mod format;
mod id;
mod message;
mod pages;
mod queue;
mod ready;
mod records;
mod runs;
mod session;
mod settings;
mod shared_settings;
mod status;
mod step;
#[cfg(test)]
mod tests;

pub use command::{
    BatchClaim, ConsumerTerms, EnqueueRun, LeaseTerm, MessageTaker, QueueAction, QueueCommand,
    QueueOperation, SessionRound, Settlement,
};
pub use drops::{DropCounts, DropReason};
pub use engine::{LARGE_STEP_RUNS, QueueEngine};
pub use event::{ActionOutcome, LeaseFault, OperationRefusal, OperationReply, SessionEvent};
pub use format::QueueFormatError;
pub use id::{
    ConsumerNumber, HandedRun, LeaseClaim, LeaseRun, MessageId, MessageRun, OwnerTag, QueueNumber,
    QueueSessionId,
};
pub use settings::{DeadLetterPolicy, DeathReason, MessageSource, QueueOverflow, QueueSettings};
pub use shared_settings::SharedQueueSettings;
pub use status::{
    ConsumerLoad, DeadRun, IdleQueue, LivingState, LocatedRun, MessageFacts, PeekPosition,
    QueueCounts,
};
