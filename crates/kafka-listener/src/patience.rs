//! Decides when to disconnect a client to which this broker cannot name a leader or coordinator.
//!
//! librdkafka and the Java client ask a broker that they are connected to, for as long as it responds. Only a closed
//! connection makes them try another.

use std::time::Duration;

use tokio::time::Instant;

/// Clients that miss a leader ask about once a second. After a longer pause the client had found one.
const PAUSE_MAX: Duration = Duration::from_secs(3);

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
}
