//! A watch channel whose senders do next to nothing while no task waits for a change.
//!
//! openraft sends several values per log entry through its watch channels, and most of them find no task waiting.
//! tokio's channel takes eight locks for each of them, one per list of waiting tasks; this one reads a counter.
//!
//! No wake-up is lost, because each side writes before it reads, in one order that all threads see (`SeqCst`): a sender
//! raises `version`, then reads `waiting`; a receiver raises `waiting`, then reads `version`. So either the sender sees
//! the receiver and wakes it, or the receiver sees the new version and does not sleep.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst};

use openraft::rt::watch::{RecvError, SendError, Watch, WatchReceiver, WatchSender};
use parking_lot::{RwLock, RwLockReadGuard};
use tokio::sync::Notify;

/// The marker type that selects this channel for openraft.
pub(crate) struct LightWatch;

/// The sending half. The channel closes when the last sender is dropped.
pub(crate) struct LightWatchSender<T>(Arc<Channel<T>>);

/// The half that waits for changes.
pub(crate) struct LightWatchReceiver<T> {
    channel: Arc<Channel<T>>,
    /// The version of the newest value that the receiver has seen.
    seen: u64,
}

struct Channel<T> {
    value: RwLock<T>,
    /// Counts the values sent. Raised under the write lock: a reader that holds the lock knows which value it reads.
    version: AtomicU64,
    senders: AtomicUsize,
    receivers: AtomicUsize,
    /// The number of receivers that sleep, or are about to.
    waiting: AtomicUsize,
    changed: Notify,
}

/// Counts a receiver as waiting until it is dropped, which also happens when the caller gives up the wait.
struct WatchWaitGuard<'a>(&'a AtomicUsize);

impl<'a> WatchWaitGuard<'a> {
    fn new(waiting: &'a AtomicUsize) -> Self {
        waiting.fetch_add(1, SeqCst);
        Self(waiting)
    }
}

impl Drop for WatchWaitGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, SeqCst);
    }
}

impl<T> Channel<T> {
    /// Wakes the waiting receivers, after `version` was raised.
    fn wake(&self) {
        if self.waiting.load(SeqCst) > 0 {
            self.changed.notify_waiters();
        }
    }

    /// The result of [`WatchReceiver::changed`] for a receiver that has seen version `seen`; `None` if it must wait.
    fn news(&self, seen: &mut u64) -> Option<Result<(), RecvError>> {
        // Read before `version`: a value that the last sender sent before it was dropped is still to be seen.
        let is_closed = self.senders.load(SeqCst) == 0;
        let version = self.version.load(SeqCst);
        if version != *seen {
            *seen = version;
            return Some(Ok(()));
        }
        is_closed.then_some(Err(RecvError(())))
    }
}

impl Watch for LightWatch {
    type Sender<T: Send + Sync> = LightWatchSender<T>;
    type Receiver<T: Send + Sync> = LightWatchReceiver<T>;
    type Ref<'a, T: Send + 'a> = RwLockReadGuard<'a, T>;

    fn channel<T: Send + Sync>(init: T) -> (LightWatchSender<T>, LightWatchReceiver<T>) {
        let channel = Arc::new(Channel {
            value: RwLock::new(init),
            version: AtomicU64::new(0),
            senders: AtomicUsize::new(1),
            receivers: AtomicUsize::new(1),
            waiting: AtomicUsize::new(0),
            changed: Notify::new(),
        });
        let receiver = LightWatchReceiver {
            channel: channel.clone(),
            seen: 0,
        };
        (LightWatchSender(channel), receiver)
    }
}

impl<T: Send + Sync> WatchSender<LightWatch, T> for LightWatchSender<T> {
    fn send(&self, value: T) -> Result<(), SendError<T>> {
        if self.0.receivers.load(SeqCst) == 0 {
            return Err(SendError(value));
        }
        let mut current = self.0.value.write();
        let old = std::mem::replace(&mut *current, value);
        self.0.version.fetch_add(1, SeqCst);
        drop(current);
        self.0.wake();
        // Drop the old value outside the lock, because its destructor may be slow or use the channel.
        drop(old);
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        let mut current = self.0.value.write();
        if !modify(&mut current) {
            return false;
        }
        self.0.version.fetch_add(1, SeqCst);
        drop(current);
        self.0.wake();
        true
    }

    fn borrow_watched(&self) -> RwLockReadGuard<'_, T> {
        self.0.value.read()
    }

    fn subscribe(&self) -> LightWatchReceiver<T> {
        self.0.receivers.fetch_add(1, SeqCst);
        LightWatchReceiver {
            seen: self.0.version.load(SeqCst),
            channel: self.0.clone(),
        }
    }
}

impl<T: Send + Sync> WatchReceiver<LightWatch, T> for LightWatchReceiver<T> {
    async fn changed(&mut self) -> Result<(), RecvError> {
        let Self { channel, seen } = self;
        loop {
            if let Some(news) = channel.news(seen) {
                return news;
            }
            // Woken by every `notify_waiters` from here on, also before it is polled.
            let changed = channel.changed.notified();
            let _waiting = WatchWaitGuard::new(&channel.waiting);
            if let Some(news) = channel.news(seen) {
                return news;
            }
            changed.await;
        }
    }

    fn borrow_watched(&self) -> RwLockReadGuard<'_, T> {
        self.channel.value.read()
    }

    fn borrow_and_update(&mut self) -> RwLockReadGuard<'_, T> {
        let value = self.channel.value.read();
        self.seen = self.channel.version.load(SeqCst);
        value
    }
}

impl<T> Clone for LightWatchSender<T> {
    fn clone(&self) -> Self {
        self.0.senders.fetch_add(1, SeqCst);
        Self(self.0.clone())
    }
}

impl<T> Drop for LightWatchSender<T> {
    fn drop(&mut self) {
        if self.0.senders.fetch_sub(1, SeqCst) == 1 {
            self.0.changed.notify_waiters();
        }
    }
}

impl<T> Clone for LightWatchReceiver<T> {
    fn clone(&self) -> Self {
        self.channel.receivers.fetch_add(1, SeqCst);
        Self {
            channel: self.channel.clone(),
            seen: self.seen,
        }
    }
}

impl<T> Drop for LightWatchReceiver<T> {
    fn drop(&mut self) {
        self.channel.receivers.fetch_sub(1, SeqCst);
    }
}

#[cfg(test)]
mod tests;
