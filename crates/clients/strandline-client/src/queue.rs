//! Single calls on the messages of a queue.

mod import;
mod message;
mod peek;

use std::time::Duration;

use rpc::v1;
use tokio::time::Instant;

use crate::call_error::CallError;
use crate::client::Client;
use crate::refusal::Refusal;
use crate::unary::{Queues, RetryPolicy};
use crate::wire;
pub use import::ImportedMessage;
pub use message::{DeadMessage, LeasedMessage, OutgoingMessage, QueueMessage};
pub use peek::{PeekState, PeekedPage, PeekedQueueMessage};

/// The outcome for each message or lease of a call, in order.
pub type QueueOutcomes = Vec<Result<(), Refusal>>;

/// Sends, takes and settles the messages of one queue. A call names 1 to 10,000 messages or leases.
///
/// Settling fails with `LEASE_EXPIRED` for a lease that has ended, and with `UNKNOWN_LEASE` if its message is gone.
///
/// ```no_run
/// use strandline_client::{Client, OutgoingMessage, TakeOptions};
///
/// # async fn work() -> Result<(), Box<dyn std::error::Error>> {
/// let mail = Client::connect("127.0.0.1:7700")?.queue("mail");
/// mail.send_one(OutgoingMessage::new("hello")).await?;
/// for taken in mail.take(TakeOptions::default()).await? {
///     println!("{:?}", taken.message.value);
///     mail.acknowledge(&[taken.lease]).await?.remove(0)?;
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct WorkQueue {
    pub(crate) client: Client,
    pub(crate) vhost: String,
    pub(crate) name: String,
}

/// What [`WorkQueue::take`] asks for.
#[derive(Clone, Copy, Debug)]
pub struct TakeOptions {
    /// The most messages. Default 1.
    pub count: u32,
    /// The most bytes; the first message may exceed it. Default 1 MiB.
    pub bytes_max: usize,
    /// 100 ms to 12 hours; `None` uses the queue's.
    pub lease: Option<Duration>,
    /// How long to wait for the first message. Default zero.
    pub wait: Duration,
}

impl Default for TakeOptions {
    fn default() -> Self {
        Self {
            count: 1,
            bytes_max: 1 << 20,
            lease: None,
            wait: Duration::ZERO,
        }
    }
}

/// A page of dead letters.
#[derive(Clone, Debug, PartialEq)]
pub struct DeadMessagePage {
    /// In the order of their ids.
    pub messages: Vec<DeadMessage>,
    /// The token of the next page; `None` on the last one.
    pub next: Option<String>,
}

impl WorkQueue {
    pub(crate) fn new(client: Client, vhost: &str, name: &str) -> Self {
        Self {
            client,
            vhost: vhost.to_owned(),
            name: name.to_owned(),
        }
    }

    /// The queue's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Adds messages in order, and returns once a quorum has stored them. After an unknown outcome, sending them again
    /// may duplicate them.
    pub async fn send(&self, messages: Vec<OutgoingMessage>) -> Result<QueueOutcomes, CallError> {
        let sent = messages.len();
        let request = v1::SendRequest {
            vhost: self.vhost.clone(),
            queue: self.name.clone(),
            messages: messages.into_iter().map(OutgoingMessage::field).collect(),
        };
        let call = self
            .client
            .call(RetryPolicy::IfNotDone, request, Queues::send);
        let results = self.client.checked(wire::each(sent, call.await?.results))?;
        Ok(results.into_iter().map(|one| outcome(one.error)).collect())
    }

    /// Like [`WorkQueue::send`], for one message.
    pub async fn send_one(&self, message: OutgoingMessage) -> Result<(), CallError> {
        let outcomes = self.send(vec![message]).await?;
        Ok(outcomes.into_iter().collect::<Result<(), _>>()?)
    }

    /// Leases messages. The result is empty if none became ready in time. Messages whose response is lost return to the
    /// queue when their leases end.
    pub async fn take(&self, options: TakeOptions) -> Result<Vec<LeasedMessage>, CallError> {
        let started = Instant::now();
        loop {
            // A long wait is several calls, each well within the request timeout.
            let left = options.wait.saturating_sub(started.elapsed());
            let wait = left.min(self.client.request_timeout() / 2);
            let request = v1::TakeRequest {
                vhost: self.vhost.clone(),
                queue: self.name.clone(),
                max_messages: wire::small_field(options.count),
                max_bytes: wire::small_field(options.bytes_max),
                lease_ms: options.lease.map(wire::millis_field),
                max_wait_ms: wire::small_field(wait.as_micros().div_ceil(1000)),
            };
            let call = self.client.call(RetryPolicy::Always, request, Queues::take);
            let messages = call.await?.messages;
            if !messages.is_empty() || started.elapsed() >= options.wait {
                let messages = messages.into_iter().map(LeasedMessage::read);
                return self.client.checked(messages.collect());
            }
        }
    }

    /// Removes messages that have been handled.
    pub async fn acknowledge(&self, leases: &[String]) -> Result<QueueOutcomes, CallError> {
        let request = v1::AcknowledgeRequest {
            vhost: self.vhost.clone(),
            queue: self.name.clone(),
            leases: leases.to_vec(),
        };
        let call = self
            .client
            .call(RetryPolicy::IfNotDone, request, Queues::acknowledge);
        self.outcomes(leases, call.await?.results)
    }

    /// Returns messages for another attempt after `delay`, or after the queue's backoff.
    pub async fn release(
        &self,
        leases: &[String],
        delay: Option<Duration>,
    ) -> Result<QueueOutcomes, CallError> {
        self.send_release(leases, delay, false).await
    }

    /// Returns messages at once without using up an attempt, for work that was never started.
    pub async fn release_uncounted(&self, leases: &[String]) -> Result<QueueOutcomes, CallError> {
        self.send_release(leases, None, true).await
    }

    /// Makes messages dead letters at once.
    pub async fn reject(&self, leases: &[String]) -> Result<QueueOutcomes, CallError> {
        let request = v1::RejectRequest {
            vhost: self.vhost.clone(),
            queue: self.name.clone(),
            leases: leases.to_vec(),
        };
        let call = self
            .client
            .call(RetryPolicy::IfNotDone, request, Queues::reject);
        self.outcomes(leases, call.await?.results)
    }

    /// Makes leases end `duration` from now; `None` uses the queue's lease.
    pub async fn extend(
        &self,
        leases: &[String],
        duration: Option<Duration>,
    ) -> Result<QueueOutcomes, CallError> {
        let request = v1::ExtendLeaseRequest {
            vhost: self.vhost.clone(),
            queue: self.name.clone(),
            leases: leases.to_vec(),
            lease_ms: duration.map(wire::millis_field),
        };
        let call = self
            .client
            .call(RetryPolicy::Always, request, Queues::extend_lease);
        self.outcomes(leases, call.await?.results)
    }

    /// Returns a page of at most `count` dead letters, up to 1,000. `token` is the previous page's `next`.
    pub async fn dead_letters(
        &self,
        token: Option<&str>,
        count: u32,
    ) -> Result<DeadMessagePage, CallError> {
        let request = v1::ListDeadLettersRequest {
            vhost: self.vhost.clone(),
            queue: self.name.clone(),
            page_size: wire::small_field(count),
            page_token: token.unwrap_or_default().to_owned(),
        };
        let call = self
            .client
            .call(RetryPolicy::Always, request, Queues::list_dead_letters);
        let page = call.await?;
        let messages = page.dead_letters.into_iter().map(DeadMessage::read);
        Ok(DeadMessagePage {
            messages: self.client.checked(messages.collect())?,
            next: Some(page.next_page_token).filter(|token| !token.is_empty()),
        })
    }

    /// Makes the dead letters with these message ids, or all, ready again at attempt 1. Returns their number.
    pub async fn redrive(&self, ids: Option<&[String]>) -> Result<u64, CallError> {
        let request = v1::RedriveRequest {
            vhost: self.vhost.clone(),
            queue: self.name.clone(),
            ids: ids.unwrap_or_default().to_vec(),
            all: ids.is_none(),
        };
        let call = self
            .client
            .call(RetryPolicy::IfNotDone, request, Queues::redrive);
        self.client
            .checked(wire::count("messages", call.await?.messages))
    }

    /// Drops the dead letters with these message ids, or all. Returns their number.
    pub async fn delete_dead_letters(&self, ids: Option<&[String]>) -> Result<u64, CallError> {
        let request = v1::DeleteDeadLettersRequest {
            vhost: self.vhost.clone(),
            queue: self.name.clone(),
            ids: ids.unwrap_or_default().to_vec(),
            all: ids.is_none(),
        };
        let call = self
            .client
            .call(RetryPolicy::IfNotDone, request, Queues::delete_dead_letters);
        self.client
            .checked(wire::count("messages", call.await?.messages))
    }

    async fn send_release(
        &self,
        leases: &[String],
        delay: Option<Duration>,
        uncounted: bool,
    ) -> Result<QueueOutcomes, CallError> {
        let request = v1::ReleaseRequest {
            vhost: self.vhost.clone(),
            queue: self.name.clone(),
            leases: leases.to_vec(),
            delay_ms: delay.map(wire::millis_field),
            uncounted,
        };
        let call = self
            .client
            .call(RetryPolicy::IfNotDone, request, Queues::release);
        self.outcomes(leases, call.await?.results)
    }

    fn outcomes(
        &self,
        leases: &[String],
        results: Vec<v1::LeaseResult>,
    ) -> Result<QueueOutcomes, CallError> {
        let results = self.client.checked(wire::each(leases.len(), results))?;
        let outcomes: Vec<_> = results.into_iter().map(|one| outcome(one.error)).collect();
        let mut refusals = outcomes.iter().filter_map(|one| one.as_ref().err());
        if refusals.any(Refusal::should_fail_over) {
            self.client.fail_over_from(&self.client.address());
        }
        Ok(outcomes)
    }
}

fn outcome(error: Option<v1::Error>) -> Result<(), Refusal> {
    error.map_or(Ok(()), |error| Err(error.into()))
}
