//! Receives a group's requests from other replicas, validates them, and passes them to Raft in arrival order on the
//! home core.

pub(crate) mod appends;
mod heartbeats;
mod others;
mod parts;
mod space;

use std::pin::pin;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use model::ReplicaId;
use openraft::rt::MpscReceiver;
use parking_lot::Mutex;
use peers::{GroupInbox, PeerReply, PeerRequest, ReplySlot, RequestKind};

use crate::group::RaftGroup;
use crate::modes::recovery::repair::serve;
use crate::modes::{Instances, follower};
use crate::process;
use crate::raft::light_mpsc::{self, LightReceiver, LightSender};
use appends::Appends;
use parts::SnapshotAssembler;

/// Limit on a group's queued heartbeats. A leader sends them without waiting for responses, so they pile up on a
/// stalled disk.
const HEARTBEATS_MAX: usize = 64;

struct InboxRequest {
    from: Option<ReplicaId>,
    request: PeerRequest,
    reply: ReplySlot,
    counted: RequestGuard,
}

/// Counts pending requests by its reference count: each request holds a clone.
type RequestGuard = Arc<()>;

/// The sending end of a worker's queue; `None` while there is no worker.
type WorkerQueue = Mutex<Option<LightSender<InboxRequest>>>;

/// Queues a group's requests for its worker, a task that exists only while the group is awake and has received a
/// request. Dropping the inbox ends the worker.
pub(crate) struct Inbox {
    group: Weak<RaftGroup>,
    queue: Arc<WorkerQueue>,
    heartbeats: RequestGuard,
    /// Counts the pending requests other than heartbeats, such as appends and votes. While there is one, no heartbeat
    /// may bypass Raft: Raft may be stuck, or about to grant a vote.
    others: RequestGuard,
}

impl Inbox {
    /// Creates the inbox. Its queue has no limit of its own: the senders' in-flight limits and `HEARTBEATS_MAX` bound
    /// it.
    pub(crate) fn new(group: Weak<RaftGroup>) -> Self {
        Self {
            group,
            queue: Arc::default(),
            heartbeats: RequestGuard::default(),
            others: RequestGuard::default(),
        }
    }

    /// Starts a worker on the group's home core.
    fn start_worker(&self) -> LightSender<InboxRequest> {
        let (queue, delivered) = light_mpsc::unbounded();
        if let Some(group) = self.group.upgrade() {
            let worker = Worker {
                group: self.group.clone(),
                queue: Arc::downgrade(&self.queue),
                appends: Appends::new(group.instances.clone()),
                parts: SnapshotAssembler::default(),
            };
            let run = worker.run(group.instances.clone(), delivered);
            group.instances.tasks().spawn(run);
        }
        queue
    }
}

impl GroupInbox for Inbox {
    fn deliver(&self, from: Option<ReplicaId>, request: PeerRequest, reply: ReplySlot) {
        if request.kind == RequestKind::Heartbeat
            && RequestGuard::strong_count(&self.others) == 1
            && let Some((group, from)) = self.group.upgrade().zip(from)
            && let Some(answer) = heartbeats::answer_repeat(&group.instances, from, &request)
        {
            return reply.answer(answer);
        }
        let is_heartbeat = matches!(
            request.kind,
            RequestKind::Heartbeat | RequestKind::Hibernate | RequestKind::Rest
        );
        if is_heartbeat && RequestGuard::strong_count(&self.heartbeats) > HEARTBEATS_MAX {
            return reply.refuse("too many unanswered heartbeats: the replica is stalled");
        }
        let mut queue = self.queue.lock();
        let queue = queue.get_or_insert_with(|| self.start_worker());
        // A closing group drops the slot, which notifies the sender.
        let _ = queue.push(InboxRequest {
            from,
            request,
            reply,
            counted: if is_heartbeat {
                self.heartbeats.clone()
            } else {
                self.others.clone()
            },
        });
    }
}

/// Handles a group's requests in order.
struct Worker {
    group: Weak<RaftGroup>,
    queue: Weak<WorkerQueue>,
    appends: Appends,
    parts: SnapshotAssembler,
}

impl Worker {
    async fn run(mut self, instances: Arc<Instances>, mut delivered: LightReceiver<InboxRequest>) {
        let mut changed = pin!(instances.changed.notified());
        loop {
            tokio::select! {
                () = self.appends.next_answer() => continue,
                () = &mut changed => changed.set(instances.changed.notified()),
                next = delivered.recv() => match next {
                    Some(next) => self.take(next).await,
                    None => return,
                },
            }
            if instances.dormant().is_some() && self.parts.is_empty() && self.retires(&delivered) {
                return;
            }
        }
    }

    /// Detaches this worker from the inbox and returns true, unless a request is queued. The next request then starts a
    /// new worker.
    fn retires(&self, delivered: &LightReceiver<InboxRequest>) -> bool {
        let is_taken =
            |queue: Arc<WorkerQueue>| queue.lock().take_if(|_| delivered.is_empty()).is_some();
        self.queue.upgrade().is_some_and(is_taken)
    }

    async fn take(&mut self, delivered: InboxRequest) {
        let InboxRequest {
            from,
            request,
            reply,
            counted,
        } = delivered;
        let Some(group) = self.group.upgrade() else {
            return;
        };
        let kind = request.kind;
        let Some(from) = from else {
            match kind {
                RequestKind::Propose => {
                    drop(process::spawn(others::propose(group, request, reply)))
                }
                _ => reply.refuse("only a replica may ask for this"),
            }
            return;
        };
        match kind {
            RequestKind::Append | RequestKind::Heartbeat => {
                self.appends.take(from, request, reply, Some(counted)).await;
            }
            RequestKind::Hibernate | RequestKind::Rest => {
                let answer = follower::answer(&group.instances, &mut self.appends, from, &request);
                let answer = Box::pin(answer).await;
                reply.respond(answer.map(|answer| PeerReply::of_head(answer.encode())));
            }
            RequestKind::AppliedIndex => {
                // A new or a deposed leader may lack acknowledged commands.
                let is_current = group.serves() && group.is_confirmed();
                let index = group.shared.applied.read().position.next().get();
                let mut head = index.to_be_bytes().to_vec();
                head.push(u8::from(is_current));
                reply.answer(PeerReply::of_head(head));
            }
            RequestKind::WatchCommits => {
                let reads = &group.shared.links.follower_reads;
                let term = group.leader().term;
                reads.add_watcher(from, term.get());
                reply.answer(PeerReply::default());
            }
            RequestKind::Pulse => reply.refuse("a pulse is not for a group"),
            RequestKind::Service | RequestKind::UrgentService => {
                reply.refuse("a service request is not for a group")
            }
            RequestKind::Vote | RequestKind::PreVote => {
                process::spawn(async move {
                    reply.respond(others::vote(&group, from, request).await);
                    drop(counted);
                });
            }
            // A snapshot must not overtake earlier appends, and waiting for the disk here would delay heartbeats.
            RequestKind::Snapshot if self.appends.is_writing() => {
                reply.refuse("earlier entries are still being written");
            }
            RequestKind::Snapshot => match self.parts.take(from, &request) {
                Ok(Some((head, bytes))) => {
                    process::spawn(async move {
                        reply.respond(others::snapshot(&group, from, head, bytes).await);
                    });
                }
                Ok(None) => reply.answer(PeerReply::of_head(Bytes::new())),
                Err(reason) => reply.refuse(reason),
            },
            RequestKind::TransferLeader => {
                process::spawn(async move {
                    reply.respond(others::transfer(&group, from, request).await);
                });
            }
            RequestKind::ReadEntries => {
                process::spawn(serve::answer(group, from, request, reply));
            }
            RequestKind::Propose => {
                process::spawn(others::propose(group, request, reply));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use model::GroupId;
    use peers::ReplyOutcome;

    #[test]
    fn only_heartbeats_are_refused_at_the_queue_limit() {
        let (queue, mut delivered) = light_mpsc::unbounded();
        let inbox = Inbox::new(Weak::new());
        *inbox.queue.lock() = Some(queue);
        let refused = Arc::new(AtomicUsize::new(0));
        let deliver = |kind| {
            let request = PeerRequest {
                group: GroupId::METADATA,
                kind,
                head: Bytes::new(),
                entries: Vec::new(),
            };
            let count = refused.clone();
            let reply = ReplySlot::new(move |answered| {
                let is_refused = matches!(answered, ReplyOutcome::Refused(_));
                count.fetch_add(usize::from(is_refused), Ordering::Relaxed);
            });
            inbox.deliver(Some(ReplicaId::new(1)), request, reply);
        };
        for _ in 0..HEARTBEATS_MAX + 10 {
            deliver(RequestKind::Heartbeat);
        }
        for _ in 0..HEARTBEATS_MAX + 10 {
            deliver(RequestKind::Append);
        }
        assert_eq!(refused.load(Ordering::Relaxed), 10);
        drop(delivered.try_recv().unwrap());
        deliver(RequestKind::Heartbeat);
        deliver(RequestKind::Heartbeat);
        assert_eq!(refused.load(Ordering::Relaxed), 11);
    }
}
