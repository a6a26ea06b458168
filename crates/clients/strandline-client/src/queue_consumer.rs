//! Runs a handler for each message of a queue.
//!
//! ```text
//! stream ── messages ──▶ driver ── one task per message ──▶ handler
//!                          ├─ leases: which to renew, start and give up
//!                          └─ calls: renewals and settlements, at any broker
//! ```

mod calls;
mod driver;
mod leases;
mod stream;
#[cfg(test)]
mod tests;

use std::error::Error;
use std::time::Duration;

use crate::call_error::CallError;
use crate::queue::{LeasedMessage, WorkQueue};
use driver::QueueDriver;

/// Settings of a [`QueueConsumer`].
#[derive(Clone, Debug)]
pub struct QueueConsumerSettings {
    /// How many handlers run at once; at least 1. Default 1.
    pub concurrency: u32,
    /// How many more messages wait here for a handler. It speeds up short handlers, and keeps those messages from other
    /// workers. Default 0.
    pub prefetch: u32,
    /// The lease, 100 ms to 12 hours; `None` uses the queue's. A dead worker's messages return after this long, and
    /// handlers survive an outage of about half of it. It does not limit how long a handler runs.
    pub lease: Option<Duration>,
    /// How long to retry while no broker serves the queue. Default 30 s.
    pub retry_for: Duration,
}

impl Default for QueueConsumerSettings {
    fn default() -> Self {
        Self {
            concurrency: 1,
            prefetch: 0,
            lease: None,
            retry_for: Duration::from_secs(30),
        }
    }
}

/// Why a handler did not handle its message. `?` turns any error into [`HandlerError::Failed`].
#[derive(Debug)]
pub enum HandlerError {
    /// The error is logged, and the message is tried again after the queue's backoff.
    Failed(Box<dyn Error + Send + Sync>),
    /// The message is tried again after this long. The attempt counts.
    RetryAfter(Duration),
    /// The message becomes a dead letter at once.
    Reject,
}

impl<E: Into<Box<dyn Error + Send + Sync>>> From<E> for HandlerError {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

/// Calls a handler for each message of a queue, renews the leases meanwhile, and settles by the handler's result: `Ok`
/// acknowledges, and a panic counts as [`HandlerError::Failed`].
///
/// Delivery is at least once, to one handler at a time: a handler whose lease cannot be renewed is cancelled before the
/// lease ends. Cancelling drops its future, which does not stop code that blocks or tasks that it has spawned.
///
/// ```no_run
/// use strandline_client::{Client, QueueConsumer, QueueConsumerSettings};
///
/// # async fn work() -> Result<(), Box<dyn std::error::Error>> {
/// let mail = Client::connect("127.0.0.1:7700")?.queue("mail");
/// let consumer = QueueConsumer::new(mail, QueueConsumerSettings::default());
/// consumer
///     .run_until(tokio::signal::ctrl_c(), |leased| async move {
///         let text = String::from_utf8(leased.message.value.unwrap_or_default().into())?;
///         println!("{text}");
///         Ok(())
///     })
///     .await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct QueueConsumer {
    queue: WorkQueue,
    settings: QueueConsumerSettings,
}

impl QueueConsumer {
    /// Creates a consumer. It connects when it runs.
    pub fn new(queue: WorkQueue, mut settings: QueueConsumerSettings) -> Self {
        settings.concurrency = settings.concurrency.max(1);
        Self { queue, settings }
    }

    /// Handles messages until `stop` completes. Then it returns the messages that no handler has started, without using
    /// up an attempt, and waits for the running handlers and their settlements.
    ///
    /// Dropping the future cancels the handlers; their messages return when the leases end.
    ///
    /// # Errors
    /// Stops in the same way if the queue is deleted, access is refused, or no broker has served it for `retry_for`.
    pub async fn run_until<H, F>(self, stop: impl Future, handler: H) -> Result<(), CallError>
    where
        H: Fn(LeasedMessage) -> F + Send + Sync + 'static,
        F: Future<Output = Result<(), HandlerError>> + Send + 'static,
    {
        let driver = QueueDriver::new(self.queue.clone(), self.settings.concurrency, handler);
        let (stream, events) = stream::start(self.queue, self.settings);
        driver.run(stream, events, stop).await
    }
}
