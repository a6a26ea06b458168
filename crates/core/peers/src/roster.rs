//! The latest `Hello` and the connection state of each peer, from inbound and outbound streams.

use std::collections::{BTreeMap, VecDeque};

use model::BrokerId;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::forming::{BootstrapEvent, PeerView, PromiseBallot};
use crate::{Hello, Promise};

/// A peer, as this broker knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownPeer {
    /// The peer's `Hello`, with its latest membership status.
    pub hello: Hello,
    /// Whether requests can be sent to the peer.
    pub connected: bool,
}

#[derive(Default)]
pub(crate) struct Roster {
    state: Mutex<RosterState>,
    /// Notified when there is an event for bootstrap.
    news: Notify,
}

#[derive(Default)]
struct RosterState {
    peers: BTreeMap<BrokerId, Peer>,
    /// Peers with events that bootstrap has not consumed yet.
    changed: VecDeque<BrokerId>,
}

struct Peer {
    hello: Hello,
    connected: bool,
    answered: Option<PromiseBallot>,
    asked: Option<(Promise, PromiseBallot)>,
    is_news: bool,
}

impl Roster {
    /// Records a peer's `Hello`. Returns whether it differs from the previous one.
    pub(crate) fn record_hello(&self, hello: Hello) -> bool {
        let mut state = self.state.lock();
        let broker = hello.broker;
        let changed = match state.peers.get_mut(&broker) {
            Some(peer) => {
                let is_same = peer.hello == hello;
                peer.update_hello(hello);
                !is_same
            }
            None => {
                let peer = Peer {
                    hello,
                    connected: false,
                    answered: None,
                    asked: None,
                    is_news: false,
                };
                state.peers.insert(broker, peer);
                true
            }
        };
        self.mark_changed(&mut state, broker);
        changed
    }

    /// Records a peer's membership status, which answers `ballot` if given. Another process may have used the same
    /// broker id since the handshake; the latest sender wins.
    pub(crate) fn record_status(&self, hello: &Hello, ballot: Option<PromiseBallot>) {
        let mut state = self.state.lock();
        if let Some(peer) = state.peers.get_mut(&hello.broker) {
            peer.update_hello(hello.clone());
            peer.answered = ballot.or(peer.answered);
            self.mark_changed(&mut state, hello.broker);
        }
    }

    /// Records a promise request, replacing any earlier one.
    pub(crate) fn record_promise_request(
        &self,
        broker: BrokerId,
        promise: Promise,
        ballot: PromiseBallot,
    ) {
        let mut state = self.state.lock();
        if let Some(peer) = state.peers.get_mut(&broker) {
            peer.asked = Some((promise, ballot));
            self.mark_changed(&mut state, broker);
        }
    }

    pub(crate) fn forget(&self, broker: BrokerId) {
        let mut state = self.state.lock();
        state.peers.remove(&broker);
        state.changed.retain(|changed| *changed != broker);
    }

    pub(crate) fn connected(&self, broker: BrokerId, connected: bool) {
        if let Some(peer) = self.state.lock().peers.get_mut(&broker) {
            peer.connected = connected;
        }
    }

    pub(crate) fn all(&self) -> Vec<KnownPeer> {
        let known = |peer: &Peer| KnownPeer {
            hello: peer.hello.clone(),
            connected: peer.connected,
        };
        self.state.lock().peers.values().map(known).collect()
    }

    pub(crate) fn hello_of(&self, broker: BrokerId) -> Option<Hello> {
        let state = self.state.lock();
        state.peers.get(&broker).map(|peer| peer.hello.clone())
    }

    /// Queues an event for every known peer, for a new consumer.
    pub(crate) fn begin(&self) {
        let mut state = self.state.lock();
        let brokers: Vec<_> = state.peers.keys().copied().collect();
        for broker in brokers {
            self.mark_changed(&mut state, broker);
        }
    }

    /// Waits for the next bootstrap event.
    pub(crate) async fn next(&self) -> BootstrapEvent {
        loop {
            let news = self.news.notified();
            if let Some(event) = self.state.lock().next() {
                return event;
            }
            news.await;
        }
    }

    fn mark_changed(&self, state: &mut RosterState, broker: BrokerId) {
        if let Some(peer) = state.peers.get_mut(&broker)
            && !peer.is_news
        {
            peer.is_news = true;
            state.changed.push_back(broker);
        }
        // There is one consumer; `notify_one` stores a permit if it is busy.
        self.news.notify_one();
    }
}

impl Peer {
    /// Stores a `Hello`. Discards the answers and requests of an earlier process or another disk.
    ///
    /// The status of a process only advances. But its streams are not ordered, so a slow handshake may deliver an older
    /// status, which is ignored.
    fn update_hello(&mut self, mut hello: Hello) {
        if !self.hello.is_same_process(&hello) {
            self.answered = None;
            self.asked = None;
        } else if hello.status.precedes(&self.hello.status) {
            hello.status = self.hello.status;
        }
        self.hello = hello;
    }
}

impl RosterState {
    fn next(&mut self) -> Option<BootstrapEvent> {
        let broker = *self.changed.front()?;
        let peer = self.peers.get_mut(&broker)?;
        // Report the peer's status before its promise request.
        if peer.is_news {
            peer.is_news = false;
            if peer.asked.is_none() {
                self.changed.pop_front();
            }
            let view = PeerView {
                status: peer.hello.status,
                initial_brokers: peer.hello.initial_brokers,
                answered: peer.answered,
            };
            return Some(BootstrapEvent::PeerReported(broker, view));
        }
        self.changed.pop_front();
        let (promise, ballot) = peer.asked.take()?;
        Some(BootstrapEvent::PromiseRequested {
            from: broker,
            promise,
            ballot,
        })
    }
}
