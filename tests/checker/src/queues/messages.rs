//! Rules Q1, Q3 and Q5 to Q7: where messages come from, and how they end.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Life, Message, Outcome, QueueAnomaly, QueueHistory, Verdict};

/// Rules Q1, Q5 and Q6.
pub(super) fn check_values(
    history: &QueueHistory,
    lives: &BTreeMap<&str, Life<'_>>,
) -> Vec<QueueAnomaly> {
    let sends = history.sends.iter();
    let sends: BTreeMap<_, _> = sends.map(|one| (one.value.as_str(), one)).collect();
    let mut found = Vec::new();
    let mut ids = BTreeMap::<&str, BTreeSet<&str>>::new();
    let mut values = BTreeMap::<&str, &str>::new();
    for (Message { id, value }, at) in sightings(history) {
        let sent = sends.get(value.as_str());
        if !sent.is_some_and(|sent| sent.outcome != Outcome::Refused && sent.began <= at) {
            let (id, value) = (id.clone(), value.clone());
            found.push(QueueAnomaly::Phantom { id, value });
        }
        ids.entry(value).or_default().insert(id);
        if let Some(other) = values.insert(id, value).filter(|other| other != value) {
            let (id, one, other) = (id.clone(), value.clone(), other.to_owned());
            found.push(QueueAnomaly::Changed { id, one, other });
        }
    }
    for (value, ids) in ids.iter().filter(|(_, ids)| ids.len() > 1) {
        found.push(QueueAnomaly::EnqueuedTwice {
            value: (*value).to_owned(),
            ids: ids.iter().map(|id| (*id).to_owned()).collect(),
        });
    }
    for value in stored(history) {
        let mut ids = ids.get(value).into_iter().flatten();
        if !ids.any(|id| lives.get(id).is_some_and(may_have_ended)) {
            let value = value.to_owned();
            found.push(QueueAnomaly::Lost { value });
        }
    }
    found
}

/// Each time that a client read a message.
fn sightings(history: &QueueHistory) -> impl Iterator<Item = (&Message, Duration)> {
    let delivered = (history.deliveries.iter()).map(|one| (&one.message, one.arrived));
    let handled = history.handlers.iter().map(|one| (&one.message, one.began));
    let dead = history.dead.iter().map(|one| (&one.message, Duration::MAX));
    delivered.chain(handled).chain(dead)
}

/// The values that certainly were in the queue before it was drained.
fn stored(history: &QueueHistory) -> BTreeSet<&str> {
    let drained = history.drained.unwrap_or_default();
    let confirmed = (history.sends.iter()).filter(|one| one.outcome.was_done_before(drained));
    let seen = sightings(history).filter(|(_, at)| *at < drained);
    let seen = seen.map(|(message, _)| message.value.as_str());
    confirmed
        .map(|one| one.value.as_str())
        .chain(seen)
        .collect()
}

fn may_have_ended(life: &Life<'_>) -> bool {
    let last = life.deliveries.iter().map(|one| one.serial).max();
    // An acceptance of unknown outcome did not happen if the message was delivered again.
    let is_accepted = life.settlements.iter().any(|one| {
        one.verdict == Verdict::Accept && (one.outcome.is_done() || Some(one.serial) == last)
    });
    is_accepted || life.dead.is_some() || life.handlers.iter().any(|one| one.is_done)
}

/// Rule Q3.
pub(super) fn returned(id: &str, life: &Life<'_>) -> Option<QueueAnomaly> {
    let mut last =
        (life.settled()).filter(|one| matches!(one.verdict, Verdict::Accept | Verdict::Reject));
    last.find_map(|settled| {
        let (id, serial) = (id.to_owned(), settled.serial);
        // A later lease that arrived before is rule Q4's.
        let mut deliveries = life.deliveries.iter();
        match deliveries.find(|one| one.serial > serial && one.arrived >= settled.began) {
            Some(one) => Some(QueueAnomaly::Returned {
                id,
                serial,
                later: one.serial,
            }),
            None => (settled.verdict == Verdict::Accept && life.dead.is_some())
                .then_some(QueueAnomaly::AcceptedAndDead { id, serial }),
        }
    })
}

/// Rule Q7. Leases also fail without their holders' knowledge, so the history gives only a lower bound.
pub(super) fn limit(id: &str, life: &Life<'_>, limit: u32) -> Option<QueueAnomaly> {
    let id = id.to_owned();
    let counted = life.deliveries.iter().map(|one| one.failures);
    let most = counted.chain(life.handlers.iter().map(|one| one.failures));
    if let Some(failures) = most.max().filter(|most| *most >= limit) {
        return Some(QueueAnomaly::OverLimit {
            id,
            failures,
            limit,
        });
    }
    if let Some(dead) = life
        .dead
        .filter(|dead| dead.is_over_limit && dead.failures != limit)
    {
        return Some(QueueAnomaly::DiedOffLimit {
            id,
            failures: dead.failures,
            limit,
        });
    }
    life.deliveries.iter().find_map(|delivery| {
        let (serial, counted) = (delivery.serial, delivery.failures);
        let failed =
            (life.settled()).filter(|one| one.verdict == Verdict::Fail && one.serial < serial);
        let failures = failed.count() as u32;
        (counted < failures).then(|| QueueAnomaly::FailureForgotten {
            id: id.clone(),
            serial,
            counted,
            failures,
        })
    })
}
