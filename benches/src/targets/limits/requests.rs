//! Numbered Kafka requests that each add something to a broker, and the loop that sends them until it is full.

use std::net::SocketAddr;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use kafka_wire::ErrorCode;
use kafka_wire::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use kafka_wire::messages::init_producer_id::InitProducerIdRequest;
use kafka_wire::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use kafka_wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use model::group::GROUP_NAME_BYTES_MAX;

use crate::broker::Broker;
use crate::harness::concurrently;
use crate::wire::KafkaConnection;

/// A connection ends after this many refusals in a row, which have then reached all three coordinators.
const REFUSALS_IN_A_ROW: usize = 12;
const RETRIED_FOR: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// The longest session, so that members stay without heartbeats.
const SESSION_MS: i32 = 30 * 60 * 1_000;

/// What the request with a number adds.
#[derive(Clone, Copy)]
pub(super) enum Addition {
    Topic,
    /// A group with offsets for the first partitions of a topic.
    Group {
        topic: [u8; 16],
        partitions: i32,
        metadata_bytes: usize,
    },
    TransactionalId,
    /// A group with one member.
    Member {
        metadata_bytes: usize,
    },
}

/// What [`Addition::add_all`] has achieved.
#[derive(Clone, Copy, Default)]
pub(super) struct Additions {
    pub(super) accepted: usize,
    /// The number of a request that was refused.
    pub(super) refused: Option<usize>,
    pub(super) slowest: Duration,
}

/// The error code of a response, with its message if it has one.
struct KafkaOutcome {
    code: i16,
    message: Option<String>,
}

impl Addition {
    /// Sends the requests with these numbers, until they run out or the broker is full.
    pub(super) fn add_all(self, broker: &Broker, numbers: Range<usize>) -> Result<Additions> {
        self.add_all_at(&[broker.kafka_address()], numbers)
    }

    /// Like `add_all`, in a cluster with these Kafka ports.
    pub(super) fn add_all_at(
        self,
        servers: &[SocketAddr],
        numbers: Range<usize>,
    ) -> Result<Additions> {
        let next = AtomicUsize::new(numbers.start);
        let parts = concurrently(0..self.connections(), |_| {
            let connections = servers.iter().map(|server| KafkaConnection::open(*server));
            let mut connections = connections.collect::<Result<Vec<_>>>()?;
            let (mut added, mut refusals) = (Additions::default(), 0);
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                if number >= numbers.end || refusals == REFUSALS_IN_A_ROW {
                    return Ok(added);
                }
                let began = Instant::now();
                match self.add(&mut connections, number)? {
                    None => (added.accepted, refusals) = (added.accepted + 1, 0),
                    Some(_) => (added.refused, refusals) = (Some(number), refusals + 1),
                }
                added.slowest = added.slowest.max(began.elapsed());
            }
        })?;
        Ok(Additions {
            accepted: parts.iter().map(|part| part.accepted).sum(),
            refused: parts.iter().filter_map(|part| part.refused).max(),
            slowest: (parts.iter().map(|part| part.slowest).max()).unwrap_or_default(),
        })
    }

    /// Sends one request to each broker in turn, until its coordinator responds. Returns the refusal if it meets its limit.
    pub(super) fn add(
        self,
        connections: &mut [KafkaConnection],
        number: usize,
    ) -> Result<Option<String>> {
        let not_ready = [
            ErrorCode::CoordinatorLoadInProgress,
            ErrorCode::CoordinatorNotAvailable,
            ErrorCode::NotCoordinator,
        ];
        let give_up = Instant::now() + RETRIED_FOR;
        // Every connection gets requests, or its broker would close it.
        let first = number % connections.len();
        let mut asked = first;
        loop {
            let KafkaOutcome { code, message } = self.send(&mut connections[asked], number)?;
            let is = |known: &ErrorCode| i16::from(*known) == code;
            let message = message.unwrap_or_default();
            if code == 0 {
                return Ok(None);
            }
            if let Some(refusal) = self.refusals().iter().find(|known| is(known)) {
                return Ok(Some(format!("{refusal:?} {message}")));
            }
            if !not_ready.iter().any(is) {
                bail!("request {number} failed with error {code} {message}");
            }
            ensure!(Instant::now() < give_up, "error {code} for {RETRIED_FOR:?}");
            asked = (asked + 1) % connections.len();
            if asked == first {
                thread::sleep(RETRY_INTERVAL);
            }
        }
    }

    fn connections(self) -> usize {
        match self {
            // One after the other, as a script does: concurrent changes of the metadata would share their work.
            Self::Topic => 1,
            Self::Group { .. } | Self::TransactionalId => 64,
            // A group's first join waits for further members, and the port bounds the bytes of waiting requests.
            Self::Member { metadata_bytes } => ((1 << 20) / metadata_bytes).clamp(1, 512),
        }
    }

    fn refusals(self) -> &'static [ErrorCode] {
        match self {
            Self::Topic => &[ErrorCode::PolicyViolation, ErrorCode::InvalidPartitions],
            Self::Group { .. } => &[ErrorCode::InvalidCommitOffsetSize],
            Self::TransactionalId => &[],
            Self::Member { .. } => &[ErrorCode::GroupMaxSizeReached],
        }
    }

    fn send(self, connection: &mut KafkaConnection, number: usize) -> Result<KafkaOutcome> {
        let longest_name = format!("{number:->GROUP_NAME_BYTES_MAX$}");
        let code = match self {
            Self::Topic => return create_topic(connection, number),
            Self::Group {
                topic,
                partitions,
                metadata_bytes,
            } => {
                let request = commit(longest_name, topic, partitions, metadata_bytes);
                let topics = connection.call(&request)?.topics;
                let results = topics.iter().flat_map(|topic| &topic.partitions);
                let worst = results
                    .map(|it| it.error_code)
                    .max_by_key(|code| code.abs());
                worst.context("no result for the offsets")?
            }
            Self::TransactionalId => {
                let request = InitProducerIdRequest {
                    transactional_id: Some(longest_name),
                    transaction_timeout_ms: 60_000,
                    ..Default::default()
                };
                connection.call(&request)?.error_code
            }
            Self::Member { metadata_bytes } => {
                connection.call(&join(number, metadata_bytes))?.error_code
            }
        };
        Ok(KafkaOutcome {
            code,
            message: None,
        })
    }
}

/// Creates the topic whose offsets the groups commit, and returns its id.
pub(super) fn create_committed_topic(broker: &Broker, partitions: i32) -> Result<[u8; 16]> {
    let mut connection = KafkaConnection::open(broker.kafka_address())?;
    let mut created = connection.call(&new_topic("committed".to_owned(), partitions))?;
    let result = created.topics.pop().context("no result for the topic")?;
    ensure!(result.error_code == 0, "{:?}", result.error_message);
    Ok(result.topic_id)
}

fn create_topic(connection: &mut KafkaConnection, number: usize) -> Result<KafkaOutcome> {
    let mut created = connection.call(&new_topic(format!("topic-{number}"), 1))?;
    let result = created.topics.pop().context("no result for the topic")?;
    Ok(KafkaOutcome {
        code: result.error_code,
        message: result.error_message,
    })
}

fn new_topic(name: String, partitions: i32) -> CreateTopicsRequest {
    CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name,
            num_partitions: partitions,
            replication_factor: 1,
            ..Default::default()
        }],
        ..Default::default()
    }
}

fn commit(
    group_id: String,
    topic_id: [u8; 16],
    partitions: i32,
    metadata_bytes: usize,
) -> OffsetCommitRequest {
    let offset = |partition_index| OffsetCommitRequestPartition {
        partition_index,
        committed_metadata: Some("m".repeat(metadata_bytes)),
        ..Default::default()
    };
    OffsetCommitRequest {
        group_id,
        topics: vec![OffsetCommitRequestTopic {
            topic_id,
            partitions: (0..partitions).map(offset).collect(),
            ..Default::default()
        }],
        ..Default::default()
    }
}

/// A static member needs no first request for its id.
fn join(number: usize, metadata_bytes: usize) -> JoinGroupRequest {
    JoinGroupRequest {
        group_id: format!("group-{number}"),
        session_timeout_ms: SESSION_MS,
        rebalance_timeout_ms: SESSION_MS,
        group_instance_id: Some("only".to_owned()),
        protocol_type: "benches".to_owned(),
        protocols: vec![JoinGroupRequestProtocol {
            name: "any".to_owned(),
            metadata: Bytes::from(vec![1; metadata_bytes]),
        }],
        ..Default::default()
    }
}
