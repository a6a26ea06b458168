//! The outbound queue of one peer, shared between the callers and the sending stream.

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use futures_util::FutureExt;
use model::ReplicaId;
use parking_lot::Mutex;
use peer_rpc::framing::MessageWriter;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use crate::queue::{PeerQueue, PushedRequest};
use crate::stream::{COALESCE_BYTES, NextWrite};
use crate::wakes::take_unless_deferred;
use crate::wire::{PeerFrame, WireOutcome, write};
use crate::{Called, PeerCallError, PeerLimits, PeerReply, PeerRequest};

/// Bytes that a group may send per round-robin turn.
const TURN_BYTES: usize = 256 << 10;

pub(crate) struct Outbox {
    state: Mutex<OutboxState>,
    limits: PeerLimits,
}

struct OutboxState {
    queue: PeerQueue,
    /// Control messages, which belong to no group and are sent first.
    control: VecDeque<PeerFrame>,
    link: LinkState,
    /// Wakes the stream when there is something to send.
    waker: Option<Waker>,
    has_gossip: bool,
}

enum LinkState {
    /// Why there is no stream, and the id of the stream being dialled, if any.
    Down(Arc<str>, Option<u64>),
    /// The current stream's id.
    Up(u64),
}

impl Outbox {
    pub(crate) fn new(limits: &PeerLimits) -> Self {
        let state = OutboxState {
            queue: PeerQueue::new(limits.queue_bytes_max, limits.group_bytes_max),
            control: VecDeque::new(),
            link: LinkState::Down("no connection has been made yet".into(), None),
            waker: None,
            has_gossip: false,
        };
        Self {
            state: Mutex::new(state),
            limits: limits.clone(),
        }
    }

    /// Registers a stream that is being dialled. It sends nothing before [`Outbox::up`].
    pub(crate) fn dialling(&self, stream: u64) {
        let mut state = self.state.lock();
        if let LinkState::Down(_, dialling) = &mut state.link {
            *dialling = Some(stream);
        }
    }

    pub(crate) fn up(&self, stream: u64) {
        let mut state = self.state.lock();
        state.link = LinkState::Up(stream);
        state.has_gossip = true;
        state.wake();
    }

    /// Marks the peer disconnected and fails all pending requests.
    pub(crate) fn down(&self, reason: &Arc<str>) {
        let mut state = self.state.lock();
        state.link = LinkState::Down(reason.clone(), None);
        state.control.clear();
        state.queue.fail(reason);
        state.wake();
    }

    pub(crate) fn is_up(&self) -> bool {
        matches!(self.state.lock().link, LinkState::Up(_))
    }

    /// Bytes of requests that are queued or unanswered.
    pub(crate) fn held_bytes(&self) -> usize {
        self.state.lock().queue.held_bytes()
    }

    /// Queues a control message. Drops it if there is no stream: its content is sent again on the next one.
    pub(crate) fn send_control(&self, message: PeerFrame) {
        let mut state = self.state.lock();
        if matches!(state.link, LinkState::Up(_)) {
            // Only the newest status, the newest promise request and the newest answer matter.
            let is_answer = |note: &PeerFrame| {
                matches!(
                    note,
                    PeerFrame::Standing {
                        ballot: Some(_),
                        ..
                    }
                )
            };
            let kind = |note: &PeerFrame| (std::mem::discriminant(note), is_answer(note));
            state.control.retain(|note| kind(note) != kind(&message));
            state.control.push_back(message);
            state.wake();
        }
    }

    /// Signals that gossip is pending.
    pub(crate) fn gossip(&self) {
        let mut state = self.state.lock();
        state.has_gossip = true;
        state.wake();
    }

    /// See [`Peers::call`](crate::Peers::call).
    pub(crate) fn call(
        self: &Arc<Self>,
        to: ReplicaId,
        request: PeerRequest,
        timeout: Duration,
    ) -> Called {
        let deadline = Instant::now() + timeout;
        let (reply, replied) = oneshot::channel();
        let PushedRequest { number, admission } = {
            let mut state = self.state.lock();
            if let LinkState::Down(reason, _) = &state.link {
                let reason = reason.clone();
                return std::future::ready(Err(PeerCallError::Unreachable { to, reason })).boxed();
            }
            let pushed = state.queue.push(to, request, reply);
            state.wake();
            pushed
        };
        let waiting = PendingPeerCall {
            outbox: self.clone(),
            number,
            to,
            timeout,
            is_over: false,
        };
        async move {
            if let Some(admission) = admission
                && timeout_at(deadline, admission).await.is_err()
            {
                return Err(waiting.timed_out());
            }
            Ok(waiting.replied(deadline, replied).boxed())
        }
        .boxed()
    }

    /// Completes a request with the peer's answer.
    pub(crate) fn answered(&self, number: u64, answer: WireOutcome) {
        let mut state = self.state.lock();
        let limit = self.limits.frame_bytes_max;
        state.queue.answered(number, answer, limit);
        if state.queue.has_work() {
            state.wake();
        }
    }

    /// Collects the next frames for `stream`, in this order: control messages, urgent requests, heartbeats if due, one
    /// update from `gossip` (polled until it returns none), then the groups' requests round-robin.
    pub(crate) fn next(
        &self,
        stream: u64,
        heartbeats_due: bool,
        mut gossip: impl FnMut() -> Vec<PeerFrame>,
        context: &mut Context<'_>,
    ) -> NextWrite {
        let mut state = self.state.lock();
        match state.link {
            LinkState::Up(current) if current == stream => {}
            LinkState::Down(_, Some(dialling)) if dialling == stream => {
                state.waker = Some(context.waker().clone());
                return NextWrite::Nothing;
            }
            LinkState::Up(_) | LinkState::Down(..) => return NextWrite::Ended,
        }
        let mut writer = MessageWriter::default();
        while let Some(note) = state.control.pop_front() {
            write(&mut writer, note);
        }
        while writer.bytes() < COALESCE_BYTES
            && let Some((number, request)) = state.queue.next_urgent()
        {
            write(&mut writer, PeerFrame::Request(number, request));
        }
        // Heartbeats piggyback on any other write.
        let leaves = heartbeats_due || writer.messages() > 0 || state.queue.has_work();
        if leaves && state.queue.has_heartbeats() {
            write(
                &mut writer,
                PeerFrame::Heartbeats(state.queue.take_heartbeats()),
            );
        }
        if state.has_gossip {
            let frames = gossip();
            state.has_gossip = !frames.is_empty();
            frames
                .into_iter()
                .for_each(|message| write(&mut writer, message));
        }
        while writer.bytes() < COALESCE_BYTES {
            let turn = state.queue.next_turn(TURN_BYTES);
            if turn.is_empty() {
                break;
            }
            for (number, request) in turn {
                write(&mut writer, PeerFrame::Request(number, request));
            }
        }
        if writer.messages() > 0 {
            return NextWrite::Send(writer);
        }
        state.waker = Some(context.waker().clone());
        if state.queue.has_heartbeats() {
            NextWrite::Gather
        } else {
            NextWrite::Nothing
        }
    }
}

impl OutboxState {
    fn wake(&mut self) {
        if let Some(waker) = take_unless_deferred(&mut self.waker) {
            waker.wake();
        }
    }
}

/// A request whose caller is still waiting. Dropping it cancels an unsent request or discards the reply.
struct PendingPeerCall {
    outbox: Arc<Outbox>,
    number: u64,
    to: ReplicaId,
    timeout: Duration,
    is_over: bool,
}

impl PendingPeerCall {
    async fn replied(
        mut self,
        deadline: Instant,
        replied: oneshot::Receiver<Result<PeerReply, PeerCallError>>,
    ) -> Result<PeerReply, PeerCallError> {
        match timeout_at(deadline, replied).await {
            Ok(Ok(result)) => {
                self.is_over = true;
                result
            }
            // Not expected: the queue completes every request that it drops.
            Ok(Err(_)) => Err(PeerCallError::Lost {
                to: self.to,
                reason: "the connection was closed".into(),
            }),
            Err(_) => Err(self.timed_out()),
        }
    }

    fn timed_out(mut self) -> PeerCallError {
        PeerCallError::Timeout {
            to: self.to,
            after: self.timeout,
            sent: self.forget().unwrap_or(true),
        }
    }

    fn forget(&mut self) -> Option<bool> {
        self.is_over = true;
        let mut state = self.outbox.state.lock();
        let was_sent = state.queue.forget(self.number);
        // The freed capacity may have admitted other requests.
        if state.queue.has_work() {
            state.wake();
        }
        was_sent
    }
}

impl Drop for PendingPeerCall {
    fn drop(&mut self) {
        if !self.is_over {
            self.forget();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MembershipStatus;
    use crate::forming::PromiseBallot;

    #[test]
    fn only_the_newest_unsent_control_messages_are_kept() {
        let outbox = Outbox::new(&PeerLimits::default());
        outbox.up(1);
        for number in 0..100 {
            for ballot in [
                None,
                Some(PromiseBallot {
                    start_counter: 1,
                    number,
                }),
            ] {
                let status = MembershipStatus::Empty;
                outbox.send_control(PeerFrame::Standing { status, ballot });
            }
        }
        let state = outbox.state.lock();
        let ballots = state.control.iter().map(|note| match note {
            PeerFrame::Standing { ballot, .. } => ballot.map(|ballot| ballot.number),
            other => panic!("{other:?}"),
        });
        assert_eq!(ballots.collect::<Vec<_>>(), [None, Some(99)]);
    }
}
