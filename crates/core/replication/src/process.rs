//! Spawning, blocking calls and randomness, routed through the current process.
//!
//! Normally these use tokio's tasks and threads. Inside a `SimulatedProcess` (feature `testing`), spawned tasks pause
//! and die with that process, blocking calls run on the caller's thread after a simulated delay, and randomness comes
//! from its seed. So a whole cluster on one thread, with tokio's paused clock, is deterministic for a seed.

#[cfg(feature = "testing")]
mod simulated;

use std::cell::Cell;
use std::collections::hash_map::RandomState;
use std::hash::BuildHasher;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::task::{JoinError, JoinHandle};
use tokio_util::task::TaskTracker;

#[cfg(feature = "testing")]
pub use simulated::SimulatedProcess;

/// Spawns a task on the caller's runtime.
#[track_caller]
pub fn spawn<F>(task: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    #[cfg(feature = "testing")]
    if let Some(process) = simulated::current() {
        return process.spawn(task);
    }
    tokio::spawn(task)
}

/// Spawns a task on another runtime.
#[track_caller]
pub fn spawn_on<F>(home: &Handle, task: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    #[cfg(feature = "testing")]
    if let Some(process) = simulated::current() {
        return process.spawn(task);
    }
    home.spawn(task)
}

/// The CPU time of all threads so far. `None` without Linux's `/proc`, and in a simulated process.
pub fn cpu_time() -> Option<Duration> {
    if is_simulated() {
        return None;
    }
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    // User and system time are the 12th and 13th field after the program's name, in hundredths of a second.
    let times = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
    let ticks: Option<u64> = times.map(|time| time.parse::<u64>().ok()).sum();
    Some(Duration::from_millis(ticks? * 10))
}

tokio::task_local! {
    /// Counts the blocking calls of the task.
    static CALLS: TaskTracker;
}

/// Runs a task and tracks its [`blocking`] calls until their results are returned or dropped.
pub(crate) fn counting_calls<T>(
    calls: TaskTracker,
    task: impl Future<Output = T>,
) -> impl Future<Output = T> {
    CALLS.scope(calls, task)
}

/// Runs `act` on a blocking thread. Fails if it panics or the runtime shuts down.
pub async fn blocking<T, F>(act: F) -> Result<T, JoinError>
where
    T: Send + 'static,
    F: FnOnce() -> T + Send + 'static,
{
    #[cfg(feature = "testing")]
    if let Some(process) = simulated::current() {
        return Ok(process.blocking(act).await);
    }
    let counted = CALLS.try_with(TaskTracker::token).ok();
    // If the caller is cancelled, the tuple's field order drops the result before the token.
    let (given, _) = tokio::task::spawn_blocking(move || (act(), counted)).await?;
    Ok(given)
}

/// Whether the caller runs in a simulated process, which must start no thread.
pub fn is_simulated() -> bool {
    #[cfg(feature = "testing")]
    if simulated::current().is_some() {
        return true;
    }
    false
}

/// Like [`blocking`], on another runtime.
pub(crate) async fn blocking_on<T, F>(home: &Handle, act: F) -> Result<T, JoinError>
where
    T: Send + 'static,
    F: FnOnce() -> T + Send + 'static,
{
    #[cfg(feature = "testing")]
    if let Some(process) = simulated::current() {
        return Ok(process.blocking(act).await);
    }
    home.spawn_blocking(act).await
}

/// A random number for timeouts and jitter; not cryptographically secure.
pub fn random_u64() -> u64 {
    thread_local! {
        static STATE: Cell<u64> = Cell::new(RandomState::new().hash_one(0));
    }
    #[cfg(feature = "testing")]
    if let Some(process) = simulated::current() {
        return process.random_u64();
    }
    let mut state = STATE.get();
    let number = split_mix(&mut state);
    STATE.set(state);
    number
}

/// One step of SplitMix64: advances `state`, and returns a random number.
fn split_mix(state: &mut u64) -> u64 {
    let next = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    *state = next;
    let z = (next ^ (next >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests;
