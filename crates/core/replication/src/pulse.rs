//! Pulses: broker-level heartbeats, one per broker pair and interval, that replace those of all resting and hibernating
//! groups.
//!
//! ```text
//! leader's broker                                         follower's broker
//!   group ── Hibernate(enrolment, vote, last entry) ─────▶ group: holds it while it hibernates under that vote
//!   Contact ── Pulse(session, enrolments ended here) ────▶ Contact
//!           ◀─ enrolments ended there ────────────────────
//! ```
//!
//! An answered pulse is a heartbeat, and its acknowledgement, for every [`Enrolment`] of its session that has not
//! ended. A pulse without an answer ends the session with all its enrolments, so the end of an enrolment is never
//! missed; the leaders then issue new ones. This module does not know about groups or Raft.

mod contact;
mod grid;
mod session;
pub(crate) mod wire;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use model::{GroupId, ReplicaId};
use parking_lot::Mutex;
use peers::{GroupInbox, PeerReply, PeerRequest, Peers, Registration, ReplySlot};
use tokio_util::sync::CancellationToken;

use crate::group_handle::GroupHandle;
use crate::process;
use crate::settings::ReplicationSettings;

pub(crate) use contact::Contact;
pub(crate) use grid::BeatGrid;
pub(crate) use session::{Enrolment, EnrolmentId};

/// The contacts of one data directory with other brokers.
pub(crate) struct Pulses {
    peers: Arc<dyn Peers>,
    /// The configured settings, whose intervals are not stretched by the number of groups.
    pub(crate) settings: ReplicationSettings,
    pub(crate) grid: BeatGrid,
    contacts: Mutex<BTreeMap<ReplicaId, Arc<Contact>>>,
    closed: CancellationToken,
    registration: Mutex<Option<Registration>>,
}

impl Pulses {
    /// Creates the table of contacts, and starts answering pulses.
    pub(crate) fn open(peers: Arc<dyn Peers>, settings: &ReplicationSettings) -> Arc<Self> {
        let pulses = Arc::new(Self {
            peers,
            settings: settings.clone(),
            grid: BeatGrid::new(settings.heartbeat_interval),
            contacts: Mutex::default(),
            closed: CancellationToken::new(),
            registration: Mutex::default(),
        });
        let inbox = Arc::new(PulseInbox(Arc::downgrade(&pulses)));
        *pulses.registration.lock() = Some(pulses.peers.register(GroupId::PULSES, inbox));
        pulses
    }

    /// Returns the contact with a replica's broker, and starts sending pulses to that broker. Must be called on a core.
    pub(crate) fn contact(self: &Arc<Self>, replica: ReplicaId) -> Arc<Contact> {
        let contact = self.entry(replica);
        if contact.begins_to_send() {
            let pulses = Arc::downgrade(self);
            let peers = self.peers.clone();
            let sent = contact.clone();
            let send = async move {
                let is_removed = || pulses.upgrade().is_none_or(|all| all.remove_unused(&sent));
                sent.run(&*peers, is_removed).await;
            };
            process::spawn(self.closed.clone().run_until_cancelled_owned(send));
        }
        contact
    }

    /// Stops sending and answering pulses.
    pub(crate) fn close(&self) {
        self.closed.cancel();
        drop(self.registration.lock().take());
    }

    fn entry(&self, replica: ReplicaId) -> Arc<Contact> {
        let new = || Arc::new(Contact::new(replica, &self.settings, self.grid));
        let mut contacts = self.contacts.lock();
        contacts.entry(replica).or_insert_with(new).clone()
    }

    /// Removes a contact that only the table and its own task hold.
    fn remove_unused(&self, contact: &Arc<Contact>) -> bool {
        let mut contacts = self.contacts.lock();
        Arc::strong_count(contact) == 2 && contacts.remove(&contact.replica).is_some()
    }
}

impl GroupHandle {
    /// Time since a replica's broker last answered a pulse from this broker, regardless of the group. A network
    /// partition or a paused broker shows here seconds before the connection closes. `None` if no partition needs
    /// pulses to that broker.
    pub fn broker_silence(&self, replica: ReplicaId) -> Option<Duration> {
        let contacts = self.group.instances.pulses.contacts.lock();
        contacts.get(&replica)?.unanswered_for()
    }
}

impl Drop for Pulses {
    fn drop(&mut self) {
        self.close();
    }
}

struct PulseInbox(Weak<Pulses>);

impl GroupInbox for PulseInbox {
    fn deliver(&self, from: Option<ReplicaId>, request: PeerRequest, reply: ReplySlot) {
        let Some(pulses) = self.0.upgrade() else {
            return;
        };
        let Some((from, pulse)) = from.zip(wire::Pulse::decode(&request.head)) else {
            return reply.refuse("malformed pulse");
        };
        let answer = pulses.entry(from).receive(&pulse);
        reply.answer(PeerReply::of_head(answer.encode()));
    }
}
