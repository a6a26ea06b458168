//! The queue of replies to one peer. Heartbeat replies are batched. Unsent replies and unanswered requests share one
//! byte limit.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Waker};

use parking_lot::Mutex;
use peer_rpc::framing::MessageWriter;
use tokio::sync::Notify;

use crate::stats::Counters;
use crate::stream::{COALESCE_BYTES, NextWrite};
use crate::wakes::take_unless_deferred;
use crate::wire::{OVERHEAD_BYTES_MAX, PeerFrame, WireOutcome, write};
use crate::{ReplyOutcome, ReplySlot};

/// Overhead charged per request, so that a peer that sends empty requests and reads no replies cannot exhaust memory. A
/// healthy peer never has enough requests open for this to matter.
const EACH_BYTES: usize = 256;

/// The replies to one peer on one stream.
pub(crate) struct Replies {
    state: Mutex<RepliesState>,
    /// Notified when capacity may have been freed.
    capacity_freed: Notify,
    held_bytes_max: usize,
    /// The peer's counters, set after its `Hello`.
    counters: OnceLock<Arc<Counters>>,
}

#[derive(Default)]
struct RepliesState {
    ready: VecDeque<(u64, WireOutcome)>,
    /// Replies of the peer service. They may be large, so Raft's replies overtake them.
    bulk: VecDeque<(u64, WireOutcome)>,
    control: VecDeque<PeerFrame>,
    heartbeats: Vec<(u64, WireOutcome)>,
    /// The number of unanswered heartbeats.
    heartbeats_open: usize,
    /// Bytes of unanswered requests and unsent replies, plus [`EACH_BYTES`] for each.
    held: usize,
    is_closing: bool,
    waker: Option<Waker>,
}

impl Replies {
    pub(crate) fn new(held_bytes_max: usize) -> Arc<Self> {
        Arc::new(Self {
            state: Mutex::default(),
            capacity_freed: Notify::new(),
            held_bytes_max,
            counters: OnceLock::new(),
        })
    }

    /// Sets the counters for sent frames.
    pub(crate) fn count(&self, counters: Arc<Counters>) {
        // A stream has one handshake, so the counters are not set yet.
        let _ = self.counters.set(counters);
    }

    pub(crate) fn counters(&self) -> Option<&Counters> {
        self.counters.get().map(Arc::as_ref)
    }

    /// Charges a request against the limit and returns its reply slot. A reply whose frame would exceed
    /// `reply_bytes_max` is replaced by an error.
    pub(crate) fn slot(
        self: &Arc<Self>,
        number: u64,
        request_bytes: usize,
        reply_bytes_max: usize,
    ) -> ReplySlot {
        self.state.lock().held += request_bytes + EACH_BYTES;
        self.answering(request_bytes, reply_bytes_max, move |state, answer| {
            state.ready.push_back((number, answer));
        })
    }

    /// Like `slot`, for a service request.
    pub(crate) fn bulk_slot(
        self: &Arc<Self>,
        number: u64,
        request_bytes: usize,
        reply_bytes_max: usize,
    ) -> ReplySlot {
        self.state.lock().held += request_bytes + EACH_BYTES;
        self.answering(request_bytes, reply_bytes_max, move |state, answer| {
            state.bulk.push_back((number, answer));
        })
    }

    /// Like `slot`, for a heartbeat.
    pub(crate) fn heartbeat_slot(
        self: &Arc<Self>,
        number: u64,
        request_bytes: usize,
        reply_bytes_max: usize,
    ) -> ReplySlot {
        let mut state = self.state.lock();
        state.held += request_bytes + EACH_BYTES;
        state.heartbeats_open += 1;
        drop(state);
        self.answering(request_bytes, reply_bytes_max, move |state, answer| {
            state.heartbeats_open = state.heartbeats_open.saturating_sub(1);
            state.heartbeats.push((number, answer));
        })
    }

    /// The reply slot of an already charged request. `queue` enqueues the answer.
    fn answering(
        self: &Arc<Self>,
        request_bytes: usize,
        reply_bytes_max: usize,
        queue: impl FnOnce(&mut RepliesState, WireOutcome) + Send + 'static,
    ) -> ReplySlot {
        let replies = self.clone();
        ReplySlot::new(move |answered| {
            let answer = Self::bounded(answered, reply_bytes_max);
            let mut state = replies.state.lock();
            state.held = state.held.saturating_sub(request_bytes) + answer.payload_bytes();
            queue(&mut state, answer);
            state.wake();
            drop(state);
            replies.capacity_freed.notify_one();
        })
    }

    pub(crate) fn no_such_group(&self, number: u64) {
        let mut state = self.state.lock();
        state.held += EACH_BYTES;
        state.ready.push_back((number, WireOutcome::NoSuchGroup));
        state.wake();
    }

    /// Queues a control message ahead of all replies.
    pub(crate) fn send_control(&self, message: PeerFrame) {
        let mut state = self.state.lock();
        state.control.push_back(message);
        state.wake();
    }

    /// Ends the stream after the replies that are ready have been sent.
    pub(crate) fn close(&self) {
        let mut state = self.state.lock();
        state.is_closing = true;
        state.wake();
        self.capacity_freed.notify_one();
    }

    /// Waits until there is capacity for another request. Returns false if the stream closes first: nothing frees
    /// capacity after that.
    pub(crate) async fn wait_for_capacity(&self) -> bool {
        loop {
            let freed = self.capacity_freed.notified();
            {
                let state = self.state.lock();
                let has_capacity = state.held <= self.held_bytes_max;
                if has_capacity || state.is_closing {
                    return has_capacity;
                }
            }
            freed.await;
        }
    }

    pub(crate) fn next(&self, heartbeats_due: bool, context: &mut Context<'_>) -> NextWrite {
        let mut state = self.state.lock();
        let mut writer = MessageWriter::default();
        while let Some(note) = state.control.pop_front() {
            write(&mut writer, note);
        }
        let leaves = heartbeats_due
            || state.heartbeats_open == 0
            || !state.ready.is_empty()
            || !state.bulk.is_empty();
        if leaves && !state.heartbeats.is_empty() {
            let heartbeats = std::mem::take(&mut state.heartbeats);
            heartbeats.iter().for_each(|(_, answer)| state.sent(answer));
            write(&mut writer, PeerFrame::HeartbeatReplies(heartbeats));
        }
        while writer.bytes() < COALESCE_BYTES
            && let Some((number, answer)) =
                state.ready.pop_front().or_else(|| state.bulk.pop_front())
        {
            state.sent(&answer);
            write(&mut writer, PeerFrame::Reply(number, answer));
        }
        if writer.messages() > 0 {
            drop(state);
            self.capacity_freed.notify_one();
            return NextWrite::Send(writer);
        }
        if state.is_closing {
            return NextWrite::Ended;
        }
        state.waker = Some(context.waker().clone());
        if state.heartbeats.is_empty() {
            NextWrite::Nothing
        } else {
            NextWrite::Gather
        }
    }

    fn bounded(answered: ReplyOutcome, reply_bytes_max: usize) -> WireOutcome {
        match answered {
            ReplyOutcome::Reply(reply) => {
                let bytes = reply.payload_bytes();
                if bytes + OVERHEAD_BYTES_MAX > reply_bytes_max {
                    WireOutcome::TooLarge(bytes)
                } else {
                    WireOutcome::Reply(reply)
                }
            }
            ReplyOutcome::Refused(reason) => WireOutcome::Refused(reason),
            ReplyOutcome::Dropped => WireOutcome::Dropped,
        }
    }
}

impl RepliesState {
    fn sent(&mut self, answer: &WireOutcome) {
        let held = answer.payload_bytes() + EACH_BYTES;
        self.held = self.held.saturating_sub(held);
    }

    fn wake(&mut self) {
        if let Some(waker) = take_unless_deferred(&mut self.waker) {
            waker.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::PeerReply;

    const HELD_BYTES_MAX: usize = 1 << 20;

    /// Counts the requests accepted before the limit is reached, while the peer reads no replies.
    fn taken(take: impl Fn(&Arc<Replies>, u64)) -> (Arc<Replies>, u64) {
        let replies = Replies::new(HELD_BYTES_MAX);
        let full = (0..1 << 20).find(|number| {
            let has_capacity = replies.wait_for_capacity().now_or_never().is_some();
            if has_capacity {
                take(&replies, *number);
            }
            !has_capacity
        });
        (replies, full.expect("the limit is reached eventually"))
    }

    #[test]
    fn a_reply_of_raft_overtakes_queued_service_replies() {
        let replies = Replies::new(HELD_BYTES_MAX);
        for number in 0..3 {
            let large = PeerReply::of_head(vec![0; COALESCE_BYTES]);
            replies.bulk_slot(number, 0, HELD_BYTES_MAX).answer(large);
        }
        replies
            .slot(3, 0, HELD_BYTES_MAX)
            .answer(PeerReply::of_head("vote"));
        let mut context = Context::from_waker(Waker::noop());
        let first = replies.next(false, &mut context);
        assert!(matches!(first, NextWrite::Send(writer) if writer.messages() == 2));
        assert!(replies.state.lock().ready.is_empty());
        while let NextWrite::Send(_) = replies.next(false, &mut context) {}
        assert_eq!(replies.state.lock().held, 0);
    }

    #[test]
    fn even_empty_requests_cause_backpressure_until_the_peer_reads_the_replies() {
        let ways: [fn(&Arc<Replies>, u64); 4] = [
            |replies, number| replies.no_such_group(number),
            |replies, number| {
                replies
                    .slot(number, 0, HELD_BYTES_MAX)
                    .answer(PeerReply::of_head(""))
            },
            |replies, number| drop(replies.heartbeat_slot(number, 0, HELD_BYTES_MAX)),
            // The group never replies.
            |replies, number| std::mem::forget(replies.slot(number, 0, HELD_BYTES_MAX)),
        ];
        for (way, take) in ways.into_iter().enumerate() {
            let (replies, count) = taken(take);
            assert!(count > 1_000, "{way}: {count}");
            let is_answered = way < 3;
            let mut context = Context::from_waker(Waker::noop());
            while let NextWrite::Send(_) = replies.next(true, &mut context) {}
            let has_capacity = replies.wait_for_capacity().now_or_never().is_some();
            assert_eq!(has_capacity, is_answered, "{way}");
            let held = replies.state.lock().held;
            assert_eq!(held == 0, is_answered, "{way}: {held}");
        }
    }
}
