//! Writes a partition that has no other member, without a Raft instance: an entry is committed once its own log has
//! acknowledged it. The entries, checkpoints and votes are those that openraft would store.
//!
//! ```text
//! proposer ─▶ SoleInbox ─▶ home core: decide, append ─▶ the log's callback ─▶ home core: apply, publish, answer
//! ```
//!
//! A small batch that finds the writer idle is written on its proposer's core instead. In one *pass* over the
//! inbox, a core appends the new proposals and answers the committed ones.
//!
//! The writer and a Raft instance never run together. The writer opens when an elected instance has applied its whole
//! log and shut down, and is drained before the next one starts. To Raft, the leader has kept its term.

mod cores;
mod entries;

use std::mem;
use std::sync::{Arc, Weak};
use std::time::Duration;

use model::LogIndex;
use parking_lot::Mutex;
use segment_log::SyncFailed;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::raft::proposal::Proposal;
use crate::raft::responder::{Proposer, WriteOutcome};
use crate::raft::shared::GroupShared;

pub(crate) use cores::SoleCore;
use entries::SoleEntries;

/// Limit on the wait for a drain. A drain blocks the log purge, so it must end even if its entries wait for disk space.
const DRAIN_WAIT_MAX: Duration = Duration::from_secs(10);

pub(crate) struct SoleWriter {
    core: Arc<SoleCore>,
    /// Weak, so that a stopped writer does not keep the log open.
    shared: Weak<GroupShared>,
    /// The entries in flight; `None` while the writer is closed or hibernates. The lock is held for a whole pass, and
    /// is taken before `inbox`.
    entries: Mutex<Option<Box<SoleEntries>>>,
    inbox: Mutex<SoleInbox>,
    /// Notified when the writer wakes, is drained or stops.
    changed: Notify,
}

#[derive(Default)]
struct SoleInbox {
    is_open: bool,
    term: u64,
    proposals: Vec<(Proposal, Proposer)>,
    /// Whether none of `proposals` needs a sync.
    are_transient: bool,
    /// The number of accepted proposals that have no outcome yet, whether they are in `proposals` or in the log.
    unanswered: usize,
    /// The end of the entries that the log has acknowledged.
    committed: LogIndex,
    /// The proposer's core, if it runs the pass instead of the home core. It does so for a lone small batch, and for
    /// the proposals that join that pass.
    guest_core: Option<Arc<SoleCore>>,
    /// Whether the writer is queued on a core, or its pass is running.
    is_scheduled: bool,
    is_awake: bool,
    /// Why nothing more is written.
    stopped: Option<Arc<str>>,
}

impl SoleWriter {
    /// Creates a writer that is not yet open.
    pub(crate) fn new(core: Arc<SoleCore>, shared: &Arc<GroupShared>) -> Arc<Self> {
        Arc::new(Self {
            core,
            shared: Arc::downgrade(shared),
            entries: Mutex::default(),
            inbox: Mutex::default(),
            changed: Notify::new(),
        })
    }

    /// Takes proposals in `term` from now on. The whole log must be applied.
    pub(crate) fn open(&self, term: u64, is_awake: bool) {
        let mut inbox = self.inbox.lock();
        inbox.is_open = true;
        inbox.term = term;
        inbox.is_awake = is_awake;
    }

    pub(crate) fn is_open(&self) -> bool {
        self.inbox.lock().is_open
    }

    /// Whether the writer was written to recently, and so does not hibernate.
    pub(crate) fn is_awake(&self) -> bool {
        self.inbox.lock().is_awake
    }

    /// Accepts the proposals as adjacent entries; each proposer then gets an outcome. Returns the proposals if the
    /// writer is closed. With `is_transient`, they may be committed without a sync.
    #[must_use]
    pub(crate) fn offer<P: IntoIterator<Item = (Proposal, Proposer)>>(
        self: &Arc<Self>,
        term: u64,
        proposals: P,
        is_transient: bool,
    ) -> Option<P> {
        let mut inbox = self.inbox.lock();
        if !inbox.is_open {
            return Some(proposals);
        }
        if inbox.term != term || inbox.stopped.is_some() {
            drop(inbox);
            answer_all(proposals, &WriteOutcome::NotLeader(None));
            return None;
        }
        let before = inbox.proposals.len();
        inbox.are_transient = is_transient && (before == 0 || inbox.are_transient);
        inbox.proposals.extend(proposals);
        let is_lone =
            inbox.unanswered == 0 && inbox.proposals.iter().all(|(it, _)| it.is_small_batch());
        inbox.guest_core = is_lone.then(|| self.core.nearer()).flatten();
        inbox.unanswered += inbox.proposals.len() - before;
        if !mem::replace(&mut inbox.is_awake, true) {
            self.changed.notify_waiters();
        }
        self.schedule(inbox);
        None
    }

    /// Closes the writer once all its entries are applied, so that a Raft instance can start. On an error it stays
    /// open. Must not be cancelled.
    pub(crate) async fn drain(&self) -> Result<(), Arc<str>> {
        if !mem::take(&mut self.inbox.lock().is_open) {
            return Ok(());
        }
        let drained = self.until(|inbox| match &inbox.stopped {
            Some(reason) => Some(Err(reason.clone())),
            None => (inbox.unanswered == 0).then_some(Ok(())),
        });
        let late =
            |_| Err(format!("its disk has not taken its entries within {DRAIN_WAIT_MAX:?}").into());
        let drained = timeout(DRAIN_WAIT_MAX, drained).await.unwrap_or_else(late);
        match drained {
            Ok(()) => self.hibernate(),
            Err(_) => self.inbox.lock().is_open = true,
        }
        drained
    }

    /// Stops for good. Nothing is appended or applied after this returns; pending proposals have an unknown outcome.
    pub(crate) fn stop(&self, reason: &str) {
        let mut entries = self.entries.lock();
        let proposals = {
            let mut inbox = self.inbox.lock();
            inbox.stopped.get_or_insert_with(|| reason.into());
            mem::take(&mut inbox.proposals)
        };
        *entries = None;
        answer_all(proposals, &WriteOutcome::Unknown);
        self.changed.notify_waiters();
    }

    /// Lets the writer hibernate whenever nothing was committed for `idle`. Returns only when the writer stops, with
    /// the reason.
    pub(crate) async fn keep(&self, idle: Duration) -> Arc<str> {
        let hibernate_when_idle = async {
            loop {
                let before = self
                    .until(|inbox| inbox.is_awake.then_some(inbox.committed))
                    .await;
                Box::pin(sleep(idle)).await;
                if self.inbox.lock().committed == before {
                    self.hibernate();
                }
            }
        };
        tokio::select! {
            biased;
            reason = self.until(|inbox| inbox.stopped.clone()) => reason,
            never = hibernate_when_idle => never,
        }
    }

    /// Frees the memory that only a busy writer needs, unless proposals are pending.
    fn hibernate(&self) {
        let mut entries = self.entries.lock();
        let mut inbox = self.inbox.lock();
        if inbox.unanswered > 0 || !mem::take(&mut inbox.is_awake) {
            return;
        }
        inbox.proposals = Vec::new();
        drop(inbox);
        *entries = None;
        if let Some(shared) = self.shared.upgrade() {
            shared.hibernate();
        }
    }

    async fn until<T>(&self, found: impl Fn(&SoleInbox) -> Option<T>) -> T {
        loop {
            let changed = self.changed.notified();
            if let Some(found) = found(&self.inbox.lock()) {
                return found;
            }
            changed.await;
        }
    }

    /// Queues the writer on a core, unless it is already scheduled. Releases the lock first, because the woken core
    /// takes it at once.
    fn schedule(self: &Arc<Self>, mut inbox: parking_lot::MutexGuard<'_, SoleInbox>) {
        if !mem::replace(&mut inbox.is_scheduled, true) {
            let guest = inbox.guest_core.clone();
            drop(inbox);
            guest.as_ref().unwrap_or(&self.core).schedule(self);
        }
    }

    /// The log's callback, which may run inside a pass or under the log's locks.
    fn on_durable(self: &Arc<Self>, end: LogIndex, outcome: Result<(), SyncFailed>) {
        let mut inbox = self.inbox.lock();
        match outcome {
            Ok(()) => inbox.committed = inbox.committed.max(end),
            Err(failed) => drop(
                inbox
                    .stopped
                    .get_or_insert_with(|| failed.to_string().into()),
            ),
        }
        self.schedule(inbox);
    }

    /// Appends the new proposals and answers the committed ones. After an error the caller must stop the writer.
    fn run_pass(self: &Arc<Self>) -> Result<(), Arc<str>> {
        let text = |error: std::io::Error| Arc::from(error.to_string());
        let mut entries = self.entries.lock();
        let mut inbox = self.inbox.lock();
        inbox.check_runs()?;
        // Without proposals, a Raft instance may have taken over.
        let Some(shared) = self.shared.upgrade().filter(|_| inbox.unanswered > 0) else {
            inbox.is_scheduled = false;
            return Ok(());
        };
        // Move the elements instead of taking the vector: freeing memory that another thread allocated contends for the
        // allocator's lock.
        let term = inbox.term;
        let mut proposals = Vec::new();
        proposals.append(&mut inbox.proposals);
        let are_transient = inbox.are_transient;
        drop(inbox);
        let entries = entries.get_or_insert_with(|| Box::new(SoleEntries::new(shared)));
        if !proposals.is_empty() {
            let this = Arc::downgrade(self);
            let appended = entries.append(term, proposals, are_transient, move |end, outcome| {
                if let Some(this) = this.upgrade() {
                    this.on_durable(end, outcome);
                }
            });
            appended.map_err(text)?;
        }
        let committed = self.inbox.lock().committed;
        let answered = entries.commit(committed).map_err(text)?;
        let mut inbox = self.inbox.lock();
        inbox.check_runs()?;
        inbox.unanswered -= answered;
        inbox.is_scheduled = false;
        if !inbox.proposals.is_empty() || inbox.committed > committed {
            self.schedule(inbox);
        } else if !inbox.is_open {
            self.changed.notify_waiters();
        }
        Ok(())
    }
}

impl SoleInbox {
    fn check_runs(&self) -> Result<(), Arc<str>> {
        self.stopped.clone().map_or(Ok(()), Err)
    }
}

fn answer_all(proposals: impl IntoIterator<Item = (Proposal, Proposer)>, outcome: &WriteOutcome) {
    for (_, proposer) in proposals {
        proposer.answer(outcome.clone());
    }
}
