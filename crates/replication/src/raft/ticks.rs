//! Election and heartbeat timers.
//!
//! openraft checks both on every tick, five times per heartbeat, which adds up to thousands of ticks per second for
//! hundreds of groups. So ticks are disabled on a leader, whose heartbeats are triggered here, and on a follower in
//! contact with its leader. A follower's ticks resume well before the lease ends; openraft then sees the same last
//! request time, and stands for election no later. (If the target of a leadership transfer fails, it could have stood
//! up to a sixth of a timeout earlier.)

use std::convert::Infallible;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use crate::process;
use crate::settings::ReplicationSettings;

/// The clock of one group's instances.
pub(crate) struct Ticks {
    pub(crate) heartbeat: Duration,
    /// Silence after which a follower's ticks resume.
    quiet: Duration,
    /// Arrival time of the last accepted request from the leader.
    heard: Mutex<Option<Instant>>,
}

impl Ticks {
    /// openraft considers a leader lost no sooner than two thirds of an election timeout after the last contact.
    pub(crate) fn new(settings: &ReplicationSettings) -> Self {
        Self {
            heartbeat: settings.heartbeat_interval,
            quiet: settings.election_timeout / 2,
            heard: Mutex::default(),
        }
    }

    /// Records an accepted leader request that arrived at `at`.
    pub(crate) fn heard(&self, at: Instant) {
        let mut heard = self.heard.lock();
        *heard = (*heard).max(Some(at));
    }

    /// Time since the last contact with the leader; `Duration::MAX` if there was none.
    pub(crate) fn silence(&self) -> Duration {
        self.heard.lock().map_or(Duration::MAX, |at| at.elapsed())
    }

    /// Triggers a leader's heartbeats.
    pub(crate) async fn lead<F: Future>(&self, beat: impl Fn() -> F) -> Infallible {
        // Jitter, to spread out groups that were elected at the same time.
        let early = self.heartbeat / 2 * (process::random_u64() % 100) as u32 / 100;
        beat().await;
        sleep(self.heartbeat - early).await;
        loop {
            beat().await;
            sleep(self.heartbeat).await;
        }
    }

    /// Lets the clock of a follower tick, by `tick`, only while its leader is silent.
    pub(crate) async fn follow(&self, tick: impl Fn(bool)) -> Infallible {
        loop {
            let silence = self.silence();
            let ticks = silence >= self.quiet;
            tick(ticks);
            let next = if ticks {
                self.quiet
            } else {
                self.quiet - silence
            };
            sleep(next).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

    use model::ReplicaId;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_leader_beats_at_its_interval() {
        let settings = ReplicationSettings::new(ReplicaId::new(0));
        let (ticks, beats) = (Ticks::new(&settings), AtomicU32::new(0));
        let beat = async || beats.fetch_add(1, Ordering::Relaxed);
        let lead = tokio::time::timeout(settings.heartbeat_interval * 10, ticks.lead(beat));
        assert!(lead.await.is_err());
        let beats = beats.load(Ordering::Relaxed);
        assert!((10..=11).contains(&beats), "{beats}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_followers_clock_stands_still_while_its_leader_is_heard_and_ticks_before_its_lease_is_over()
     {
        let settings = ReplicationSettings::new(ReplicaId::new(0));
        let timeout = settings.election_timeout;
        let (ticks, is_ticking) = (Ticks::new(&settings), AtomicBool::new(false));
        let follow = ticks.follow(|on| is_ticking.store(on, Ordering::Relaxed));
        let lead = async {
            let wait = |milliseconds| sleep(Duration::from_millis(milliseconds));
            wait(1).await;
            assert!(is_ticking.load(Ordering::Relaxed), "no leader contact yet");
            for _ in 0..20 {
                ticks.heard(Instant::now());
                wait(100).await;
            }
            assert!(!is_ticking.load(Ordering::Relaxed));
            wait(timeout.as_millis() as u64 * 2 / 3 - 100).await;
            assert!(is_ticking.load(Ordering::Relaxed), "the leader is silent");
        };
        tokio::select! {
            never = follow => match never {},
            () = lead => {}
        }
    }
}
