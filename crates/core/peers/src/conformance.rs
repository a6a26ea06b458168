//! The conformance suite that every implementation of [`Peers`] runs.
//!
//! The cluster under test has brokers 0 to 2, whose replica ids equal their broker ids. Time may be real or simulated.
//! A violation panics.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use model::{GroupId, ReplicaId};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::{
    GroupInbox, PeerCallError, PeerReply, PeerRequest, Peers, Registration, ReplySlot, RequestKind,
};

/// Timeout for events that should happen immediately.
const SOON: Duration = Duration::from_secs(20);
/// Timeout for events that should never happen.
const SHORT: Duration = Duration::from_millis(100);
/// Interval between polls of a condition.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Three brokers under test.
pub trait ThreeBrokers: Send + Sync {
    /// A broker's transport. A restart replaces it.
    fn peers(&self, broker: u32) -> Arc<dyn Peers>;
    /// Removes a broker from the network, like `kill -9`, and drops its registrations.
    fn stop(&self, broker: u32) -> BoxFuture<'_, ()>;
    /// Restarts a broker, without registrations.
    fn start(&self, broker: u32) -> BoxFuture<'_, ()>;
    /// Limit on the bytes queued for one peer.
    fn queue_bytes_max(&self) -> usize;
}

/// Runs the whole suite.
pub async fn test_all(brokers: &dyn ThreeBrokers) {
    requests_arrive_in_order_and_are_answered(brokers).await;
    replies_may_come_and_be_awaited_in_any_order(brokers).await;
    heartbeats_are_answered_each(brokers).await;
    a_request_times_out_and_its_late_reply_is_forgotten(brokers).await;
    an_unknown_group_a_refusal_and_a_dropped_slot_are_distinguished(brokers).await;
    entries_arrive_unchanged(brokers).await;
    a_registration_ends_when_it_is_dropped_and_is_replaced_by_a_later_one(brokers).await;
    a_group_that_answers_nothing_holds_back_no_other_and_takes_bounded_memory(brokers).await;
    a_stopped_peer_is_unreachable_until_it_restarts(brokers).await;
}

struct DeliveredRequest {
    from: Option<ReplicaId>,
    request: PeerRequest,
    /// The reply slot, while it is unused.
    slot: Option<ReplySlot>,
}

/// Records delivered requests.
#[derive(Default)]
struct RecordingInbox {
    taken: Mutex<Vec<DeliveredRequest>>,
    news: Notify,
    echoes: bool,
}

impl RecordingInbox {
    /// Leaves replying to the test.
    fn silent() -> Arc<Self> {
        Arc::default()
    }

    /// Answers with the request's head and entries.
    fn echo() -> Arc<Self> {
        Arc::new(Self {
            echoes: true,
            ..Self::default()
        })
    }

    async fn has(&self, count: usize) {
        let arrived = async {
            loop {
                let news = self.news.notified();
                if self.taken.lock().len() >= count {
                    return;
                }
                news.await;
            }
        };
        let arrived = tokio::time::timeout(SOON, arrived).await;
        assert!(arrived.is_ok(), "{count} requests never arrived");
    }

    fn heads(&self) -> Vec<Bytes> {
        let taken = self.taken.lock();
        taken.iter().map(|it| it.request.head.clone()).collect()
    }

    fn slot(&self, at: usize) -> Option<ReplySlot> {
        self.taken.lock().get_mut(at)?.slot.take()
    }
}

impl GroupInbox for RecordingInbox {
    fn deliver(&self, from: Option<ReplicaId>, request: PeerRequest, reply: ReplySlot) {
        let slot = if self.echoes {
            reply.answer(PeerReply {
                head: request.head.clone(),
                entries: request.entries.clone(),
            });
            None
        } else {
            Some(reply)
        };
        self.taken.lock().push(DeliveredRequest {
            from,
            request,
            slot,
        });
        self.news.notify_one();
    }
}

fn request(group: u16, kind: RequestKind, head: impl Into<Bytes>) -> PeerRequest {
    PeerRequest {
        group: GroupId::State(group),
        kind,
        head: head.into(),
        entries: Vec::new(),
    }
}

fn number(n: usize) -> Bytes {
    Bytes::from(n.to_string())
}

fn register(
    brokers: &dyn ThreeBrokers,
    broker: u32,
    group: u16,
    inbox: &Arc<RecordingInbox>,
) -> Registration {
    let peers = brokers.peers(broker);
    peers.register(GroupId::State(group), inbox.clone())
}

async fn call(
    brokers: &dyn ThreeBrokers,
    from: u32,
    to: u64,
    request: PeerRequest,
    timeout: Duration,
) -> Result<PeerReply, PeerCallError> {
    let called = brokers
        .peers(from)
        .call(ReplicaId::new(to), request, timeout);
    called.await?.await
}

/// Retries a call until the replica answers.
async fn reach(brokers: &dyn ThreeBrokers, from: u32, to: u64, group: u16) {
    let reached = async {
        loop {
            let request = request(group, RequestKind::Vote, "are you there");
            match call(brokers, from, to, request, SOON).await {
                Ok(_) => return,
                Err(
                    PeerCallError::Unreachable { .. }
                    | PeerCallError::Lost { .. }
                    | PeerCallError::NoSuchGroup { .. },
                ) => tokio::time::sleep(POLL_INTERVAL).await,
                Err(other) => panic!("replica {to} is not reached: {other}"),
            }
        }
    };
    let reached = tokio::time::timeout(SOON, reached).await;
    assert!(reached.is_ok(), "replica {to} was not reached in time");
}

async fn requests_arrive_in_order_and_are_answered(brokers: &dyn ThreeBrokers) {
    let echo = RecordingInbox::echo();
    let other = RecordingInbox::echo();
    let _to_1 = register(brokers, 1, 1, &echo);
    let _to_2 = register(brokers, 2, 1, &other);
    reach(brokers, 0, 1, 1).await;
    reach(brokers, 0, 2, 1).await;
    echo.taken.lock().clear();
    let peers = brokers.peers(0);
    let mut replies = Vec::new();
    for n in 0..500 {
        // The futures are polled in reverse order, but the requests must arrive in the order of the calls.
        let append = request(1, RequestKind::Append, number(n));
        replies.push(peers.call(ReplicaId::new(1), append, SOON));
    }
    let mut answered = Vec::new();
    for reply in replies.into_iter().rev() {
        let reply = reply.await.unwrap_or_else(|error| panic!("{error}"));
        answered.push(reply.await.unwrap_or_else(|error| panic!("{error}")).head);
    }
    answered.reverse();
    let wanted: Vec<_> = (0..500).map(number).collect();
    assert_eq!(answered, wanted);
    assert_eq!(echo.heads(), wanted);
    let from = echo
        .taken
        .lock()
        .iter()
        .all(|taken| taken.from == Some(ReplicaId::new(0)));
    assert!(from, "the sender is named");
}

async fn replies_may_come_and_be_awaited_in_any_order(brokers: &dyn ThreeBrokers) {
    let inbox = RecordingInbox::silent();
    let _registration = register(brokers, 1, 2, &inbox);
    let peers = brokers.peers(0);
    let mut replies = Vec::new();
    for n in 0..3 {
        let append = request(2, RequestKind::Append, number(n));
        let called = peers.call(ReplicaId::new(1), append, SOON).await;
        replies.push(called.unwrap_or_else(|error| panic!("{error}")));
    }
    inbox.has(3).await;
    for at in [2, 0, 1] {
        if let Some(slot) = inbox.slot(at) {
            slot.answer(PeerReply::of_head(number(at)));
        }
    }
    let answers = join_all(replies).await;
    for (n, answer) in answers.into_iter().enumerate() {
        assert_eq!(answer, Ok(PeerReply::of_head(number(n))));
    }
}

async fn heartbeats_are_answered_each(brokers: &dyn ThreeBrokers) {
    let inboxes: Vec<_> = (0..50).map(|_| RecordingInbox::echo()).collect();
    let groups = inboxes.iter().zip(100..);
    let _registrations: Vec<_> = groups
        .map(|(inbox, group)| register(brokers, 1, group, inbox))
        .collect();
    let heartbeats = (100..150).map(|group| {
        let heartbeat = request(group, RequestKind::Heartbeat, number(group.into()));
        call(brokers, 0, 1, heartbeat, SOON)
    });
    for (n, answer) in join_all(heartbeats).await.into_iter().enumerate() {
        assert_eq!(answer, Ok(PeerReply::of_head(number(100 + n))));
    }
}

async fn a_request_times_out_and_its_late_reply_is_forgotten(brokers: &dyn ThreeBrokers) {
    let inbox = RecordingInbox::silent();
    let _registration = register(brokers, 1, 3, &inbox);
    let first = request(3, RequestKind::Append, "first");
    let lost = call(brokers, 0, 1, first, SHORT).await;
    let to = ReplicaId::new(1);
    let timeout = PeerCallError::Timeout {
        to,
        after: SHORT,
        sent: true,
    };
    assert_eq!(lost, Err(timeout));
    inbox.has(1).await;
    if let Some(slot) = inbox.slot(0) {
        slot.answer(PeerReply::of_head("late"));
    }
    let second = call(
        brokers,
        0,
        1,
        request(3, RequestKind::Append, "second"),
        SOON,
    );
    let answer = async {
        inbox.has(2).await;
        if let Some(slot) = inbox.slot(1) {
            slot.answer(PeerReply::of_head("in time"));
        }
    };
    let (second, ()) = futures_util::future::join(second, answer).await;
    assert_eq!(second, Ok(PeerReply::of_head("in time")));
}

async fn an_unknown_group_a_refusal_and_a_dropped_slot_are_distinguished(
    brokers: &dyn ThreeBrokers,
) {
    let to = ReplicaId::new(1);
    let group = GroupId::State(999);
    let unknown = call(brokers, 0, 1, request(999, RequestKind::Vote, "v"), SOON).await;
    assert_eq!(unknown, Err(PeerCallError::NoSuchGroup { to, group }));

    let inbox = RecordingInbox::silent();
    let _registration = register(brokers, 1, 4, &inbox);
    let calls = async {
        let refused = call(brokers, 0, 1, request(4, RequestKind::Append, "a"), SOON).await;
        let dropped = call(brokers, 0, 1, request(4, RequestKind::Append, "b"), SOON).await;
        (refused, dropped)
    };
    let answers = async {
        inbox.has(1).await;
        if let Some(slot) = inbox.slot(0) {
            slot.refuse("not today");
        }
        inbox.has(2).await;
        drop(inbox.slot(1));
    };
    let ((refused, dropped), ()) = futures_util::future::join(calls, answers).await;
    let reason = "not today".into();
    assert_eq!(refused, Err(PeerCallError::Refused { to, reason }));
    assert_eq!(dropped, Err(PeerCallError::Dropped { to }));
}

async fn entries_arrive_unchanged(brokers: &dyn ThreeBrokers) {
    let echo = RecordingInbox::echo();
    let _registration = register(brokers, 2, 5, &echo);
    let lengths = [0, 1, 4_095, 4_097, 100_000, 3, 1_500_000, 5];
    let entries: Vec<_> = lengths
        .iter()
        .map(|length| {
            let bytes: Vec<u8> = (0..*length).map(|at| (at % 251) as u8).collect();
            Bytes::from(bytes)
        })
        .collect();
    for kind in [RequestKind::Append, RequestKind::ReadEntries] {
        let request = PeerRequest {
            entries: entries.clone(),
            ..request(5, kind, "h")
        };
        let reply = call(brokers, 1, 2, request.clone(), SOON).await;
        let reply = reply.unwrap_or_else(|error| panic!("{error}"));
        assert!(reply.entries == entries, "the reply's entries differ");
        let arrived = echo.taken.lock().pop().map(|taken| taken.request);
        assert!(arrived == Some(request), "the delivered request differs");
    }
}

async fn a_registration_ends_when_it_is_dropped_and_is_replaced_by_a_later_one(
    brokers: &dyn ThreeBrokers,
) {
    let first = RecordingInbox::echo();
    let second = RecordingInbox::echo();
    let old = register(brokers, 1, 6, &first);
    let new = register(brokers, 1, 6, &second);
    // Dropping a replaced registration has no effect.
    drop(old);
    let answer = call(brokers, 0, 1, request(6, RequestKind::Append, "a"), SOON).await;
    assert!(answer.is_ok());
    assert_eq!((first.heads().len(), second.heads().len()), (0, 1));
    drop(new);
    let to = ReplicaId::new(1);
    let group = GroupId::State(6);
    let gone = call(brokers, 0, 1, request(6, RequestKind::Append, "b"), SOON).await;
    assert_eq!(gone, Err(PeerCallError::NoSuchGroup { to, group }));
}

async fn a_group_that_answers_nothing_holds_back_no_other_and_takes_bounded_memory(
    brokers: &dyn ThreeBrokers,
) {
    let silent = RecordingInbox::silent();
    let echo = RecordingInbox::echo();
    let _hung = register(brokers, 1, 7, &silent);
    let _other = register(brokers, 1, 8, &echo);
    let _elsewhere = register(brokers, 2, 8, &echo);
    let peers = brokers.peers(0);
    let entry = Bytes::from(vec![7; 1 << 20]);
    let count = 2 * brokers.queue_bytes_max() / entry.len();
    let mut waiting: Vec<_> = (0..count)
        .map(|n| {
            let request = PeerRequest {
                entries: vec![entry.clone()],
                ..request(7, RequestKind::Append, number(n))
            };
            peers.call(ReplicaId::new(1), request, SOON)
        })
        .collect();
    // The last call is beyond the queue's limit.
    let last = waiting.pop();
    let last = last.map(|last| tokio::time::timeout(SHORT, last));
    if let Some(last) = last {
        assert!(last.await.is_err(), "the queue admitted twice its limit");
    }
    for (to, kind) in [
        (1, RequestKind::Vote),
        (1, RequestKind::Heartbeat),
        (1, RequestKind::Append),
        (2, RequestKind::Append),
    ] {
        let answer = call(brokers, 0, to, request(8, kind, "h"), SOON).await;
        assert!(answer.is_ok(), "{kind:?} to {to}: {answer:?}");
    }
    let held = silent.heads().len() * entry.len();
    assert!(
        held <= brokers.queue_bytes_max(),
        "{held} bytes were let through"
    );
    // Cancelled calls free their capacity.
    drop(waiting);
    silent.taken.lock().clear();
    let _echoing = register(brokers, 1, 7, &echo);
    let request = PeerRequest {
        entries: vec![entry],
        ..request(7, RequestKind::Append, "again")
    };
    let answer = call(brokers, 0, 1, request, SOON).await;
    assert!(answer.is_ok(), "{:?}", answer.err());
}

async fn a_stopped_peer_is_unreachable_until_it_restarts(brokers: &dyn ThreeBrokers) {
    let inbox = RecordingInbox::silent();
    let _registration = register(brokers, 1, 9, &inbox);
    let asked = call(brokers, 0, 1, request(9, RequestKind::Append, "a"), SOON);
    let gone = async {
        inbox.has(1).await;
        brokers.stop(1).await;
    };
    let (asked, ()) = futures_util::future::join(asked, gone).await;
    assert!(
        matches!(
            asked,
            Err(PeerCallError::Lost { .. } | PeerCallError::Dropped { .. })
        ),
        "{asked:?}"
    );
    let unreachable = async {
        loop {
            let answer = call(brokers, 0, 1, request(9, RequestKind::Append, "b"), SHORT).await;
            if matches!(answer, Err(PeerCallError::Unreachable { .. })) {
                return;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let unreachable = tokio::time::timeout(SOON, unreachable).await;
    assert!(
        unreachable.is_ok(),
        "a stopped broker was never reported unreachable"
    );
    brokers.start(1).await;
    let echo = RecordingInbox::echo();
    let _registration = register(brokers, 1, 9, &echo);
    reach(brokers, 0, 1, 9).await;
    // The restarted broker also reaches the others.
    let _to_2 = register(brokers, 2, 9, &echo);
    reach(brokers, 1, 2, 9).await;
}
