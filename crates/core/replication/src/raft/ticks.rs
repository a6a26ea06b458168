//! Election and heartbeat timers.
//!
//! openraft checks both on every tick, five times per heartbeat, which adds up to thousands of ticks per second for
//! hundreds of groups. So ticks are disabled on a leader, whose keeper triggers its heartbeats, and on a follower in
//! contact with its leader. A follower's ticks resume well before the lease ends; openraft then sees the same last
//! request time, and stands for election no later. (If the target of a leadership transfer fails, it could have stood
//! up to a sixth of a timeout earlier.)
//!
//! A quiet group's heartbeats repeat the last one, or pulses replace them. openraft sees neither, and believes that the
//! lease has ended. So this module tracks the lease, and resumes the ticks only when an election is due. A leadership
//! transfer does not shorten that wait, so if the transfer's target fails, a quiet group holds an election only after a
//! whole timeout.

use std::convert::Infallible;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::types::{RaftLogId, Vote};
use crate::process;
use crate::pulse::Enrolment;
use crate::settings::ReplicationSettings;

/// The timer state of one group, shared by its successive instances.
pub(crate) struct Ticks {
    pub(crate) heartbeat: Duration,
    election_timeout: Duration,
    contact: Mutex<LeaderContact>,
}

/// A follower's vote, log position and commit index after it has accepted a request. A heartbeat with the same values
/// only renews the lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FollowerPosition {
    pub(crate) vote: Vote,
    pub(crate) matched: Option<RaftLogId>,
    pub(crate) committed: Option<RaftLogId>,
}

impl FollowerPosition {
    /// The position of a follower that holds the leader's whole log, and knows that it is committed.
    pub(crate) fn level(vote: Vote, last: RaftLogId) -> Self {
        Self {
            vote,
            matched: Some(last),
            committed: Some(last),
        }
    }
}

#[derive(Default)]
struct LeaderContact {
    /// Arrival time of the last request that openraft has accepted.
    heard: Option<Instant>,
    /// Arrival time of the last heartbeat that was answered without openraft.
    repeated: Option<Instant>,
    /// The position that a heartbeat may repeat. `None` unless [`Ticks::follow`] runs.
    accepted: Option<FollowerPosition>,
    follows: bool,
    /// Held while the group rests.
    enrolment: Option<Enrolment>,
    /// The last renewal of the enrolments that have ended.
    pulsed: Option<Instant>,
}

impl Ticks {
    pub(crate) fn new(settings: &ReplicationSettings) -> Self {
        Self {
            heartbeat: settings.heartbeat_interval,
            election_timeout: settings.election_timeout,
            contact: Mutex::default(),
        }
    }

    /// Records an accepted leader request that arrived at `at`. Heartbeats may repeat `position` from now on.
    pub(crate) fn heard(&self, at: Instant, position: Option<FollowerPosition>) {
        let mut contact = self.contact.lock();
        contact.end_enrolment();
        contact.heard = contact.heard.max(Some(at));
        contact.accepted = position.filter(|_| contact.follows);
    }

    /// Renews the lease and returns true, if the heartbeat repeats the accepted position and no election can be under
    /// way.
    pub(crate) fn takes_repeat(&self, heartbeat: FollowerPosition) -> bool {
        let mut contact = self.contact.lock();
        let takes =
            contact.accepted == Some(heartbeat) && contact.silence() < self.election_timeout / 2;
        if takes {
            contact.repeated = Some(Instant::now());
        }
        takes
    }

    /// The time of the leader's last heartbeat or pulse, if openraft has not seen it.
    pub(crate) fn repeated_at(&self) -> Option<Instant> {
        let contact = self.contact.lock();
        contact
            .repeated
            .max(contact.pulsed_at())
            .filter(|at| Some(*at) > contact.heard)
    }

    /// Time since the last contact with the leader; `Duration::MAX` if there was none.
    pub(crate) fn silence(&self) -> Duration {
        self.contact.lock().silence()
    }

    /// Keeps the enrolment, so that pulses renew the lease. Returns false if another request was accepted after
    /// `position`.
    pub(crate) fn takes_enrolment(&self, position: FollowerPosition, enrolment: Enrolment) -> bool {
        let mut contact = self.contact.lock();
        contact.end_enrolment();
        contact.enrolment = Some(enrolment).filter(|_| contact.accepted == Some(position));
        contact.enrolment.is_some()
    }

    /// Ends the enrolment, if any. An open enrolment confirms the leader, so it must end before this replica votes or
    /// stands for election.
    pub(crate) fn end_enrolment(&self) {
        self.contact.lock().end_enrolment();
    }

    /// The time of a resting leader's last pulse. At that time this follower had applied the whole log.
    pub(crate) fn pulsed_at(&self) -> Option<Instant> {
        self.contact.lock().pulsed_at()
    }

    /// Switches a follower's openraft ticks on and off through `tick`, so that they run only while its leader is
    /// silent.
    pub(crate) async fn follow(&self, tick: impl Fn(bool)) -> Infallible {
        let timeout = self.election_timeout;
        let jitter = part_of(timeout / 4);
        self.contact.lock().follows = true;
        let _follows = FollowGuard(self);
        loop {
            let silence = self.silence();
            let quiet = match self.repeated_at() {
                // openraft considers a leader lost no sooner than two thirds of a timeout after the last contact.
                None => timeout / 2,
                // Without jitter at first, so that the followers of a healthy broker wake together.
                Some(_) if silence < timeout => timeout,
                Some(_) => timeout + jitter,
            };
            let ticks = silence >= quiet;
            if ticks {
                self.end_enrolment();
            }
            tick(ticks);
            sleep(if ticks { timeout / 2 } else { quiet - silence }).await;
        }
    }
}

impl LeaderContact {
    fn pulsed_at(&self) -> Option<Instant> {
        self.pulsed
            .max(self.enrolment.as_ref().map(Enrolment::renewed))
    }

    fn end_enrolment(&mut self) {
        self.pulsed = self
            .pulsed
            .max(self.enrolment.take().map(|enrolment| enrolment.end()));
    }

    fn silence(&self) -> Duration {
        self.heard
            .max(self.repeated)
            .max(self.pulsed_at())
            .map_or(Duration::MAX, |at| at.elapsed())
    }
}

struct FollowGuard<'a>(&'a Ticks);

impl Drop for FollowGuard<'_> {
    fn drop(&mut self) {
        let mut contact = self.0.contact.lock();
        contact.follows = false;
        contact.accepted = None;
        contact.end_enrolment();
    }
}

/// A random fraction of `time`.
pub(crate) fn part_of(time: Duration) -> Duration {
    time * (process::random_u64() % 1000) as u32 / 1000
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use model::ReplicaId;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_followers_clock_stands_still_while_its_leader_is_heard_and_ticks_before_its_lease_is_over()
     {
        let settings = ReplicationSettings::new(ReplicaId::new(0));
        let timeout = settings.election_timeout;
        let ticks = Ticks::new(&settings);
        let is_ticking = AtomicBool::new(false);
        let follow = ticks.follow(|on| is_ticking.store(on, Ordering::Relaxed));
        let lead = async {
            let wait = |milliseconds| sleep(Duration::from_millis(milliseconds));
            wait(1).await;
            assert!(is_ticking.load(Ordering::Relaxed), "no leader contact yet");
            for _ in 0..20 {
                ticks.heard(Instant::now(), None);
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

    #[tokio::test(start_paused = true)]
    async fn after_repeated_heartbeats_the_clock_ticks_neither_sooner_nor_later_than_an_election_is_due()
     {
        let settings = ReplicationSettings::new(ReplicaId::new(0));
        let timeout = settings.election_timeout;
        let ticks = Ticks::new(&settings);
        let is_ticking = AtomicBool::new(false);
        let of_term = |term| FollowerPosition {
            vote: Vote::new_committed(term, 1),
            matched: None,
            committed: None,
        };
        let lead = async {
            ticks.heard(Instant::now(), Some(of_term(1)));
            for _ in 0..20 {
                sleep(settings.heartbeat_interval).await;
                assert!(ticks.takes_repeat(of_term(1)) && !ticks.takes_repeat(of_term(2)));
            }
            sleep(timeout * 99 / 100).await;
            assert!(!is_ticking.load(Ordering::Relaxed));
            assert!(
                !ticks.takes_repeat(of_term(1)),
                "it may have granted a pre-vote"
            );
            sleep(timeout / 3).await;
            assert!(is_ticking.load(Ordering::Relaxed));
            ticks.heard(Instant::now(), Some(of_term(1)));
        };
        tokio::select! {
            biased;
            never = ticks.follow(|on| is_ticking.store(on, Ordering::Relaxed)) => match never {},
            () = lead => {}
        }
        assert!(!ticks.takes_repeat(of_term(1)), "its instance has stopped");
    }
}
