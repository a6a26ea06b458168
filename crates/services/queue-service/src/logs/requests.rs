//! Reads from a log's leader. Each request is repeated across failovers for up to 30 s.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use model::batch::Record;
use model::{Offset, PartitionIndex, ReplicaId, Timestamp};
use queues::{
    ConsumerNumber, DeathReason, HandedRun, MessageId, QueueCounts, QueueNumber, QueueOperation,
    QueueSessionId, Settlement,
};
use replication::ServiceMessage;
use tokio::time::Instant;
use topology::{AmqpMessage, ConnectionOwner};

use super::call::{ask, error_of};

use super::protocol::{
    DeadEntry, LeaderAnswer, LeaderFault, LeaderReply, LeaderRequest, QueueCall, decode_answer,
    encode_head,
};
use super::{LogPoint, QueueLogId};
use crate::freshness::SPREAD_WAIT_MAX;
use crate::{QueueError, QueueService};

/// The most runs or queues in one request.
const ITEMS_MAX: usize = 4096;

/// A longer wait takes several requests, so that the leader soon forgets a caller that has left.
const WAIT_STEP_MAX: Duration = Duration::from_secs(5);

const REPLY_WAIT_MAX: Duration = Duration::from_secs(2);

/// The records of leased messages.
#[derive(Debug)]
pub(crate) struct LeasedRecords {
    /// How many of the requested messages the read has dealt with, from the first one on. At least one.
    pub(crate) covered: u32,
    /// The covered messages that were still leased when the read began.
    pub(crate) records: Vec<(MessageId, Record)>,
    /// The time left on the shortest timed lease among these messages.
    pub(crate) lease_left: Option<Duration>,
}

/// A dead message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetter {
    /// The partition of the message's log.
    pub partition: PartitionIndex,
    /// The message's id in that log.
    pub id: MessageId,
    /// Why the message became a dead letter.
    pub reason: DeathReason,
    /// The number of failed deliveries.
    pub failures: u32,
    /// When the message became a dead letter.
    pub died_at: Timestamp,
    /// The message's record; empty if it cannot be decoded.
    pub record: Record,
}

impl QueueService {
    /// Reads the leading messages of `runs`, up to about `bytes_max`. Rejects a message whose record cannot be decoded,
    /// and acknowledges an offset that has no record.
    pub(crate) async fn read_leased(
        self: &Arc<Self>,
        log: &QueueLogId,
        queue: QueueNumber,
        runs: &[HandedRun],
        bytes_max: usize,
    ) -> Result<LeasedRecords, QueueError> {
        let request = LeaderRequest::Read {
            queue,
            runs: runs.iter().take(ITEMS_MAX).map(HandedRun::lease).collect(),
            bytes_max,
        };
        let answer = ask_about(self, log, Some(queue), request).await?;
        if let LeaderReply::LeasedWithGaps { absent, .. } = &answer.reply {
            let accept = QueueOperation::Settle(absent.clone(), Settlement::Accept);
            self.queue_link(log).submit_as_is(queue, accept);
        }
        let (LeaderReply::Leased {
            covered,
            ids,
            unreadable,
            lease_left,
        }
        | LeaderReply::LeasedWithGaps {
            covered,
            ids,
            unreadable,
            lease_left,
            ..
        }) = answer.reply
        else {
            return Err(malformed());
        };
        if !unreadable.is_empty() {
            let reject = QueueOperation::Settle(unreadable, Settlement::Reject);
            self.queue_link(log).submit_as_is(queue, reject);
        }
        let records = ids.into_iter().zip(answer.records).collect();
        Ok(LeasedRecords {
            covered,
            records,
            lease_left,
        })
    }

    /// Waits until a `Take` would get messages, and returns how many; 0 after `wait`. Returns 1 if the log does not
    /// know the queue or the consumer: the caller's `Take` then configures the queue, or gets the refusal.
    pub(crate) async fn wait_takeable(
        self: &Arc<Self>,
        log: &QueueLogId,
        queue: QueueNumber,
        by: Option<(QueueSessionId, ConsumerNumber)>,
        wait: Duration,
    ) -> Result<u64, QueueError> {
        let began = Instant::now();
        loop {
            let left = wait.saturating_sub(began.elapsed());
            let wait = left.min(WAIT_STEP_MAX);
            let request = LeaderRequest::Takeable { queue, by, wait };
            match ask_about(self, log, Some(queue), request).await?.reply {
                LeaderReply::Takeable(0) if left > wait => {}
                LeaderReply::Takeable(count) => return Ok(count),
                _ => return Err(malformed()),
            }
        }
    }

    /// The counts of these queues; `None` for one that the log does not know.
    pub(crate) async fn counts_in(
        self: &Arc<Self>,
        log: &QueueLogId,
        queues: &[QueueNumber],
    ) -> Result<Vec<Option<QueueCounts>>, QueueError> {
        let mut all = Vec::with_capacity(queues.len());
        for queues in queues.chunks(ITEMS_MAX) {
            let request = LeaderRequest::Counts(queues.to_vec());
            let answer = ask_about(self, log, queues.first().copied(), request).await?;
            match answer.reply {
                LeaderReply::Counts(counts) if counts.len() == queues.len() => all.extend(counts),
                _ => return Err(malformed()),
            }
        }
        Ok(all)
    }

    /// Dead messages by ascending id: at most `count`, and about `bytes_max` of them.
    pub(crate) async fn dead_in(
        self: &Arc<Self>,
        log: &QueueLogId,
        queue: QueueNumber,
        from: MessageId,
        count: u32,
        bytes_max: usize,
    ) -> Result<Vec<DeadLetter>, QueueError> {
        let request = LeaderRequest::Dead {
            queue,
            from,
            count,
            bytes_max: bytes_max.max(1),
        };
        let answer = ask_about(self, log, Some(queue), request).await?;
        let LeaderReply::Dead(deaths) = answer.reply else {
            return Err(malformed());
        };
        let letter = |(dead, record): (DeadEntry, Record)| DeadLetter {
            partition: log.partition,
            id: dead.id,
            reason: dead.reason,
            failures: dead.failures,
            died_at: dead.died_at,
            record,
        };
        Ok(deaths.into_iter().zip(answer.records).map(letter).collect())
    }

    /// The message id after `count` runs of dead letters, starting at `from`. `None` if no more dead letters follow.
    pub(crate) async fn after_dead_runs(
        self: &Arc<Self>,
        log: &QueueLogId,
        queue: QueueNumber,
        from: MessageId,
        count: u32,
    ) -> Result<Option<MessageId>, QueueError> {
        let request = LeaderRequest::Dead {
            queue,
            from,
            count,
            bytes_max: 0,
        };
        match ask_about(self, log, Some(queue), request).await?.reply {
            LeaderReply::Offset(end) => Ok(Some(MessageId(end.get()))),
            _ => Ok(None),
        }
    }

    /// Reads records from an offset on, or from the log start if that is later. The result is empty if none arrives
    /// within `wait`. Skips records that cannot be decoded.
    pub(crate) async fn fetch_from(
        self: &Arc<Self>,
        log: &QueueLogId,
        mut from: Offset,
        bytes_max: usize,
        wait: Duration,
    ) -> Result<Vec<Record>, QueueError> {
        let began = Instant::now();
        loop {
            let left = wait.saturating_sub(began.elapsed());
            let wait = left.min(WAIT_STEP_MAX);
            let request = LeaderRequest::Fetch {
                from,
                bytes_max,
                wait,
            };
            let answer = ask_about(self, log, None, request).await?;
            let LeaderReply::Offset(next) = answer.reply else {
                return Err(malformed());
            };
            if !answer.records.is_empty() || (next <= from && left == wait) {
                return Ok(answer.records);
            }
            from = next;
        }
    }

    /// The offset of a position, confirmed by a quorum.
    pub(crate) async fn offset_in(
        self: &Arc<Self>,
        log: &QueueLogId,
        at: LogPoint,
    ) -> Result<Offset, QueueError> {
        let answer = ask_about(self, log, None, LeaderRequest::Offset(at)).await?;
        match answer.reply {
            LeaderReply::Offset(offset) => Ok(offset),
            _ => Err(malformed()),
        }
    }

    /// Waits until another broker has applied this version of the topology. Returns false if the call has failed.
    pub(crate) async fn await_topology_at(&self, other: ReplicaId, version: u64) -> bool {
        let message = ServiceMessage {
            head: encode_head(&QueueCall::AwaitTopology { version }),
            bodies: Vec::new(),
        };
        let queued = (self.broker.replication()).call_service(other, message, SPREAD_WAIT_MAX);
        async { queued.await?.await }.await.is_ok()
    }

    /// Sends a direct reply to a connection of any broker, once. Returns whether that connection has taken it.
    #[boxed]
    pub async fn publish_reply(
        self: &Arc<Self>,
        to: ConnectionOwner,
        channel: u16,
        message: AmqpMessage,
    ) -> bool {
        if to.replica == self.broker.replica() {
            return self.deliver_reply(to, channel, message);
        }
        // The replica id comes from a client, so it may name no broker.
        if !self.broker.is_replica_reachable(to.replica) {
            return false;
        }
        let call = QueueCall::Reply { to, channel };
        let AmqpMessage {
            exchange,
            routing_key,
            properties,
            body,
        } = message;
        let message = ServiceMessage {
            head: encode_head(&call),
            bodies: vec![exchange, routing_key, properties, body],
        };
        let queued = (self.broker.replication()).call_service(to.replica, message, REPLY_WAIT_MAX);
        let answer = async { queued.await?.await }.await;
        answer.is_ok_and(|answer| decode_answer(&answer).is_ok())
    }
}

pub(super) async fn ask_about(
    service: &Arc<QueueService>,
    log: &QueueLogId,
    queue: Option<QueueNumber>,
    request: LeaderRequest,
) -> Result<LeaderAnswer, QueueError> {
    let answer = ask(service, log, request).await;
    answer.map_err(|fault| error_of(service, log, queue, fault))
}

pub(super) fn malformed() -> QueueError {
    QueueError::unavailable(LeaderFault::malformed())
}
