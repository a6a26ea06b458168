//! The modes of a replica, and the transitions between them. Each arrow names the function that makes the transition.
//!
//! ```text
//! ┌─────────┐                                   ┌───────────────┐                                     ┌─────────┐
//! │         │─ Newcomer::open ─────────────────▶│ newcomer      │─ Newcomer::has_caught_up ──────────▶│         │
//! │         │                                   └───────────────┘                                     │         │
//! │         │─ InstanceFactory::start ───────────────────────────────────────────────────────────────▶│         │
//! │         │                                   ┌───────────────┐                                     │         │
//! │         │                                   │               │◀─ Instances::rest, follower::rest ──│         │
//! │         │                                   │ resting       │─ RestGate::end_rest ───────────────▶│         │
//! │         │                                   │               │─ RestGate::queue_if_resting ───────▶│         │
//! │         │                                   │               │─ Ticks::end_enrolment ─────────────▶│         │
//! │         │                                   └───────┬───────┘                                     │         │
//! │         │                                           ▼ hibernate_as_leader, hibernate_as_follower  │ running │
//! │         │                                   ┌───────────────┐                                     │         │
//! │         │                                   │               │◀─ hibernate_as_leader ──────────────│         │
//! │         │                                   │ hibernating   │◀─ hibernate_as_follower ────────────│         │
//! │ opening │                                   │               │─ Instances::wake ──────────────────▶│         │
//! │         │                                   └───────────────┘                                     │         │
//! │         │                                   ┌───────────────┐                                     │         │
//! │         │─ resume ─────────────────────────▶│ sole writer   │◀─ hand_over_to_sole ────────────────│         │
//! │         │                                   │               │─ Instances::wake ──────────────────▶│         │
//! │         │                                   └───────────────┘                                     └────┬────┘
//! │         │                                   ┌───────────────┐                                          │
//! │         │─ Replication::repair_group ──────▶│ repairing     │◀─ Replication::repair_group ─────────────┘
//! │         │◀─ RepairTask::run returns ────────│               │
//! │         │                                   └───────────────┘
//! │         │                                   ┌───────────────┐
//! │         │─ Replication::readmit_group ─────▶│               │
//! │         │◀─ DoubtTask::readmit ─────────────│ in doubt      │
//! │         │◀─ DoubtTask::accept ──────────────│               │
//! └─────────┘                                   └───────────────┘
//! ```
//!
//! | mode | Raft instance | the replica | code |
//! |---|---|---|---|
//! | opening | none | recovers its state from its files | [`open`], [`resume`] |
//! | running | runs | is an ordinary leader, follower or candidate | [`instance`], [`uses`], [`lease`] |
//! | newcomer | runs | follows, but neither votes nor stands for election | [`newcomer`] |
//! | resting | runs | relies on [pulses](crate::pulse) instead of its own heartbeats | [`rest`], [`heartbeats`] |
//! | hibernating | none | serves reads, and relies on pulses | [`hibernate`], [`dormant`], [`idle_time`], [`wake`] |
//! | sole writer | none | commits alone | [`sole`] |
//! | repairing | none | copies the entries that it is missing | [`recovery::repair`] |
//! | in doubt | none | copies what it may have lost | [`recovery::doubt`] |
//!
//! The leader decides when a group rests or hibernates. It asks its followers in [`enrolments`], and they answer in
//! [`follower`]. A rest also ends when one of its enrolments does.
//!
//! No single type holds the mode. [`InstanceState`] is `Runs` for a running, newcomer or resting replica, and
//! `Hibernates` for a hibernating replica or a sole writer. During a repair or a doubt, a `RecoveryTask` occupies the
//! group's slot, and the caller opens the group again once that task has ended.
//!
//! The diagram leaves out that damage leads to a repair from any open mode, that [`Instances::replace`] restarts a
//! running instance, and that a failed sync stops the group. A state group never rests or uses the sole writer, and
//! hibernates only if it has no other member.

mod dormant;
pub(crate) mod enrolments;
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
mod uses;
mod wake;

pub(crate) use dormant::Dormant;
pub(crate) use instance::{Instance, InstanceState, Instances};
pub(crate) use newcomer::{
    EstablishedReplicas, Newcomer, create_newcomer_marker, remove_newcomer_marker,
};
pub(crate) use rest::RaftWrite;
