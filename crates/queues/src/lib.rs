//! The queue engine: a pure state machine in a partition's log.

mod command;
mod event;
mod id;
mod settings;
mod status;

pub use command::{
    BatchClaim, ConsumerTerms, EnqueueRun, LeaseTerm, MessageTaker, QueueAction, QueueCommand,
    QueueOperation, SessionRound, Settlement,
};
pub use event::{ActionOutcome, LeaseFault, OperationRefusal, OperationReply, SessionEvent};
pub use id::{
    ConsumerNumber, HandedRun, LeaseClaim, LeaseRun, MessageId, MessageRun, OwnerTag, QueueNumber,
    QueueSessionId,
};
pub use settings::{
    DeadLetterPolicy, DeathReason, MessageSource, PRIORITY_MAX, QueueOverflow, QueueSettings,
};
pub use status::{DeadRun, LocatedRun, QueueCounts};
