//! A pulse session: an unbroken series of pulses between two brokers, and the enrolments that those pulses renew.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Notify, SetOnce, watch};
use tokio::time::Instant;

/// Names an enrolment on both brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EnrolmentId {
    pub(crate) session: u64,
    pub(crate) number: u64,
}

/// Set when an enrolment ends, to the time of its last renewal.
type EnrolmentEnd = Arc<SetOnce<Instant>>;

/// One side of a session.
pub(crate) struct PulseSession {
    pub(super) id: u64,
    enrolments: Mutex<Enrolments>,
    /// How many pulses have renewed the enrolments.
    renewals: watch::Sender<u64>,
    /// Asks for the next pulse at once.
    pub(super) hurry: Notify,
}

struct Enrolments {
    open: BTreeMap<u64, EnrolmentEnd>,
    /// The enrolments that have ended here, and are not yet reported to the peer.
    ended: Vec<u64>,
    /// No enrolment with a lower number may be opened any more.
    floor: u64,
    renewed: Instant,
    /// How many pulses have begun.
    pulses: u64,
    is_closed: bool,
}

impl PulseSession {
    pub(super) fn new(id: u64) -> Arc<Self> {
        Arc::new(Self {
            id,
            enrolments: Mutex::new(Enrolments {
                open: BTreeMap::new(),
                ended: Vec::new(),
                floor: 0,
                renewed: Instant::now(),
                pulses: 0,
                is_closed: false,
            }),
            renewals: watch::Sender::new(0),
            hurry: Notify::new(),
        })
    }

    /// A new enrolment, on the leader's side; `None` once the session is closed.
    pub(super) fn issue(self: &Arc<Self>) -> Option<Enrolment> {
        let mut enrolments = self.enrolments.lock();
        let number = enrolments.floor;
        let enrolment = self.open(&mut enrolments, number);
        enrolments.floor = number.saturating_add(1);
        enrolment
    }

    /// The follower's side of an enrolment; `None` if it may have ended before it arrived.
    pub(super) fn accept(self: &Arc<Self>, number: u64) -> Option<Enrolment> {
        self.open(&mut self.enrolments.lock(), number)
    }

    fn open(self: &Arc<Self>, enrolments: &mut Enrolments, number: u64) -> Option<Enrolment> {
        if enrolments.is_closed
            || number < enrolments.floor
            || enrolments.open.contains_key(&number)
        {
            return None;
        }
        let end = EnrolmentEnd::default();
        enrolments.open.insert(number, end.clone());
        Some(Enrolment {
            session: self.clone(),
            number,
            end,
        })
    }

    /// Begins a pulse or an answer. Returns the ended enrolments that it must report.
    pub(super) fn report(&self) -> Vec<u64> {
        let mut enrolments = self.enrolments.lock();
        enrolments.pulses += 1;
        std::mem::take(&mut enrolments.ended)
    }

    /// Ends the enrolments that the peer reports, and renews the others as of `at`.
    pub(super) fn renew(&self, ended: &[u64], at: Instant) {
        let mut enrolments = self.enrolments.lock();
        for number in ended {
            if !enrolments.end(*number) {
                // The report of the end may have overtaken the request that carries the enrolment, which must then not
                // open.
                enrolments.floor = enrolments.floor.max(number.saturating_add(1));
            }
        }
        enrolments.renewed = at;
        self.renewals.send_replace(enrolments.pulses);
    }

    pub(super) fn renewed(&self) -> Instant {
        self.enrolments.lock().renewed
    }

    /// Ends all enrolments permanently.
    pub(super) fn close(&self) {
        let mut enrolments = self.enrolments.lock();
        enrolments.is_closed = true;
        while let Some(number) = enrolments.open.keys().next().copied() {
            enrolments.end(number);
        }
    }
}

impl Enrolments {
    /// Ends an enrolment. Returns whether it was open.
    fn end(&mut self, number: u64) -> bool {
        let end = self.open.remove(&number);
        end.is_some_and(|end| end.set(self.renewed).is_ok())
    }
}

/// One group's enrolment in a pulse session: while it is open, each pulse counts as a heartbeat of that group.
/// Dropping the enrolment ends it on both brokers.
pub(crate) struct Enrolment {
    session: Arc<PulseSession>,
    number: u64,
    end: EnrolmentEnd,
}

impl Enrolment {
    pub(crate) fn id(&self) -> EnrolmentId {
        EnrolmentId {
            session: self.session.id,
            number: self.number,
        }
    }

    /// When the last pulse that renewed this enrolment was sent (on the leader's side) or received (on the follower's).
    pub(crate) fn renewed(&self) -> Instant {
        // Read the session's time first. A pulse ends enrolments before it renews the others, so an ended enrolment
        // never gets a later pulse's time.
        let renewed = self.session.renewed();
        self.end.get().copied().unwrap_or(renewed)
    }

    /// Ends the enrolment, and returns the time of its last renewal.
    pub(crate) fn end(&self) -> Instant {
        let mut enrolments = self.session.enrolments.lock();
        if !self.has_ended() && enrolments.end(self.number) {
            enrolments.ended.push(self.number);
        }
        drop(enrolments);
        self.renewed()
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.end.initialized()
    }

    /// Resolves once the enrolment has ended.
    pub(crate) fn ended(&self) -> impl Future<Output = ()> + use<> {
        let end = self.end.clone();
        async move {
            end.wait().await;
        }
    }

    /// Whether the follower holds the enrolment when it answers a pulse that is sent after this call.
    pub(crate) fn confirm(&self) -> impl Future<Output = bool> + use<> {
        let begun = self.session.enrolments.lock().pulses;
        let mut renewals = self.session.renewals.subscribe();
        let end = self.end.clone();
        self.session.hurry.notify_one();
        async move {
            let is_renewed = tokio::select! {
                _ = end.wait() => false,
                renewed = renewals.wait_for(|count| *count > begun) => renewed.is_ok(),
            };
            is_renewed && !end.initialized()
        }
    }
}

impl Drop for Enrolment {
    fn drop(&mut self) {
        self.end();
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_pulse_renews_only_the_enrolments_that_it_does_not_end() {
        let session = PulseSession::new(1);
        let [kept, ended] = [(); 2].map(|()| session.issue().unwrap());
        let before = session.renewed();
        let after = before + Duration::from_secs(1);
        session.renew(&[ended.number], after);
        assert_eq!((kept.renewed(), ended.renewed()), (after, before));
        drop((kept, ended));
        assert_eq!(session.report(), [0]);
    }

    #[test]
    fn an_enrolment_whose_end_has_overtaken_it_is_not_accepted() {
        let session = PulseSession::new(1);
        session.renew(&[3], Instant::now());
        assert!(session.accept(3).is_none());
        assert!(session.accept(4).is_some());
    }

    #[test]
    fn a_pulse_that_was_on_its_way_confirms_nothing() {
        let session = PulseSession::new(1);
        let enrolment = session.issue().unwrap();
        session.report();
        let mut confirmed = Box::pin(enrolment.confirm());
        session.renew(&[], Instant::now());
        assert_eq!(confirmed.as_mut().now_or_never(), None);
        session.report();
        session.renew(&[], Instant::now());
        assert_eq!(confirmed.now_or_never(), Some(true));
        let confirmed = enrolment.confirm();
        session.report();
        session.renew(&[enrolment.number], Instant::now());
        assert_eq!(confirmed.now_or_never(), Some(false));
    }
}
