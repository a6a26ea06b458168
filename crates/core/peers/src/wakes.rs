//! Defers wake-ups while a task works through what it has received, so that each woken task gets all its work at once.
//! A group then gets the batches of all pipelined requests together, and a peer's stream the appends of all groups.

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Waker;

/// The largest batch, in bytes, whose wake-ups are deferred. A larger batch gains less from sharing a Raft append or a
/// write than from being processed while the next batch arrives.
pub const SMALL_BYTES_MAX: usize = 16 << 10;

/// Wake-ups are deferred for at most this many bytes of work. The other senders to a deferred task wait too, because a
/// channel gives its waker only to the first sender.
const DEFERRED_BYTES_MAX: usize = 512 << 10;

thread_local! {
    static DEFERRED: RefCell<DeferredWakes> = const { RefCell::new(DeferredWakes { tasks: None, threads: None, bytes: 0 }) };
}

/// The wakers that this thread has deferred. A list is `None` while wake-ups of its kind are not being deferred.
struct DeferredWakes {
    tasks: Option<Vec<Waker>>,
    /// Wakers that may belong to other threads. There are few, but each may cost a system call. They are woken last,
    /// because waking `tasks` adds to them.
    threads: Option<Vec<Waker>>,
    bytes: usize,
}

/// Performs the deferred wake-ups when dropped, and so also after a panic.
struct DeferringScope;

/// Wraps a future so that the wake-ups caused by each poll are deferred to the end of that poll.
pub fn deferring_wakes<F: Future>(mut future: Pin<&mut F>) -> impl Future<Output = F::Output> {
    poll_fn(move |context| {
        let _scope = if begin() { Some(DeferringScope) } else { None };
        future.as_mut().poll(context)
    })
}

/// Counts bytes that the current poll handles. Performs the deferred wake-ups early if this batch is large, or if the
/// poll has handled too many bytes since they were last performed.
pub fn count_work(bytes: usize) {
    let total = DEFERRED.with_borrow_mut(|all| {
        all.bytes = all.bytes.saturating_add(bytes);
        all.bytes
    });
    if (bytes > SMALL_BYTES_MAX || total > DEFERRED_BYTES_MAX) && end() {
        begin();
    }
}

/// Defers the wake-up of a task. Returns false if the caller must do it now.
pub fn defers_task(waker: impl FnOnce() -> Waker) -> bool {
    let defer = |all: &RefCell<DeferredWakes>| {
        (all.borrow_mut().tasks.as_mut()).map(|tasks| tasks.push(waker()))
    };
    DEFERRED.try_with(defer) == Ok(Some(()))
}

/// Takes a waker that may belong to another thread, for the caller to wake. If wake-ups are being deferred, defers a
/// clone and returns `None`. The waker then stays in `waiting`, so that other threads can still wake it without
/// depending on this one.
pub fn take_unless_deferred(waiting: &mut Option<Waker>) -> Option<Waker> {
    waiting.take_if(|waker| {
        let defer = |all: &RefCell<DeferredWakes>| {
            let mut all = all.borrow_mut();
            let threads = all.threads.as_mut()?;
            if !threads.iter().any(|known| known.will_wake(waker)) {
                threads.push(waker.clone());
            }
            Some(())
        };
        DEFERRED.try_with(defer) != Ok(Some(()))
    })
}

/// Starts deferring wake-ups. Returns false if they are deferred already.
fn begin() -> bool {
    DEFERRED.with_borrow_mut(|all| {
        let is_first = all.tasks.is_none();
        if is_first {
            all.tasks = Some(Vec::new());
            all.threads = Some(Vec::new());
            all.bytes = 0;
        }
        is_first
    })
}

/// Stops deferring and performs the wake-ups. Returns false if they were not being deferred.
fn end() -> bool {
    let Some(tasks) = DEFERRED.with_borrow_mut(|all| all.tasks.take()) else {
        return false;
    };
    tasks.into_iter().for_each(Waker::wake);
    let threads = DEFERRED.with_borrow_mut(|all| all.threads.take());
    threads.into_iter().flatten().for_each(Waker::wake);
    true
}

impl Drop for DeferringScope {
    fn drop(&mut self) {
        end();
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::task::Wake;

    use futures_util::FutureExt;

    use super::*;

    #[derive(Default)]
    struct CountingWaker(AtomicUsize);

    impl Wake for CountingWaker {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn deferring(act: impl FnOnce()) {
        deferring_wakes(pin!(async { act() })).now_or_never();
    }

    #[test]
    fn a_task_waits_for_the_outermost_poll_a_large_batch_or_many_small_ones() {
        let count = Arc::<CountingWaker>::default();
        let defer = || defers_task(|| count.clone().into());
        let woken = || count.0.load(Ordering::Relaxed);
        deferring(|| {
            deferring(|| assert!(defer()));
            count_work(SMALL_BYTES_MAX);
            assert_eq!(woken(), 0);
            count_work(SMALL_BYTES_MAX + 1);
            assert!(woken() == 1 && defer());
            (0..=DEFERRED_BYTES_MAX >> 10).for_each(|_| count_work(1 << 10));
            assert!(woken() == 2 && defer());
        });
        assert!(woken() == 3 && !defer());
    }

    #[test]
    fn a_thread_is_woken_once_and_others_can_wake_it_meanwhile() {
        let count = Arc::<CountingWaker>::default();
        let mut waiting = Some(Waker::from(count.clone()));
        deferring(|| {
            assert!((0..50).all(|_| take_unless_deferred(&mut waiting).is_none()));
            let other = std::thread::spawn(move || take_unless_deferred(&mut waiting));
            assert!(other.join().unwrap().is_some());
        });
        assert_eq!(count.0.load(Ordering::Relaxed), 1);
    }
}
