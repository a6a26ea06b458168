//! The requests that show messages and consumers to an operator, on both the caller's and the leader's side. These
//! requests write nothing.

use std::sync::Arc;

use model::Offset;
use queues::{
    ConsumerLoad, ConsumerNumber, LivingState, LocatedRun, MessageFacts, MessageId, MessageRun,
    PeekPosition, QueueNumber, QueueSessionId,
};

use super::leader::ServedLog;
use super::protocol::{LeaderAnswer, LeaderReply, LeaderRequest, LeaderResult, PeekedEntry};
use super::read::{RELOCATIONS_MAX, keeps_moving, offsets_of};
use super::reader::{MissingRecord, READ_RECORDS_MAX};
use super::requests::{ask_about, malformed};
use super::{PeekQuery, QueueLogId};
use crate::{PeekedRecord, QueueError, QueueService};

impl QueueService {
    /// Peeks at some messages of one log, possibly none. Also returns the position to continue from, or `None` at the
    /// end.
    pub(crate) async fn peek_in(
        self: &Arc<Self>,
        log: &QueueLogId,
        query: PeekQuery,
    ) -> Result<(Vec<PeekedRecord>, Option<PeekPosition>), QueueError> {
        let answer = ask_about(self, log, Some(query.queue), LeaderRequest::Peek(query)).await?;
        let LeaderReply::Peeked { messages, next } = answer.reply else {
            return Err(malformed());
        };
        let mut records = answer.records.into_iter();
        let messages = messages.into_iter().map(|entry| PeekedRecord {
            partition: log.partition,
            id: entry.id,
            facts: entry.facts,
            record: entry.has_record.then(|| records.next()).flatten(),
        });
        Ok((messages.collect(), next))
    }

    pub(crate) async fn loads_in(
        self: &Arc<Self>,
        log: &QueueLogId,
        queue: QueueNumber,
        consumers: Vec<(QueueSessionId, ConsumerNumber)>,
    ) -> Result<Vec<Option<ConsumerLoad>>, QueueError> {
        let request = LeaderRequest::Loads { queue, consumers };
        match ask_about(self, log, Some(queue), request).await?.reply {
            LeaderReply::Loads(loads) => Ok(loads),
            _ => Err(malformed()),
        }
    }
}

impl ServedLog {
    pub(super) fn loads(
        &self,
        queue: QueueNumber,
        consumers: &[(QueueSessionId, ConsumerNumber)],
    ) -> LeaderReply {
        let loads = self.engine(|engine| {
            consumers
                .iter()
                .map(|it| engine.consumer_load(queue, *it))
                .collect()
        });
        LeaderReply::Loads(loads.unwrap_or_default())
    }

    pub(super) async fn peek(self, mut query: PeekQuery) -> LeaderResult {
        query.count = query.count.clamp(1, READ_RECORDS_MAX);
        let isolation = self.configured_isolation(query.queue);
        for _ in 0..RELOCATIONS_MAX {
            // Locate one extra message, to learn whether more follow.
            let runs = self.locate(query, query.count + 1);
            let offsets = runs.iter().map(|(run, _)| offsets_of(run)).collect();
            let Some(read) = self
                .read_records(offsets, isolation, query.bytes_max)
                .await?
            else {
                continue;
            };
            let mut located = runs
                .iter()
                .flat_map(|(run, facts)| run.messages.ids().map(|id| (MessageId(id), *facts)));
            let mut messages = Vec::new();
            let mut records = Vec::new();
            for (record, (id, facts)) in read
                .into_iter()
                .take(query.count as usize)
                .zip(&mut located)
            {
                if record != Err(MissingRecord::Absent) {
                    messages.push(PeekedEntry {
                        id,
                        facts,
                        has_record: record.is_ok(),
                    });
                    records.extend(record);
                }
            }
            let mut next = located.next().map(|(id, facts)| PeekPosition {
                priority: facts.priority,
                id,
            });
            // Skip offsets without records. Only a topic has such gaps, and in a topic a message's id is its offset.
            if let Some(next) = next.as_mut().filter(|_| messages.is_empty())
                && let Ok(end) = self
                    .partition
                    .skip_gap(&self.service.broker, isolation, Offset::new(next.id.0))
                    .await
            {
                next.id = next.id.max(MessageId(end.offset.get()));
            }
            let reply = LeaderReply::Peeked { messages, next };
            return Ok(LeaderAnswer { reply, records });
        }
        Err(keeps_moving())
    }

    fn locate(&self, query: PeekQuery, most: u32) -> Vec<(LocatedRun, MessageFacts)> {
        let known = self.engine(|engine| engine.peek(query.queue, query.state, query.from, most));
        let unread = || {
            let queue = self
                .service
                .topology(|it| it.queue_by_number(query.queue).cloned())?;
            let unread = self.unread_without_engine(&queue);
            let offset = unread.start.max(Offset::new(query.from.id.0));
            let messages = MessageRun {
                first: MessageId(offset.get()),
                count: unread.end.since(offset).min(most.into()) as u32,
            };
            (query.state == LivingState::Ready)
                .then(|| vec![(LocatedRun { messages, offset }, MessageFacts::default())])
        };
        known.flatten().or_else(unread).unwrap_or_default()
    }
}
