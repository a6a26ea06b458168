//! The stored form of the engine: the version byte of `format.rs`, then these values in postcard.
//!
//! ```text
//! snapshot = now, log start, high watermark, batch end, (crc, records)?, [session], [number, queue],
//!            [queue of dropped messages] by age, runs<record>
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

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{EnginePosition, QueueEngine};
use crate::queue::EngineQueue;
use crate::records::{RecordTable, RecordUse};
use crate::runs::RunMap;
use crate::session::EngineSession;
use crate::{QueueFormatError, QueueNumber, format};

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
        format::encode(&EngineSnapshot {
            position: self.position,
            sessions: self.sessions.values().cloned().collect(),
            queues: self.queues.clone().into_iter().collect(),
            dropped: self.dropped.iter().cloned().collect(),
            records: self.records.live().clone(),
        })
    }

    /// Reads what [`Self::encode`] wrote, and checks its invariants.
    pub fn decode(bytes: &[u8]) -> Result<Self, QueueFormatError> {
        let snapshot: EngineSnapshot = format::decode(bytes)?;
        let invariant = "a message has one record";
        let records = RecordTable::restore(snapshot.records);
        let mut engine = Self {
            position: snapshot.position,
            dropped: snapshot.dropped.into_iter().collect(),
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
        engine.check()?;
        Ok(engine)
    }
}
