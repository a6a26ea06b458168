//! Unsent and unanswered requests to one peer: bounded in bytes, fair between groups, urgent requests first.
//!
//! ```text
//! call ──▶ waiting ──(fits the group's and the peer's limit)──▶ queued ──(the group's turn)──▶ sent ──▶ answered
//! ```
//! The queue uses neither clocks nor sockets.

use std::collections::{HashMap, VecDeque};
use std::mem;
use std::sync::Arc;

use model::{GroupId, ReplicaId};
use tokio::sync::oneshot;

use crate::wire::WireOutcome;
use crate::{PeerCallError, PeerReply, PeerRequest};

pub(crate) type ReplySender = oneshot::Sender<Result<PeerReply, PeerCallError>>;

pub(crate) struct PeerQueue {
    queue_bytes_max: usize,
    group_bytes_max: usize,
    next: u64,
    items: HashMap<u64, Item>,
    urgent: VecDeque<u64>,
    heartbeats: Vec<u64>,
    groups: HashMap<GroupId, GroupQueue>,
    /// Groups with queued requests, in round-robin order.
    ready: VecDeque<GroupId>,
    /// Groups whose next waiting request is a candidate for admission.
    wanting: VecDeque<GroupId>,
    /// Bytes queued or sent, excluding urgent requests.
    held: usize,
}

/// The result of [`PeerQueue::push`].
pub(crate) struct PushedRequest {
    /// The request's id.
    pub(crate) number: u64,
    /// Resolves on admission; `None` if the request did not have to wait for capacity.
    pub(crate) admission: Option<oneshot::Receiver<()>>,
}

struct Item {
    to: ReplicaId,
    group: GroupId,
    /// The request; `None` once it is sent.
    request: Option<PeerRequest>,
    /// Bytes counted against the limits; 0 for urgent requests.
    bytes: usize,
    /// Notifies the caller of admission. `None` once admitted.
    admitted: Option<oneshot::Sender<()>>,
    is_admitted: bool,
    reply: ReplySender,
}

/// The ids of one group's requests. Cancelled ones are skipped.
#[derive(Default)]
struct GroupQueue {
    waiting: VecDeque<u64>,
    queued: VecDeque<u64>,
    held: usize,
    is_ready: bool,
    is_wanting: bool,
}

impl PeerQueue {
    pub(crate) fn new(queue_bytes_max: usize, group_bytes_max: usize) -> Self {
        Self {
            queue_bytes_max,
            group_bytes_max,
            next: 0,
            items: HashMap::new(),
            urgent: VecDeque::new(),
            heartbeats: Vec::new(),
            groups: HashMap::new(),
            ready: VecDeque::new(),
            wanting: VecDeque::new(),
            held: 0,
        }
    }

    /// Adds a request, which may have to wait for capacity.
    pub(crate) fn push(
        &mut self,
        to: ReplicaId,
        request: PeerRequest,
        reply: ReplySender,
    ) -> PushedRequest {
        let number = self.next;
        self.next += 1;
        let group = request.group;
        let kind = request.kind;
        let is_urgent = kind.is_urgent();
        let item = Item {
            to,
            group,
            bytes: if is_urgent {
                0
            } else {
                request.payload_bytes()
            },
            request: Some(request),
            admitted: None,
            is_admitted: is_urgent,
            reply,
        };
        self.items.insert(number, item);
        if kind.is_gathered() {
            self.heartbeats.push(number);
        } else if is_urgent {
            self.urgent.push_back(number);
        } else {
            let of_group = self.groups.entry(group).or_default();
            of_group.waiting.push_back(number);
            self.wants(group);
            self.admit();
        }
        let waiting = self.items.get_mut(&number).filter(|it| !it.is_admitted);
        let admission = waiting.map(|item| {
            let (admitted, admission) = oneshot::channel();
            item.admitted = Some(admitted);
            admission
        });
        PushedRequest { number, admission }
    }

    /// Whether anything can be sent at once.
    pub(crate) fn has_work(&self) -> bool {
        !self.urgent.is_empty() || !self.ready.is_empty()
    }

    pub(crate) fn has_heartbeats(&self) -> bool {
        !self.heartbeats.is_empty()
    }

    /// Takes the next urgent request; it counts as sent.
    pub(crate) fn next_urgent(&mut self) -> Option<(u64, PeerRequest)> {
        while let Some(number) = self.urgent.pop_front() {
            if let Some(request) = self.send(number) {
                return Some((number, request));
            }
        }
        None
    }

    /// Takes all heartbeats; they count as sent.
    pub(crate) fn take_heartbeats(&mut self) -> Vec<(u64, PeerRequest)> {
        let numbers = mem::take(&mut self.heartbeats);
        let send = |number| Some((number, self.send(number)?));
        numbers.into_iter().filter_map(send).collect()
    }

    /// Takes the next group's requests, up to `bytes` in total but at least one. They count as sent.
    pub(crate) fn next_turn(&mut self, bytes: usize) -> Vec<(u64, PeerRequest)> {
        let mut taken = Vec::new();
        let mut left = bytes;
        while taken.is_empty()
            && let Some(group) = self.ready.pop_front()
        {
            while let Some(number) = self.next_queued(group, left, taken.is_empty()) {
                if let Some(request) = self.send(number) {
                    left = left.saturating_sub(request.payload_bytes());
                    taken.push((number, request));
                }
            }
            if let Some(of_group) = self.groups.get_mut(&group) {
                of_group.is_ready = !of_group.queued.is_empty();
                if of_group.is_ready {
                    self.ready.push_back(group);
                }
            }
            self.drop_group_if_idle(group);
        }
        taken
    }

    /// Pops a group's next request if it fits in `bytes` or is the first of the turn.
    fn next_queued(&mut self, group: GroupId, bytes: usize, is_first: bool) -> Option<u64> {
        let of_group = self.groups.get_mut(&group)?;
        let number = *of_group.queued.front()?;
        let fits = self.items.get(&number).is_none_or(|i| i.bytes <= bytes);
        if !fits && !is_first {
            return None;
        }
        of_group.queued.pop_front();
        Some(number)
    }

    /// Completes a request. Ignores a late reply to a cancelled one.
    pub(crate) fn answered(&mut self, number: u64, answer: WireOutcome, frame_bytes_max: usize) {
        // Ignore a reply to a request that has not been sent.
        if self.items.get(&number).is_none_or(|i| i.request.is_some()) {
            return;
        }
        let Some(item) = self.items.remove(&number) else {
            return;
        };
        self.release(item.group, item.bytes);
        let to = item.to;
        let group = item.group;
        let result = match answer {
            WireOutcome::Reply(reply) => Ok(reply),
            WireOutcome::Refused(reason) => Err(PeerCallError::Refused { to, reason }),
            WireOutcome::NoSuchGroup => Err(PeerCallError::NoSuchGroup { to, group }),
            WireOutcome::Dropped => Err(PeerCallError::Dropped { to }),
            WireOutcome::TooLarge(bytes) => Err(PeerCallError::TooLarge {
                bytes,
                limit: frame_bytes_max,
            }),
        };
        // The caller may have stopped waiting.
        let _ = item.reply.send(result);
    }

    /// Cancels a request or discards its reply. Returns whether it was sent, or `None` if it had already completed.
    pub(crate) fn forget(&mut self, number: u64) -> Option<bool> {
        let item = self.items.remove(&number)?;
        if item.is_admitted {
            self.release(item.group, item.bytes);
        } else {
            // The cancelled request may have been blocking smaller ones.
            self.wants(item.group);
            self.admit();
            self.drop_group_if_idle(item.group);
        }
        Some(item.request.is_none())
    }

    /// Fails all requests after the connection is lost.
    pub(crate) fn fail(&mut self, reason: &Arc<str>) {
        for (_, item) in self.items.drain() {
            let to = item.to;
            let reason = reason.clone();
            let error = if item.request.is_some() {
                PeerCallError::Unreachable { to, reason }
            } else {
                PeerCallError::Lost { to, reason }
            };
            let _ = item.reply.send(Err(error));
        }
        self.urgent.clear();
        self.heartbeats.clear();
        self.groups.clear();
        self.ready.clear();
        self.wanting.clear();
        self.held = 0;
    }

    /// Bytes queued and sent.
    pub(crate) fn held_bytes(&self) -> usize {
        self.held
    }

    fn send(&mut self, number: u64) -> Option<PeerRequest> {
        self.items.get_mut(&number)?.request.take()
    }

    fn release(&mut self, group: GroupId, bytes: usize) {
        self.held = self.held.saturating_sub(bytes);
        if let Some(of_group) = self.groups.get_mut(&group) {
            of_group.held = of_group.held.saturating_sub(bytes);
            self.wants(group);
        }
        self.admit();
        self.drop_group_if_idle(group);
    }

    /// Enqueues a group for admission if it has waiting requests.
    fn wants(&mut self, group: GroupId) {
        if let Some(of_group) = self.groups.get_mut(&group)
            && !of_group.is_wanting
            && !of_group.waiting.is_empty()
        {
            of_group.is_wanting = true;
            self.wanting.push_back(group);
        }
    }

    /// Admits requests round-robin until one exceeds the peer's limit. Smaller requests do not overtake it.
    fn admit(&mut self) {
        while let Some(group) = self.wanting.pop_front() {
            let Some(of_group) = self.groups.get_mut(&group) else {
                continue;
            };
            of_group.is_wanting = false;
            let Some(number) = of_group.waiting.front().copied() else {
                continue;
            };
            let Some(item) = self.items.get_mut(&number) else {
                of_group.waiting.pop_front();
                self.wants(group);
                continue;
            };
            // A request above the group's limit is admitted once its queue is empty. The service queue counts as empty
            // while it holds only a few bytes, so that such a request does not wait for long polls.
            let ignored = match group {
                GroupId::SERVICE => self.group_bytes_max / 16,
                _ => 0,
            };
            if of_group.held > ignored && of_group.held + item.bytes > self.group_bytes_max {
                // The group is enqueued again when one of its requests completes.
                continue;
            }
            if self.held > 0 && self.held + item.bytes > self.queue_bytes_max {
                of_group.is_wanting = true;
                self.wanting.push_front(group);
                return;
            }
            item.is_admitted = true;
            of_group.held += item.bytes;
            self.held += item.bytes;
            of_group.waiting.pop_front();
            of_group.queued.push_back(number);
            if !of_group.is_ready {
                of_group.is_ready = true;
                self.ready.push_back(group);
            }
            if let Some(admitted) = item.admitted.take() {
                let _ = admitted.send(());
            }
            self.wants(group);
        }
    }

    fn drop_group_if_idle(&mut self, group: GroupId) {
        let is_idle = self.groups.get(&group).is_some_and(|of_group| {
            of_group.waiting.is_empty()
                && of_group.queued.is_empty()
                && of_group.held == 0
                && !of_group.is_ready
                && !of_group.is_wanting
        });
        if is_idle {
            self.groups.remove(&group);
        }
    }
}

#[cfg(test)]
mod tests;
