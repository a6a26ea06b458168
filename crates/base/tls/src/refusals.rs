//! Bounds the log lines about refused connections, which any client can cause.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// A refusal is logged once in this time.
const REPEAT_AFTER: Duration = Duration::from_secs(60);
/// Limit on the distinct refusals that are logged in that time.
const LOGGED_MAX: usize = 32;

/// Lets each distinct refusal be logged once a minute, and at most 32 of them.
#[derive(Debug, Default)]
pub struct RefusalLimiter(Mutex<LoggedRefusals>);

#[derive(Debug, Default)]
struct LoggedRefusals {
    at: HashMap<String, Instant>,
    skipped: u64,
}

impl RefusalLimiter {
    /// If a line is due, how many were skipped since the last one. `key` must not differ with each attempt, as a
    /// client's port does.
    pub fn admit(&self, key: &str) -> Option<u64> {
        self.admit_at(key, Instant::now())
    }

    fn admit_at(&self, key: &str, now: Instant) -> Option<u64> {
        let mut logged = self.0.lock();
        (logged.at).retain(|_, at| now.duration_since(*at) < REPEAT_AFTER);
        if logged.at.len() >= LOGGED_MAX || logged.at.contains_key(key) {
            logged.skipped += 1;
            return None;
        }
        logged.at.insert(key.to_owned(), now);
        Some(std::mem::take(&mut logged.skipped))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_are_logged_once_a_minute_and_only_a_few_of_them() {
        let (limiter, now) = (RefusalLimiter::default(), Instant::now());
        assert_eq!(limiter.admit_at("no key", now), Some(0));
        assert_eq!(limiter.admit_at("no key", now), None);
        let others = (0..1_000).filter_map(|host| limiter.admit_at(&format!("host {host}"), now));
        assert_eq!(others.count(), LOGGED_MAX - 1);
        assert_eq!(limiter.admit_at("no key", now + REPEAT_AFTER), Some(969));
    }
}
