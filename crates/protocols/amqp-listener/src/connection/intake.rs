//! Reads from the socket only while there is memory for what arrives.

use std::io;
use std::sync::Arc;

use broker::{RequestMemory, RequestMemoryPool};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::task::yield_now;

use crate::inbox::InboxBacklog;
use crate::input::AmqpInput;
use crate::memory::AmqpMemory;

/// Less content than this is not counted: the connection limit bounds it.
const UNCOUNTED_BYTES: usize = 32 << 10;

pub(super) struct AmqpIntake<'a, 's> {
    pub(super) input: &'a mut AmqpInput<'s>,
    pub(super) backlog: Arc<InboxBacklog>,
    /// The size of the incomplete messages of all channels.
    pub(super) arriving_bytes: usize,
    /// Whether the broker, not the client, is the reason that nothing is read.
    pub(super) is_held_back: bool,
    /// One reservation for all channels: with one each, interleaved messages could wait for each other.
    memory: Option<Box<RequestMemory>>,
}

impl<'a, 's> AmqpIntake<'a, 's> {
    pub(super) fn new(input: &'a mut AmqpInput<'s>, in_flight: &AmqpMemory) -> Self {
        Self {
            input,
            backlog: Arc::new(InboxBacklog::new(in_flight)),
            arriving_bytes: 0,
            is_held_back: false,
            memory: None,
        }
    }

    /// Waits for memory, then for more bytes, and returns their number. Cancel safe.
    pub(super) async fn read(&mut self, pool: &RequestMemoryPool) -> io::Result<usize> {
        self.is_held_back = true;
        self.backlog.room().await;
        if self.arriving_bytes < UNCOUNTED_BYTES {
            self.memory = None;
        } else {
            let memory = self.memory.get_or_insert_with(|| Box::new(pool.arrive()));
            if !memory.try_grow(self.arriving_bytes) {
                Box::pin(memory.grow(self.arriving_bytes)).await;
            }
        }
        self.is_held_back = false;
        self.input.read().await
    }

    pub(super) fn holds_memory(&self) -> bool {
        self.memory.is_some()
    }

    /// Gives the reservation to a complete message, unless other channels still need it.
    pub(super) fn take_memory(&mut self) -> Option<Box<RequestMemory>> {
        (self.memory).take_if(|_| self.arriving_bytes < UNCOUNTED_BYTES)
    }
}

/// Yields until the runtime has served the core's timers and sockets.
///
/// A bare `yield_now` ends at the task's next poll, and a connection's channels wake it all the time. The runtime would
/// then serve them only after 61 polls. `FuturesUnordered` polls a future only when that future's own waker is woken.
pub(super) async fn yield_to_driver() {
    FuturesUnordered::from_iter([yield_now()]).next().await;
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::task::Poll;
    use std::time::Duration;

    use futures_util::FutureExt;

    use super::yield_to_driver;

    #[tokio::test]
    async fn due_timers_fire_during_a_yield_even_if_the_task_is_already_woken() {
        let task = tokio::spawn(async {
            let wait = Duration::from_millis(20);
            let mut timer = Box::pin(tokio::time::sleep(wait));
            assert!(timer.as_mut().now_or_never().is_none());
            // Keeps the runtime from seeing the time pass.
            std::thread::sleep(2 * wait);
            poll_fn(|context| {
                context.waker().wake_by_ref();
                Poll::Ready(())
            })
            .await;
            yield_to_driver().await;
            assert!(timer.now_or_never().is_some());
        });
        task.await.unwrap();
    }
}
