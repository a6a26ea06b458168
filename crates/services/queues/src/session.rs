//! A session's numbered rounds and its outbox.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::consumers::ConsumerKey;
use crate::{ConsumerNumber, HandedRun, QueueNumber, QueueSessionId, SessionEvent};

/// A replica's latest session. It stays after its end, so that a late `Open` cannot restart its rounds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct EngineSession {
    pub(crate) id: QueueSessionId,
    pub(crate) is_open: bool,
    /// The last round that was applied.
    pub(crate) sequence: u64,
    /// The number of the last event that was dropped.
    events_seen: u64,
    outbox: VecDeque<Arc<SessionEvent>>,
}

impl EngineSession {
    pub(crate) fn new(id: QueueSessionId, is_open: bool) -> Self {
        Self {
            id,
            is_open,
            sequence: 0,
            events_seen: 0,
            outbox: VecDeque::new(),
        }
    }

    pub(crate) fn push(&mut self, event: SessionEvent) {
        self.outbox.push_back(Arc::new(event));
    }

    /// The number of the last event.
    pub(crate) fn last_event(&self) -> u64 {
        self.events_seen.saturating_add(self.outbox.len() as u64)
    }

    /// Drops the events up to this number.
    pub(crate) fn acknowledge(&mut self, seen: u64) {
        while self.events_seen < seen && self.outbox.pop_front().is_some() {
            self.events_seen += 1;
        }
    }

    /// The events from number `after + 1` on; none if that one was dropped.
    pub(crate) fn events(&self, after: u64, most: usize) -> Vec<SessionEvent> {
        let skipped = after.checked_sub(self.events_seen);
        let skipped = skipped.and_then(|skipped| usize::try_from(skipped).ok());
        let events = self.outbox.iter().skip(skipped.unwrap_or(usize::MAX));
        events.take(most).map(|event| (**event).clone()).collect()
    }
}

/// What the current command has for each consumer. It reaches the outboxes after the command's replies.
pub(crate) type ConsumerNotices = BTreeMap<(ConsumerKey, QueueNumber), ConsumerNotice>;

#[derive(Debug, Default)]
pub(crate) struct ConsumerNotice {
    pub(crate) handed: Vec<HandedRun>,
    pub(crate) freed: u32,
    pub(crate) is_cancelled: bool,
}

impl ConsumerNotice {
    pub(crate) fn post(self, consumer: ConsumerNumber, session: &mut EngineSession) {
        if !self.handed.is_empty() {
            session.push(SessionEvent::Handed(consumer, self.handed));
        }
        if self.freed > 0 {
            session.push(SessionEvent::Freed(consumer, self.freed));
        }
        if self.is_cancelled {
            session.push(SessionEvent::Cancelled(consumer));
        }
    }
}
