//! Runs the conformance suite on the real transport and on a minimal in-process one.

use std::collections::HashMap;
use std::future::ready;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::{ClusterId, GroupId, ReplicaId};
use peers::conformance::{ThreeBrokers, test_all};
use peers::{
    Called, GroupInbox, Inboxes, PeerCallError, PeerRequest, Peers, Registration, ReplyOutcome,
    ReplySlot,
};
use tokio::sync::{Semaphore, oneshot, watch};

use crate::cluster::{Broker, Running, brokers};

const QUEUE_BYTES_MAX: usize = 8 << 20;

/// Over loopback.
struct Real {
    brokers: Mutex<Vec<Broker>>,
    running: Mutex<Vec<Option<Running>>>,
}

impl ThreeBrokers for Real {
    fn peers(&self, broker: u32) -> Arc<dyn Peers> {
        let running = self.running.lock().unwrap();
        running[broker as usize].as_ref().unwrap().network.clone()
    }

    fn stop(&self, broker: u32) -> BoxFuture<'_, ()> {
        let running = self.running.lock().unwrap()[broker as usize].take();
        async move { running.unwrap().stop().await }.boxed()
    }

    fn start(&self, broker: u32) -> BoxFuture<'_, ()> {
        let started = self.brokers.lock().unwrap()[broker as usize].start();
        self.running.lock().unwrap()[broker as usize] = Some(started);
        ready(()).boxed()
    }

    fn queue_bytes_max(&self) -> usize {
        QUEUE_BYTES_MAX
    }
}

#[tokio::test]
async fn the_real_transport_conforms() {
    let mut brokers = brokers(3);
    for broker in &mut brokers {
        broker.is_member(ClusterId::from_bytes([1; 16]));
        broker.settings.limits.queue_bytes_max = QUEUE_BYTES_MAX;
        broker.settings.limits.group_bytes_max = QUEUE_BYTES_MAX / 2;
    }
    let running = brokers.iter_mut().map(|b| Some(b.start())).collect();
    let real = Real {
        brokers: Mutex::new(brokers),
        running: Mutex::new(running),
    };
    test_all(&real).await;
    for broker in 0..3 {
        real.stop(broker).await;
    }
}

/// The running brokers. Stopping one closes its watch channel, which fails the calls waiting for it.
type All = Arc<Mutex<HashMap<ReplicaId, (Arc<Inboxes>, watch::Sender<()>)>>>;

/// Calls straight into the other's inboxes.
struct InProcess {
    me: ReplicaId,
    all: All,
    mine: Arc<Inboxes>,
    /// Queue capacity by peer and group, in KiB.
    capacity: Mutex<HashMap<(ReplicaId, GroupId), Arc<Semaphore>>>,
}

impl Peers for InProcess {
    fn call(&self, to: ReplicaId, request: PeerRequest, timeout: Duration) -> Called {
        let target = {
            let all = self.all.lock().unwrap();
            all.get(&to)
                .map(|(inboxes, alive)| (inboxes.clone(), alive.subscribe()))
        };
        let Some((inboxes, mut alive)) = target else {
            let reason = "it is stopped".into();
            return ready(Err(PeerCallError::Unreachable { to, reason })).boxed();
        };
        let group = request.group;
        let me = self.me;
        let capacity = {
            let mut all = self.capacity.lock().unwrap();
            let new = || Arc::new(Semaphore::new(QUEUE_BYTES_MAX / 1024 / 2));
            all.entry((to, group)).or_insert_with(new).clone()
        };
        let kibibytes = (request.payload_bytes() / 1024) as u32;
        let (sender, answer) = oneshot::channel();
        let deliver = move || {
            let slot = ReplySlot::new(move |answered| drop(sender.send(answered)));
            inboxes.deliver(Some(me), request, || slot)
        };
        let timed_out = move |sent| PeerCallError::Timeout {
            to,
            after: timeout,
            sent,
        };
        // A request that fits is delivered immediately, which preserves call order.
        let Ok(permit) = capacity.try_acquire_many_owned(kibibytes) else {
            return async move {
                tokio::time::sleep(timeout).await;
                Err(timed_out(false))
            }
            .boxed();
        };
        let found = deliver();
        let replied = async move {
            let _permit = permit;
            let answer = async {
                tokio::select! {
                    answer = answer => Ok(answer),
                    _ = alive.changed() => Err(PeerCallError::Lost { to, reason: "it is stopped".into() }),
                }
            };
            let answer = match tokio::time::timeout(timeout, answer).await {
                Ok(Err(lost)) => return Err(lost),
                Ok(Ok(answer)) => Ok(answer),
                Err(late) => Err(late),
            };
            match answer {
                Ok(Ok(ReplyOutcome::Reply(reply))) => Ok(reply),
                Ok(Ok(ReplyOutcome::Refused(reason))) => Err(PeerCallError::Refused { to, reason }),
                _ if !found => Err(PeerCallError::NoSuchGroup { to, group }),
                Ok(_) => Err(PeerCallError::Dropped { to }),
                Err(_) => Err(timed_out(true)),
            }
        };
        ready(Ok(replied.boxed())).boxed()
    }

    fn register(&self, group: GroupId, inbox: Arc<dyn GroupInbox>) -> Registration {
        Inboxes::register(&self.mine, group, inbox)
    }
}

struct Simple {
    all: All,
    brokers: Mutex<Vec<Arc<InProcess>>>,
}

impl Simple {
    fn broker(all: &All, number: u32) -> Arc<InProcess> {
        let me = ReplicaId::new(number.into());
        let mine = Arc::<Inboxes>::default();
        all.lock()
            .unwrap()
            .insert(me, (mine.clone(), watch::channel(()).0));
        Arc::new(InProcess {
            me,
            all: all.clone(),
            mine,
            capacity: Mutex::default(),
        })
    }
}

impl ThreeBrokers for Simple {
    fn peers(&self, broker: u32) -> Arc<dyn Peers> {
        self.brokers.lock().unwrap()[broker as usize].clone()
    }

    fn stop(&self, broker: u32) -> BoxFuture<'_, ()> {
        let replica = ReplicaId::new(broker.into());
        self.all.lock().unwrap().remove(&replica);
        let stopped = Self::broker(&Arc::default(), broker);
        self.brokers.lock().unwrap()[broker as usize] = stopped;
        ready(()).boxed()
    }

    fn start(&self, broker: u32) -> BoxFuture<'_, ()> {
        self.brokers.lock().unwrap()[broker as usize] = Self::broker(&self.all, broker);
        ready(()).boxed()
    }

    fn queue_bytes_max(&self) -> usize {
        QUEUE_BYTES_MAX
    }
}

#[tokio::test]
async fn the_in_process_transport_conforms() {
    let all = Arc::default();
    let brokers = (0..3).map(|number| Simple::broker(&all, number)).collect();
    let simple = Simple {
        brokers: Mutex::new(brokers),
        all,
    };
    test_all(&simple).await;
}
