//! Tests the coordinator's decisions without a broker, replicating each round's entry to the state.

mod classic;
mod commits;
mod limits;
mod members;
mod memory;
mod mixed;
mod share;
mod stage;
mod storm;
mod transactions;
