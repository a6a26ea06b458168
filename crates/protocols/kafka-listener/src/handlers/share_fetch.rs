//! Acknowledges records of a share group and acquires more, or waits for them.
//!
//! `max_records` is never exceeded, which satisfies both acquire modes (KIP-1206). One record is enough to respond.

use std::collections::BTreeMap;
use std::time::Duration;

use broker::FetchPermit;
use kafka_wire::messages::share_fetch::{
    AcquiredRecords, ShareFetchPartitionData, ShareFetchRequest, ShareFetchResponse,
    ShareFetchableTopicResponse,
};
use kafka_wire::{Api, ChunkedBytes, ErrorCode, Wire, WireWriter};
use model::access::{Operation, QuotaKey};
use model::{BrokerId, Offset};
use queue_service::{AcquireError, AcquireParams, AcquiredBatches, HandedRun};

use super::share_member::{ShareMember, by_topic_id, named_partitions};
use crate::call::KafkaRequestContext;
use crate::closed::KafkaCloseReason;
use crate::reply::{FetchReply, KafkaReply};
use crate::rights::{self, KafkaRefusal};
use crate::send::{ResponseMemory, SendfileSources};
use crate::share_sessions::{CLOSES, OPENS, ShareSessions, WirePartition};
use crate::{failure, nodes, numbers};

/// The most records that one request acquires.
const RECORDS_MAX: u32 = 10_000;

/// The least time of a response without records, if the client would wait that long. Clients retry errors at once.
const EMPTY_TIME_MIN: Duration = Duration::from_millis(100);

/// The partitions that have records or an error.
type ShareFetchOutcomes = Vec<(WirePartition, Result<AcquiredBatches, KafkaRefusal>)>;

pub(super) async fn answer(
    request: ShareFetchRequest,
    call: &KafkaRequestContext,
    sessions: &ShareSessions,
) -> Result<KafkaReply, KafkaCloseReason> {
    let began = tokio::time::Instant::now();
    let responded = respond(&request, call, sessions).await;
    let (mut response, permit) = responded.unwrap_or_else(|refusal| {
        let response = ShareFetchResponse {
            error_code: refusal.code.into(),
            error_message: refusal.reason,
            ..ShareFetchResponse::default()
        };
        (response, FetchPermit::default())
    });
    let partitions = response.responses.iter().flat_map(|one| &one.partitions);
    let batches = partitions.flat_map(|partition| &partition.records.0);
    let batch_bytes: usize = batches.map(|batch| batch.len()).sum();
    // As with Fetch, the response is sent whole, and later requests get no records until the debt is paid.
    call.throttle(QuotaKey::FetchBytes, batch_bytes as u64);
    response.throttle_time_ms = call.throttle_time_ms();
    let mut body = WireWriter::default();
    response.write(&mut body, Api::ShareFetch.form(call.version))?;
    let least = match batch_bytes == 0 && wants_records(&request) {
        true => wait_max(&request).min(EMPTY_TIME_MIN),
        false => Duration::ZERO,
    };
    Ok(KafkaReply::Fetched(FetchReply {
        kept: ResponseMemory {
            bytes: body.bytes() - batch_bytes,
            permit,
        },
        delay: least.saturating_sub(began.elapsed()),
        body,
        files: SendfileSources::default(),
    }))
}

fn wants_records(request: &ShareFetchRequest) -> bool {
    request.max_records > 0 && !request.is_renew_ack && request.share_session_epoch != CLOSES
}

fn wait_max(request: &ShareFetchRequest) -> Duration {
    Duration::from_millis(numbers::non_negative(request.max_wait_ms).into())
}

async fn respond(
    request: &ShareFetchRequest,
    call: &KafkaRequestContext,
    sessions: &ShareSessions,
) -> Result<(ShareFetchResponse, FetchPermit), KafkaRefusal> {
    let (group, id) = (request.group_id.as_deref(), request.member_id.as_deref());
    let mut member = ShareMember::new(call, group, id)?;
    let named = named_partitions(&request.topics);
    let session = advance_session(request, &member, &named, sessions)?;
    member.find_queues([&named, &session]).await;
    // Not awaited yet, so that the acknowledgements and the next leases can share a sync.
    let pending = member.acknowledge(&request.topics, request.is_renew_ack);
    let (outcomes, permit) = match wants_records(request) {
        true => acquire(request, &member, &session, call).await,
        false => Default::default(),
    };
    let errors = pending.errors().await;
    if request.share_session_epoch == CLOSES {
        member.release(&session).await;
    }
    let mut partitions = BTreeMap::new();
    for at in named {
        let data = entry(&mut partitions, at);
        (data.acknowledge_error_code, data.acknowledge_error_message) =
            call.error_fields(errors.get(&at).cloned());
    }
    let mut leaders = Vec::new();
    for (at, outcome) in outcomes {
        let data = entry(&mut partitions, at);
        // The request may have waited for records since before the rules changed.
        match outcome.and_then(|acquired| check_again(&member, at, call).map(|()| acquired)) {
            Ok(acquired) => {
                let (runs, batches) = acquired.deliver();
                data.acquired_records = runs.iter().map(acquired_records).collect();
                data.records = ChunkedBytes(batches);
            }
            Err(refusal) => leaders.extend(refuse(data, refusal, (&member, at), call)),
        }
    }
    let topic = |(topic_id, partitions)| ShareFetchableTopicResponse {
        topic_id,
        partitions,
    };
    let response = ShareFetchResponse {
        acquisition_lock_timeout_ms: member.lock_duration_ms(),
        responses: by_topic_id(partitions).into_iter().map(topic).collect(),
        node_endpoints: nodes::endpoints(&call.broker, call.listener.as_deref(), &leaders),
        ..ShareFetchResponse::default()
    };
    Ok((response, permit))
}

/// Returns the session's partitions. Each epoch starts at another one, so that none starves.
fn advance_session(
    request: &ShareFetchRequest,
    member: &ShareMember<'_>,
    named: &[WirePartition],
    sessions: &ShareSessions,
) -> Result<Vec<WirePartition>, KafkaRefusal> {
    let epoch = request.share_session_epoch;
    let mut asked = request.topics.iter().flat_map(|topic| &topic.partitions);
    if epoch == OPENS && asked.any(|one| !one.acknowledgement_batches.is_empty()) {
        let reason = "a request that opens a share session cannot acknowledge records";
        return Err(KafkaRefusal::new(ErrorCode::InvalidRequest, reason));
    }
    let mut forgotten = Vec::new();
    for topic in &request.forgotten_topics_data {
        forgotten.extend(topic.partitions.iter().map(|at| (topic.topic_id, *at)));
    }
    let mut session = sessions.advance(&member.key, epoch, named, &forgotten)?;
    let turn = numbers::non_negative(epoch) as usize % session.len().max(1);
    session.rotate_left(turn);
    Ok(session)
}

async fn acquire(
    request: &ShareFetchRequest,
    member: &ShareMember<'_>,
    session: &[WirePartition],
    call: &KafkaRequestContext,
) -> (ShareFetchOutcomes, FetchPermit) {
    let (mut outcomes, mut valid, mut partitions) = (Vec::new(), Vec::new(), Vec::new());
    for at in session {
        match member.partition(*at) {
            Ok(partition) => {
                valid.push(*at);
                partitions.push(partition);
            }
            Err(refusal) => outcomes.push((*at, Err(refusal))),
        }
    }
    if !call.throttle(QuotaKey::FetchBytes, 0).is_zero() {
        return (outcomes, FetchPermit::default());
    }
    let bytes_max = u64::from(numbers::non_negative(request.max_bytes));
    let params = AcquireParams {
        group: member.key.0.clone(),
        owner: member.owner,
        partitions,
        records_max: numbers::non_negative(request.max_records).min(RECORDS_MAX),
        bytes_max: bytes_max.min(call.caller.fetch_bytes_max(&call.client_id)),
        wait_max: match outcomes.is_empty() && call.may_wait {
            true => wait_max(request),
            false => Duration::ZERO,
        },
    };
    let output = call.queues.acquire_records(&params).await;
    for (at, outcome) in valid.into_iter().zip(output.partitions) {
        let outcome = outcome.map_err(refusal_of).transpose();
        outcomes.extend(outcome.map(|outcome| (at, outcome)));
    }
    (outcomes, output.permit)
}

/// Java's consumer fails on a partition's error code unless a Fetch could have it.
fn refusal_of(error: AcquireError) -> KafkaRefusal {
    match error {
        AcquireError::Read(error) => failure::fetch(&error).into(),
        AcquireError::Queue(error) => match failure::queue(&error) {
            code @ (ErrorCode::UnknownTopicOrPartition | ErrorCode::KafkaStorageError) => {
                KafkaRefusal::new(code, error)
            }
            _ => KafkaRefusal::new(ErrorCode::NotLeaderOrFollower, error),
        },
    }
}

fn check_again(
    member: &ShareMember<'_>,
    (id, _): WirePartition,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    rights::topic_of_id(call, Operation::Read, id)?;
    // The client learns the reason from its next request: a partition cannot carry the group's error code.
    let group = rights::group(call, Operation::Read, member.key.0.as_str());
    group.map_err(|_| ErrorCode::UnknownTopicOrPartition)?;
    Ok(())
}

fn entry(
    partitions: &mut BTreeMap<WirePartition, ShareFetchPartitionData>,
    at: WirePartition,
) -> &mut ShareFetchPartitionData {
    let blank = || ShareFetchPartitionData {
        partition_index: at.1,
        ..ShareFetchPartitionData::default()
    };
    partitions.entry(at).or_insert_with(blank)
}

fn acquired_records(run: &HandedRun) -> AcquiredRecords {
    let first_offset = numbers::wire_offset(Offset::new(run.messages.first.0));
    AcquiredRecords {
        first_offset,
        last_offset: first_offset + i64::from(run.messages.count) - 1,
        delivery_count: i16::try_from(run.failures.saturating_add(1)).unwrap_or(i16::MAX),
    }
}

/// Sets a partition's error, and returns the leader that it hints at.
fn refuse(
    data: &mut ShareFetchPartitionData,
    refusal: KafkaRefusal,
    (member, at): (&ShareMember<'_>, WirePartition),
    call: &KafkaRequestContext,
) -> Option<BrokerId> {
    let is_elsewhere = refusal.code == ErrorCode::NotLeaderOrFollower;
    (data.error_code, data.error_message) = call.error_fields(Some(refusal));
    let of = member.partition(at).ok().filter(|_| is_elsewhere)?;
    let leader = call.broker.leadership(of.queue.topic()?.0, of.partition);
    data.current_leader = nodes::leader(leader);
    leader.map(|(leader, _)| leader)
}
