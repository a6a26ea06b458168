//! How long a group must be idle before it hibernates.
//!
//! Waking costs ten times as much as a write. With a fixed idle time, an overloaded broker that is slow to return to
//! each partition would have to wake a partition for every write, and would never recover. So a group that is woken
//! soon after it hibernated stays awake longer the next time.

use std::time::Duration;

use tokio::time::Instant;

use crate::settings::ReplicationSettings;

pub(crate) struct IdleTime {
    pub(crate) usual: Duration,
    long: Duration,
    /// An instance that starts before this moment gets the `long` idle time.
    soon_until: Option<Instant>,
}

impl IdleTime {
    pub(crate) fn new(settings: &ReplicationSettings) -> Self {
        Self {
            usual: settings.hibernate_after,
            long: settings.hibernate_after * settings.regular_use_factor,
            soon_until: None,
        }
    }

    /// The idle time for an instance that starts at `now`.
    pub(crate) fn at(&self, now: Instant) -> Duration {
        match self.soon_until {
            Some(until) if now < until => self.long,
            _ => self.usual,
        }
    }

    /// Records the end of an instance whose idle time was `had`. The long idle time shortens the hibernation that
    /// follows it, so an early wake-up from that hibernation says nothing about the group's use.
    pub(crate) fn end(&mut self, had: Duration, now: Instant) {
        self.soon_until = (had == self.usual).then(|| now + self.long);
    }
}

#[cfg(test)]
mod tests {
    use model::ReplicaId;

    use super::*;

    #[test]
    fn only_a_short_hibernation_after_the_usual_time_lengthens_it() {
        let mut idle = IdleTime::new(&ReplicationSettings::new(ReplicaId::new(0)));
        let mut now = Instant::now();
        let seconds = [0, 61, 59, 1, 1].map(|hibernated| {
            now += Duration::from_secs(hibernated);
            let time = idle.at(now);
            now += time;
            idle.end(time, now);
            time.as_secs()
        });
        assert_eq!(seconds, [5, 5, 60, 5, 60]);
    }
}
