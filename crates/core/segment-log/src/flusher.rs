//! The sync threads' work queue. Several logs flush in parallel, each at most once at a time.
//!
//! A log is queued once, however much it has staged; a flush takes everything staged when it starts. Logs with small
//! writes are flushed as a group, by one thread at a time, while further ones collect for the next group. A separate
//! thread periodically syncs the recorded ends.
//!
//! Without sync threads, a callback notifies the owner of the `LogDirectory`, which then does this work itself.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use crate::directory::DirectoryContext;
use crate::log::{LogInner, flush_group};

/// Maximum delay before durable ends are recorded.
pub(crate) const RECORD_INTERVAL: Duration = Duration::from_millis(100);

/// Called when flush work is pending and there are no sync threads. Must not block or call the directory.
pub type OnFlushWork = Box<dyn Fn(FlushWork) + Send + Sync>;

/// The kind of pending work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlushWork {
    /// Write and sync the dirty logs.
    Flush,
    /// After a delay, record the durable ends and retry writes that wait for space.
    RecordEnds,
}

#[derive(Default)]
pub(crate) struct FlushQueue {
    state: Mutex<QueueState>,
    work: Condvar,
    note: Condvar,
    owner: OnceLock<OnFlushWork>,
}

#[derive(Default)]
struct QueueState {
    /// Logs that need their own flush.
    dirty: VecDeque<Arc<LogInner>>,
    /// Logs with small writes, for a group flush.
    small_writes: Vec<Arc<LogInner>>,
    /// Whether a group flush is running.
    is_gathering: bool,
    /// Whether the last work taken was a group flush. If so, `dirty` goes next, to avoid starvation.
    was_group_flush: bool,
    /// Logs waiting for space, retried when the recorded ends are next synced.
    later: Vec<Arc<LogInner>>,
    stopped: bool,
    is_abandoned: bool,
    ends_moved: bool,
}

enum SyncWork {
    Flush(Arc<LogInner>),
    GroupFlush(Vec<Arc<LogInner>>),
}

impl FlushQueue {
    /// Queues a log for the next free thread. The caller ensures that it is queued only once.
    pub(crate) fn push(&self, log: Arc<LogInner>, writes_little: bool) {
        let is_taken = {
            let mut state = self.state.lock();
            if state.is_abandoned {
                return;
            }
            match writes_little {
                true => state.small_writes.push(log),
                false => state.dirty.push_back(log),
            }
            writes_little && state.is_gathering
        };
        if !is_taken {
            self.work.notify_one();
        }
        self.call_owner(FlushWork::Flush);
    }

    /// Queues a log for a delayed retry.
    pub(crate) fn push_later(&self, log: Arc<LogInner>) {
        self.state.lock().later.push(log);
        self.note.notify_one();
        self.call_owner(FlushWork::RecordEnds);
    }

    /// Signals that a durable end has moved and must be recorded.
    pub(crate) fn ends_moved(&self) {
        let mut state = self.state.lock();
        if !state.ends_moved {
            state.ends_moved = true;
            self.note.notify_one();
            drop(state);
            self.call_owner(FlushWork::RecordEnds);
        }
    }

    /// Sets the owner's callback. Only the first call has an effect.
    pub(crate) fn set_owner(&self, owner: OnFlushWork) {
        self.owner.get_or_init(|| owner);
    }

    fn call_owner(&self, work: FlushWork) {
        if let Some(owner) = self.owner.get() {
            owner(work);
        }
    }

    pub(crate) fn stop(&self) {
        self.state.lock().stopped = true;
        self.work.notify_all();
        self.note.notify_all();
    }

    /// Drops all queued logs and accepts no more: no thread would flush them, and a queued log keeps the queue alive.
    pub(crate) fn abandon(&self) {
        let mut state = self.state.lock();
        state.is_abandoned = true;
        let dirty = std::mem::take(&mut state.dirty);
        let waiting = (
            std::mem::take(&mut state.small_writes),
            std::mem::take(&mut state.later),
        );
        drop(state);
        // Drop outside the lock: dropping a log records its unsynced state.
        drop((dirty, waiting));
    }

    /// Body of a sync thread.
    pub(crate) fn run(&self, shared: &DirectoryContext) {
        while let Some(work) = self.next() {
            match work {
                SyncWork::Flush(log) => log.run_queued_flush(),
                SyncWork::GroupFlush(logs) => {
                    let mut others = flush_group(shared, logs);
                    // Run a single short flush here, while more logs collect.
                    if let [log] = &*others
                        && log.is_flush_short()
                    {
                        log.run_queued_flush();
                        others.clear();
                    }
                    self.gathered(others);
                }
            }
            if shared.writable.has_excess() {
                // Queued logs may depend on this thread; wake another.
                self.work.notify_one();
                shared.writable.close_excess();
            }
        }
    }

    /// Ends a group flush and queues the logs that need their own.
    fn gathered(&self, others: Vec<Arc<LogInner>>) {
        let mut state = self.state.lock();
        state.is_gathering = false;
        let waiting = others.len() + usize::from(!state.small_writes.is_empty());
        state.dirty.extend(others);
        drop(state);
        // This thread takes the first item itself; wake one thread for each of the others.
        for _ in 1..waiting {
            self.work.notify_one();
        }
    }

    /// Flushes each dirty log once, in queue order.
    pub(crate) fn run_dirty(&self, shared: &DirectoryContext) {
        let (dirty, little) = {
            let mut state = self.state.lock();
            let little = std::mem::take(&mut state.small_writes);
            (std::mem::take(&mut state.dirty), little)
        };
        let others = flush_group(shared, little);
        for log in dirty.into_iter().chain(others) {
            log.run_queued_flush();
            shared.writable.close_excess();
        }
    }

    /// Starts an interval of the recording thread: requeues the logs that wait for space.
    pub(crate) fn begin_interval(&self) {
        let mut state = self.state.lock();
        state.ends_moved = false;
        let later = std::mem::take(&mut state.later);
        let waiting = !later.is_empty();
        state.dirty.extend(later);
        drop(state);
        if waiting {
            self.work.notify_all();
            self.call_owner(FlushWork::Flush);
        }
    }

    fn next(&self) -> Option<SyncWork> {
        let mut state = self.state.lock();
        loop {
            let is_turn = !state.was_group_flush || state.dirty.is_empty();
            if is_turn && !state.is_gathering && !state.small_writes.is_empty() {
                state.is_gathering = true;
                state.was_group_flush = true;
                return Some(SyncWork::GroupFlush(std::mem::take(
                    &mut state.small_writes,
                )));
            }
            state.was_group_flush = false;
            if let Some(log) = state.dirty.pop_front() {
                return Some(SyncWork::Flush(log));
            }
            if state.stopped {
                return None;
            }
            self.work.wait(&mut state);
        }
    }

    /// Body of the recording thread: calls `sync` once per interval in which an end moved.
    pub(crate) fn run_recorder(&self, sync: impl Fn()) {
        let mut state = self.state.lock();
        while !state.stopped {
            if !state.ends_moved && state.later.is_empty() {
                self.note.wait(&mut state);
                continue;
            }
            // Shutdown or a delayed log may wake this early, which is harmless.
            self.note.wait_for(&mut state, RECORD_INTERVAL);
            drop(state);
            self.begin_interval();
            sync();
            state = self.state.lock();
        }
    }
}
