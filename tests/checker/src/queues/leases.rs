//! Rules Q2 and Q4: one holder at a time, and only the holder settles.

use std::time::Duration;

use super::{Delivered, Life, QueueAnomaly, Settled};

/// Brokers count whole milliseconds, and each leader rounds again.
const ROUNDING: Duration = Duration::from_millis(10);

pub(super) fn two_holders(id: &str, life: &Life<'_>, apart: Duration) -> Option<QueueAnomaly> {
    let mut deliveries = life.deliveries.clone();
    deliveries.sort_by_key(|one| one.serial);
    deliveries.iter().enumerate().find_map(|(index, first)| {
        let (id, serial) = (id.to_owned(), first.serial);
        let later = &deliveries[index + 1..];
        if later.first()?.serial == serial {
            return Some(QueueAnomaly::SharedLease { id, serial });
        }
        let second = later.iter().min_by_key(|one| one.arrived)?;
        let until = held_until(life, first)?;
        (second.arrived + apart + ROUNDING < until).then_some(QueueAnomaly::TwoHolders {
            id,
            serial,
            until,
            later: second.serial,
            at: second.arrived,
        })
    })
}

/// The earliest time at which a timed lease can have ended, if all clocks agree.
fn held_until(life: &Life<'_>, lease: &Delivered) -> Option<Duration> {
    let promised = lease.promised?;
    let own = || (life.settlements.iter()).filter(|one| one.serial == lease.serial);
    let is_extension = |one: &Settled| one.verdict.extension().is_some();
    let extended = own().filter(|one| is_extension(one) && one.outcome.is_done());
    let extended = extended.map(|one| one.began).max();
    // Any extension may be the last to take effect, though not before the last certain one began. It may shorten the lease.
    let ends = own().map(|one| match one.verdict.extension() {
        Some(duration) => one.began.max(extended.unwrap_or_default()) + duration,
        None => one.began,
    });
    ends.chain(extended.is_none().then_some(promised)).min()
}

pub(super) fn two_handlers(id: &str, life: &Life<'_>, apart: Duration) -> Option<QueueAnomaly> {
    let mut handlers = life.handlers.clone();
    handlers.sort_by_key(|one| one.began);
    let mut pairs = handlers.iter().zip(handlers.iter().skip(1));
    let (first, second) = pairs.find(|(first, second)| second.began + apart < first.ended)?;
    Some(QueueAnomaly::TwoHandlers {
        id: id.to_owned(),
        at: second.began,
        until: first.ended,
    })
}

/// Needs no broker's clock: a lease has ended once a later one has arrived, or its holder has ended it.
pub(super) fn stale(id: &str, life: &Life<'_>) -> Option<QueueAnomaly> {
    let ends = |one: &Settled| one.verdict.extension().is_none();
    let is_stale = |one: &&Settled| {
        let replaces = |later: &&Delivered| later.serial > one.serial && later.arrived < one.began;
        let has_ended = |other: &Settled| {
            let is_other = other.serial == one.serial && !std::ptr::eq(other, *one);
            is_other && ends(other) && (ends(one) || other.outcome.was_done_before(one.began))
        };
        life.deliveries.iter().any(replaces) || life.settled().any(has_ended)
    };
    let stale = life
        .settled()
        .filter(is_stale)
        .max_by_key(|one| one.began)?;
    Some(QueueAnomaly::StaleLease {
        id: id.to_owned(),
        serial: stale.serial,
        at: stale.began,
    })
}
