//! Validates received appends, reserves their disk space and pipelines them into Raft.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use model::{LogIndex, Offset, ReplicaId, Term};
use openraft::errors::Fatal;
use openraft::raft::{AppendEntriesRequest, StreamAppendResult};
use peers::{PeerReply, PeerRequest, ReplySlot, RequestKind};
use segment_log::{Log, SpaceReservation};
use tokio::time::Instant;

use super::space::FollowerSpace;
use super::{RequestGuard, heartbeats};
use crate::modes::{Instance, Instances};
use crate::process;
use crate::raft::check::{self, Junction, LocalLog};
use crate::raft::light_mpsc::{self, LightSender};
use crate::raft::shared::{GroupShared, blocking};
use crate::raft::ticks::FollowerPosition;
use crate::raft::types::{RaftLogEntry, RaftLogId, Types, Vote};
use crate::raft::wire::{self, Append, Appended};

type FollowerAppendResult = Result<StreamAppendResult<Types>, Fatal<Types>>;

/// The appends of one group.
pub(crate) struct Appends {
    instances: Arc<Instances>,
    shared: Arc<GroupShared>,
    feed: Option<Feed>,
    /// Appends in flight in Raft, in order.
    unanswered: VecDeque<InFlightAppend>,
    newest: Option<LastSubmitted>,
    /// The vote of the newest acknowledged append. This vote is known to be on disk.
    synced_vote: Option<Vote>,
    space: FollowerSpace,
}

/// A stream of appends into an instance. The stream ends at the first append that the instance refuses.
struct Feed {
    instance: Weak<Instance>,
    requests: LightSender<AppendEntriesRequest<Types>>,
    answers: BoxStream<'static, FollowerAppendResult>,
}

struct InFlightAppend {
    came: Instant,
    reply: ReplySlot,
    vote: Vote,
    committed: Option<RaftLogId>,
    has_entries: bool,
    /// Held until the entries are in the log.
    _space: Option<SpaceReservation>,
    _counted: Option<RequestGuard>,
}

/// A valid append's entries for Raft.
struct CheckedEntries {
    entries: Vec<RaftLogEntry>,
    /// How many of the entries, from the first on, the log already has.
    known: usize,
}

/// The last of the consecutive entries that were passed to Raft, with its end offset and its leader's vote.
#[derive(Clone, Copy)]
struct LastSubmitted {
    vote: Vote,
    id: RaftLogId,
    end: Offset,
}

impl Appends {
    pub(super) fn new(instances: Arc<Instances>) -> Self {
        Self {
            shared: instances.shared.clone(),
            instances,
            feed: None,
            unanswered: VecDeque::new(),
            newest: None,
            synced_vote: None,
            space: FollowerSpace::default(),
        }
    }

    /// Forwards Raft's next response. Stays pending if none is due.
    pub(super) async fn next_answer(&mut self) {
        let answer = match &mut self.feed {
            Some(feed) if !self.unanswered.is_empty() => feed.answers.next().await,
            _ => std::future::pending().await,
        };
        self.answered(answer);
    }

    /// Whether entries await Raft's response.
    pub(super) fn is_writing(&self) -> bool {
        self.unanswered.iter().any(|it| it.has_entries)
    }

    /// Waits until Raft has answered everything.
    pub(crate) async fn answer_all(&mut self) {
        while !self.unanswered.is_empty() {
            self.next_answer().await;
        }
    }

    /// Drops the feed of an instance that has hibernated or was replaced.
    async fn drop_stale_feed(&mut self) {
        let Some(feed) = &self.feed else { return };
        let is_fed = |raft: Arc<_>| Arc::as_ptr(&raft) == feed.instance.as_ptr();
        if !self.instances.current().is_some_and(is_fed) {
            self.answer_all().await;
            self.feed = None;
            self.newest = None;
        }
    }

    /// Submits an append without waiting for its response.
    pub(crate) async fn take(
        &mut self,
        from: ReplicaId,
        request: PeerRequest,
        reply: ReplySlot,
        counted: Option<RequestGuard>,
    ) {
        let came = Instant::now();
        let is_heartbeat = request.kind == RequestKind::Heartbeat && request.entries.is_empty();
        let Some(append) = Append::decode(request.head, request.entries) else {
            tracing::warn!(log = %self.shared.log.path().display(), %from, "malformed append refused");
            return reply.refuse("malformed append");
        };
        self.drop_stale_feed().await;
        let CheckedEntries { entries, known } = match self.check(from, &append).await {
            Ok(checked) => checked,
            Err(reason) => {
                // Late appends of a replaced leader may legitimately conflict with its successor.
                let committed = *self.shared.committed.lock();
                if committed.is_none_or(|last| *last.leader_id <= append.vote.leader_id.term) {
                    tracing::warn!(log = %self.shared.log.path().display(), %from, %reason, "append refused");
                }
                return reply.refuse(reason);
            }
        };
        let new = append.batches.get(known..entries.len()).unwrap_or_default();
        let last = entries.last().map(|entry| entry.log_id);
        let space = match self
            .space
            .reserve(&self.shared, new, last, append.committed)
        {
            Ok(space) => space,
            Err(full) => return reply.refuse(full.to_string()),
        };
        self.remember(&append, &entries);
        let request = AppendEntriesRequest {
            vote: append.vote,
            prev_log_id: append.prev,
            entries,
            leader_commit: append.committed,
        };
        if is_heartbeat && !self.unanswered.is_empty() && self.synced_vote == Some(append.vote) {
            return self.answer_before_sync(request, came, reply, counted);
        }
        let feed = match self.feed.take() {
            Some(feed) => feed,
            None => match self.instances.awake().await {
                Ok(raft) => Feed::into(&raft),
                Err(error) => {
                    self.newest = None;
                    return reply.refuse(error.to_string());
                }
            },
        };
        let feed = self.feed.insert(feed);
        // If the stream has ended, `answers` reports that.
        let _ = feed.requests.push(request);
        self.unanswered.push_back(InFlightAppend {
            came,
            reply,
            vote: append.vote,
            committed: append.committed,
            has_entries: last.is_some(),
            _space: space,
            _counted: counted,
        });
    }

    /// Answers a heartbeat without waiting for the earlier entries that the disk is still syncing.
    fn answer_before_sync(
        &self,
        heartbeat: AppendEntriesRequest<Types>,
        came: Instant,
        reply: ReplySlot,
        counted: Option<RequestGuard>,
    ) {
        let instances = self.instances.clone();
        process::spawn(async move {
            let _counted = counted;
            let position = FollowerPosition {
                vote: heartbeat.vote,
                matched: heartbeat.prev_log_id,
                committed: heartbeat.leader_commit,
            };
            let answered = match instances.awake().await {
                Ok(raft) => heartbeats::answer(&raft, heartbeat).await,
                Err(error) => Err(error.to_string()),
            };
            match answered {
                Ok(result) => {
                    if result.is_ok() {
                        instances.ticks.heard(came, None);
                        instances.shared.record_leader_commit(position, came);
                    }
                    reply.answer(appended(&instances.shared, result));
                }
                Err(reason) => reply.refuse(reason),
            }
        });
    }

    /// Validates the append against the local log.
    async fn check(&mut self, from: ReplicaId, append: &Append) -> Result<CheckedEntries, String> {
        let refused = |refusal: check::AppendRefusal| refusal.to_string();
        let mut entries = check::entries(append, from.get()).map_err(refused)?;
        if let Some(failed) = self.shared.log.failed() {
            return Err(failed.to_string());
        }
        if entries.is_empty() {
            check::junction(append, &entries, &*self.shared).map_err(refused)?;
            return Ok(CheckedEntries { entries, known: 0 });
        }
        let follows = self.newest.filter(|newest| {
            newest.vote == append.vote && append.prev == Some(newest.id) && self.feed.is_some()
        });
        if let (Some(newest), Some(first)) = (follows, append.batches.first()) {
            let first_index = check::first_index(append);
            check::check_offset(first_index, first, newest.end).map_err(refused)?;
            // A new leader may resend entries from long before the log's end.
            let is_here = |entry: &&RaftLogEntry| {
                let term = self.shared.log.term_at(LogIndex::new(entry.log_id.index));
                term.is_some_and(|term| term.get() == *entry.log_id.leader_id)
            };
            let known = entries.iter().take_while(is_here).count();
            return Ok(CheckedEntries { entries, known });
        }
        // Where this append joins the log depends on the appends in flight, so wait for them.
        self.answer_all().await;
        let known = match check::junction(append, &entries, &*self.shared).map_err(refused)? {
            Junction::Gap => {
                entries.clear();
                0
            }
            Junction::Nothing => entries.len(),
            Junction::At(at) => {
                let index = check::first_index(append) + at as u64;
                let offset = offset_at(&self.shared.log, LogIndex::new(index)).await;
                let offset = offset.map_err(|error| error.to_string())?;
                if let Some(batch) = append.batches.get(at) {
                    check::check_offset(index, batch, offset).map_err(refused)?;
                }
                at
            }
        };
        Ok(CheckedEntries { entries, known })
    }

    fn remember(&mut self, append: &Append, entries: &[RaftLogEntry]) {
        if let (Some(entry), Some(batch)) = (entries.last(), append.batches.last()) {
            self.newest = Some(LastSubmitted {
                vote: append.vote,
                id: entry.log_id,
                end: batch.header().end_offset(),
            });
        }
    }

    /// Ends the newcomer state once the replica has caught up.
    fn catch_up(&self, matched: Option<RaftLogId>, append: &InFlightAppend) {
        let newcomer = &self.shared.newcomer;
        if !newcomer.is_established()
            && newcomer.has_caught_up(matched, append.committed, &append.vote)
        {
            let log = self.shared.log.path().display();
            tracing::debug!(%log, "a newcomer has caught up");
            if let Some(raft) = self.instances.current() {
                raft.runtime_config().elect(true);
            }
            newcomer.forget();
        }
    }

    fn answered(&mut self, answer: Option<FollowerAppendResult>) {
        let next = self.unanswered.pop_front();
        let ended = match answer {
            Some(Ok(result)) => {
                if let Some(next) = next {
                    if let Ok(matched) = &result {
                        let position = FollowerPosition {
                            vote: next.vote,
                            matched: *matched,
                            committed: next.committed,
                        };
                        self.instances.ticks.heard(next.came, Some(position));
                        // A leader sends its commit index with a backlog (entries that are all committed) even if it
                        // has no lease. So a backlog does not prove that this follower is current.
                        let is_backlog = next.has_entries && *matched <= next.committed;
                        if !is_backlog {
                            self.shared.record_leader_commit(position, next.came);
                        }
                        self.synced_vote = Some(next.vote);
                        self.catch_up(*matched, &next);
                    }
                    next.reply.answer(appended(&self.shared, result.clone()));
                }
                result.is_err()
            }
            Some(Err(fatal)) => {
                if let Some(next) = next {
                    next.reply.refuse(fatal.to_string());
                }
                true
            }
            // Dropping the slot reports an unknown outcome.
            None => true,
        };
        if ended {
            // Raft may still accept or refuse later appends; the sender restarts either way.
            self.feed = None;
            self.newest = None;
            self.unanswered.clear();
        }
    }
}

impl Feed {
    fn into(raft: &Arc<Instance>) -> Self {
        let (requests, mut received) = light_mpsc::unbounded();
        let input = futures_util::stream::poll_fn(move |context| received.poll_recv(context));
        Self {
            instance: Arc::downgrade(raft),
            requests,
            answers: raft.stream_append(input).boxed(),
        }
    }
}

/// The reply to an append.
pub(super) fn appended(shared: &GroupShared, result: StreamAppendResult<Types>) -> PeerReply {
    let appended = Appended {
        is_established: shared.newcomer.is_established(),
        result,
    };
    PeerReply::of_head(wire::encode_appended(&appended))
}

/// The base offset that an entry at `index` must have: the offset of the existing entry there, or else the log's end
/// offset.
async fn offset_at(log: &Log, index: LogIndex) -> std::io::Result<Offset> {
    let ends = log.ends();
    if index >= ends.end_index {
        return Ok(ends.end_offset);
    }
    let there = index..index.next();
    if let Some(found) = log.recent_headers(there.clone(), 1).first() {
        return Ok(found.header.base_offset());
    }
    let log = log.clone();
    blocking(move || {
        let found = log.read_headers(there, 1).map_err(std::io::Error::other)?;
        let gone = || std::io::Error::other(format!("entry {index} has just been cut off"));
        let found = found.first().ok_or_else(gone)?;
        Ok(found.header.base_offset())
    })
    .await
}

impl LocalLog for GroupShared {
    fn term_at(&self, index: LogIndex) -> Option<Term> {
        self.log.term_at(index)
    }

    fn committed(&self) -> Option<RaftLogId> {
        self.last_committed()
    }
}
