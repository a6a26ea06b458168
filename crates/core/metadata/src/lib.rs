//! The cluster's state as a pure state machine: brokers, replica ids, topics, configs, producer ids, access control.
//!
//! [`ClusterState::apply`] takes a [`Command`] and returns a [`CommandOutcome`] or a [`MetadataRefusal`]. Every replica
//! applies the same commands in the same order, so it reads only the state and the command. The proposer makes every
//! random or heuristic choice (a topic's id, its placement) and puts it in the command; [`plan`] builds such commands.
//!
//! This crate has no I/O, async, clock or Raft.

pub mod access;
mod apply;
pub mod broker;
mod change_error;
pub mod command;
pub mod config;
pub mod doubt;
pub mod format;
pub mod limits;
pub mod members;
pub mod outcome;
pub mod placement;
pub mod plan;
pub mod query;
pub mod refusal;
pub mod replication_factor;
pub mod state;
mod tally;
#[cfg(test)]
mod test_seed;
pub mod topic;

pub use access::{
    AccessChange, AccessDecision, AccessRefusal, AccessState, AmqpAccount, AmqpUserChange,
    NamePattern, TokenRecord, UserChange, UserExpectation, UserRecord, VhostPatterns,
    check_credential, check_quota, check_rule,
};
pub use broker::{BrokerAdminState, BrokerRecord};
pub use change_error::ChangeError;
pub use command::{Command, TopicIdPartition};
pub use config::{ConfigError, ConfigKind, ConfigSource, TopicConfig, TopicConfigDescription};
pub use doubt::{Doubt, DoubtStatus};
pub use format::CATALOG_SINCE;
pub use format::DecodeError;
pub use limits::ClusterLimits;
pub use members::MetadataMembers;
pub use outcome::{CommandOutcome, CommandReply, Effect};
pub use plan::{TopicPlan, TopicSpec};
pub use refusal::MetadataRefusal;
pub use replication_factor::ReplicationFactor;
pub use state::ClusterState;
pub use tally::PlacedLoad;
pub use topic::{Partition, ReplicaPlacement, Topic};
