//! Decides when to disconnect a client to which this broker cannot name a leader or coordinator.
//!
//! librdkafka and the Java client ask a broker that they are connected to, for as long as it responds. Only a closed
//! connection makes them try another. librdkafka reconnects at once, so it must also be kept waiting.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Clients that miss a leader ask about once a second. After a longer pause the client had found one.
const PAUSE_MAX: Duration = Duration::from_secs(3);

/// librdkafka picks a broker to ask once a second, among those that have answered its `ApiVersions`.
const KEPT_AWAY_FOR: Duration = Duration::from_millis(1_500);

/// The hosts on which librdkafka was just disconnected because it missed a leader or coordinator.
#[derive(Debug, Default)]
pub(crate) struct HostsSentAway {
    until: Mutex<HashMap<String, Instant>>,
}

impl HostsSentAway {
    pub(crate) fn record(&self, host: &str, now: Instant) {
        let mut until = self.until.lock();
        until.retain(|_, until| *until > now);
        until.insert(host.to_owned(), now + KEPT_AWAY_FOR);
    }

    /// How much longer librdkafka on this host should wait for the response to `ApiVersions`.
    pub(crate) fn wait_of(&self, host: &str, now: Instant) -> Duration {
        (self.until.lock().get(host)).map_or(Duration::ZERO, |until| *until - now)
    }
}

/// One connection's latest series of responses without a leader.
#[derive(Debug, Default)]
pub(crate) struct LeaderlessResponses {
    first_and_last: Option<(Instant, Instant)>,
}

impl LeaderlessResponses {
    /// Records such a response. Returns whether the series has lasted for `patience`.
    pub(crate) fn record(&mut self, patience: Duration, now: Instant) -> bool {
        let series = (self.first_and_last).filter(|(_, last)| now - *last <= PAUSE_MAX);
        let first = series.map_or(now, |(first, _)| first);
        self.first_and_last = Some((first, now));
        now - first >= patience
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separate_elections_do_not_add_up() {
        let (mut responses, start) = (LeaderlessResponses::default(), Instant::now());
        let patience = Duration::from_secs(2);
        let is_over = [0, 1, 60, 61, 62]
            .map(|second| responses.record(patience, start + Duration::from_secs(second)));
        assert_eq!(is_over, [false, false, false, false, true]);
        assert!(LeaderlessResponses::default().record(Duration::ZERO, start));
    }

    #[test]
    fn only_the_host_that_was_sent_away_waits_and_it_is_forgotten() {
        let (hosts, start) = (HostsSentAway::default(), Instant::now());
        hosts.record("a", start);
        assert_eq!(hosts.wait_of("a", start), KEPT_AWAY_FOR);
        assert_eq!(hosts.wait_of("b", start), Duration::ZERO);
        let later = start + 2 * KEPT_AWAY_FOR;
        assert_eq!(hosts.wait_of("a", later), Duration::ZERO);
        hosts.record("b", later);
        assert_eq!(hosts.until.lock().len(), 1);
    }
}
