//! The coordinator's decisions, without any broker: rounds upon a state that each entry is replicated to.

mod classic;
mod commits;
mod limits;
mod members;
mod mixed;
mod stage;
mod storm;
