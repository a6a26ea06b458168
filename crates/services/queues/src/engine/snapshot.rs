//! The stored form of the engine: the version byte of `format.rs`, then these values in postcard.
//!
//! ```text
//! snapshot = now, log start, high watermark, batch end, (crc, records)?, [session], [number, queue],
//!            [queue of dropped messages] by age, runs<record>, from version 2 [number, unfinished work],
//!            in version 3 [number, mark]
//! session  = id, is open, last round, events seen, [event]
//! queue    = revision, settings, window?, [runs<message>] by priority, runs<message, due>, runs<held>, runs<dead>,
//!            [consumer], clock, last served?, delivered, redelivered, accepted, died, used at, is unused
//! window   = next offset, highest serial, replay end, replay serial
//! consumer = session id, number, terms, attached, served, held
//! runs<T>  = [distance from the end of the previous run, count, T]
//! message  = since, size, serial, failures, time to live?, priority, is seen
//! held     = message, session id, (consumer number, attached) or owner?, until?
//! dead     = message, reason, died at
//! record   = offset minus message id, queues
//! ```
//!
//! `[x]` is a list in ascending order and `x?` an option. Indexes and pages are not stored, so equal states have equal bytes.
//!
//! Each count of dropped messages follows the queues of dropped messages as one more of them, which is unused and empty:
//! its revision is the queue's number, `delivered` the reason and `died` the count.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{EnginePosition, QueueEngine};
use crate::queue::{EngineQueue, MessageTotals};
use crate::records::{RecordTable, RecordUse};
use crate::runs::RunMap;
use crate::session::EngineSession;
use crate::step::UnfinishedWork;
use crate::{DropReason, QueueFormatError, QueueNumber, format};

#[derive(Serialize, Deserialize)]
struct EngineSnapshot {
    position: EnginePosition,
    sessions: Vec<Arc<EngineSession>>,
    queues: Vec<(QueueNumber, Arc<EngineQueue>)>,
    dropped: Vec<Arc<EngineQueue>>,
    records: RunMap<RecordUse>,
}

impl QueueEngine {
    /// The whole state. Equal states have equal bytes.
    pub fn encode(&self) -> Bytes {
        let counts = self.drops().flat_map(|(number, counts)| {
            (counts.iter()).map(move |(reason, count)| stored_count(number, reason, count))
        });
        let snapshot = EngineSnapshot {
            position: self.position,
            sessions: self.sessions.values().cloned().collect(),
            queues: self.queues.clone().into_iter().collect(),
            dropped: self.dropped.iter().cloned().chain(counts).collect(),
            records: self.records.live().clone(),
        };
        let unfinished: Vec<_> = self.unfinished.iter().collect();
        let marks = self
            .queues
            .iter()
            .map(|(number, queue)| (*number, queue.intake_mark));
        let marks: Vec<_> = marks.filter(|(_, mark)| mark.get() > 0).collect();
        format::encode(format::VERSION_MARKED, &((snapshot, unfinished), marks))
    }

    /// Reads what [`Self::encode`] wrote, and checks its invariants.
    pub fn decode(bytes: &[u8]) -> Result<Self, QueueFormatError> {
        let (paced, marks): (_, Vec<(QueueNumber, model::Offset)>) = match bytes.first() {
            Some(&format::VERSION_MARKED) => format::decode(bytes)?,
            Some(&format::VERSION_PACED) => (format::decode(bytes)?, Vec::new()),
            _ => ((format::decode(bytes)?, Vec::new()), Vec::new()),
        };
        let (snapshot, unfinished): (EngineSnapshot, Vec<(QueueNumber, UnfinishedWork)>) = paced;
        let (counts, dropped): (Vec<_>, Vec<_>) =
            snapshot.dropped.into_iter().partition(|it| it.is_unused);
        let invariant = "a message has one record";
        let records = RecordTable::restore(snapshot.records);
        let mut engine = Self {
            position: snapshot.position,
            dropped: dropped.into_iter().collect(),
            unfinished: unfinished.into_iter().collect(),
            records: records.ok_or(QueueFormatError::Inconsistent { invariant })?,
            ..Self::default()
        };
        for session in snapshot.sessions {
            engine.sessions.insert(session.id.replica, session);
        }
        for (number, mut shared) in snapshot.queues {
            let queue = Arc::make_mut(&mut shared);
            queue.consumers.line_up(queue.settings.is_single_active);
            let visits = queue.sessions().map(|session| (session.replica, number));
            engine.visited.extend(visits);
            engine.indexes.add(number, queue);
            engine.queues.insert(number, shared);
        }
        for (number, mark) in marks {
            let invariant = "a mark belongs to a queue";
            let queue = engine
                .queues
                .get_mut(&number)
                .ok_or(QueueFormatError::Inconsistent { invariant })?;
            Arc::make_mut(queue).intake_mark = mark;
        }
        for stored in counts {
            let number = QueueNumber(stored.revision);
            if let Some(reason) = DropReason::of_code(stored.totals.delivered)
                && engine.queues.contains_key(&number)
            {
                (engine.drops.entry(number).or_default()).add(reason, stored.totals.dead);
            }
        }
        engine.check()?;
        Ok(engine)
    }
}

fn stored_count(number: QueueNumber, reason: DropReason, count: u64) -> Arc<EngineQueue> {
    Arc::new(EngineQueue {
        revision: number.0,
        totals: MessageTotals {
            delivered: reason as u64,
            dead: count,
            ..MessageTotals::default()
        },
        is_unused: true,
        ..EngineQueue::default()
    })
}
