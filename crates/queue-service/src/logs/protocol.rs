//! Requests to a log's leader, and their form between brokers. A request to this broker is not encoded.
//!
//! ```text
//! call    head: u8 version | postcard QueueCall
//!         bodies: a batch's header and records, or a direct reply's exchange, routing key, properties and body
//! answer  head: u8 version | postcard Result<(LeaderReply, the records' offsets), LeaderFault>
//!         bodies: the records as one uncompressed batch: header and records
//! ```
//! Variants are encoded by position: add new ones at the end.

use std::time::Duration;

use bytes::Bytes;
use model::batch::{Batch, BatchBuilder, Codec, Record, Records};
use model::{Offset, ReplicaId, Timestamp};
use queues::{
    ActionOutcome, ConsumerNumber, DeathReason, LeaseRun, MessageId, QueueAction, QueueCounts,
    QueueNumber, QueueSessionId, SessionEvent,
};
use replication::{ProposeError, ServiceMessage};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::QueueLogId;
use super::records::TRANSFER_BYTES_MAX;

const VERSION: u8 = 1;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum QueueCall {
    Log(QueueLogId, LeaderRequest),
    /// A direct reply for a connection of the called broker: its replica, start and number, and the channel.
    Reply((ReplicaId, u64, u64), u16),
    /// Waits briefly until the called broker has applied this version of the topology.
    AwaitTopology(u64),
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
    /// Confirmed by a quorum.
    SessionEnded,
    Leased {
        covered: u32,
        /// One for each record.
        ids: Vec<MessageId>,
        /// Held messages whose records cannot be decoded.
        unreadable: Vec<LeaseRun>,
        lease_left: Option<Duration>,
    },
    Takeable(u64),
    Counts(Vec<Option<QueueCounts>>),
    /// For each record: the id, the reason, the failures and the time of death.
    Dead(Vec<(MessageId, DeathReason, u32, Timestamp)>),
    /// The offset that was asked for, or that of the next fetch.
    Offset(Offset),
    Done,
}

/// A reply and its records.
#[derive(Debug, PartialEq)]
pub(super) struct LeaderAnswer {
    pub(super) reply: LeaderReply,
    pub(super) records: Vec<Record>,
}

/// Why a request failed. It had no effect, except with `Unknown`.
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

pub(super) fn decode_head<T: DeserializeOwned>(head: &[u8]) -> Option<T> {
    postcard::from_bytes(head.strip_prefix(&[VERSION])?).ok()
}

/// A batch as bodies; its records are not copied.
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
            let (key, value) = (record.key.as_deref(), record.value.as_deref());
            builder.push(record.timestamp, key, value, &record.headers);
        }
        (reply, records.iter().map(|it| it.offset).collect())
    });
    let head = encode_head(&head);
    if head.len() > TRANSFER_BYTES_MAX {
        let (bytes, limit) = (head.len() as u64, TRANSFER_BYTES_MAX as u64);
        return encode_answer(Err(LeaderFault::TooLarge { bytes, limit }));
    }
    let bodies = encode_batch(builder.build().ok());
    ServiceMessage { head, bodies }
}

pub(super) fn decode_answer(message: &ServiceMessage) -> LeaderResult {
    let head: AnswerHead = decode_head(&message.head).ok_or_else(LeaderFault::malformed)?;
    let (reply, offsets) = head?;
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
