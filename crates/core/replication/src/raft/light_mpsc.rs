//! An mpsc channel that keeps reusing its first slot as long as the receiver keeps up.
//!
//! tokio's channel walks through blocks of 32 slots. A group has eight channels, so with many groups nearly every
//! message would miss the processor's cache.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::mem;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use openraft::rt::{Mpsc, MpscReceiver, MpscSender, MpscWeakSender, SendError, TryRecvError};
use parking_lot::{Mutex, MutexGuard};
use tokio::task::coop;

/// An empty channel frees the slots above this number.
const IDLE_SLOTS_MAX: usize = 64;

/// The marker type that selects this channel for openraft.
pub(crate) struct LightMpsc;

/// The sending half. The channel closes when the last sender is dropped.
pub(crate) struct LightSender<T>(Arc<Mutex<LightQueue<T>>>);

/// A sender that does not keep the channel open.
pub(crate) struct LightWeakSender<T>(Arc<Mutex<LightQueue<T>>>);

/// The receiving half. Dropping it drops the queued messages.
pub(crate) struct LightReceiver<T>(Arc<Mutex<LightQueue<T>>>);

struct LightQueue<T> {
    messages: VecDeque<T>,
    messages_max: usize,
    senders: usize,
    has_receiver: bool,
    receiving: Option<Waker>,
    /// Senders that have found the channel full. All are woken, because some may have been cancelled.
    blocked: Vec<Waker>,
}

/// Creates a channel without a limit, for use with [`LightSender::push`].
pub(crate) fn unbounded<T: Send>() -> (LightSender<T>, LightReceiver<T>) {
    LightMpsc::channel(usize::MAX)
}

impl Mpsc for LightMpsc {
    type Sender<T: Send> = LightSender<T>;
    type Receiver<T: Send> = LightReceiver<T>;
    type WeakSender<T: Send> = LightWeakSender<T>;

    fn channel<T: Send>(messages_max: usize) -> (LightSender<T>, LightReceiver<T>) {
        let queue = Arc::new(Mutex::new(LightQueue {
            messages: VecDeque::new(),
            messages_max,
            senders: 1,
            has_receiver: true,
            receiving: None,
            blocked: Vec::new(),
        }));
        (LightSender(queue.clone()), LightReceiver(queue))
    }
}

impl<T> LightSender<T> {
    /// Sends regardless of the limit.
    pub(crate) fn push(&self, message: T) -> Result<(), SendError<T>> {
        push(self.0.lock(), message)
    }
}

impl<T: Send> MpscSender<LightMpsc, T> for LightSender<T> {
    fn send(&self, message: T) -> impl Future<Output = Result<(), SendError<T>>> + Send {
        let mut message = Some(message);
        poll_fn(move |context| {
            let mut queue = self.0.lock();
            if queue.messages.len() < queue.messages_max {
                return Poll::Ready(message.take().map_or(Ok(()), |it| push(queue, it)));
            }
            if !queue.blocked.iter().any(|it| it.will_wake(context.waker())) {
                queue.blocked.push(context.waker().clone());
            }
            Poll::Pending
        })
    }

    fn downgrade(&self) -> LightWeakSender<T> {
        LightWeakSender(self.0.clone())
    }
}

impl<T: Send> MpscWeakSender<LightMpsc, T> for LightWeakSender<T> {
    fn upgrade(&self) -> Option<LightSender<T>> {
        let mut queue = self.0.lock();
        (queue.senders > 0).then(|| {
            queue.senders += 1;
            LightSender(self.0.clone())
        })
    }
}

impl<T> LightReceiver<T> {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().messages.is_empty()
    }

    pub(crate) fn poll_recv(&mut self, context: &mut Context<'_>) -> Poll<Option<T>> {
        // Take part in tokio's cooperative budget, or a receiver that another thread keeps busy would monopolize its
        // core.
        let budget = ready!(coop::poll_proceed(context));
        let mut queue = self.0.lock();
        if !queue.messages.is_empty() || queue.senders == 0 {
            budget.made_progress();
            return Poll::Ready(pop(queue).ok());
        }
        let waker = context.waker();
        queue
            .receiving
            .get_or_insert_with(|| waker.clone())
            .clone_from(waker);
        Poll::Pending
    }
}

impl<T: Send> MpscReceiver<T> for LightReceiver<T> {
    fn recv(&mut self) -> impl Future<Output = Option<T>> + Send {
        poll_fn(|context| self.poll_recv(context))
    }

    fn try_recv(&mut self) -> Result<T, TryRecvError> {
        pop(self.0.lock())
    }
}

fn push<T>(mut queue: MutexGuard<'_, LightQueue<T>>, message: T) -> Result<(), SendError<T>> {
    if !queue.has_receiver {
        return Err(SendError(message));
    }
    queue.messages.push_back(message);
    wake_receiver(queue);
    Ok(())
}

fn pop<T>(mut queue: MutexGuard<'_, LightQueue<T>>) -> Result<T, TryRecvError> {
    let Some(message) = queue.messages.pop_front() else {
        return Err(match queue.senders {
            0 => TryRecvError::Disconnected,
            _ => TryRecvError::Empty,
        });
    };
    if queue.messages.is_empty() {
        // Clearing resets the ring buffer to its first slot.
        queue.messages.clear();
        queue.messages.shrink_to(IDLE_SLOTS_MAX);
    }
    wake_senders(queue);
    Ok(message)
}

fn wake_receiver<T>(mut queue: MutexGuard<'_, LightQueue<T>>) {
    if let Some(waker) = queue.receiving.take() {
        drop(queue);
        waker.wake();
    }
}

fn wake_senders<T>(mut queue: MutexGuard<'_, LightQueue<T>>) {
    let blocked = mem::take(&mut queue.blocked);
    drop(queue);
    blocked.into_iter().for_each(Waker::wake);
}

impl<T> Clone for LightSender<T> {
    fn clone(&self) -> Self {
        self.0.lock().senders += 1;
        Self(self.0.clone())
    }
}

impl<T> Clone for LightWeakSender<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> Drop for LightSender<T> {
    fn drop(&mut self) {
        let mut queue = self.0.lock();
        queue.senders -= 1;
        if queue.senders == 0 {
            wake_receiver(queue);
        }
    }
}

impl<T> Drop for LightReceiver<T> {
    fn drop(&mut self) {
        let mut queue = self.0.lock();
        queue.has_receiver = false;
        // The messages are dropped after the lock is released, because a message may hold a sender.
        let _left = (mem::take(&mut queue.messages), queue.receiving.take());
        wake_senders(queue);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_dropped_receiver_drops_its_messages_and_fails_a_blocked_sender() {
        let (sender, receiver) = LightMpsc::channel(1);
        let message = Arc::new(());
        sender.push(message.clone()).unwrap();
        let kept = sender.clone();
        let blocked = tokio::spawn(async move { sender.send(Arc::default()).await });
        while kept.0.lock().blocked.is_empty() {
            tokio::task::yield_now().await;
        }
        drop(receiver);
        assert_eq!(Arc::strong_count(&message), 1);
        assert!(blocked.await.unwrap().is_err());
    }
}
