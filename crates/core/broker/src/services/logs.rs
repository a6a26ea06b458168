//! Lets a service read and write any partition at its leader, over the peer transport. It checks no rights.
//!
//! The head of a peer call is `u8 48`, then the call or its reply in postcard, which encodes fields by position.
//! Batches travel as the call's bodies.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use bytes::Bytes;
use metadata::placement::PlacementHints;
use metadata::{CATALOG_SINCE, ClusterState, TopicSpec};
use model::batch::Batch;
use model::{
    Acks, Isolation, Offset, PartitionIndex, ServiceTopic, SpacePriority, Timestamp, TopicId,
    TopicName, TransactionNumber,
};
use replication::{PeerCall, ServiceMessage, ServiceReply, TransactionTerms};
use serde::{Deserialize, Serialize};
use thiserror::Error;
use tokio::time::{Instant, sleep, timeout};

use crate::{
    At, BROKERS_WAIT_MAX, Broker, ChangeError, Destination, FetchError, FetchParams,
    ListOffsetsError, OffsetAt, PartitionFetch, ProduceBatchError, ProduceRefusal, StartingBroker,
};

const FORMAT: u8 = 48;
const WAIT_MAX: Duration = Duration::from_secs(5);
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a pending call checks that the called broker still leads the partition.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Identifies a partition. The topic id distinguishes a recreated topic from an earlier one of the same name.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogAddress {
    pub topic: TopicName,
    pub id: TopicId,
    pub partition: PartitionIndex,
}

/// Committed batches, without markers.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LogExcerpt {
    /// Slices of whole batches. The first batch may begin before the offset that was asked for.
    #[serde(skip)]
    pub batches: Vec<Bytes>,
    /// Where the next read begins.
    pub next: Offset,
    /// The last stable offset.
    pub end: Offset,
}

/// An offset to find among committed records.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum LogBound {
    /// The log start.
    Start,
    /// The last stable offset.
    End,
    /// The first record with this timestamp or a later one, or else the end.
    Time(Timestamp),
    /// The first record with this offset or a later one, or else the end.
    RecordFrom(Offset),
}

/// The conditions under which batches are appended.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum AppendTerms {
    /// Append only at this offset. Set `is_freeing` for a record that stops or deletes something, and so must be
    /// written even when the disk is too full for producers.
    #[allow(missing_docs)]
    At { offset: Offset, is_freeing: bool },
    /// Append as part of this transaction, whose coordinator has already added the partition.
    In(TransactionNumber),
}

/// Why a call to a partition's leader has failed.
#[derive(Clone, Debug, Error, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogCallError {
    /// The call may succeed later. An append may have taken effect.
    #[error("{0}")]
    Unavailable(String),
    /// The call has had no effect, and would fail again. The text quotes no record.
    #[error("{0}")]
    Refused(String),
    /// The log starts at this later offset.
    #[error("the records below offset {0} are deleted")]
    BelowStart(Offset),
    /// The log ends at this earlier offset.
    #[error("the log ends at offset {0}")]
    AboveEnd(Offset),
    /// Another append has taken the expected offset.
    #[error("the log has moved on")]
    MovedOn,
    /// The leader's disk is full. The batch is not written.
    #[error("{0}")]
    NoSpace(String),
}

#[derive(Serialize, Deserialize)]
struct LogCall {
    log: LogAddress,
    operation: LogOperation,
    /// The header and the records of each batch to append.
    #[serde(skip)]
    bodies: Vec<Bytes>,
}

#[derive(Serialize, Deserialize)]
enum LogOperation {
    Read { from: Offset, bytes_max: u64 },
    Wait { from: Offset },
    Find(LogBound),
    Append(AppendTerms),
}

type LogCallResult = Result<LogExcerpt, LogCallError>;

impl PeerCall for LogCall {
    const FORMAT: u8 = FORMAT;
    type Reply = LogCallResult;

    fn into_message(self) -> ServiceMessage {
        let head = ServiceMessage::encode(FORMAT, &self).head;
        let bodies = self.bodies;
        ServiceMessage { head, bodies }
    }

    fn encode_reply(reply: LogCallResult) -> ServiceMessage {
        let head = ServiceMessage::encode(FORMAT, &reply).head;
        let bodies = reply.unwrap_or_default().batches;
        ServiceMessage { head, bodies }
    }

    fn decode_reply(message: ServiceMessage) -> Option<LogCallResult> {
        let reply: LogCallResult = message.decode(FORMAT)?;
        let batches = message.bodies;
        Some(reply.map(|excerpt| LogExcerpt { batches, ..excerpt }))
    }
}

impl From<ServiceTopic> for LogAddress {
    fn from(topic: ServiceTopic) -> Self {
        Self {
            topic: topic.name(),
            id: topic.id(),
            partition: PartitionIndex::new(0),
        }
    }
}

impl Broker {
    /// Creates a service's topic unless it exists, and raises the metadata's format.
    #[boxed]
    pub async fn ensure_service_topic(&self, topic: ServiceTopic) -> Result<(), ChangeError> {
        let exists = || self.state(|state| state.topic(topic.id()).is_some());
        if exists() {
            return Ok(());
        }
        self.check_all_read(CATALOG_SINCE)?;
        let wanted = TopicSpec {
            name: topic.name(),
            partitions: 1,
            replication_factor: None,
            placement: None,
            configs: topic.configs().collect(),
        };
        let plan = |state: &ClusterState, known: &PlacementHints, _| {
            state.plan_topic(known, topic.id(), &wanted)
        };
        if let Err(error) = self
            .propose_planned(Instant::now() + BROKERS_WAIT_MAX, &plan)
            .await
            && !exists()
        {
            return Err(error);
        }
        self.wait_until_led(&wanted.name).await;
        Ok(())
    }

    /// Whether this broker serves a partition as its leader.
    pub fn leads_log(&self, log: &LogAddress) -> bool {
        let found = self.find_partition(&log.topic, log.partition);
        found.is_ok_and(|it| it.topic_id() == log.id && it.partition.group.serves())
    }

    /// Reads committed batches from the partition's leader, without waiting. The first batch is returned whole. A
    /// leader that has just been replaced may report a stale end.
    #[boxed]
    pub async fn read_log(
        &self,
        log: &LogAddress,
        from: Offset,
        bytes_max: u64,
    ) -> Result<LogExcerpt, LogCallError> {
        self.call_leader(log, LogOperation::Read { from, bytes_max }, Vec::new())
            .await
    }

    /// Waits up to a few seconds for new records, and returns whether a read from `from` would make progress.
    #[boxed]
    pub async fn wait_for_log(&self, log: &LogAddress, from: Offset) -> Result<bool, LogCallError> {
        Ok(self
            .call_leader(log, LogOperation::Wait { from }, Vec::new())
            .await?
            .next
            > from)
    }

    /// Finds an offset. A quorum confirms the leader, so the end covers all that was stable before the call.
    #[boxed]
    pub async fn find_in_log(
        &self,
        log: &LogAddress,
        bound: LogBound,
    ) -> Result<Offset, LogCallError> {
        Ok(self
            .call_leader(log, LogOperation::Find(bound), Vec::new())
            .await?
            .next)
    }

    /// Produces batches in order, and waits until all are committed.
    #[boxed]
    pub async fn append_to_log(
        &self,
        log: &LogAddress,
        batches: &[Batch],
        terms: AppendTerms,
    ) -> Result<(), LogCallError> {
        let parts = batches.iter().flat_map(|it| {
            [
                Bytes::copy_from_slice(it.header().as_bytes()),
                it.records().clone(),
            ]
        });
        self.call_leader(log, LogOperation::Append(terms), parts.collect())
            .await
            .map(drop)
    }

    #[boxed]
    async fn call_leader(
        &self,
        log: &LogAddress,
        operation: LogOperation,
        bodies: Vec<Bytes>,
    ) -> LogCallResult {
        let LogAddress {
            topic, partition, ..
        } = log;
        let failed = |reason: &str| {
            LogCallError::Unavailable(format!(
                "partition {partition} of topic `{topic}`: {reason}"
            ))
        };
        let leader = self.leader_of(topic, *partition);
        let to = leader.and_then(|leader| self.current_replica(leader));
        let to = to.ok_or_else(|| failed("no leader is known"))?;
        let call = LogCall {
            log: log.clone(),
            operation,
            bodies,
        };
        let replied = self.replication.call_peer(to, call, CALL_TIMEOUT);
        let replaced = async {
            while self.leader_of(topic, *partition) == leader {
                sleep(LEADER_CHECK_INTERVAL).await;
            }
        };
        let reply = tokio::select! {
            biased;
            reply = replied => reply.map_err(|error| failed(&error.to_string()))?,
            () = replaced, if to != self.replica() => return Err(failed("its leader has changed")),
        };
        reply.ok_or_else(|| failed("malformed response from its leader"))?
    }
}

pub(crate) fn register_log_calls(starting: &mut StartingBroker) {
    starting.answer_peer_calls(FORMAT..=63, |broker, call: LogCall, bodies, reply| {
        answer(broker, LogCall { bodies, ..call }, reply)
    });
}

async fn answer(broker: Arc<Broker>, call: LogCall, reply: ServiceReply) {
    let reply = reply.to(&call);
    let LogCall {
        log,
        operation,
        bodies,
    } = call;
    let answering = async {
        match operation {
            LogOperation::Read { from, bytes_max } => {
                read(&broker, log, from, Some(bytes_max)).await
            }
            LogOperation::Wait { from } => read(&broker, log, from, None).await,
            LogOperation::Find(bound) => find(&broker, &log, bound).await,
            LogOperation::Append(terms) => append(&broker, &log, &bodies, terms).await,
        }
    };
    if let Ok(answer) = timeout(CALL_TIMEOUT, answering).await {
        reply.send(answer);
    }
}

/// Serves a read. Without `bytes_max`, it waits for records instead, and returns only the offsets.
async fn read(
    broker: &Arc<Broker>,
    log: LogAddress,
    offset: Offset,
    bytes_max: Option<u64>,
) -> LogCallResult {
    let mut reader = broker
        .partition_reader()
        .browsing(bytes_max.is_none())
        .for_service();
    reader.set_isolation(Isolation::ReadCommitted);
    let request = FetchParams {
        partitions: vec![PartitionFetch {
            topic: log.topic,
            id: Some(log.id),
            partition: log.partition,
            offset,
            bytes_max: None,
        }],
        wait_max: bytes_max.map_or(WAIT_MAX, |_| Duration::ZERO),
        bytes_min: 1,
        bytes_max: bytes_max.or(Some(1)),
    };
    let read = reader
        .fetch(&request)
        .await
        .partitions
        .pop()
        .ok_or_else(unanswered)?;
    let read = read.map_err(|failed| match failed.error {
        FetchError::BelowLogStart { log_start, .. } => LogCallError::BelowStart(log_start),
        FetchError::AboveLogEnd { log_end, .. } => LogCallError::AboveEnd(log_end),
        _ => LogCallError::Unavailable(failed.to_string()),
    })?;
    Ok(LogExcerpt {
        batches: bytes_max.map(|_| read.batches).unwrap_or_default(),
        next: read.next_offset,
        end: read.last_stable,
    })
}

async fn find(broker: &Broker, log: &LogAddress, bound: LogBound) -> LogCallResult {
    let unavailable = |error: ListOffsetsError| {
        LogCallError::Unavailable(At::new(&log.topic, log.partition, error).to_string())
    };
    // Look the partition up only once, so that no search reaches a topic that is recreated in between.
    let located = broker.locate(&log.topic, log.partition).await;
    let partition = located
        .and_then(|located| located.check_id(Some(log.id)).map(|()| located.partition))
        .map_err(|error| unavailable(error.into()))?;
    let offset_at = async |at| {
        let found = broker.find_offset(partition.clone(), at, Isolation::ReadCommitted);
        found.await.map_err(unavailable)
    };
    // Get the end first. If the search finds nothing, a later end could skip a record that arrived during the search.
    let end = offset_at(OffsetAt::Latest)
        .await?
        .ok_or_else(unanswered)?
        .offset;
    let found = match bound {
        LogBound::Start => offset_at(OffsetAt::Earliest).await?,
        LogBound::End => None,
        LogBound::RecordFrom(offset) => offset_at(OffsetAt::RecordFrom(offset)).await?,
        LogBound::Time(time) => offset_at(OffsetAt::Timestamp(time)).await?,
    };
    Ok(LogExcerpt {
        batches: Vec::new(),
        next: found.map_or(end, |it| it.offset),
        end,
    })
}

async fn append(
    broker: &Arc<Broker>,
    log: &LogAddress,
    parts: &[Bytes],
    terms: AppendTerms,
) -> LogCallResult {
    let (offset, priority, verdict) = match terms {
        AppendTerms::At {
            offset,
            is_freeing: true,
        } => (Some(offset), SpacePriority::Committing, None),
        AppendTerms::At { offset, .. } => (Some(offset), SpacePriority::Producing, None),
        AppendTerms::In(number) => (
            None,
            SpacePriority::Producing,
            Some(Ok(TransactionTerms {
                number: Some(number),
                has_own_epoch: true,
            })),
        ),
    };
    let to = Destination {
        topic: &log.topic,
        id: Some(log.id),
        partition: log.partition,
        offset,
        transaction: verdict.as_ref(),
    };
    let (mut session, mut results) = broker.produce_session::<()>();
    session.set_priority(priority);
    session.may_write_internal_topics = true;
    let submitting = async move {
        for [header, records] in parts.as_chunks().0 {
            let batch = Batch::join(header, records.clone())
                .map_err(|error| LogCallError::Refused(error.to_string()))?;
            session.submit_to(to, batch, Acks::Quorum, ()).await;
        }
        drop(session);
        Ok(())
    };
    let mut taken = Vec::new();
    let (submitted, ()) = tokio::join!(submitting, async {
        while results.next_ready(&mut taken).await {}
    });
    for result in taken {
        let Err(failed) = result.outcome.ok_or_else(unanswered)? else {
            continue;
        };
        return Err(match &failed.error {
            ProduceBatchError::Refused(ProduceRefusal::LogMovedOn { .. }) => LogCallError::MovedOn,
            ProduceBatchError::Unfit { .. } => LogCallError::Refused(format!(
                "a record does not fit the schemas of topic `{}`",
                log.topic
            )),
            ProduceBatchError::NoSpace { .. } => LogCallError::NoSpace(failed.to_string()),
            error if error.is_retryable() => LogCallError::Unavailable(failed.to_string()),
            _ => LogCallError::Refused(failed.to_string()),
        });
    }
    submitted.map(|()| LogExcerpt::default())
}

fn unanswered() -> LogCallError {
    LogCallError::Unavailable("the partition has not answered".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_and_its_reply_keep_their_bytes() {
        let bodies = vec![Bytes::from_static(b"batch")];
        let call = LogCall {
            log: LogAddress {
                topic: TopicName::new("t").unwrap(),
                id: TopicId::from_bytes([0xab; 16]),
                partition: PartitionIndex::new(2),
            },
            operation: LogOperation::Append(AppendTerms::In(TransactionNumber(9))),
            bodies: bodies.clone(),
        };
        let call = call.into_message();
        let head = [&[48, 1, b't'][..], &[0xab; 16], &[2, 3, 1, 9]].concat();
        assert_eq!(call.head, head);
        assert_eq!(call.bodies, bodies);

        let reply = LogCall::encode_reply(Ok(LogExcerpt {
            batches: bodies.clone(),
            next: Offset::new(5),
            end: Offset::new(300),
        }));
        assert_eq!(reply.head[..], [48, 0, 5, 0xac, 2]);
        let excerpt = LogCall::decode_reply(reply).unwrap().unwrap();
        assert_eq!(excerpt.batches, bodies);
    }
}
