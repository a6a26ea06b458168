//! The production transport: gRPC on the peer port.
//!
//! ```text
//! PeerNetwork ── this broker's identity, known peers, registered groups
//!   ├─ discovery  probes the seeds for unknown or disconnected brokers
//!   ├─ link       one per peer: dials, handshakes, sends requests, reads replies
//!   └─ accept     the listener: handshakes, delivers requests, sends replies
//! ```

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use boxed::boxed;
use futures_util::FutureExt;
use futures_util::future::join_all;
use model::{BrokerId, GroupId, ReplicaId};
use parking_lot::{Mutex, RwLock};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::accept::{self, StreamFences};
use crate::admission::{self, DuplicateBrokers};
use crate::authentication::KeyRefusalLog;
use crate::closed::ClosedReports;
use crate::discovery;
use crate::forming::PromiseBallot;
use crate::inboxes::Inboxes;
use crate::link::PeerLink;
use crate::roster::{KnownPeer, Roster};
use crate::wire::{OVERHEAD_BYTES_MAX, PeerFrame};
use crate::{
    AddressBook, Called, GroupInbox, Hello, LeaderTable, MembershipStatus, PeerCallError,
    PeerPolicy, PeerRequest, PeerSettings, PeerStats, Peers, Promise, Registration,
};

/// Limit on the refusals remembered in order to log each only once.
const REFUSALS_MAX: usize = 1_000;

/// Time allowed for streams to end at shutdown.
const SHUTDOWN_WAIT_MAX: Duration = Duration::from_secs(3);

/// A broker's connections to its peers.
///
/// The start sequence of a broker:
/// ```ignore
/// let listener = bind(&settings.peer)?;                 // None for a broker that is and stays alone
/// let network = PeerNetwork::start(peer_settings, Some(listener), cores.handles())?;
/// // Returns at once for a broker alone, and for a data directory that is a member already.
/// let member = form(&network, &mut identity_file, fresh_cluster_id, &joining).await?;
/// let replication_settings = ReplicationSettings::new(member.replica);
/// let replication = Replication::open(directory, clock, cores, replication_settings, network.clone())?;
/// // The metadata group: GroupStart::Found(the first 3, or 5, of member.initial_brokers), else GroupStart::Join.
/// network.set_policy(policy);                           // once the metadata is open
/// network.addresses().register(brokers_of_the_metadata);    // and on every change of them
/// // Serve.
/// replication.shutdown().await;
/// network.shutdown().await;                             // before the cores are stopped
/// ```
pub struct PeerNetwork {
    shared: Arc<PeerContext>,
}

/// State shared by the network's tasks.
pub(crate) struct PeerContext {
    pub(crate) settings: PeerSettings,
    me: Mutex<Hello>,
    pub(crate) roster: Roster,
    pub(crate) book: AddressBook,
    pub(crate) leaders: Arc<LeaderTable>,
    pub(crate) inboxes: Arc<Inboxes>,
    pub(crate) fences: StreamFences,
    pub(crate) duplicates: DuplicateBrokers,
    pub(crate) closed_reports: ClosedReports,
    /// The last discovery error of each seed address.
    pub(crate) seed_errors: Mutex<BTreeMap<String, String>>,
    /// The last logged refusal of each broker.
    refusals: Mutex<BTreeMap<BrokerId, String>>,
    pub(crate) key_refusals: KeyRefusalLog,
    /// The last broker with which an outbound connection was refused, and the reason. Cleared by a successful
    /// connection to that broker.
    pub(crate) last_refused: Mutex<Option<(BrokerId, String)>>,
    policy: RwLock<Option<Arc<dyn PeerPolicy>>>,
    /// Incremented to have every peer validated again.
    pub(crate) recheck: watch::Sender<u64>,
    pub(crate) stop: watch::Sender<bool>,
    links: RwLock<Links>,
    cores: Vec<Handle>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
    streams: AtomicU64,
}

#[derive(Default)]
struct Links {
    by_broker: BTreeMap<BrokerId, Arc<PeerLink>>,
    by_replica: HashMap<ReplicaId, Arc<PeerLink>>,
}

impl PeerNetwork {
    /// Starts the listener and discovery on `cores`. Without a listener and seeds, the network reaches no peer.
    ///
    /// # Errors
    /// The listener cannot be made non-blocking.
    pub fn start(
        settings: PeerSettings,
        listener: Option<TcpListener>,
        cores: &[Handle],
    ) -> io::Result<Arc<Self>> {
        let me = Hello::of(&settings, settings.status);
        let shared = Arc::new(PeerContext {
            leaders: Arc::new(LeaderTable::new(settings.broker)),
            settings,
            me: Mutex::new(me),
            roster: Roster::default(),
            book: AddressBook::default(),
            inboxes: Arc::default(),
            fences: StreamFences::default(),
            duplicates: DuplicateBrokers::default(),
            closed_reports: ClosedReports::default(),
            seed_errors: Mutex::default(),
            refusals: Mutex::default(),
            key_refusals: KeyRefusalLog::default(),
            last_refused: Mutex::default(),
            policy: RwLock::default(),
            recheck: watch::channel(0).0,
            stop: watch::channel(false).0,
            links: RwLock::default(),
            cores: cores.to_vec(),
            tasks: Mutex::default(),
            streams: AtomicU64::new(0),
        });
        if let Some(listener) = listener {
            listener.set_nonblocking(true)?;
            let serving = accept::serve(&shared, listener, &shared.cores);
            shared.tasks.lock().extend(serving);
        }
        shared.spawn(0, discovery::run(shared.clone()));
        shared.spawn(0, follow_book(shared.clone()));
        shared.spawn(0, admission::remove_disconnected(shared.clone()));
        Ok(Arc::new(Self { shared }))
    }

    /// The settings passed to [`PeerNetwork::start`].
    pub fn settings(&self) -> &PeerSettings {
        &self.shared.settings
    }

    /// The peer addresses. The caller must register the metadata's addresses here.
    pub fn addresses(&self) -> &AddressBook {
        &self.shared.book
    }

    /// The gossip about leaders and load.
    pub fn leaders(&self) -> &LeaderTable {
        &self.shared.leaders
    }

    /// Every known peer, connected or not.
    pub fn peers(&self) -> Vec<KnownPeer> {
        self.shared.roster.all()
    }

    /// Whether a peer is connected and every stream with it, in either direction, uses the cluster key.
    pub fn is_authenticated(&self, broker: BrokerId) -> bool {
        let link = self.shared.links.read().by_broker.get(&broker).cloned();
        link.is_some_and(|link| link.is_authenticated())
    }

    /// The reason for the last refused outbound connection, unless one has succeeded since.
    pub(crate) fn last_refused(&self) -> Option<String> {
        let last = self.shared.last_refused.lock().clone();
        last.map(|(_, reason)| reason)
    }

    /// Applies `policy` to new and existing connections.
    pub fn set_policy(&self, policy: Arc<dyn PeerPolicy>) {
        *self.shared.policy.write() = Some(policy);
        self.recheck();
    }

    /// Validates every connected peer again. Call this after the metadata changes.
    pub fn recheck(&self) {
        self.shared.recheck.send_modify(|count| *count += 1);
    }

    /// Traffic counters by peer.
    pub fn stats(&self) -> Vec<PeerStats> {
        let links = self.shared.links.read();
        let stats = |link: &Arc<PeerLink>| {
            let held = link.outbox.held_bytes() as u64;
            link.counters.show(link.broker, link.outbox.is_up(), held)
        };
        links.by_broker.values().map(stats).collect()
    }

    /// Closes every stream and the listener, and waits for them. Must not be called on one of the cores.
    #[boxed]
    pub async fn shutdown(&self) {
        self.shared.stop.send_replace(true);
        let mut tasks = std::mem::take(&mut *self.shared.tasks.lock());
        if timeout(SHUTDOWN_WAIT_MAX, join_all(&mut tasks))
            .await
            .is_err()
        {
            tracing::warn!("peer streams did not end in time at shutdown, aborting them");
            tasks.iter().for_each(JoinHandle::abort);
        }
    }

    /// One error message for each seed address at which discovery fails.
    pub fn seed_errors(&self) -> Vec<String> {
        self.shared.seed_errors.lock().values().cloned().collect()
    }

    pub(crate) fn replica_of(&self, broker: BrokerId) -> Option<ReplicaId> {
        let hello = self.shared.roster.hello_of(broker)?;
        Some(hello.status.member()?.replica)
    }

    /// The source of the events that feed the bootstrap state machine.
    pub(crate) fn forming_events(&self) -> &Roster {
        self.shared.roster.begin();
        &self.shared.roster
    }

    /// Sets and broadcasts this broker's membership status, which must already be durable.
    pub(crate) fn broadcast_status(&self, status: MembershipStatus) {
        self.shared.me.lock().status = status;
        self.rebroadcast_status();
        for link in self.shared.links.read().by_broker.values() {
            // The peer may have refused this broker's previous status.
            link.wake.notify_one();
        }
        self.recheck();
    }

    /// Broadcasts the status again, because peers may since have met another process with this broker's id and mistaken
    /// it for this one.
    pub(crate) fn rebroadcast_status(&self) {
        let status = self.shared.status();
        for link in self.shared.links.read().by_broker.values() {
            link.outbox.send_control(PeerFrame::Standing {
                status,
                ballot: None,
            });
        }
    }

    /// Requests a promise from a peer.
    pub(crate) fn request_promise(&self, to: BrokerId, promise: Promise, ballot: PromiseBallot) {
        let note = PeerFrame::PromiseAsked { promise, ballot };
        self.shared.send_control(to, note);
    }

    /// Answers a promise request with the persisted status.
    pub(crate) fn answer(&self, to: BrokerId, ballot: PromiseBallot) {
        self.shared.answer(to, ballot);
    }
}

impl Drop for PeerNetwork {
    fn drop(&mut self) {
        self.shared.stop.send_replace(true);
    }
}

impl PeerContext {
    /// This broker's current `Hello`.
    pub(crate) fn me(&self) -> Hello {
        let known = *self.settings.tls.closed_knowledge().borrow();
        let mut me = self.me.lock().clone();
        me.is_closed = known.applied == Some(true);
        me
    }

    pub(crate) fn status(&self) -> MembershipStatus {
        self.me.lock().status
    }

    /// Logs a refusal, unless the last one logged for this broker had the same reason.
    pub(crate) fn log_refusal(&self, broker: BrokerId, reason: &str) {
        let mut refusals = self.refusals.lock();
        // Bound the map, because anything that reaches the port can invent broker ids.
        if refusals.len() >= REFUSALS_MAX {
            refusals.clear();
        }
        if refusals.insert(broker, reason.to_owned()).as_deref() != Some(reason) {
            tracing::warn!(%broker, reason, "another broker was refused");
        }
    }

    /// Allocates a stream id.
    pub(crate) fn next_stream(&self) -> u64 {
        self.streams.fetch_add(1, Ordering::Relaxed)
    }

    /// Runs all admission checks on a peer. An error is the reason for refusing it.
    pub(crate) fn check_peer(&self, peer: &Hello) -> Result<(), String> {
        self.me().check_compatible(peer)?;
        self.check_id_unused(peer)?;
        self.admit(peer)?;
        let policy = self.policy.read().clone();
        match policy {
            Some(policy) if peer.status.member().is_some() => policy.judge(peer),
            Some(_) | None => Ok(()),
        }
    }

    /// Records the `Hello` of an accepted peer and returns its link.
    pub(crate) fn record_hello(self: &Arc<Self>, hello: Hello) -> Arc<PeerLink> {
        let broker = hello.broker;
        self.book.set_advertised(broker, &hello.advertised_peer);
        let has_changed = self.roster.record_hello(hello);
        let link = self.ensure_link(broker);
        self.update_replica_index(&link);
        if has_changed || !link.outbox.is_up() {
            link.wake.notify_one();
        }
        link
    }

    /// Records a membership status that a peer sent.
    pub(crate) fn record_status(&self, hello: &Hello, ballot: Option<PromiseBallot>) {
        self.roster.record_status(hello, ballot);
        let link = self.links.read().by_broker.get(&hello.broker).cloned();
        if let Some(link) = link {
            self.update_replica_index(&link);
        }
    }

    /// Answers a promise request.
    pub(crate) fn answer(&self, to: BrokerId, ballot: PromiseBallot) {
        let status = self.status();
        let ballot = Some(ballot);
        self.send_control(to, PeerFrame::Standing { status, ballot });
    }

    /// Whether all expected initial brokers and all other known brokers are connected.
    pub(crate) fn are_all_connected(&self) -> bool {
        let links = self.links.read();
        let is_here = |broker| {
            let link = links.by_broker.get(&broker);
            broker == self.settings.broker || link.is_some_and(|link| link.outbox.is_up())
        };
        let initial = (0..self.settings.initial_brokers).map(BrokerId::new);
        initial
            .filter(|broker| self.is_expected(*broker))
            .all(is_here)
            && links.by_broker.keys().all(|broker| is_here(*broker))
    }

    /// Every broker that has a link.
    pub(crate) fn known_brokers(&self) -> BTreeSet<BrokerId> {
        self.links.read().by_broker.keys().copied().collect()
    }

    /// Whether there is a stream from or to a broker.
    pub(crate) fn has_stream(&self, broker: BrokerId) -> bool {
        let link = self.links.read().by_broker.get(&broker).cloned();
        link.is_some_and(|link| link.outbox.is_up() || link.inbound.load(Ordering::Acquire) > 0)
    }

    /// Removes all state about a broker and stops dialling it.
    pub(crate) fn forget(&self, broker: BrokerId) {
        let link = {
            let mut links = self.links.write();
            let link = links.by_broker.remove(&broker);
            links.by_replica.retain(|_, link| link.broker != broker);
            link
        };
        if let Some(link) = link {
            link.forgotten.notify_one();
        }
        self.book.forget(broker);
        self.roster.forget(broker);
        self.fences.forget(broker);
        self.leaders.forget_broker(broker);
        self.refusals.lock().remove(&broker);
        *self.last_refused.lock() = None;
    }

    /// Whether requests can be sent to a peer.
    pub(crate) fn is_connected(&self, broker: BrokerId) -> bool {
        let links = self.links.read();
        links
            .by_broker
            .get(&broker)
            .is_some_and(|link| link.outbox.is_up())
    }

    /// Spawns a task on a core. Shutdown waits for it.
    pub(crate) fn spawn(&self, core: usize, task: impl Future<Output = ()> + Send + 'static) {
        if let Some(handle) = self.cores.get(core % self.cores.len().max(1)) {
            let mut tasks = self.tasks.lock();
            tasks.retain(|task| !task.is_finished());
            tasks.push(handle.spawn(task));
        }
    }

    fn send_control(&self, to: BrokerId, message: PeerFrame) {
        if let Some(link) = self.links.read().by_broker.get(&to) {
            link.outbox.send_control(message);
        }
    }

    /// Indexes a link under its peer's current replica id. Reads the roster under the `links` lock, so that the later
    /// of two concurrent updates stores the newer status.
    fn update_replica_index(&self, link: &Arc<PeerLink>) {
        let mut links = self.links.write();
        let hello = self.roster.hello_of(link.broker);
        let replica = hello.and_then(|hello| Some(hello.status.member()?.replica));
        let old = std::mem::replace(&mut *link.replica.lock(), replica);
        if old == replica {
            return;
        }
        if let Some(old) = old {
            links.by_replica.remove(&old);
        }
        if let Some(replica) = replica {
            links.by_replica.insert(replica, link.clone());
        }
    }

    fn ensure_link(self: &Arc<Self>, broker: BrokerId) -> Arc<PeerLink> {
        let mut links = self.links.write();
        if let Some(link) = links.by_broker.get(&broker) {
            return link.clone();
        }
        let link = PeerLink::new(broker, self);
        links.by_broker.insert(broker, link.clone());
        drop(links);
        let core = usize::try_from(broker.get()).unwrap_or(0);
        self.spawn(core, link.clone().run(self.clone()));
        link
    }
}

/// Maintains a link to every broker in the address book, and wakes disconnected links when an address changes.
async fn follow_book(shared: Arc<PeerContext>) {
    let mut changes = shared.book.watch();
    let mut stopped = shared.stop.subscribe();
    loop {
        for broker in shared.book.brokers() {
            if broker != shared.settings.broker {
                let link = shared.ensure_link(broker);
                if !link.outbox.is_up() {
                    link.wake.notify_one();
                }
            }
        }
        tokio::select! {
            changed = changes.changed() => if changed.is_err() { return },
            _ = stopped.wait_for(|stop| *stop) => return,
        }
    }
}

impl Peers for PeerNetwork {
    fn call(&self, to: ReplicaId, request: PeerRequest, timeout: Duration) -> Called {
        let link = self.shared.links.read().by_replica.get(&to).cloned();
        let limits = &self.shared.settings.limits;
        let bytes = request.payload_bytes();
        let mut limit = limits.frame_bytes_max;
        // Only a large request pays for looking up the peer's `Hello`.
        if bytes + OVERHEAD_BYTES_MAX > limit
            && let Some(link) = &link
            && let Some(peer) = self.shared.roster.hello_of(link.broker)
        {
            limit = limits.outgoing_bytes_max(request.kind, &peer);
        }
        if bytes + OVERHEAD_BYTES_MAX > limit {
            return std::future::ready(Err(PeerCallError::TooLarge { bytes, limit })).boxed();
        }
        match link {
            Some(link) => link.outbox.call(to, request, timeout),
            None => {
                let reason = match self.shared.book.broker_of(to) {
                    Some(broker) => format!("its broker {broker} has not made contact"),
                    None => "no known broker has this replica id".to_owned(),
                };
                let reason = reason.into();
                std::future::ready(Err(PeerCallError::Unreachable { to, reason })).boxed()
            }
        }
    }

    fn register(&self, group: GroupId, inbox: Arc<dyn GroupInbox>) -> Registration {
        Inboxes::register(&self.shared.inboxes, group, inbox)
    }
}
