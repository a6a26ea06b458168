//! Transactions, for every protocol: what passes between a coordinator and its participants.
//!
//! ```text
//! producer ──init, add, end──▶ coordinator ──markers──▶ partitions and groups
//!     └──────batches, offsets──────────────────────────▶ which first ask the coordinator for the transaction's number
//! ```
//! The service stores nothing. `groups` decides for the coordinators and groups, and `replication` for the partitions.
//! It also takes the requests of producers inside a broker to their coordinators.

mod actions;
mod calls;
mod hanging;
mod markers;
mod offsets;
mod partitions;
mod tickets;

use broker::StartingBroker;

pub use actions::{
    Enlistment, PendingCommitError, act_at_coordinator, commit_offsets,
    commit_offsets_of_empty_group, coordinate, enable, is_enabled,
};
pub use calls::CallFailure;
pub use groups::{
    EndOrigin, Participant, PartitionId, TransactionAction, TransactionError, TransactionGrant,
    TransactionPhase, TransactionRecord, transaction_timeout,
};
pub use hanging::{HangingTransaction, hanging_among, hanging_transactions};
pub use offsets::{TransactionOffsets, add_offsets_at_coordinator, offsets_from_coordinator};
pub use partitions::{abort_in_partition, describe_producers, partition_id};
pub use tickets::{BatchTicket, TicketRequest, TicketSession};

/// Adds the service to a starting broker.
pub fn register(starting: &mut StartingBroker) {
    let broker = starting.broker().clone();
    calls::register(starting);
    starting.add_task(Box::pin(markers::run(broker)));
}
