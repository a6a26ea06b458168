//! Reads one inbound stream: the peer's `Hello`, then its requests.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use model::ReplicaId;
use tokio::time::timeout;

use super::StreamFence;
use super::gate::PeerConnectInfo;
use crate::authentication::check_certified;
use crate::closed::ClosedExchange;
use crate::link::PeerLink;
use crate::network::PeerContext;
use crate::replies::Replies;
use crate::stream::{Incoming, PeerStreamError};
use crate::wakes::{count_work, deferring_wakes};
use crate::wire::PeerFrame;
use crate::{Hello, MembershipStatus, PeerRequest, RequestKind};

/// The stream of an accepted peer.
struct Inbound {
    shared: Arc<PeerContext>,
    replies: Arc<Replies>,
    link: Arc<PeerLink>,
    /// The peer's `Hello`, with its latest membership status.
    hello: Hello,
    /// The stream's right to deliver, taken at the first frame after the `Hello`.
    turn: Option<StreamFence>,
    is_plain: bool,
    closed: ClosedExchange,
}

/// Why a stream ends.
enum InboundEnd {
    Refused(String),
    /// The connection ended, or the peer violated the protocol.
    Broken(String),
    /// The same broker opened a newer stream.
    Replaced,
}

/// Serves a stream until it ends.
pub(super) async fn run(
    shared: Arc<PeerContext>,
    mut incoming: Incoming,
    replies: Arc<Replies>,
    connection: PeerConnectInfo,
) {
    let mut stopped = shared.stop.subscribe();
    tokio::select! {
        () = serve(&shared, &mut incoming, &replies, &connection) => {}
        _ = stopped.wait_for(|stop| *stop) => {}
    }
    replies.close();
    connection.gate.close();
}

async fn serve(
    shared: &Arc<PeerContext>,
    incoming: &mut Incoming,
    replies: &Arc<Replies>,
    connection: &PeerConnectInfo,
) {
    let limits = &shared.settings.limits;
    let hello = match timeout(limits.connect_timeout, incoming.next()).await {
        Ok(Ok(PeerFrame::Hello(hello))) => hello,
        // The other side is not a broker.
        Ok(_) | Err(_) => return,
    };
    let me = shared.me();
    if hello.is_same_process(&me) {
        // This broker dialled itself. The dialler detects that from the reply.
        return replies.send_control(PeerFrame::Hello(me));
    }
    let certified = check_certified(connection.certified, &hello);
    if let Err(reason) = certified.and_then(|()| shared.check_peer(&hello)) {
        shared.log_refusal(hello.broker, &reason);
        return replies.send_control(PeerFrame::Refusal { reason });
    }
    let is_plain = connection.certified.is_none();
    let closed = ClosedExchange::begin(shared, !is_plain, &hello);
    replies.send_control(PeerFrame::Hello(me));
    connection.gate.open();
    // Only an admitted broker may send the largest frames.
    incoming.set_frame_bytes_max(limits.incoming_bytes_max());
    let link = shared.record_hello(hello.clone());
    replies.count(link.counters.clone());
    link.inbound.fetch_add(1, Ordering::AcqRel);
    if is_plain {
        link.plain_inbound.fetch_add(1, Ordering::AcqRel);
    }
    let mut inbound = Inbound {
        shared: shared.clone(),
        replies: replies.clone(),
        link,
        hello,
        turn: None,
        is_plain,
        closed,
    };
    let ended = deferring_wakes(pin!(inbound.read(incoming))).await;
    match ended {
        InboundEnd::Refused(reason) => {
            shared.log_refusal(inbound.hello.broker, &reason);
            replies.send_control(PeerFrame::Refusal { reason });
        }
        InboundEnd::Broken(reason) => {
            tracing::debug!(broker = %inbound.hello.broker, reason, "inbound peer stream ended");
        }
        InboundEnd::Replaced => {}
    }
}

impl Drop for Inbound {
    fn drop(&mut self) {
        self.link.inbound.fetch_sub(1, Ordering::AcqRel);
        if self.is_plain {
            self.link.plain_inbound.fetch_sub(1, Ordering::AcqRel);
        }
    }
}

impl Inbound {
    async fn read(&mut self, incoming: &mut Incoming) -> InboundEnd {
        let mut recheck = self.shared.recheck.subscribe();
        let replies = self.replies.clone();
        loop {
            let next = async {
                if !replies.wait_for_capacity().await {
                    return Err(PeerStreamError::Closed);
                }
                incoming.next().await
            };
            let taken = tokio::select! {
                message = next => match message {
                    Ok(message) => {
                        self.link.counters.received(incoming.frame_bytes as u64);
                        let taken = self.take(message);
                        count_work(incoming.frame_bytes);
                        taken
                    }
                    Err(error) => return InboundEnd::Broken(error.to_string()),
                },
                me = self.closed.next_hello() => {
                    replies.send_control(PeerFrame::Hello(me));
                    Ok(())
                }
                _ = recheck.changed() => self.judge(),
            };
            if let Err(end) = taken {
                return end;
            }
        }
    }

    fn take(&mut self, message: PeerFrame) -> Result<(), InboundEnd> {
        if let PeerFrame::Hello(hello) = &message
            && self.closed.is_encrypted()
        {
            self.closed.record(hello.is_closed);
            return Ok(());
        }
        let broker = self.hello.broker;
        let shared = self.shared.clone();
        let turn = self.turn.get_or_insert_with(|| shared.fences.begin(broker));
        // Delivering under the fence's lock orders this message before all messages of a newer stream.
        let mut deliver = Ok(());
        let hello = &mut self.hello;
        let replies = &self.replies;
        let link = &self.link;
        let is_current = turn.deliver(|| {
            deliver = take(&shared, hello, replies, link, message);
        });
        if is_current {
            deliver
        } else {
            Err(InboundEnd::Replaced)
        }
    }

    fn judge(&self) -> Result<(), InboundEnd> {
        self.shared
            .check_peer(&self.hello)
            .map_err(InboundEnd::Refused)
    }
}

fn take(
    shared: &Arc<PeerContext>,
    hello: &mut Hello,
    replies: &Arc<Replies>,
    link: &PeerLink,
    message: PeerFrame,
) -> Result<(), InboundEnd> {
    match message {
        PeerFrame::Request(number, request) => deliver(shared, hello, replies, number, request),
        PeerFrame::Heartbeats(requests) => {
            for (number, request) in requests {
                deliver(shared, hello, replies, number, request);
            }
        }
        PeerFrame::Standing { status, ballot } => {
            hello.status = status;
            shared.check_peer(hello).map_err(InboundEnd::Refused)?;
            shared.record_status(hello, ballot);
            // Send the gossip again, because the peer dropped whatever reached it before it was a member.
            if is_of_my_cluster(shared, hello) && shared.leaders.repeat(hello.broker) {
                link.outbox.gossip();
            }
        }
        PeerFrame::PromiseAsked { promise, ballot } => match shared.status() {
            // This broker has finished bootstrap, so it replies with its membership directly.
            MembershipStatus::Member(_) => shared.answer(hello.broker, ballot),
            MembershipStatus::Empty | MembershipStatus::Promised(_) => {
                shared
                    .roster
                    .record_promise_request(hello.broker, promise, ballot);
            }
        },
        PeerFrame::Leaders { begins, leaders } => {
            if is_of_my_cluster(shared, hello) {
                shared.leaders.merge_leaders(hello.broker, begins, leaders);
            }
        }
        PeerFrame::Numbers(numbers) => {
            if is_of_my_cluster(shared, hello) {
                shared.leaders.merge_load(link.broker, numbers);
            }
        }
        PeerFrame::Hello(_)
        | PeerFrame::Refusal { .. }
        | PeerFrame::Reply(..)
        | PeerFrame::HeartbeatReplies(_) => {
            return Err(InboundEnd::Broken(
                "unexpected frame on a request stream".to_owned(),
            ));
        }
    }
    Ok(())
}

fn deliver(
    shared: &PeerContext,
    hello: &Hello,
    replies: &Arc<Replies>,
    number: u64,
    request: PeerRequest,
) {
    let kind = request.kind;
    let bytes = request.payload_bytes();
    let reply_bytes_max = shared.settings.limits.outgoing_bytes_max(kind, hello);
    let slot = || match kind {
        _ if kind.is_gathered() => replies.heartbeat_slot(number, bytes, reply_bytes_max),
        RequestKind::Service | RequestKind::UrgentService => {
            replies.bulk_slot(number, bytes, reply_bytes_max)
        }
        _ => replies.slot(number, bytes, reply_bytes_max),
    };
    let from = sender(shared, hello.status);
    if !shared.inboxes.deliver(from, request, slot) {
        replies.no_such_group(number);
    }
}

/// The sender's replica id, if it is a member of this broker's cluster.
fn sender(shared: &PeerContext, status: MembershipStatus) -> Option<ReplicaId> {
    let member = status.member()?;
    let mine = shared.status().member()?;
    (member.cluster == mine.cluster).then_some(member.replica)
}

fn is_of_my_cluster(shared: &PeerContext, hello: &Hello) -> bool {
    sender(shared, hello.status).is_some()
}
