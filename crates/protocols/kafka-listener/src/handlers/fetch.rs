//! Reads batches of records, or waits for them.
//!
//! Brokers replicate over the peer port, so a request's replica id is ignored: every client is a consumer.

mod response;
mod session;

use std::time::Duration;

use broker::{
    At, FetchError, FetchParams, FetchPermit, FetchedPartition, PartitionFetch, PartitionReader,
};
use kafka_wire::messages::fetch::{
    FetchPartition as Asked, FetchRequest, FetchResponse, FetchTopic,
};
use kafka_wire::{Api, ErrorCode, Wire, WireWriter};
use model::access::{Operation, QuotaKey, Resource};
use model::{BrokerId, Term, TopicId, TopicName};

use crate::call::KafkaRequestContext;
use crate::closed::KafkaCloseReason;
use crate::reply::{FetchReply, KafkaReply};
use crate::send::ResponseMemory;
use crate::{failure, numbers, rights};

use response::FetchResponseParts;
pub(crate) use session::FetchSession;

/// First version with topic ids.
const IDS_SINCE: i16 = 13;

/// First version that no client sends which hands markers to its program.
const SKIPS_MARKERS_SINCE: i16 = 11;

/// Maximum delay of an empty response to a request that had no memory to wait. Prevents busy polling.
const DELAY_MAX: Duration = Duration::from_millis(500);

pub(super) async fn answer(
    request: FetchRequest,
    call: &KafkaRequestContext,
    reader: &mut PartitionReader,
    session: &mut Option<Box<FetchSession>>,
) -> Result<KafkaReply, KafkaCloseReason> {
    let wait_max = Duration::from_millis(numbers::non_negative(request.max_wait_ms).into());
    let would_wait = request.min_bytes > 0 && !call.may_wait;
    reader.refer_to_rack(&request.rack_id);
    reader.set_isolation(numbers::isolation(request.isolation_level));
    reader.set_hides_filler(may_show_markers(&request, call));
    let entered = FetchSession::enter(session, &request, call, &mut reader.followed);
    let mut response = FetchResponse::default();
    let mut parts = FetchResponseParts::new(call, &request.rack_id);
    let permit = match entered {
        Err(code) => {
            call.caller.nothing_to_check();
            response.error_code = code.into();
            FetchPermit::default()
        }
        // Clients accept a response without their partitions if it has a throttle time (KIP-219). It opens no session.
        Ok(entered) if !call.throttle(QuotaKey::FetchBytes, 0).is_zero() => {
            call.caller.nothing_to_check();
            match entered {
                Some(entered) if request.session_epoch > 0 => response.session_id = entered.id,
                Some(_) => FetchSession::end(session, &mut reader.followed),
                None => {}
            }
            FetchPermit::default()
        }
        Ok(Some(entered)) => {
            let permit = Box::pin(entered.respond(&request, reader, &mut parts)).await;
            // An incremental response keeps its id, and the next request learns of the end.
            if entered.is_worth_keeping() || request.session_epoch > 0 {
                response.session_id = entered.id;
            }
            if !entered.is_worth_keeping() {
                FetchSession::end(session, &mut reader.followed);
            }
            permit
        }
        Ok(None) => respond(&request, reader, &mut parts).await,
    };
    let files = parts.finish(&mut response);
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

/// Whether the client may take a marker for a record, as segmentio/kafka-go and kafka-python 2.0 do. A batch without
/// records is no substitute: it sends the first back to offset 1, and makes the second throw. Java's clients of such
/// versions need the marker to reach a partition's end, and ask for a session.
fn may_show_markers(request: &FetchRequest, call: &KafkaRequestContext) -> bool {
    call.version < SKIPS_MARKERS_SINCE && request.session_epoch < 0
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

/// Answers a request without a session.
async fn respond(
    request: &FetchRequest,
    reader: &mut PartitionReader,
    parts: &mut FetchResponseParts<'_>,
) -> FetchPermit {
    let call = parts.call;
    rights::allow_empty(call, &request.topics);
    let mut checked = Vec::new();
    for topic in &request.topics {
        let name = readable(topic, call);
        checked.extend(
            topic
                .partitions
                .iter()
                .map(|asked| wanted(topic, &name, asked, call, reader)),
        );
    }
    let fetch = FetchParams {
        partitions: checked.iter().flatten().cloned().collect(),
        ..limits(request, checked.iter().any(Result::is_err), call)
    };
    let fetched = match call.can_send_files {
        true => reader.fetch_to_send(&fetch).await,
        false => reader.fetch(&fetch).await,
    };
    let (mut checked, mut read) = (checked.into_iter(), fetched.partitions.into_iter());
    for topic in &request.topics {
        parts.begin(topic);
        for (asked, wanted) in topic.partitions.iter().zip(&mut checked) {
            let outcome = wanted.and_then(|wanted| {
                let read = read.next().ok_or(ErrorCode::UnknownServerError)?;
                outcome_of(read, topic, &wanted.topic, call)
            });
            parts.add(topic, asked.partition, outcome);
        }
    }
    fetched.permit
}

/// Checks the right again after a read, which may have waited for records since before the rules changed.
fn outcome_of(
    read: Result<FetchedPartition, At<FetchError>>,
    topic: &FetchTopic,
    name: &TopicName,
    call: &KafkaRequestContext,
) -> Result<FetchedPartition, ErrorCode> {
    let read = read.map_err(|error| code(&error.error, topic.topic_id, call.version))?;
    if read.bytes > 0
        && !call
            .caller
            .may(Operation::Read, Resource::topic(name.as_str()))
    {
        readable(topic, call)?;
    }
    Ok(read)
}

/// The topic's name, if the caller may read it.
fn readable(topic: &FetchTopic, call: &KafkaRequestContext) -> Result<TopicName, ErrorCode> {
    let named = (topic.topic.as_str(), topic.topic_id);
    Ok(rights::topic_by_version(
        call,
        Operation::Read,
        named,
        IDS_SINCE,
    )?)
}

/// How much to read and how long to wait, without partitions.
fn limits(request: &FetchRequest, are_refused: bool, call: &KafkaRequestContext) -> FetchParams {
    // Respond at once if `min_bytes` is 0, a partition is invalid or denied, or there is no memory to wait.
    let waits = request.min_bytes > 0 && !are_refused && call.may_wait;
    let wait_max = if waits {
        numbers::non_negative(request.max_wait_ms)
    } else {
        0
    };
    let bytes_max = u64::from(numbers::non_negative(request.max_bytes));
    let within_quota = call.caller.fetch_bytes_max(&call.client_id);
    FetchParams {
        partitions: Vec::new(),
        wait_max: Duration::from_millis(wait_max.into()),
        bytes_min: numbers::non_negative(request.min_bytes).into(),
        bytes_max: Some(bytes_max.min(within_quota)),
    }
}

fn wanted(
    topic: &FetchTopic,
    name: &Result<TopicName, ErrorCode>,
    asked: &Asked,
    call: &KafkaRequestContext,
    reader: &PartitionReader,
) -> Result<PartitionFetch, ErrorCode> {
    let id = Some(TopicId::from_bytes(topic.topic_id)).filter(|_| call.version >= IDS_SINCE);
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
