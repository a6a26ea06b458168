//! A small executor that runs the write-path tasks of all groups of one core inside a single tokio task.
//!
//! tokio makes a system call for each task that another thread wakes; here only the first wake-up makes one. Also, a
//! task woken by the running task runs next, so a batch passes through its group while the group's data is still in the
//! CPU cache.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::mem;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use peers::wakes::{deferring_wakes, defers_task, take_unless_deferred};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::{coop, yield_now};

use crate::process;

/// The core's sockets and timers get their turn after this many polls.
const POLLS_AT_ONCE: usize = 128;

/// The queue whose tasks this thread is polling.
struct RunningQueue {
    queue: Arc<RunQueue>,
    /// The tasks that the polled tasks have woken, which run next.
    next: VecDeque<Arc<CoreTask>>,
}

thread_local! {
    static RUNNING: RefCell<Option<RunningQueue>> = const { RefCell::new(None) };
}

/// Spawns tasks on one core. After this handle is dropped, the tokio task ends when the last spawned task does.
pub(crate) struct CoreTasks(Arc<RunQueue>);

#[derive(Default)]
struct RunQueue(Mutex<RunQueueState>);

#[derive(Default)]
struct RunQueueState {
    /// Ordered by task number, so that a simulation drops the tasks in the same order each time.
    unfinished: BTreeMap<u64, Arc<CoreTask>>,
    last_number: u64,
    woken: VecDeque<Arc<CoreTask>>,
    sleeping: Option<Waker>,
    is_abandoned: bool,
    has_stopped: bool,
}

struct CoreTask {
    number: u64,
    queue: Arc<RunQueue>,
    is_woken: AtomicBool,
    future: Mutex<Option<BoxFuture<'static, ()>>>,
}

/// Polls the tasks of a queue. Drops the unfinished ones when the runtime drops it.
struct TaskRunner(Arc<RunQueue>);

/// Spawns a task on the caller's [`CoreTasks`], or on tokio if the caller is a plain tokio task. See
/// [`CoreTasks::spawn`].
pub(crate) fn spawn<F: Future<Output: Send> + Send + 'static>(
    future: F,
) -> oneshot::Receiver<F::Output> {
    let (future, output) = erase(future);
    match RUNNING.with_borrow(|running| Some(running.as_ref()?.queue.clone())) {
        Some(queue) => queue.add(future),
        None => drop(process::spawn(future)),
    }
    output
}

impl CoreTasks {
    pub(crate) fn start(home: &Handle) -> Self {
        let queue = Arc::<RunQueue>::default();
        let runner = TaskRunner(queue.clone());
        process::spawn_on(home, async move {
            let mut some = pin!(poll_fn(|context| runner.poll_some(context)));
            while deferring_wakes(some.as_mut()).await {
                yield_now().await;
            }
        });
        Self(queue)
    }

    /// Spawns a task and returns a receiver for its output. Dropping the receiver does not cancel the task. The
    /// receiver fails if the task panics or the core stops.
    pub(crate) fn spawn<F: Future<Output: Send> + Send + 'static>(
        &self,
        future: F,
    ) -> oneshot::Receiver<F::Output> {
        let (future, output) = erase(future);
        self.0.add(future);
        output
    }
}

impl Drop for CoreTasks {
    fn drop(&mut self) {
        self.0.0.lock().is_abandoned = true;
        self.0.wake();
    }
}

fn erase<F: Future<Output: Send> + Send + 'static>(
    future: F,
) -> (BoxFuture<'static, ()>, oneshot::Receiver<F::Output>) {
    let (sender, output) = oneshot::channel();
    let caught = AssertUnwindSafe(future).catch_unwind();
    (
        caught
            .map(|ended| drop(ended.map(|it| sender.send(it))))
            .boxed(),
        output,
    )
}

impl RunQueue {
    fn add(self: &Arc<Self>, future: BoxFuture<'static, ()>) {
        let mut state = self.0.lock();
        if state.has_stopped {
            return;
        }
        state.last_number += 1;
        let task = Arc::new(CoreTask {
            number: state.last_number,
            queue: self.clone(),
            is_woken: AtomicBool::new(false),
            future: Mutex::new(Some(future)),
        });
        state.unfinished.insert(task.number, task.clone());
        drop(state);
        task.wake();
    }

    fn wake(&self) {
        let sleeping = self.0.lock().sleeping.take();
        sleeping.into_iter().for_each(Waker::wake);
    }
}

impl Wake for CoreTask {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let runs_next = RUNNING.try_with(|running| match &mut *running.borrow_mut() {
            Some(RunningQueue { queue, next }) if Arc::ptr_eq(queue, &self.queue) => {
                if !self.is_woken.swap(true, Ordering::AcqRel) {
                    next.push_back(self.clone());
                }
                true
            }
            _ => false,
        });
        if runs_next == Ok(true)
            || defers_task(|| self.clone().into())
            || self.is_woken.swap(true, Ordering::AcqRel)
        {
            return;
        }
        let mut state = self.queue.0.lock();
        if !state.has_stopped {
            state.woken.push_back(self.clone());
        }
        let sleeping = take_unless_deferred(&mut state.sleeping);
        drop(state);
        sleeping.into_iter().for_each(Waker::wake);
    }
}

impl TaskRunner {
    /// Polls up to `POLLS_AT_ONCE` tasks. Returns `Ready(true)` if the runner must yield and then poll again, and
    /// `Ready(false)` if it has finished for good.
    fn poll_some(&self, context: &Context<'_>) -> Poll<bool> {
        let queue = &self.0;
        queue.0.lock().sleeping = None;
        RUNNING.set(Some(RunningQueue {
            queue: queue.clone(),
            next: VecDeque::new(),
        }));
        for _ in (0..POLLS_AT_ONCE).take_while(|_| coop::has_budget_remaining()) {
            let next = RUNNING.with_borrow_mut(|running| running.as_mut()?.next.pop_front());
            let Some(task) = next.or_else(|| queue.0.lock().woken.pop_front()) else {
                break;
            };
            task.poll();
        }
        let mut state = queue.0.lock();
        // The remaining locally woken tasks go to the back of the queue, or a busy group would starve the others.
        state
            .woken
            .extend(RUNNING.take().into_iter().flat_map(|running| running.next));
        if state.is_abandoned && state.unfinished.is_empty() {
            return Poll::Ready(false);
        }
        if state.woken.is_empty() {
            state.sleeping = Some(context.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(true)
    }
}

impl CoreTask {
    fn poll(self: Arc<Self>) {
        // A swap rather than a store, so that this poll sees the writes of a waker that found the flag already set.
        self.is_woken.swap(false, Ordering::AcqRel);
        let waker = Waker::from(self.clone());
        let mut context = Context::from_waker(&waker);
        let ended = self
            .future
            .lock()
            .take_if(|it| it.poll_unpin(&mut context).is_ready());
        if ended.is_some() {
            self.queue.0.lock().unfinished.remove(&self.number);
        }
    }
}

impl Drop for TaskRunner {
    fn drop(&mut self) {
        let stopped = RunQueueState {
            has_stopped: true,
            ..RunQueueState::default()
        };
        let state = mem::replace(&mut *self.0.0.lock(), stopped);
        for task in state.unfinished.into_values() {
            drop(task.future.lock().take());
        }
    }
}

#[cfg(test)]
mod tests;
