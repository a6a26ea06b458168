//! Pipelined AppendEntries to one replica, bounded in requests and bytes. Responses are returned in request order.
//!
//! A request that only advances a partition's commit index is held back unless consumers read from that follower: at
//! low load one would follow every batch. The next batch or heartbeat carries the index. The next response covers the
//! held request too, because openraft treats it as acknowledging all entries up to the one it names. That is correct
//! for the entries, but overstates the time of the acknowledgement: see [`acknowledgements`](super::acknowledgements).

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::{FutureExt, Stream, StreamExt};
use openraft::AnyError;
use openraft::entry::RaftEntry;
use openraft::errors::{RPCError, Unreachable};
use openraft::raft::{AppendEntriesRequest, StreamAppendError, StreamAppendResult};
use peers::{Called, PeerCallError, PeerReply, Replied, RequestKind};
use tokio::time::Instant;

use super::network::{ReplicaLink, unreachable};
use super::types::{Payload, RaftLogId, Types};
use super::unsent::SendPosition;
use super::wire::{self, Append, Appended};

/// In-flight limits per replica and group; a single larger request is allowed.
const REQUESTS_MAX: usize = 128;
const BYTES_MAX: usize = 8 << 20;

/// A request's timeout grows by one second for every this many bytes. Otherwise a large batch would be sent over a slow
/// link again and again.
const BYTES_PER_SECOND_MIN: usize = 4 << 20;

type PipelineResult = Result<StreamAppendResult<Types>, RPCError<Types>>;

/// The stream of responses to a stream of append requests. It ends after the first response that is not a success.
pub(super) struct Pipeline<'s, S> {
    link: &'s ReplicaLink,
    kind: RequestKind,
    timeout: Duration,
    /// `None` once no more requests will be sent.
    input: Option<S>,
    /// A held request that only advances the commit index.
    held: Option<AppendEntriesRequest<Types>>,
    /// The last entry sent, or acknowledged earlier.
    sent: Option<RaftLogId>,
    position: &'s mut Option<SendPosition>,
    /// The request that waits for capacity in the peer's queue.
    leaving: Option<(SentAppend, Called)>,
    unanswered: VecDeque<(SentAppend, Replied)>,
    bytes: usize,
    /// A local error, returned after the responses to earlier requests.
    failed: Option<Unreachable<Types>>,
    ended: bool,
    acknowledged: &'s mut Option<RaftLogId>,
}

#[derive(Clone, Copy)]
struct SentAppend {
    /// The send time; `None` if the request is answered locally by a replay.
    at: Option<Instant>,
    term: u64,
    prev: Option<RaftLogId>,
    last: Option<RaftLogId>,
    bytes: usize,
}

impl<'s, S> Pipeline<'s, S>
where
    S: Stream<Item = AppendEntriesRequest<Types>> + Unpin,
{
    pub(super) fn new(
        link: &'s ReplicaLink,
        kind: RequestKind,
        timeout: Duration,
        input: S,
        acknowledged: &'s mut Option<RaftLogId>,
        position: &'s mut Option<SendPosition>,
    ) -> Self {
        Self {
            position,
            link,
            kind,
            timeout,
            input: Some(input),
            held: None,
            sent: *acknowledged,
            leaving: None,
            unanswered: VecDeque::new(),
            bytes: 0,
            failed: None,
            ended: false,
            acknowledged,
        }
    }

    /// Sends pending requests up to the in-flight limits.
    fn poll_requests(&mut self, cx: &mut Context<'_>) {
        loop {
            if let Some((sent, called)) = &mut self.leaving {
                let replied = match called.poll_unpin(cx) {
                    Poll::Pending => return,
                    Poll::Ready(Ok(replied)) => replied,
                    Poll::Ready(Err(error)) => std::future::ready(Err(error)).boxed(),
                };
                self.unanswered.push_back((*sent, replied));
                self.leaving = None;
            }
            let is_full = self.unanswered.len() >= REQUESTS_MAX || self.bytes >= BYTES_MAX;
            let Some(input) = self.input.as_mut().filter(|_| !is_full) else {
                return;
            };
            match input.poll_next_unpin(cx) {
                Poll::Pending => return,
                Poll::Ready(Some(request)) if self.may_wait(&request) => self.held = Some(request),
                Poll::Ready(Some(request)) => {
                    self.held = None;
                    self.send(request);
                }
                Poll::Ready(None) => {
                    self.input = None;
                    match self.held.take() {
                        Some(held) => self.send(held),
                        None => return,
                    }
                }
            }
        }
    }

    /// Whether the request only advances a partition's commit index. State group followers act on commits, so theirs
    /// are sent at once.
    fn may_wait(&self, request: &AppendEntriesRequest<Types>) -> bool {
        let is_log = self.kind == RequestKind::Append && self.link.is_of_a_log();
        let reads = &self.link.shared.follower_reads;
        is_log
            && request.entries.is_empty()
            && request.prev_log_id.is_some()
            && request.prev_log_id == self.sent
            && !reads.is_watcher(self.link.to, request.vote.leader_id.term)
    }

    fn send(&mut self, request: AppendEntriesRequest<Types>) {
        let prev = request.prev_log_id;
        let first = request.entries.first().map(RaftEntry::log_id);
        if first.is_some_and(|first| self.link.is_due_for_purge(first.index)) {
            return self.fail("it lacks entries that are about to be deleted");
        }
        let last = request.entries.last().map(RaftEntry::log_id).or(prev);
        let term = request.vote.leader_id.term;
        let mut sent = SentAppend {
            at: None,
            term,
            prev,
            last,
            bytes: 0,
        };
        if self.link.shared.replay.answers(self.link.to, last) {
            return self.replay(sent);
        }
        let withheld = &self.link.shared.withheld;
        if self.kind == RequestKind::Heartbeat && withheld.heartbeats.load(Ordering::Relaxed) {
            return self.fail("this leader has lost its quorum");
        }
        let is_backlog = first.is_some() && last <= request.leader_commit;
        let sends_commit = is_backlog || !withheld.commit_index.load(Ordering::Relaxed);
        let whole = request
            .entries
            .into_iter()
            .map(|entry| match entry.payload {
                Payload::Whole(whole) => Some(whole.batch),
                _ => None,
            });
        let Some(batches) = whole.collect() else {
            // The entries were read without their bodies for a replay, but the replay does not cover this follower.
            return self.fail("an entry without its bytes cannot be sent");
        };
        let append = Append {
            vote: request.vote,
            prev,
            committed: request.leader_commit.filter(|_| sends_commit),
            batches,
        };
        let (head, records) = append.encode();
        sent.bytes = head.len() + records.iter().map(bytes::Bytes::len).sum::<usize>();
        sent.at = Some(Instant::now());
        let transfer_time = Duration::from_secs((sent.bytes / BYTES_PER_SECOND_MIN) as u64);
        let timeout = self.timeout + transfer_time;
        let called = self.link.send(self.kind, head, records, timeout);
        self.bytes += sent.bytes;
        self.sent = last;
        if let Some(position) = &self.position {
            position.advance(last);
        }
        self.leaving = Some((sent, called));
    }

    /// Answers a request as the follower did before the group hibernated or rested.
    fn replay(&mut self, sent: SentAppend) {
        let established = &self.link.shared.established;
        let reply = PeerReply::of_head(wire::encode_appended(&Appended {
            is_established: established.is_established(self.link.to, sent.term),
            result: Ok(sent.last),
        }));
        self.sent = sent.last;
        let replied = std::future::ready(Ok(reply)).boxed();
        self.unanswered.push_back((sent, replied));
    }

    fn fail(&mut self, reason: &'static str) {
        self.failed = Some(Unreachable::new(&AnyError::error(reason)));
        self.input = None;
    }

    /// Converts a reply for openraft, which trusts it, so impossible replies become errors here.
    fn answer(
        &mut self,
        sent: SentAppend,
        reply: Result<PeerReply, PeerCallError>,
    ) -> PipelineResult {
        let reply = reply.map_err(unreachable)?;
        let appended = wire::decode_appended(&reply.head);
        let appended =
            appended.ok_or_else(|| self.link.invalid_response("malformed append result"))?;
        let to = self.link.to;
        let established = &self.link.shared.established;
        established.record(to, sent.term, appended.is_established);
        match appended.result {
            Ok(matched) if matched == sent.last => {
                *self.acknowledged = (*self.acknowledged).max(matched);
                Ok(Ok(matched))
            }
            Err(StreamAppendError::Conflict(missing)) if Some(missing) == sent.prev => {
                self.check_reversion(missing)?;
                Ok(Err(StreamAppendError::Conflict(missing)))
            }
            Err(StreamAppendError::HigherVote(vote)) => {
                Ok(Err(StreamAppendError::HigherVote(vote)))
            }
            Ok(_) | Err(StreamAppendError::Conflict(_)) => Err(self
                .link
                .invalid_response("append result for other entries")
                .into()),
        }
    }

    /// Fails if the replica lacks an entry that it acknowledged, which means that it lost data. openraft would panic in
    /// a debug build and stop sending in a release build. The replica must be removed and added under a new id.
    fn check_reversion(&self, missing: RaftLogId) -> Result<(), Unreachable<Types>> {
        // The conflict is harmless if the entry was never acknowledged. A heartbeat always names an acknowledged entry.
        if self.kind != RequestKind::Heartbeat && Some(missing) > *self.acknowledged {
            return Ok(());
        }
        let to = self.link.to;
        let group = self.link.group;
        let text = format!(
            "replica {to} lacks entry {missing} of {group}, which it acknowledged: its disk has not kept what it had synced. \
             It gets nothing more until its broker is started with an empty data directory, which other replicas fill"
        );
        if self.link.misses(missing) {
            tracing::error!("{text}");
        }
        Err(Unreachable::new(&AnyError::error(text)))
    }
}

impl<S> Stream for Pipeline<'_, S>
where
    S: Stream<Item = AppendEntriesRequest<Types>> + Unpin,
{
    type Item = PipelineResult;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<PipelineResult>> {
        let this = &mut *self;
        if this.ended {
            return Poll::Ready(None);
        }
        this.poll_requests(cx);
        let Some((sent, replied)) = this.unanswered.front_mut() else {
            if this.input.is_some() || this.leaving.is_some() {
                return Poll::Pending;
            }
            this.ended = true;
            if this.failed.is_some() {
                *this.position = None;
            }
            return Poll::Ready(this.failed.take().map(|failed| Err(failed.into())));
        };
        let sent = *sent;
        let Poll::Ready(reply) = replied.poll_unpin(cx) else {
            return Poll::Pending;
        };
        this.unanswered.pop_front();
        this.bytes -= sent.bytes;
        let answer = this.answer(sent, reply);
        if let (Some(at), Ok(Ok(_) | Err(StreamAppendError::Conflict(_)))) = (sent.at, &answer) {
            (this.link.shared.acknowledgements).record(this.link.to, sent.term, at);
        }
        this.ended = !matches!(answer, Ok(Ok(_)));
        if this.ended {
            *this.position = None;
        } else if this.position.is_none() && this.kind == RequestKind::Append {
            *this.position = Some(this.link.shared.unsent.position(this.sent));
        }
        // The next poll, which follows at once, uses the freed capacity.
        Poll::Ready(Some(answer))
    }
}
