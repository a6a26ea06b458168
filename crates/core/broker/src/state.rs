//! The cluster's state on this broker: the metadata group's state machine, and how it is changed.

mod change;
mod changed_topics;
mod machine;

pub(crate) use change::{LEADER_RETRY, LEADER_WAIT_MAX};
pub(crate) use machine::ClusterMachine;
