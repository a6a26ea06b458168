//! The leases that a consumer holds, and until when it may rely on each. No I/O and no clock.
//!
//! A message may have been on its way for any time, so its arrival says nothing about the end of its lease. Only a
//! renewal does: it takes effect after it was sent. A handler therefore starts after its lease's first renewal.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use crate::queue::LeasedMessage;

/// How soon a failed renewal is repeated.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Default)]
pub(super) struct HeldLeases {
    /// The length of all leases.
    duration: Duration,
    held: HashMap<String, HeldLease>,
    /// The messages without a handler, in arrival order. Each has an entry in `held`.
    waiting: VecDeque<LeasedMessage>,
    /// Nothing is to be renewed or given up before this.
    next_check: Option<Instant>,
}

struct HeldLease {
    /// When to give the lease up. Once it is confirmed, it is certain to hold until then. Dropping the sender cancels
    /// the handler.
    end: watch::Sender<Instant>,
    is_confirmed: bool,
    renew_at: Instant,
}

impl HeldLeases {
    pub(super) fn duration(&self) -> Duration {
        self.duration
    }

    pub(super) fn next_check(&self) -> Option<Instant> {
        self.next_check
    }

    pub(super) fn add(&mut self, message: LeasedMessage, now: Instant) {
        self.duration = message.lease_duration;
        let held = HeldLease {
            end: watch::Sender::new(now + self.duration),
            is_confirmed: false,
            renew_at: now,
        };
        self.held.insert(message.lease.clone(), held);
        self.waiting.push_back(message);
        self.check_by(now);
    }

    /// Gives up the leases that may end soon, and returns those to renew now.
    pub(super) fn due(&mut self, now: Instant) -> Vec<String> {
        if self.next_check.is_none_or(|at| now < at) {
            return Vec::new();
        }
        self.held.retain(|_, held| now < *held.end.borrow());
        self.drop_lost_messages();
        let interval = self.duration / 4;
        let mut due = Vec::new();
        for (lease, held) in &mut self.held {
            // Renewing some a little early makes fewer calls.
            if held.renew_at <= now + interval / 4 {
                held.renew_at = now + interval;
                due.push(lease.clone());
            }
        }
        let checks = self.held.values();
        self.next_check = checks
            .map(|held| held.renew_at.min(*held.end.borrow()))
            .min();
        due
    }

    /// A renewal that was sent at `sent` has succeeded.
    pub(super) fn renewed(&mut self, lease: &str, sent: Instant, duration: Duration) {
        let Some(held) = self.held.get_mut(lease) else {
            return;
        };
        // The rest allows for clocks that run at different rates, and for the handler to be dropped.
        let mut end = sent + duration * 9 / 10;
        if held.is_confirmed {
            end = end.max(*held.end.borrow());
        }
        held.end.send_replace(end);
        held.is_confirmed = true;
        self.check_by(end);
    }

    /// A renewal has failed, and the lease may still hold.
    pub(super) fn not_renewed(&mut self, lease: &str, now: Instant) {
        if let Some(held) = self.held.get_mut(lease) {
            let retry_at = held.renew_at.min(now + RETRY_INTERVAL);
            held.renew_at = retry_at;
            self.check_by(retry_at);
        }
    }

    /// Forgets leases that have ended, and so cancels their handlers.
    pub(super) fn lost(&mut self, leases: &[String]) {
        for lease in leases {
            self.held.remove(lease);
        }
        if !leases.is_empty() {
            self.drop_lost_messages();
        }
    }

    /// Stops renewing a lease whose handler has ended.
    pub(super) fn finished(&mut self, lease: &str) {
        self.held.remove(lease);
    }

    /// The oldest message without a handler and the end of its lease, if that is confirmed.
    pub(super) fn start_next(&mut self) -> Option<(LeasedMessage, watch::Receiver<Instant>)> {
        let held = self.held.get(&self.waiting.front()?.lease)?;
        let end = held.is_confirmed.then(|| held.end.subscribe())?;
        Some((self.waiting.pop_front()?, end))
    }

    /// Forgets the messages without a handler, and returns their leases.
    pub(super) fn take_waiting(&mut self) -> Vec<String> {
        let leases: Vec<_> = self.waiting.drain(..).map(|one| one.lease).collect();
        self.lost(&leases);
        leases
    }

    fn drop_lost_messages(&mut self) {
        let held = &self.held;
        self.waiting.retain(|one| held.contains_key(&one.lease));
    }

    fn check_by(&mut self, at: Instant) {
        self.next_check = Some(self.next_check.map_or(at, |next| next.min(at)));
    }
}
