//! The pulses to and from one other broker.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use model::{GroupId, ReplicaId};
use parking_lot::Mutex;
use peers::{PeerCallError, PeerRequest, Peers, RequestKind};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::BeatGrid;
use super::session::{Enrolment, EnrolmentId, PulseSession};
use super::wire::Pulse;
use crate::process;
use crate::settings::ReplicationSettings;

/// After this long without a connection, a contact that no group uses is removed.
const REMOVE_AFTER: Duration = Duration::from_secs(60);

/// A pulse is sent this long after the heartbeats of the awake groups are due, so that they all leave in one write.
const AFTER_HEARTBEATS: Duration = Duration::from_millis(2);

pub(crate) struct Contact {
    pub(crate) replica: ReplicaId,
    interval: Duration,
    grid: BeatGrid,
    election_timeout: Duration,
    sends: AtomicBool,
    state: Mutex<ContactState>,
    /// Notified when an outgoing session begins, or pulses are refused.
    answers: Notify,
    /// Notified when the broker becomes silent or lost.
    pub(crate) alarm: Notify,
}

struct ContactState {
    outgoing: Outgoing,
    incoming: Option<Arc<PulseSession>>,
    /// When the broker last sent a pulse, or answered or refused one.
    alive: Instant,
    /// When the broker last answered or refused a pulse or, until then, when sending began.
    answered: Instant,
    is_silent: bool,
    is_lost: bool,
}

/// The outcome of the last pulse sent.
enum Outgoing {
    Answered(Arc<PulseSession>),
    Unanswered,
    /// The broker's version does not support pulses.
    Refused,
    Disconnected,
}

impl Contact {
    pub(super) fn new(replica: ReplicaId, settings: &ReplicationSettings, grid: BeatGrid) -> Self {
        Self {
            replica,
            interval: settings.heartbeat_interval,
            grid,
            election_timeout: settings.election_timeout,
            sends: AtomicBool::new(false),
            state: Mutex::new(ContactState {
                outgoing: Outgoing::Unanswered,
                incoming: None,
                alive: Instant::now(),
                answered: Instant::now(),
                is_silent: false,
                is_lost: false,
            }),
            answers: Notify::new(),
            alarm: Notify::new(),
        }
    }

    /// Whether the broker answers pulses.
    pub(crate) fn has_session(&self) -> bool {
        matches!(self.state.lock().outgoing, Outgoing::Answered(_))
    }

    /// Whether the last pulse was neither answered nor refused.
    pub(crate) fn is_unreachable(&self) -> bool {
        matches!(
            self.state.lock().outgoing,
            Outgoing::Unanswered | Outgoing::Disconnected
        )
    }

    /// Whether no pulse has arrived for half an election timeout.
    pub(crate) fn is_silent(&self) -> bool {
        self.state.lock().is_silent
    }

    /// Time since the last contact with a disconnected broker, whose process has probably ended.
    pub(crate) fn lost_for(&self) -> Option<Duration> {
        let state = self.state.lock();
        state.is_lost.then(|| state.alive.elapsed())
    }

    /// Time since the broker last answered a pulse; `None` if no pulses are sent to it.
    pub(super) fn unanswered_for(&self) -> Option<Duration> {
        let sends = self.sends.load(Ordering::Acquire);
        sends.then(|| self.state.lock().answered.elapsed())
    }

    /// A new enrolment, as soon as the broker answers pulses; `None` if it refuses them.
    pub(crate) async fn issue(&self) -> Option<Enrolment> {
        loop {
            let answers = self.answers.notified();
            match &self.state.lock().outgoing {
                Outgoing::Answered(session) => return session.issue(),
                Outgoing::Refused => return None,
                Outgoing::Unanswered | Outgoing::Disconnected => {}
            }
            answers.await;
        }
    }

    /// Opens the follower's side of an enrolment that the other broker has issued; `None` if the enrolment has ended.
    pub(crate) fn accept(&self, id: EnrolmentId) -> Option<Enrolment> {
        let session = self.state.lock().incoming.clone();
        session
            .filter(|known| known.id == id.session)?
            .accept(id.number)
    }

    /// Handles an incoming pulse, and returns the answer.
    pub(super) fn receive(&self, pulse: &Pulse) -> Pulse {
        let mut state = self.state.lock();
        let now = Instant::now();
        state.alive = now;
        if let Some(earlier) = state.incoming.take_if(|known| known.id != pulse.session) {
            earlier.close();
        }
        let is_first = state.incoming.is_none();
        let new = || PulseSession::new(pulse.session);
        let session = state.incoming.get_or_insert_with(new);
        // Renew before reporting, so that every enrolment that the answer does not report as ended has been renewed.
        session.renew(&pulse.ended, now);
        Pulse {
            session: pulse.session,
            is_first,
            ended: session.report(),
        }
    }

    /// Returns true only for the first caller, which must then call [`run`](Self::run).
    pub(super) fn begins_to_send(&self) -> bool {
        let mut state = self.state.lock();
        let is_first = !self.sends.swap(true, Ordering::AcqRel);
        if is_first {
            state.answered = Instant::now();
        }
        is_first
    }

    /// Sends pulses and raises alarms, until the broker has been lost for `REMOVE_AFTER` and `is_removed` returns true.
    pub(super) async fn run(&self, peers: &dyn Peers, is_removed: impl Fn() -> bool) {
        let watch = async {
            while !(self.lost_for() > Some(REMOVE_AFTER) && is_removed()) {
                sleep_until(self.grid.within(self.interval)).await;
                self.raise_alarm();
            }
        };
        tokio::select! {
            never = self.send_sessions(peers) => match never {},
            () = watch => {}
        }
    }

    fn raise_alarm(&self) {
        let is_late = |at: Instant| at.elapsed() >= self.election_timeout / 2;
        let mut state = self.state.lock();
        let incoming = state.incoming.as_ref();
        let is_silent = incoming.is_none_or(|session| is_late(session.renewed()));
        let is_lost = matches!(state.outgoing, Outgoing::Disconnected) && is_late(state.alive);
        let is_news = (is_silent && !state.is_silent) || (is_lost && !state.is_lost);
        state.is_silent = is_silent;
        state.is_lost = is_lost;
        drop(state);
        if is_news {
            self.alarm.notify_waiters();
        }
    }

    async fn send_sessions(&self, peers: &dyn Peers) -> Infallible {
        loop {
            let session = PulseSession::new(process::random_u64());
            let Err(failed) = self.send_session(peers, &session).await;
            self.set_outgoing(failed);
            session.close();
            sleep(self.interval).await;
        }
    }

    /// Sends one pulse at a time, until one fails.
    async fn send_session(
        &self,
        peers: &dyn Peers,
        session: &Arc<PulseSession>,
    ) -> Result<Infallible, Outgoing> {
        let mut is_first = true;
        loop {
            let sent = Instant::now();
            let next = self.grid.within(self.interval) + AFTER_HEARTBEATS;
            let pulse = Pulse {
                session: session.id,
                is_first,
                ended: session.report(),
            };
            session.renew(&self.send(peers, &pulse).await?, sent);
            self.set_outgoing(Outgoing::Answered(session.clone()));
            is_first = false;
            let _ = timeout_at(next, session.hurry.notified()).await;
        }
    }

    /// Sends one pulse. Returns the enrolments that have ended at the other broker.
    async fn send(&self, peers: &dyn Peers, pulse: &Pulse) -> Result<Vec<u64>, Outgoing> {
        let request = PeerRequest {
            group: GroupId::PULSES,
            kind: RequestKind::Pulse,
            head: pulse.encode(),
            entries: Vec::new(),
        };
        let called = peers.call(self.replica, request, self.election_timeout * 2);
        let reply = async { called.await?.await }.await;
        let reply = reply.map_err(|error| match error {
            PeerCallError::Unreachable { .. } => Outgoing::Disconnected,
            PeerCallError::Refused { .. } => Outgoing::Refused,
            _ => Outgoing::Unanswered,
        })?;
        let fits =
            |answer: &Pulse| (answer.session, answer.is_first) == (pulse.session, pulse.is_first);
        let answer = Pulse::decode(&reply.head).filter(fits);
        answer
            .map(|answer| answer.ended)
            .ok_or(Outgoing::Unanswered)
    }

    fn set_outgoing(&self, outgoing: Outgoing) {
        let mut state = self.state.lock();
        state.outgoing = outgoing;
        if matches!(state.outgoing, Outgoing::Answered(_) | Outgoing::Refused) {
            state.alive = Instant::now();
            state.answered = state.alive;
            drop(state);
            self.answers.notify_waiters();
        }
    }
}
