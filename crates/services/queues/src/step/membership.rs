//! Attaches and detaches consumers.

use super::{OperationResult, QueueStep, UnfinishedWork};
use crate::consumers::ConsumerKey;
use crate::message::LeaseTrigger;
use crate::{ConsumerTerms, OperationRefusal, OperationReply, QueueSessionId, Settlement};

impl QueueStep<'_> {
    /// Detaches the session's consumers and fails the deliveries that are tied to it.
    pub(crate) fn end_session(&mut self, session: QueueSessionId) {
        while let Some(key) = self.queue.consumers.first_of(session) {
            self.remove_consumer(key);
        }
        self.fail_all(LeaseTrigger::Session(session));
        if self.is_exhausted() && self.queue.depends_on(session) {
            self.leave_unfinished(UnfinishedWork::Session(session));
        }
    }

    pub(super) fn attach(&mut self, key: ConsumerKey, terms: ConsumerTerms) -> OperationResult {
        let others = self.queue.consumers.all();
        if others.get(key).is_some() {
            return Err(OperationRefusal::Invalid);
        }
        if let Some(other) = others.first()
            && (other.terms.is_exclusive || terms.is_exclusive)
        {
            return Err(OperationRefusal::ExclusiveConsumer);
        }
        self.queue.consumers.attach(key, terms);
        Ok(OperationReply::Done)
    }

    pub(super) fn set_limit(&mut self, key: ConsumerKey, limit: u32) -> OperationResult {
        let consumers = &mut self.queue.consumers;
        if !consumers.update(key, |consumer| consumer.terms.limit = limit) {
            return Err(OperationRefusal::UnknownConsumer);
        }
        Ok(OperationReply::Done)
    }

    pub(super) fn detach(&mut self, key: ConsumerKey) -> OperationResult {
        if !self.remove_consumer(key) {
            return Err(OperationRefusal::UnknownConsumer);
        }
        let is_unused = self.queue.is_unused;
        Ok(OperationReply::Detached { is_unused })
    }

    /// Returns whether the consumer was attached.
    fn remove_consumer(&mut self, key: ConsumerKey) -> bool {
        if !self.queue.consumers.detach(key) {
            return false;
        }
        // No event may follow the reply to `Detach`, so this command's deliveries to the consumer go back.
        let notice = self.notices.remove(&(key, self.number));
        for run in notice.unwrap_or_default().handed {
            self.settle(&[run.lease()], Settlement::Unsent);
        }
        let queue = &mut *self.queue;
        queue.used_at = self.now;
        queue.is_unused |= queue.settings.is_auto_delete && queue.consumers.all().is_empty();
        true
    }
}
