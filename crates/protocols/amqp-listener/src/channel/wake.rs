//! Lets a channel poll only those of its consumers that were woken. It may have 10,000, and a poll takes locks.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Release};
use std::task::{Context, Poll, Wake, Waker};

use futures_util::future::BoxFuture;
use futures_util::task::AtomicWaker;

/// Notes that one consumer was woken, and wakes its channel.
pub(super) struct ConsumerWake {
    is_woken: AtomicBool,
    channel: Arc<AtomicWaker>,
}

impl ConsumerWake {
    /// The channel registers its own waker with `channel` before it polls.
    pub(super) fn new(channel: &Arc<AtomicWaker>) -> Arc<Self> {
        Arc::new(Self {
            is_woken: AtomicBool::new(true),
            channel: channel.clone(),
        })
    }

    /// A new read must be polled once before anything can wake it.
    pub(super) fn expect_new_read(&self) {
        self.is_woken.store(true, Release);
    }

    pub(super) fn poll<T>(self: &Arc<Self>, read: &mut BoxFuture<'static, T>) -> Poll<T> {
        // The load spares idle consumers the costlier swap.
        if !(self.is_woken.load(Acquire) && self.is_woken.swap(false, AcqRel)) {
            return Poll::Pending;
        }
        let waker = Waker::from(self.clone());
        read.as_mut().poll(&mut Context::from_waker(&waker))
    }
}

impl Wake for ConsumerWake {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, Release);
        self.channel.wake();
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_read_is_polled_again_only_after_it_was_woken() {
        let (polls, wakers) = mpsc::channel();
        let mut read: BoxFuture<'static, ()> = Box::pin(poll_fn(move |context| {
            polls.send(context.waker().clone()).unwrap();
            Poll::Pending
        }));
        let wake = ConsumerWake::new(&Arc::default());
        for _ in 0..2 {
            assert!((0..3).all(|_| wake.poll(&mut read).is_pending()));
            let seen: Vec<_> = wakers.try_iter().collect();
            assert_eq!(seen.len(), 1);
            seen[0].wake_by_ref();
        }
    }
}
