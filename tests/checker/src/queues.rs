//! Checks the history of one queue that keeps its dead letters, and that nothing purges, expires or redrives.
//!
//! | rule | anomaly |
//! |---|---|
//! | Q1 | a confirmed or delivered message ends neither accepted nor dead |
//! | Q2 | a message has two live holders |
//! | Q3 | an accepted or rejected message returns |
//! | Q4 | a lease that has ended settles its message |
//! | Q5 | a value that was sent once is in two messages |
//! | Q6 | a message holds a value that was not sent, or that another delivery of it did not hold |
//! | Q7 | a message outlives the delivery limit or dies before it, or a failure is forgotten |
//!
//! An operation with an unknown outcome may take effect at any time after it began, or never.

mod anomaly;
mod history;
mod leases;
mod messages;

use std::collections::BTreeMap;
use std::time::Duration;

pub use anomaly::QueueAnomaly;
pub use history::{
    Dead, Delivered, Handled, Message, Outcome, QueueHistory, Sent, Settled, Verdict,
};

/// What the rules must know of the queue and the cluster.
#[derive(Clone, Copy, Debug)]
pub struct QueueExpectations {
    /// A message dies when this many deliveries have failed.
    pub failures_max: u32,
    /// The largest difference between the errors of any two brokers' wall clocks, at any two times. A new leader whose
    /// clock is ahead ends timed leases early by up to this much.
    pub clocks_apart: Duration,
}

/// Returns every anomaly in the history.
pub fn check_queue(history: &QueueHistory, expected: QueueExpectations) -> Vec<QueueAnomaly> {
    let lives = lives(history);
    let mut found = messages::check_values(history, &lives);
    for (id, life) in &lives {
        found.extend(leases::two_holders(id, life, expected.clocks_apart));
        found.extend(leases::two_handlers(id, life, expected.clocks_apart));
        found.extend(leases::stale(id, life));
        found.extend(messages::returned(id, life));
        found.extend(messages::limit(id, life, expected.failures_max));
    }
    found
}

/// All that happened to one message.
#[derive(Default)]
struct Life<'a> {
    deliveries: Vec<&'a Delivered>,
    /// Without those that were refused.
    settlements: Vec<&'a Settled>,
    handlers: Vec<&'a Handled>,
    dead: Option<&'a Dead>,
}

impl Life<'_> {
    /// The settlements that certainly took effect.
    fn settled(&self) -> impl Iterator<Item = &Settled> {
        let all = self.settlements.iter().copied();
        all.filter(|one| one.outcome.is_done())
    }
}

fn lives(history: &QueueHistory) -> BTreeMap<&str, Life<'_>> {
    let mut lives = BTreeMap::<&str, Life<'_>>::new();
    for one in &history.deliveries {
        let life = lives.entry(&one.message.id).or_default();
        life.deliveries.push(one);
    }
    for one in &history.settlements {
        if one.outcome != Outcome::Refused {
            lives.entry(&one.id).or_default().settlements.push(one);
        }
    }
    for one in &history.handlers {
        lives.entry(&one.message.id).or_default().handlers.push(one);
    }
    for one in &history.dead {
        lives.entry(&one.message.id).or_default().dead = Some(one);
    }
    lives
}
