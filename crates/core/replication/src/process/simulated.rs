//! A simulated process that shares a thread with others and can be paused or killed.

use std::cell::RefCell;
use std::ops::Range;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::task::{AbortHandle, JoinHandle};

use super::split_mix;

thread_local! {
    static CURRENT: RefCell<Option<SimulatedProcess>> = const { RefCell::new(None) };
}

/// The process that the running task belongs to, in a simulation.
pub(super) fn current() -> Option<SimulatedProcess> {
    CURRENT.with(|current| current.borrow().clone())
}

/// A simulated process; clones share it. Its tasks run on the spawning current-thread runtime.
#[derive(Clone, Debug)]
pub struct SimulatedProcess {
    inner: Arc<Mutex<Inner>>,
}

#[derive(Debug)]
struct Inner {
    random_state: u64,
    paused: bool,
    killed: bool,
    /// Tasks woken during a pause.
    waiting: Vec<Waker>,
    tasks: Vec<AbortHandle>,
    /// Length of `tasks` at which finished ones are removed.
    tasks_max: usize,
    device_delay: Range<Duration>,
}

impl SimulatedProcess {
    /// Creates a process whose blocking calls take no time, until [`set_device_delay`](Self::set_device_delay) is
    /// called.
    pub fn new(seed: u64) -> Self {
        let inner = Inner {
            random_state: seed,
            paused: false,
            killed: false,
            waiting: Vec::new(),
            tasks: Vec::new(),
            tasks_max: 64,
            device_delay: Duration::ZERO..Duration::ZERO,
        };
        Self {
            inner: Arc::new(Mutex::new(inner)),
        }
    }

    /// Spawns a task that belongs to this process. If the process has been killed, the task never runs.
    #[track_caller]
    pub fn spawn<F>(&self, task: F) -> JoinHandle<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        let handle = tokio::spawn(SimulatedTask::<F::Output> {
            process: self.clone(),
            task: Some(Box::pin(task)),
        });
        let mut inner = self.inner.lock();
        if inner.killed {
            handle.abort();
            return handle;
        }
        if inner.tasks.len() >= inner.tasks_max {
            inner.tasks.retain(|task| !task.is_finished());
            inner.tasks_max = 64.max(inner.tasks.len() * 2);
        }
        inner.tasks.push(handle.abort_handle());
        handle
    }

    /// Runs `act` as this process, regardless of a pause or kill.
    pub fn within<R>(&self, act: impl FnOnce() -> R) -> R {
        let _entered = Entered::new(self.clone());
        act()
    }

    /// Suspends the process's tasks and their timers until [`resume`](Self::resume), like SIGSTOP.
    pub fn pause(&self) {
        self.inner.lock().paused = true;
    }

    /// Resumes the process's tasks. The clock kept running during the pause.
    pub fn resume(&self) {
        let waiting = {
            let mut inner = self.inner.lock();
            inner.paused = false;
            std::mem::take(&mut inner.waiting)
        };
        waiting.into_iter().for_each(Waker::wake);
    }

    /// Kills the process. None of its tasks runs again, and the values that they own are dropped soon after.
    pub fn kill(&self) {
        let tasks = {
            let mut inner = self.inner.lock();
            inner.killed = true;
            inner.waiting.clear();
            std::mem::take(&mut inner.tasks)
        };
        tasks.iter().for_each(AbortHandle::abort);
    }

    /// Sets the range of the random delay that a blocking call takes, once before it acts and once after.
    pub fn set_device_delay(&self, delay: Range<Duration>) {
        self.inner.lock().device_delay = delay;
    }

    /// Sleeps for a random device delay.
    pub async fn device_delay(&self) {
        let delay = {
            let mut inner = self.inner.lock();
            let Range { start, end } = inner.device_delay;
            let micros = u64::try_from(end.saturating_sub(start).as_micros()).unwrap_or(u64::MAX);
            start + Duration::from_micros(inner.random_u64() % micros.max(1))
        };
        if delay > Duration::ZERO {
            tokio::time::sleep(delay).await;
        }
    }

    pub(super) async fn blocking<T>(&self, act: impl FnOnce() -> T) -> T {
        self.device_delay().await;
        let outcome = act();
        self.device_delay().await;
        outcome
    }

    pub(super) fn random_u64(&self) -> u64 {
        self.inner.lock().random_u64()
    }
}

impl Inner {
    fn random_u64(&mut self) -> u64 {
        split_mix(&mut self.random_state)
    }
}

/// A task of a simulated process.
struct SimulatedTask<T> {
    process: SimulatedProcess,
    /// Type-erased, so that the task's code is compiled once, and tokio's code once for each output type.
    task: Option<BoxFuture<'static, T>>,
}

impl<T> Future for SimulatedTask<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        {
            let mut inner = self.process.inner.lock();
            if inner.paused || inner.killed {
                inner.waiting.push(context.waker().clone());
                return Poll::Pending;
            }
        }
        let _entered = Entered::new(self.process.clone());
        match &mut self.task {
            Some(task) => task.as_mut().poll(context),
            None => Poll::Pending,
        }
    }
}

impl<T> Drop for SimulatedTask<T> {
    fn drop(&mut self) {
        // Destructors may spawn or use randomness, so run them as this process.
        let _entered = Entered::new(self.process.clone());
        self.task = None;
    }
}

/// While this guard lives, the thread runs as a simulated process.
struct Entered {
    before: Option<SimulatedProcess>,
}

impl Entered {
    fn new(process: SimulatedProcess) -> Self {
        let before = CURRENT.with(|current| current.borrow_mut().replace(process));
        Self { before }
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        let before = self.before.take();
        CURRENT.with(|current| *current.borrow_mut() = before);
    }
}
