//! Reads a queue's messages without leasing them.

use model::Timestamp;
use rpc::v1;

use super::{QueueMessage, WorkQueue};
use crate::call_error::CallError;
use crate::unary::{Queues, RetryPolicy};
use crate::wire::{self, Problem};

/// The messages to look at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PeekState {
    /// Those that can be handed out, in delivery order.
    Ready,
    /// Those that wait for a delay or a backoff.
    Delayed,
    /// Those under a lease.
    Held,
}

/// A page of messages, by partition. It can be empty although another follows.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PeekedPage {
    /// The messages.
    pub messages: Vec<PeekedQueueMessage>,
    /// The ids of those whose records are malformed, or too large for a response.
    pub unreadable: Vec<String>,
    /// The token of the next page; `None` on the last one.
    pub next: Option<String>,
}

/// A message that stays in its queue.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PeekedQueueMessage {
    /// The message.
    pub message: QueueMessage,
    /// Its priority in the queue.
    pub priority: u64,
    /// Its failed deliveries.
    pub attempts: u64,
    /// When its delay or its lease ends. An AMQP client's lease has no such time.
    pub until: Option<Timestamp>,
}

impl WorkQueue {
    /// Returns a page of at most `count` messages, up to 1,000, and changes nothing. `token` is the previous page's `next`.
    pub async fn peek(
        &self,
        state: PeekState,
        token: Option<&str>,
        count: u32,
    ) -> Result<PeekedPage, CallError> {
        let state = match state {
            PeekState::Ready => v1::MessageState::Ready,
            PeekState::Delayed => v1::MessageState::Delayed,
            PeekState::Held => v1::MessageState::Held,
        };
        let request = v1::PeekMessagesRequest {
            vhost: self.vhost.clone(),
            queue: self.name.clone(),
            state: state.into(),
            page_size: wire::small_field(count),
            page_token: token.unwrap_or_default().to_owned(),
        };
        let call = self
            .client
            .call(RetryPolicy::Always, request, Queues::peek_messages);
        self.client.checked(read_page(call.await?))
    }
}

fn read_page(page: v1::PeekMessagesResponse) -> Result<PeekedPage, Problem> {
    let (mut messages, mut unreadable) = (Vec::new(), Vec::new());
    for one in page.messages {
        match one.message {
            Some(message) if message.record.is_none() => unreadable.push(message.id),
            message => messages.push(PeekedQueueMessage {
                message: QueueMessage::read(message)?,
                priority: wire::count("priority", one.priority.into())?,
                attempts: wire::count("attempts", one.attempts)?,
                until: one.until_ms.map(Timestamp::from_millis),
            }),
        }
    }
    let next = Some(page.next_page_token).filter(|token| !token.is_empty());
    Ok(PeekedPage {
        messages,
        unreadable,
        next,
    })
}
