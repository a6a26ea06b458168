//! An in-process, real-time network between a test's replicas. It can cut links and alter requests.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use model::{GroupId, ReplicaId};
use parking_lot::Mutex;
use peers::{
    Called, GroupInbox, PeerCallError, PeerReply, PeerRequest, Peers, Registration, ReplyOutcome,
    ReplySlot, RequestKind,
};
use tokio::sync::{Semaphore, oneshot};

type Alter = Arc<dyn Fn(ReplicaId, ReplicaId, &mut PeerRequest) + Send + Sync>;

#[derive(Clone)]
struct Registered {
    /// Distinguishes this registration from later ones of the same group.
    number: u64,
    inbox: Arc<dyn GroupInbox>,
}

/// A slow replica's delay per append: longer than scheduling noise, yet short enough to drain the appends in flight
/// within `PATIENCE`.
const SLOW: Duration = Duration::from_millis(80);

/// The network of a test.
#[derive(Default)]
pub struct Network {
    inboxes: Mutex<HashMap<(ReplicaId, GroupId), Registered>>,
    cuts: Mutex<HashSet<(ReplicaId, ReplicaId)>>,
    /// Requests on these links time out.
    black_holes: Mutex<HashSet<(ReplicaId, ReplicaId)>>,
    alter: Mutex<Option<Alter>>,
    /// Replicas that handle appends serially and slowly.
    slow: Mutex<HashMap<ReplicaId, Arc<tokio::sync::Mutex<()>>>>,
    /// Each response to this kind of request takes a permit.
    gate: Mutex<Option<(RequestKind, Arc<Semaphore>)>>,
    registrations: Mutex<u64>,
}

impl Network {
    /// The network as one replica sees it.
    pub fn of(self: &Arc<Self>, replica: ReplicaId) -> Arc<dyn Peers> {
        Arc::new(ReplicaEndpoint {
            replica,
            network: self.clone(),
        })
    }

    /// Cuts the link in both directions.
    pub fn cut(&self, one: u64, other: u64) {
        let one = ReplicaId::new(one);
        let other = ReplicaId::new(other);
        self.cuts.lock().extend([(one, other), (other, one)]);
    }

    /// Loses the requests in both directions, without an error for their senders.
    pub fn cut_silently(&self, one: u64, other: u64) {
        let one = ReplicaId::new(one);
        let other = ReplicaId::new(other);
        self.black_holes.lock().extend([(one, other), (other, one)]);
    }

    /// Drops requests and responses in one direction only.
    pub fn cut_one_way(&self, from: u64, to: u64) {
        let way = (ReplicaId::new(from), ReplicaId::new(to));
        self.cuts.lock().insert(way);
    }

    /// Delays a replica's response to every append except heartbeats.
    pub fn slow_down(&self, replica: u64) {
        let mut slow = self.slow.lock();
        slow.insert(ReplicaId::new(replica), Arc::default());
    }

    /// Holds the responses to later appends back. Each added permit lets one through; closing loses them.
    pub fn hold_responses(&self) -> Arc<Semaphore> {
        self.hold_responses_to(RequestKind::Append)
    }

    /// The same for any kind of request.
    pub fn hold_responses_to(&self, kind: RequestKind) -> Arc<Semaphore> {
        let gate = Arc::new(Semaphore::new(0));
        *self.gate.lock() = Some((kind, gate.clone()));
        gate
    }

    /// Restores all links.
    pub fn heal(&self) {
        self.cuts.lock().clear();
        self.black_holes.lock().clear();
        self.slow.lock().clear();
    }

    /// Passes every request to `alter` before delivery.
    pub fn alter(
        &self,
        alter: impl Fn(ReplicaId, ReplicaId, &mut PeerRequest) + Send + Sync + 'static,
    ) {
        *self.alter.lock() = Some(Arc::new(alter));
    }

    /// Delivers a request as if `from` had sent it.
    pub async fn send(
        self: &Arc<Self>,
        from: u64,
        to: u64,
        request: PeerRequest,
    ) -> Result<PeerReply, PeerCallError> {
        let from = self.of(ReplicaId::new(from));
        from.call(ReplicaId::new(to), request, Duration::from_secs(10))
            .await?
            .await
    }

    fn is_cut(&self, from: ReplicaId, to: ReplicaId) -> bool {
        self.cuts.lock().contains(&(from, to))
    }
}

struct ReplicaEndpoint {
    replica: ReplicaId,
    network: Arc<Network>,
}

impl Peers for ReplicaEndpoint {
    fn call(&self, to: ReplicaId, mut request: PeerRequest, timeout: Duration) -> Called {
        let from = self.replica;
        let unreachable = |reason: &str| {
            let reason = reason.into();
            std::future::ready(Err(PeerCallError::Unreachable { to, reason })).boxed()
        };
        if self.network.is_cut(from, to) {
            return unreachable("it is cut off");
        }
        let alter = self.network.alter.lock().clone();
        if let Some(alter) = alter {
            alter(from, to, &mut request);
        }
        let group = request.group;
        let inbox = self.network.inboxes.lock().get(&(to, group)).cloned();
        let Some(Registered { inbox, .. }) = inbox else {
            return std::future::ready(Err(PeerCallError::NoSuchGroup { to, group })).boxed();
        };
        let (sender, receiver) = oneshot::channel();
        let network = self.network.clone();
        let slot = ReplySlot::new(move |answered| {
            let lost = || PeerCallError::Lost {
                to,
                reason: "it is cut off".into(),
            };
            let reply = match answered {
                _ if network.is_cut(to, from) => Err(lost()),
                ReplyOutcome::Reply(reply) => Ok(reply),
                ReplyOutcome::Refused(reason) => Err(PeerCallError::Refused { to, reason }),
                ReplyOutcome::Dropped => Err(PeerCallError::Dropped { to }),
            };
            let _ = sender.send(reply);
        });
        let kind = request.kind;
        let mut undelivered = None;
        let is_lost = self.network.black_holes.lock().contains(&(from, to));
        match is_lost {
            true => undelivered = Some(slot),
            false => inbox.deliver(Some(from), request, slot),
        }
        let replied = async move {
            let _undelivered = undelivered;
            let late = PeerCallError::Timeout {
                to,
                after: timeout,
                sent: true,
            };
            match tokio::time::timeout(timeout, receiver).await {
                Ok(Ok(reply)) => reply,
                Ok(Err(_)) => Err(PeerCallError::Dropped { to }),
                Err(_) => Err(late),
            }
        };
        let gate = self.network.gate.lock().clone();
        let turn = self.network.slow.lock().get(&to).cloned();
        let replied = async move {
            if let Some((_, gate)) = gate.filter(|(held, _)| *held == kind) {
                let permit = gate.acquire().await;
                permit.map_err(|_| PeerCallError::Dropped { to })?.forget();
            }
            if let Some(turn) = turn.filter(|_| kind == RequestKind::Append) {
                let _turn = turn.lock().await;
                tokio::time::sleep(SLOW).await;
            }
            replied.await
        };
        std::future::ready(Ok(replied.boxed())).boxed()
    }

    fn register(&self, group: GroupId, inbox: Arc<dyn GroupInbox>) -> Registration {
        let number = {
            let mut registrations = self.network.registrations.lock();
            *registrations += 1;
            *registrations
        };
        let key = (self.replica, group);
        let registered = Registered { number, inbox };
        self.network.inboxes.lock().insert(key, registered);
        let network = self.network.clone();
        Registration::new(move || {
            let mut inboxes = network.inboxes.lock();
            if inboxes
                .get(&key)
                .is_some_and(|known| known.number == number)
            {
                inboxes.remove(&key);
            }
        })
    }
}
