//! Requests to a log's leader, and their form between brokers. A request to this broker is not encoded.
//!
//! ```text
//! call    head: u8 version | postcard QueueCall | u8 priority of its writes
//!         bodies: a batch's header and records, or a direct reply's exchange, routing key, properties and body
//! answer  head: u8 version | postcard Result<(LeaderReply, the records' offsets), LeaderFault>
//!               | after `Counts`, [index of the queue, reason, dropped messages]
//!         bodies: the records as one uncompressed batch: header and records
//! ```
//! Variants are encoded by position: add new ones at the end.

use std::time::Duration;

use bytes::Bytes;
use model::batch::{Batch, BatchBuilder, Codec, Record, Records};
use model::{Offset, SpacePriority, Timestamp};
use queues::{
    ActionOutcome, ConsumerLoad, ConsumerNumber, DeathReason, DropReason, LeaseRun, LivingState,
    MessageFacts, MessageId, PeekPosition, QueueAction, QueueCounts, QueueNumber, QueueSessionId,
    SessionEvent,
};
use replication::{ProposeError, ServiceMessage};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use topology::ConnectionOwner;

use super::QueueLogId;
use super::records::TRANSFER_BYTES_MAX;

const VERSION: u8 = 1;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum QueueCall {
    Log {
        log: QueueLogId,
        request: LeaderRequest,
    },
    /// A direct reply for a connection of the called broker.
    Reply { to: ConnectionOwner, channel: u16 },
    /// Waits briefly until the called broker has applied this version of the topology.
    AwaitTopology { version: u64 },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum LeaderRequest {
    /// Proposes the batch, if any, and the action, after the sender's earlier ones.
    Command(QueueAction),
    /// Waits for the events after number `after`.
    Poll {
        session: QueueSessionId,
        after: u64,
        /// The last round that the sender knows to be applied.
        applied: u64,
        wait: Duration,
    },
    Read {
        queue: QueueNumber,
        runs: Vec<LeaseRun>,
        bytes_max: usize,
    },
    Takeable {
        queue: QueueNumber,
        by: Option<(QueueSessionId, ConsumerNumber)>,
        wait: Duration,
    },
    Counts(Vec<QueueNumber>),
    /// Reads dead letters. With `bytes_max` 0 it asks instead for the id after `count` runs of them: the reply is an
    /// `Offset`, or `Done` if no more follow. Earlier versions answer `Dead` in that case too.
    Dead {
        queue: QueueNumber,
        from: MessageId,
        count: u32,
        bytes_max: usize,
    },
    Fetch {
        from: Offset,
        bytes_max: usize,
        wait: Duration,
    },
    Offset(LogPoint),
    /// Produces the batch.
    Append,
    Peek(PeekQuery),
    Loads {
        queue: QueueNumber,
        consumers: Vec<(QueueSessionId, ConsumerNumber)>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct PeekQuery {
    pub(crate) queue: QueueNumber,
    pub(crate) state: LivingState,
    pub(crate) from: PeekPosition,
    pub(crate) count: u32,
    pub(crate) bytes_max: usize,
}

/// The batch that a request writes along with its action, and how the leader writes both.
pub(super) struct LeaderWrite {
    pub(super) batch: Option<Batch>,
    pub(super) priority: SpacePriority,
    /// Whether the write may commit without a sync. The flag is not sent to peers.
    pub(super) is_transient: bool,
}

impl LeaderWrite {
    pub(super) const NOTHING: Self = Self::durable(None, SpacePriority::Consuming);

    pub(super) const fn durable(batch: Option<Batch>, priority: SpacePriority) -> Self {
        Self {
            batch,
            priority,
            is_transient: false,
        }
    }
}

/// A position in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum LogPoint {
    Start,
    End,
    /// The first record of the last batch.
    LastBatch,
    /// The first record of this time or later, or else the end.
    Time(Timestamp),
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum LeaderReply {
    Outcome(ActionOutcome),
    Events(Vec<SessionEvent>),
    /// The session has ended, as a quorum has confirmed.
    SessionEnded,
    Leased {
        covered: u32,
        /// The message id of each record in the answer.
        ids: Vec<MessageId>,
        /// Held messages whose records cannot be decoded.
        unreadable: Vec<LeaseRun>,
        lease_left: Option<Duration>,
    },
    Takeable(u64),
    Counts(Vec<Option<QueueCounts>>),
    /// One entry for each record.
    Dead(Vec<DeadEntry>),
    /// The offset that was asked for, or that of the next fetch.
    Offset(Offset),
    Done,
    /// Like `Leased`, when some leased offsets are transaction markers or aborted records. Only brokers that support
    /// transactions receive it.
    LeasedWithGaps {
        covered: u32,
        ids: Vec<MessageId>,
        unreadable: Vec<LeaseRun>,
        lease_left: Option<Duration>,
        absent: Vec<LeaseRun>,
    },
    Peeked {
        messages: Vec<PeekedEntry>,
        /// The position to continue from.
        next: Option<PeekPosition>,
    },
    Loads(Vec<Option<ConsumerLoad>>),
}

/// A dead letter without its record.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct DeadEntry {
    pub(super) id: MessageId,
    pub(super) reason: DeathReason,
    pub(super) failures: u32,
    pub(super) died_at: Timestamp,
}

/// A peeked message without its record.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct PeekedEntry {
    pub(super) id: MessageId,
    pub(super) facts: MessageFacts,
    /// Whether the answer has the message's record.
    pub(super) has_record: bool,
}

/// A reply and its records.
#[derive(Debug, PartialEq)]
pub(super) struct LeaderAnswer {
    pub(super) reply: LeaderReply,
    pub(super) records: Vec<Record>,
}

/// Why a request failed. The request had no effect, unless the fault is `Unknown`.
#[derive(Clone, Debug, Error, PartialEq, Serialize, Deserialize)]
pub(super) enum LeaderFault {
    #[error("{0}")]
    Unavailable(String),
    #[error("{0}")]
    Unknown(String),
    #[error("{0}")]
    NoSpace(String),
    #[error("{0}")]
    Refused(String),
    #[error("{bytes} bytes exceed the limit of {limit}")]
    TooLarge { bytes: u64, limit: u64 },
    #[error("the topic was deleted")]
    TopicDeleted,
}

pub(super) type LeaderResult = Result<LeaderAnswer, LeaderFault>;

impl LeaderRequest {
    /// How long the leader may wait before it answers.
    pub(super) fn wait(&self) -> Duration {
        match self {
            Self::Poll { wait, .. } | Self::Takeable { wait, .. } | Self::Fetch { wait, .. } => {
                *wait
            }
            _ => Duration::ZERO,
        }
    }
}

impl From<LeaderReply> for LeaderAnswer {
    fn from(reply: LeaderReply) -> Self {
        let records = Vec::new();
        Self { reply, records }
    }
}

impl LeaderFault {
    pub(super) fn malformed() -> Self {
        Self::Unknown("malformed queue message from another broker".to_owned())
    }
}

impl From<ProposeError> for LeaderFault {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::Unknown => Self::Unknown(error.to_string()),
            ProposeError::NoSpace(_) => Self::NoSpace(error.to_string()),
            _ => Self::Unavailable(error.to_string()),
        }
    }
}

pub(super) fn encode_head(head: &impl Serialize) -> Bytes {
    // Cannot fail: the types have no sequence of unknown length. A bare version would be refused as malformed.
    let encoded = postcard::to_extend(head, vec![VERSION]);
    encoded.unwrap_or_else(|_| vec![VERSION]).into()
}

/// Decodes a head, and also returns the bytes that follow the value.
pub(super) fn decode_head<T: DeserializeOwned>(head: &[u8]) -> Option<(T, &[u8])> {
    postcard::take_from_bytes(head.strip_prefix(&[VERSION])?).ok()
}

pub(super) fn encode_call(call: &QueueCall, priority: SpacePriority) -> Bytes {
    encode_head(&(call, priority as u8))
}

pub(super) fn decode_call(head: &[u8]) -> Option<(QueueCall, Option<SpacePriority>)> {
    let (call, rest) = decode_head(head)?;
    let rank = rest.first().map(|rank| usize::from(*rank));
    Some((
        call,
        rank.and_then(|rank| SpacePriority::ALL.get(rank).copied()),
    ))
}

/// Encodes a batch as the bodies of a message, without copying its records.
pub(super) fn encode_batch(batch: Option<Batch>) -> Vec<Bytes> {
    let parts = |batch: Batch| {
        let header = Bytes::copy_from_slice(batch.header().as_bytes());
        vec![header, batch.records().clone()]
    };
    batch.map(parts).unwrap_or_default()
}

pub(super) fn decode_batch(bodies: &[Bytes]) -> Result<Option<Batch>, LeaderFault> {
    let batch = match bodies {
        [] => return Ok(None),
        [header, records] => Batch::join(header, records.clone()).ok(),
        _ => None,
    };
    let sound = batch.filter(|batch| batch.check_crc().is_ok());
    sound.map(Some).ok_or_else(LeaderFault::malformed)
}

type AnswerHead = Result<(LeaderReply, Vec<Offset>), LeaderFault>;

pub(super) fn encode_answer(answer: LeaderResult) -> ServiceMessage {
    let mut builder = BatchBuilder::new(Codec::None);
    let head: AnswerHead = answer.map(|LeaderAnswer { reply, records }| {
        for record in &records {
            let key = record.key.as_deref();
            let value = record.value.as_deref();
            builder.push(record.timestamp, key, value, &record.headers);
        }
        (reply, records.iter().map(|it| it.offset).collect())
    });
    let head = match &head {
        Ok((LeaderReply::Counts(all), _)) => encode_head(&(&head, drops_of(all))),
        _ => encode_head(&head),
    };
    if head.len() > TRANSFER_BYTES_MAX {
        let bytes = head.len() as u64;
        let limit = TRANSFER_BYTES_MAX as u64;
        return encode_answer(Err(LeaderFault::TooLarge { bytes, limit }));
    }
    let bodies = encode_batch(builder.build().ok());
    ServiceMessage { head, bodies }
}

pub(super) fn decode_answer(message: &ServiceMessage) -> LeaderResult {
    let (head, rest): (AnswerHead, _) =
        decode_head(&message.head).ok_or_else(LeaderFault::malformed)?;
    let (mut reply, offsets) = head?;
    if let LeaderReply::Counts(all) = &mut reply {
        add_drops(all, postcard::from_bytes(rest).ok());
    }
    let mut records = Vec::with_capacity(offsets.len());
    if let Some(batch) = decode_batch(&message.bodies)? {
        let all = Records::of(&batch, batch.total_bytes()).map_err(|_| LeaderFault::malformed())?;
        for (record, &offset) in all.map_while(Result::ok).zip(&offsets) {
            records.push(Record { offset, ..record });
        }
    }
    match records.len() == offsets.len() {
        true => Ok(LeaderAnswer { reply, records }),
        false => Err(LeaderFault::malformed()),
    }
}

/// The messages that one queue has dropped for one reason.
#[derive(Serialize, Deserialize)]
struct AnsweredDrops {
    /// The queue's index in the reply.
    index: usize,
    /// An index into [`DropReason::ALL`]. A newer broker may send a reason that this one does not know.
    reason: usize,
    count: u64,
}

fn drops_of(all: &[Option<QueueCounts>]) -> Vec<AnsweredDrops> {
    let mut drops = Vec::new();
    for (index, counts) in all.iter().enumerate() {
        let reasons = counts.iter().flat_map(|counts| counts.dropped.iter());
        drops.extend(reasons.map(|(reason, count)| AnsweredDrops {
            index,
            reason: reason as usize,
            count,
        }));
    }
    drops
}

fn add_drops(all: &mut [Option<QueueCounts>], drops: Option<Vec<AnsweredDrops>>) {
    for counts in all.iter_mut().flatten() {
        counts.dropped.is_incomplete = drops.is_none();
    }
    for AnsweredDrops {
        index,
        reason,
        count,
    } in drops.into_iter().flatten()
    {
        if let Some(Some(counts)) = all.get_mut(index) {
            match DropReason::ALL.get(reason) {
                Some(reason) => counts.dropped.add(*reason, count),
                None => counts.dropped.is_incomplete = true,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use model::{PartitionIndex, ReplicaId, TopicId, TopicName};

    use super::*;

    #[test]
    fn calls_keep_their_bytes() {
        let to = ConnectionOwner {
            replica: ReplicaId::new(2),
            start: 3,
            connection: 300,
        };
        let reply = QueueCall::Reply { to, channel: 5 };
        assert_eq!(encode_head(&reply)[..], [1, 1, 2, 3, 0xac, 2, 5]);
        assert_eq!(
            encode_head(&QueueCall::AwaitTopology { version: 7 })[..],
            [1, 2, 7]
        );

        let log = QueueLogId {
            topic: TopicName::new("t").unwrap(),
            id: TopicId::from_bytes([0xab; 16]),
            partition: PartitionIndex::new(4),
        };
        let request = LeaderRequest::Loads {
            queue: QueueNumber(9),
            consumers: Vec::new(),
        };
        let head = [&[1, 0, 1, b't'][..], &[0xab; 16], &[4, 10, 9, 0]].concat();
        assert_eq!(encode_head(&QueueCall::Log { log, request }), head);
    }

    #[test]
    fn replies_keep_their_bytes() {
        let head = |reply: LeaderReply| encode_answer(Ok(reply.into())).head;
        let id = MessageId(9);
        let dead = LeaderReply::Dead(vec![DeadEntry {
            id,
            reason: DeathReason::Overflow,
            failures: 3,
            died_at: Timestamp::from_millis(4),
        }]);
        assert_eq!(head(dead)[..], [1, 0, 6, 1, 9, 2, 3, 8, 0]);

        let messages = vec![PeekedEntry {
            id,
            facts: MessageFacts::default(),
            has_record: true,
        }];
        let next = Some(PeekPosition { priority: 5, id });
        let peeked = LeaderReply::Peeked { messages, next };
        assert_eq!(head(peeked)[..], [1, 0, 10, 1, 9, 0, 0, 0, 1, 1, 5, 9, 0]);

        let mut counts = QueueCounts::default();
        counts.dropped.add(DropReason::Overflow, 7);
        let counts = LeaderReply::Counts(vec![None, Some(counts)]);
        assert!(head(counts).ends_with(&[1, 1, 2, 7]));
    }

    #[test]
    fn dropped_messages_follow_an_answer_that_earlier_versions_read() {
        let mut counts = QueueCounts::default();
        let reply = |counts| LeaderReply::Counts(vec![None, Some(counts)]);
        let earlier = encode_head(&AnswerHead::Ok((reply(counts), Vec::new())));
        counts.dropped.add(DropReason::Cycle, 3);
        let mut message = encode_answer(Ok(reply(counts).into()));
        assert!(message.head.starts_with(&earlier));
        assert_eq!(decode_answer(&message), Ok(reply(counts).into()));

        message.head = earlier;
        let mut unknown = QueueCounts::default();
        unknown.dropped.is_incomplete = true;
        assert_eq!(decode_answer(&message), Ok(reply(unknown).into()));
    }
}
