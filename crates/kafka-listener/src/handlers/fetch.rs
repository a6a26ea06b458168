//! Reads batches of records, or waits for them.
//!
//! Brokers replicate over the peer port, so a request's replica id is ignored: every client is a consumer.

use std::time::Duration;

use broker::{FetchError, FetchPermit, FetchedPartition, PartitionFetch, PartitionReader};
use kafka_wire::messages::fetch::{
    FetchPartition as Asked, FetchRequest, FetchResponse, FetchTopic, FetchableTopicResponse,
    PartitionData,
};
use kafka_wire::{Api, ChunkedBytes, ErrorCode, Wire, WireWriter};
use model::access::{Operation, QuotaKey, Resource};
use model::{BrokerId, Term, TopicId, TopicName};

use crate::call::KafkaRequestContext;
use crate::closed::KafkaCloseReason;
use crate::reply::{FetchReply, KafkaReply};
use crate::send::{ResponseMemory, SendfileSources};
use crate::{failure, nodes, numbers, rights};

/// First version with topic ids.
const IDS_SINCE: i16 = 13;

/// First version with leader hints.
const HINTS_SINCE: i16 = 12;

/// First version with leader endpoints.
const ENDPOINTS_SINCE: i16 = 16;

/// Maximum delay of an empty response to a request that had no memory to wait. Prevents busy polling.
const DELAY_MAX: Duration = Duration::from_millis(500);

type CheckedFetchPartition = Result<PartitionFetch, ErrorCode>;

pub(super) async fn answer(
    request: FetchRequest,
    call: &KafkaRequestContext,
    reader: &mut PartitionReader,
) -> Result<KafkaReply, KafkaCloseReason> {
    let wait_max = Duration::from_millis(numbers::non_negative(request.max_wait_ms).into());
    let would_wait = request.min_bytes > 0 && !call.may_wait;
    let (mut response, files, permit) = match without_reading(&request, call) {
        Some(response) => (response, SendfileSources::default(), FetchPermit::default()),
        None => respond(request, call, reader).await,
    };
    let body = charge_and_encode(&mut response, call)?;
    let partitions = response
        .responses
        .iter()
        .flat_map(|topic| &topic.partitions);
    let runs = partitions
        .filter_map(|partition| partition.records.as_ref())
        .flat_map(|records| &records.0);
    let batch_bytes: usize = runs.map(|run| run.len()).sum();
    Ok(KafkaReply::Fetched(FetchReply {
        kept: ResponseMemory {
            bytes: body.bytes() - batch_bytes,
            permit,
        },
        delay: match would_wait && batch_bytes == 0 {
            true => wait_max.min(DELAY_MAX),
            false => Duration::ZERO,
        },
        body,
        files,
    }))
}

/// The response to a request that reads no partition.
fn without_reading(request: &FetchRequest, call: &KafkaRequestContext) -> Option<FetchResponse> {
    let code = if request.session_id != 0 {
        // Fetch sessions are declined, so clients send full requests (KIP-227).
        ErrorCode::FetchSessionIdNotFound
    } else if call.throttle(QuotaKey::FetchBytes, 0).is_zero() {
        return None;
    } else {
        // Clients accept a response without their partitions if it has a throttle time (KIP-219).
        ErrorCode::None
    };
    call.caller.nothing_to_check();
    Some(FetchResponse {
        error_code: code.into(),
        ..FetchResponse::default()
    })
}

/// A response is sent whole even if it exceeds the quota, so a batch of any size gets through. Later requests get no
/// records until the debt is paid.
fn charge_and_encode(
    response: &mut FetchResponse,
    call: &KafkaRequestContext,
) -> Result<WireWriter, KafkaCloseReason> {
    let form = Api::Fetch.form(call.version);
    let mut body = WireWriter::default();
    response.throttle_time_ms = call.throttle_time_ms();
    response.write(&mut body, form)?;
    // Responses without partitions are free: otherwise polling would keep a consumer in debt.
    let (is_charged, bytes) = (!response.responses.is_empty(), body.bytes() as u64);
    if is_charged && !call.throttle(QuotaKey::FetchBytes, bytes).is_zero() {
        response.throttle_time_ms = call.throttle_time_ms();
        body = WireWriter::default();
        response.write(&mut body, form)?;
    }
    Ok(body)
}

async fn respond(
    request: FetchRequest,
    call: &KafkaRequestContext,
    reader: &mut PartitionReader,
) -> (FetchResponse, SendfileSources, FetchPermit) {
    rights::allow_empty(call, &request.topics);
    let topics = request.topics.iter();
    let wanted: Vec<Vec<CheckedFetchPartition>> =
        topics.map(|one| wanted(one, call, reader)).collect();
    let fetch = broker_request(&request, &wanted, call);
    let fetched = match call.can_send_files {
        true => reader.fetch_to_send(&fetch).await,
        false => reader.fetch(&fetch).await,
    };
    let mut read = fetched.partitions.into_iter();
    let (mut leaders, mut files) = (Vec::new(), SendfileSources::default());
    let mut responses = Vec::with_capacity(request.topics.len());
    for (topic, wanted) in request.topics.into_iter().zip(wanted) {
        let partitions = topic.partitions.iter().zip(wanted);
        let partitions = partitions.map(|(asked, wanted)| {
            let outcome = match &wanted {
                Ok(wanted) => match read.next() {
                    Some(Ok(read)) if read.bytes > 0 => {
                        check_again(&topic, &wanted.topic, call).map(|()| read)
                    }
                    Some(Ok(read)) => Ok(read),
                    Some(Err(error)) => Err(code(&error.error, topic.topic_id, call.version)),
                    None => Err(ErrorCode::UnknownServerError),
                },
                Err(code) => Err(*code),
            };
            match outcome {
                Ok(read) => {
                    files.add(&read);
                    data(asked.partition, read)
                }
                Err(code) => refused(&topic, asked.partition, code, call, &mut leaders),
            }
        });
        responses.push(FetchableTopicResponse {
            partitions: partitions.collect(),
            topic: topic.topic,
            topic_id: topic.topic_id,
        });
    }
    let response = FetchResponse {
        responses,
        node_endpoints: match call.version >= ENDPOINTS_SINCE {
            true => nodes::endpoints(&call.broker, call.listener.as_deref(), &leaders),
            false => Vec::new(),
        },
        ..FetchResponse::default()
    };
    (response, files, fetched.permit)
}

/// Checks the right after a read, which may have waited for records since before the rules changed.
fn check_again(
    topic: &FetchTopic,
    name: &TopicName,
    call: &KafkaRequestContext,
) -> Result<(), ErrorCode> {
    if call
        .caller
        .may(Operation::Read, Resource::topic(name.as_str()))
    {
        return Ok(());
    }
    let named = (topic.topic.as_str(), topic.topic_id);
    rights::topic_by_version(call, Operation::Read, named, IDS_SINCE)?;
    Ok(())
}

/// The request to the broker: the valid partitions, and how long to wait for them.
fn broker_request(
    request: &FetchRequest,
    wanted: &[Vec<CheckedFetchPartition>],
    call: &KafkaRequestContext,
) -> broker::FetchParams {
    let are_refused = wanted.iter().flatten().any(Result::is_err);
    // Respond at once if `min_bytes` is 0, a partition is invalid or denied, or there is no memory to wait.
    let waits = request.min_bytes > 0 && !are_refused && call.may_wait;
    let wait_max = if waits {
        numbers::non_negative(request.max_wait_ms)
    } else {
        0
    };
    let bytes_max = u64::from(numbers::non_negative(request.max_bytes));
    let within_quota = call.caller.fetch_bytes_max(&call.client_id);
    broker::FetchParams {
        partitions: wanted.iter().flatten().flatten().cloned().collect(),
        wait_max: Duration::from_millis(wait_max.into()),
        bytes_min: numbers::non_negative(request.min_bytes).into(),
        bytes_max: Some(bytes_max.min(within_quota)),
    }
}

fn wanted(
    topic: &FetchTopic,
    call: &KafkaRequestContext,
    reader: &PartitionReader,
) -> Vec<CheckedFetchPartition> {
    let id = Some(TopicId::from_bytes(topic.topic_id)).filter(|_| call.version >= IDS_SINCE);
    let named = (topic.topic.as_str(), topic.topic_id);
    let name = rights::topic_by_version(call, Operation::Read, named, IDS_SINCE);
    let name = name.map_err(|refusal| refusal.code);
    let one = |asked: &Asked| {
        let topic = name.clone()?;
        let partition = numbers::partition(asked.partition);
        let partition = partition.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        check_epoch(asked.current_leader_epoch, || {
            reader.leadership(&topic, partition)
        })?;
        Ok(PartitionFetch {
            topic,
            id,
            partition,
            offset: numbers::offset(asked.fetch_offset).ok_or(ErrorCode::OffsetOutOfRange)?,
            bytes_max: Some(numbers::non_negative(asked.partition_max_bytes).into()),
        })
    };
    topic.partitions.iter().map(one).collect()
}

/// Checks the client's leader epoch, if it sent one, against this broker's (KIP-320).
pub(super) fn check_epoch(
    known: i32,
    leadership: impl FnOnce() -> Option<(BrokerId, Term)>,
) -> Result<(), ErrorCode> {
    let Some(known) = Term::from_leader_epoch(known) else {
        return Ok(());
    };
    match leadership() {
        Some((_, epoch)) if known < epoch => Err(ErrorCode::FencedLeaderEpoch),
        Some((_, epoch)) if known > epoch => Err(ErrorCode::UnknownLeaderEpoch),
        _ => Ok(()),
    }
}

fn data(partition_index: i32, read: FetchedPartition) -> PartitionData {
    let high_watermark = numbers::wire_offset(read.high_watermark);
    PartitionData {
        partition_index,
        high_watermark,
        // There are no transactions yet.
        last_stable_offset: high_watermark,
        log_start_offset: numbers::wire_offset(read.log_start),
        records: Some(ChunkedBytes(read.batches)),
        ..PartitionData::default()
    }
}

/// Maps a fetch error, with `UnknownTopicId` for clients that use topic ids.
fn code(error: &FetchError, id: [u8; 16], version: i16) -> ErrorCode {
    match failure::fetch(error) {
        // The topic was just deleted, and a new one may have its name.
        ErrorCode::UnknownTopicOrPartition if version >= IDS_SINCE && id != [0; 16] => {
            ErrorCode::UnknownTopicId
        }
        code => code,
    }
}

fn refused(
    topic: &FetchTopic,
    partition_index: i32,
    code: ErrorCode,
    call: &KafkaRequestContext,
    leaders: &mut Vec<BrokerId>,
) -> PartitionData {
    let is_elsewhere = matches!(
        code,
        ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch
    );
    let name = call.topic(&topic.topic, topic.topic_id, IDS_SINCE);
    let named = numbers::partition(partition_index).zip(name.ok());
    let named = named.filter(|_| is_elsewhere && call.version >= HINTS_SINCE);
    let leader = named.and_then(|(partition, topic)| call.broker.leadership(&topic, partition));
    leaders.extend(leader.map(|(leader, _)| leader));
    PartitionData {
        partition_index,
        error_code: code.into(),
        high_watermark: -1,
        current_leader: nodes::leader(leader),
        records: Some(ChunkedBytes::default()),
        ..PartitionData::default()
    }
}
