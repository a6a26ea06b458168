//! A pulse session: an unbroken series of pulses between two brokers, and the tickets that those pulses renew.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Notify, SetOnce, watch};
use tokio::time::Instant;

/// Names a ticket on both brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TicketId {
    pub(crate) session: u64,
    pub(crate) number: u64,
}

/// Set when a ticket ends, to the time of its last renewal.
type TicketEnd = Arc<SetOnce<Instant>>;

/// One side of a session.
pub(crate) struct PulseSession {
    pub(super) id: u64,
    tickets: Mutex<Tickets>,
    /// How many pulses have renewed the tickets.
    renewals: watch::Sender<u64>,
    /// Asks for the next pulse at once.
    pub(super) hurry: Notify,
}

struct Tickets {
    open: BTreeMap<u64, TicketEnd>,
    /// The tickets that have ended here, and are not yet reported to the peer.
    ended: Vec<u64>,
    /// No ticket with a lower number may be opened any more.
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
            tickets: Mutex::new(Tickets {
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

    /// A new ticket, on the leader's side; `None` once the session is closed.
    pub(super) fn issue(self: &Arc<Self>) -> Option<Ticket> {
        let mut tickets = self.tickets.lock();
        let number = tickets.floor;
        let ticket = self.open(&mut tickets, number);
        tickets.floor = number.saturating_add(1);
        ticket
    }

    /// The follower's side of a ticket; `None` if it may have ended before it arrived.
    pub(super) fn accept(self: &Arc<Self>, number: u64) -> Option<Ticket> {
        self.open(&mut self.tickets.lock(), number)
    }

    fn open(self: &Arc<Self>, tickets: &mut Tickets, number: u64) -> Option<Ticket> {
        if tickets.is_closed || number < tickets.floor || tickets.open.contains_key(&number) {
            return None;
        }
        let end = TicketEnd::default();
        tickets.open.insert(number, end.clone());
        Some(Ticket {
            session: self.clone(),
            number,
            end,
        })
    }

    /// Begins a pulse or an answer. Returns the ended tickets that it must report.
    pub(super) fn report(&self) -> Vec<u64> {
        let mut tickets = self.tickets.lock();
        tickets.pulses += 1;
        std::mem::take(&mut tickets.ended)
    }

    /// Ends the tickets that the peer reports, and renews the others as of `at`.
    pub(super) fn renew(&self, ended: &[u64], at: Instant) {
        let mut tickets = self.tickets.lock();
        for number in ended {
            if !tickets.end(*number) {
                // The report of the end may have overtaken the request that carries the ticket, which must then not
                // open.
                tickets.floor = tickets.floor.max(number.saturating_add(1));
            }
        }
        tickets.renewed = at;
        self.renewals.send_replace(tickets.pulses);
    }

    pub(super) fn renewed(&self) -> Instant {
        self.tickets.lock().renewed
    }

    /// Ends all tickets permanently.
    pub(super) fn close(&self) {
        let mut tickets = self.tickets.lock();
        tickets.is_closed = true;
        while let Some(number) = tickets.open.keys().next().copied() {
            tickets.end(number);
        }
    }
}

impl Tickets {
    /// Ends a ticket. Returns whether it was open.
    fn end(&mut self, number: u64) -> bool {
        let end = self.open.remove(&number);
        end.is_some_and(|end| end.set(self.renewed).is_ok())
    }
}

/// One group's registration with a pulse session: while it is open, each pulse counts as a heartbeat of that group.
/// Dropping the ticket ends it on both brokers.
pub(crate) struct Ticket {
    session: Arc<PulseSession>,
    number: u64,
    end: TicketEnd,
}

impl Ticket {
    pub(crate) fn id(&self) -> TicketId {
        TicketId {
            session: self.session.id,
            number: self.number,
        }
    }

    /// When the last pulse that renewed this ticket was sent (on the leader's side) or received (on the follower's).
    pub(crate) fn renewed(&self) -> Instant {
        // Read the session's time first. A pulse ends tickets before it renews the others, so an ended ticket never
        // gets a later pulse's time.
        let renewed = self.session.renewed();
        self.end.get().copied().unwrap_or(renewed)
    }

    /// Ends the ticket, and returns the time of its last renewal.
    pub(crate) fn end(&self) -> Instant {
        let mut tickets = self.session.tickets.lock();
        if !self.has_ended() && tickets.end(self.number) {
            tickets.ended.push(self.number);
        }
        drop(tickets);
        self.renewed()
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.end.initialized()
    }

    /// Resolves once the ticket has ended.
    pub(crate) fn ended(&self) -> impl Future<Output = ()> + use<> {
        let end = self.end.clone();
        async move {
            end.wait().await;
        }
    }

    /// Whether the follower holds the ticket when it answers a pulse that is sent after this call.
    pub(crate) fn confirm(&self) -> impl Future<Output = bool> + use<> {
        let begun = self.session.tickets.lock().pulses;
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

impl Drop for Ticket {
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
    fn a_pulse_renews_only_the_tickets_that_it_does_not_end() {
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
    fn a_ticket_whose_end_has_overtaken_it_is_not_accepted() {
        let session = PulseSession::new(1);
        session.renew(&[3], Instant::now());
        assert!(session.accept(3).is_none());
        assert!(session.accept(4).is_some());
    }

    #[test]
    fn a_pulse_that_was_on_its_way_confirms_nothing() {
        let session = PulseSession::new(1);
        let ticket = session.issue().unwrap();
        session.report();
        let mut confirmed = Box::pin(ticket.confirm());
        session.renew(&[], Instant::now());
        assert_eq!(confirmed.as_mut().now_or_never(), None);
        session.report();
        session.renew(&[], Instant::now());
        assert_eq!(confirmed.now_or_never(), Some(true));
        let confirmed = ticket.confirm();
        session.report();
        session.renew(&[ticket.number], Instant::now());
        assert_eq!(confirmed.now_or_never(), Some(false));
    }
}
