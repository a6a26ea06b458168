//! The modes of a replica, and the transitions between them.

mod dormant;
pub(crate) mod follower;
pub(crate) mod heartbeats;
mod hibernate;
pub(crate) mod idle_time;
mod instance;
pub(crate) mod lease;
mod newcomer;
mod open;
pub(crate) mod recovery;
mod rest;
mod resume;
pub(crate) mod sole;
pub(crate) mod tickets;
mod uses;
mod wake;

pub(crate) use dormant::Dormant;
pub(crate) use instance::{Instance, InstanceState, Instances};
pub(crate) use newcomer::{
    EstablishedReplicas, Newcomer, create_newcomer_marker, remove_newcomer_marker,
};
pub(crate) use rest::RaftWrite;
