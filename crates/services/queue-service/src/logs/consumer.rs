//! A consumer that is attached through a link.

use std::sync::Arc;

use queues::{
    ConsumerNumber, ConsumerTerms, HandedRun, LeaseTerm, OperationReply, QueueOperation,
    QueueSessionId,
};
use tokio::sync::Notify;
use topology::QueueDefinition;

use super::link::{QueueLink, refusal};
use crate::QueueError;

/// An attached consumer. Dropping it detaches the consumer, and requeues the messages that `next` has not returned.
#[derive(Debug)]
pub(crate) struct LinkConsumer {
    session: QueueSessionId,
    attachment: ConsumerAttachment,
    wake: Arc<Notify>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ConsumerEvent {
    /// The consumer now holds these messages.
    Handed(Vec<HandedRun>),
    /// This many leases of a pulling consumer have ended.
    Freed(u32),
}

/// Detaches the consumer on drop, even if attaching was cancelled or has an unknown outcome.
#[derive(Debug)]
struct ConsumerAttachment {
    link: Arc<QueueLink>,
    /// `None` once the consumer is detached.
    queue: Option<Arc<QueueDefinition>>,
    number: ConsumerNumber,
}

/// What a link has received for a consumer.
#[derive(Debug)]
pub(super) struct ConsumerInbox {
    pub(super) queue: Arc<QueueDefinition>,
    /// The session in which `Attach` was sent.
    pub(super) session: Option<QueueSessionId>,
    pub(super) handed: Vec<HandedRun>,
    /// The highest prefetch limit that the consumer has had. `None` unless its leases are timed.
    timed_limit: Option<u32>,
    freed: u32,
    pub(super) end: Option<QueueError>,
    /// Whether the consumer's owner has dropped or detached it.
    pub(super) is_leaving: bool,
    wake: Arc<Notify>,
}

impl QueueLink {
    /// Adds a consumer. Cancel-safe.
    pub(crate) async fn attach(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        terms: ConsumerTerms,
    ) -> Result<LinkConsumer, QueueError> {
        let wake = Arc::<Notify>::default();
        let (number, pending) = self.update(|ledger| ledger.attach(queue, terms, wake.clone()));
        let attachment = ConsumerAttachment {
            link: self.clone(),
            queue: Some(queue.clone()),
            number,
        };
        pending.wait().await;
        match pending.reply()? {
            OperationReply::Done => {}
            reply => return Err(refusal(queue, &reply)),
        }
        let session = self.update(|ledger| ledger.consumers.get(&number)?.session);
        Ok(LinkConsumer {
            session: session.ok_or(QueueError::SessionLost)?,
            attachment,
            wake,
        })
    }
}

impl LinkConsumer {
    pub(crate) fn id(&self) -> (QueueSessionId, ConsumerNumber) {
        (self.session, self.attachment.number)
    }

    /// Waits for the next event. Cancel-safe. An error is final: `Deleted` or `SessionLost`.
    pub(crate) async fn next(&mut self) -> Result<ConsumerEvent, QueueError> {
        let ConsumerAttachment { link, number, .. } = &self.attachment;
        loop {
            let event = link.update(|ledger| match ledger.consumers.get_mut(number) {
                Some(inbox) => inbox.take(),
                None => Some(Err(QueueError::SessionLost)),
            });
            match event {
                Some(event) => return event,
                None => self.wake.notified().await,
            }
        }
    }

    /// Changes how many messages the consumer may hold.
    pub(crate) fn set_limit(&self, limit: u32) {
        let attachment = &self.attachment;
        if let Some(queue) = &attachment.queue {
            let operation = QueueOperation::SetLimit(attachment.number, limit);
            attachment.link.update(|ledger| {
                if let Some(inbox) = ledger.consumers.get_mut(&attachment.number) {
                    inbox.timed_limit = inbox.timed_limit.map(|before| before.max(limit));
                }
                ledger.submit(queue.number, None, operation);
            });
        }
    }

    /// Detaches, and returns whether that left an auto-delete queue unused.
    pub(crate) async fn detach(mut self) -> Result<bool, QueueError> {
        let attachment = &mut self.attachment;
        attachment.queue = None;
        let number = attachment.number;
        let Some(pending) = attachment.link.update(|ledger| ledger.detach(number)) else {
            return Ok(false);
        };
        pending.wait().await;
        Ok(pending.reply()? == OperationReply::Detached { is_unused: true })
    }
}

impl Drop for ConsumerAttachment {
    fn drop(&mut self) {
        if self.queue.is_some() {
            self.link.update(|ledger| ledger.detach(self.number));
        }
    }
}

impl ConsumerInbox {
    pub(super) fn new(
        queue: Arc<QueueDefinition>,
        terms: ConsumerTerms,
        wake: Arc<Notify>,
    ) -> Self {
        Self {
            queue,
            session: None,
            handed: Vec::new(),
            timed_limit: (terms.lease != LeaseTerm::Session).then_some(terms.limit),
            freed: 0,
            end: None,
            is_leaving: false,
            wake,
        }
    }

    pub(super) fn hand(&mut self, mut runs: Vec<HandedRun>) {
        self.handed.append(&mut runs);
        if let Some(limit) = self.timed_limit {
            // The consumer's leases expire in order, and it never holds more messages than its limit. So only the
            // newest `limit` runs can still be leased.
            let ended = self.handed.len().saturating_sub(limit as usize);
            self.handed.drain(..ended);
        }
        self.wake.notify_one();
    }

    pub(super) fn free(&mut self, count: u32) {
        self.freed = self.freed.saturating_add(count);
        self.wake.notify_one();
    }

    /// Ends the consumer and discards its unread messages. If it has ended already, the first reason stays.
    pub(super) fn finish(&mut self, reason: QueueError) {
        self.end.get_or_insert(reason);
        self.handed = Vec::new();
        self.wake.notify_one();
    }

    pub(super) fn take(&mut self) -> Option<Result<ConsumerEvent, QueueError>> {
        if let Some(end) = &self.end {
            return Some(Err(end.clone()));
        }
        if !self.handed.is_empty() {
            return Some(Ok(ConsumerEvent::Handed(std::mem::take(&mut self.handed))));
        }
        (self.freed > 0).then(|| Ok(ConsumerEvent::Freed(std::mem::take(&mut self.freed))))
    }
}
