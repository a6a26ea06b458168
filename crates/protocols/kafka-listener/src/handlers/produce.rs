//! Submits record batches unchanged and assembles the response from their results.

mod tickets;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker::{
    At, Broker, Destination, PartitionError, ProduceBatchError, ProduceResult, ProduceResults,
};
use bytes::Bytes;
use kafka_wire::messages::produce::{
    PartitionProduceData, PartitionProduceResponse, ProduceRequest, ProduceResponse,
    TopicProduceResponse,
};
use kafka_wire::{Api, ErrorCode, Wire, WireReader, WireWriter};
use model::access::{Operation, QuotaKey};
use model::batch::{Batch, Codec, InvalidBatch};
use model::{Acks, Timestamp, TopicId, TopicName};
use tokio::time::{Instant, timeout_at};

use super::KafkaHandlerState;
use crate::call::KafkaRequestContext;
use crate::closed::KafkaCloseReason;
use crate::reply::KafkaReply;
use crate::rights::{self, KafkaRefusal};
use crate::{failure, nodes, numbers};

/// Maximum batches per request.
const BATCHES_MAX: usize = 5_000;

/// A response whose refused entries take more memory than this is not pipelined.
const PIPELINED_REFUSALS_BYTES_MAX: usize = 16 << 10;

/// First version with topic ids.
pub(crate) const IDS_SINCE: i16 = 13;

/// First version with leader hints.
const HINTS_SINCE: i16 = 10;

/// First version that allows zstd.
const ZSTD_SINCE: i16 = 7;

/// The topic and partition indexes of a batch's entry in the response.
pub(crate) type ProduceResponseIndex = (usize, usize);

/// A response that waits for results.
pub(crate) struct PendingProduceResponse {
    response: ProduceResponse,
    /// The name of each topic in the response; `None` if invalid, unresolved or denied.
    names: Vec<Option<TopicName>>,
    /// The number of results to take next from the connection's queue.
    waiting: usize,
    /// The memory of the entries without a batch, which no other budget counts.
    pub(crate) refused_bytes: usize,
    deadline: Instant,
    /// `acks=0`: no response is sent.
    is_silent: bool,
    /// The listener that the request came through.
    listener: Option<Arc<str>>,
}

pub(super) async fn submit(
    body: WireReader,
    call: &KafkaRequestContext,
    state: &mut KafkaHandlerState,
) -> Result<KafkaReply, KafkaCloseReason> {
    let bytes = body.left();
    let request: ProduceRequest = super::read(body, call.version)?;
    let names = check_topics(&request, call);
    charge(&request, &names, call.oversized.unwrap_or(bytes), call);
    let tickets = match request.transactional_id {
        Some(_) => {
            Box::pin(tickets::of(
                &request,
                &names,
                call,
                &mut state.transactions.tickets,
            ))
            .await
        }
        None => BTreeMap::new(),
    };
    let session = &mut state.session;
    session.set_caller(call.caller.clone(), &call.client_id);
    let is_valid = (-1..=1).contains(&request.acks);
    let timeout = Duration::from_millis(numbers::non_negative(request.timeout_ms).into());
    let mut produced = PendingProduceResponse {
        response: ProduceResponse::default(),
        names: Vec::new(),
        waiting: 0,
        refused_bytes: 0,
        deadline: Instant::now() + timeout,
        is_silent: request.acks == 0,
        listener: call.listener.clone(),
    };
    for (topic, mut name) in request.topic_data.into_iter().zip(names) {
        let id = Some(TopicId::from_bytes(topic.topic_id)).filter(|_| call.version >= IDS_SINCE);
        let mut answers = Vec::with_capacity(topic.partition_data.len());
        let waiting_before = produced.waiting;
        for data in topic.partition_data {
            let mut answer = blank(data.index);
            let checked = match &mut name {
                Err(refusal) => Err(take_message(refusal)),
                Ok(_) if !is_valid => Err(ErrorCode::InvalidRequiredAcks.into()),
                Ok(_) if call.oversized.is_some() => Err(oversized(call)),
                // Too many pending results. This code makes the client resend the rest.
                Ok(_) if produced.waiting >= BATCHES_MAX => {
                    Err(ErrorCode::NotEnoughReplicas.into())
                }
                Ok(name) => destination(name, id, data, bytes, call.version),
            };
            match checked {
                Ok((mut to, batch)) => {
                    // Overwritten if a result arrives in time.
                    answer.error_code = ErrorCode::RequestTimedOut.into();
                    let position = (produced.response.responses.len(), answers.len());
                    produced.waiting += 1;
                    if let Some(found) = tickets.get(&position) {
                        (to.id, to.transaction) = (found.topic.or(id), Some(&found.ticket));
                    }
                    session.submit_to(to, batch, Acks::Quorum, position).await;
                }
                Err(refusal) => {
                    produced.refused_bytes +=
                        size_of_val(&answer) + refusal.reason.as_ref().map_or(0, String::len);
                    answer.error_code = refusal.code.into();
                    answer.error_message = call.message(refusal.reason);
                }
            }
            answers.push(answer);
        }
        if produced.waiting == waiting_before {
            produced.refused_bytes += size_of::<TopicProduceResponse>() + topic.name.len();
        }
        produced.names.push(name.ok());
        produced.response.responses.push(TopicProduceResponse {
            name: topic.name,
            topic_id: topic.topic_id,
            partition_responses: answers,
        });
    }
    produced.response.throttle_time_ms = call.throttle_time_ms();
    Ok(KafkaReply::Produced(Box::new(produced)))
}

/// Each topic's name, if the caller may write to it.
fn check_topics(
    request: &ProduceRequest,
    call: &KafkaRequestContext,
) -> Vec<Result<TopicName, KafkaRefusal>> {
    rights::allow_empty(call, &request.topic_data);
    let mut transaction = request.transactional_id.as_deref().map_or(Ok(()), |id| {
        rights::check_transactional_id(call, Operation::Write, id)
    });
    let names = request.topic_data.iter().map(|topic| {
        let named = (topic.name.as_str(), topic.topic_id);
        match &mut transaction {
            Ok(()) => rights::topic_by_version(call, Operation::Write, named, IDS_SINCE),
            Err(refusal) => Err(take_message(refusal)),
        }
    });
    names.collect()
}

/// Copies a refusal that many entries share. Only the first copy has the message.
fn take_message(refusal: &mut KafkaRefusal) -> KafkaRefusal {
    KafkaRefusal {
        code: refusal.code,
        reason: refusal.reason.take(),
    }
}

/// Charges the request's bytes, without those of refused topics: a client that may not write must not use up the quota
/// of a client id that it shares with others.
fn charge(
    request: &ProduceRequest,
    names: &[Result<TopicName, KafkaRefusal>],
    received: usize,
    call: &KafkaRequestContext,
) {
    if !call.caller.has_quotas() || names.iter().all(Result::is_err) {
        return;
    }
    let refused: usize = (request.topic_data.iter().zip(names))
        .filter(|(_, name)| name.is_err())
        .flat_map(|(topic, _)| &topic.partition_data)
        .map(|data| data.records.as_ref().map_or(0, Bytes::len))
        .sum();
    call.throttle(
        QuotaKey::ProduceBytes,
        received.saturating_sub(refused) as u64,
    );
}

fn oversized(call: &KafkaRequestContext) -> KafkaRefusal {
    let limit = call.settings.request_bytes_max;
    let reason = call
        .oversized
        .map(|bytes| KafkaCloseReason::TooLarge { bytes, limit });
    KafkaRefusal {
        code: ErrorCode::MessageTooLarge,
        reason: reason.map(|reason| reason.to_string()),
    }
}

fn invalid(reason: &InvalidBatch) -> KafkaRefusal {
    KafkaRefusal::new(failure::batch(reason), reason)
}

/// Parses a partition's single batch and its destination.
fn destination(
    topic: &TopicName,
    id: Option<TopicId>,
    data: PartitionProduceData,
    request_bytes: usize,
    version: i16,
) -> Result<(Destination<'_>, Batch), KafkaRefusal> {
    let partition = numbers::partition(data.index);
    let partition = partition.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let mut records = data.records.unwrap_or_default();
    if records.len() < request_bytes / 2 {
        // A slice would keep the whole request in memory.
        records = Bytes::copy_from_slice(&records);
    }
    let batch = Batch::parse(records).map_err(|error| invalid(&InvalidBatch::from(error)))?;
    if version < ZSTD_SINCE && batch.header().codec() == Ok(Codec::Zstd) {
        return Err(ErrorCode::UnsupportedCompressionType.into());
    }
    let to = Destination {
        topic,
        id,
        partition,
        offset: None,
        transaction: None,
    };
    Ok((to, batch))
}

fn blank(index: i32) -> PartitionProduceResponse {
    PartitionProduceResponse {
        index,
        base_offset: -1,
        ..PartitionProduceResponse::default()
    }
}

impl PendingProduceResponse {
    /// Whether later requests may be handled before this response is sent.
    pub(crate) const fn may_be_pipelined(&self) -> bool {
        self.refused_bytes <= PIPELINED_REFUSALS_BYTES_MAX
    }

    /// Waits for the results until the request's timeout, so a stuck partition delays later responses no longer than
    /// that. Returns the encoded response, or `None` for `acks=0`.
    ///
    /// # Errors
    /// [`KafkaCloseReason::NotTaken`] if a batch with `acks=0` was refused. Closing the connection makes the client
    /// refresh its metadata.
    pub(crate) async fn finish(
        mut self,
        results: &mut ProduceResults<ProduceResponseIndex>,
        broker: &Broker,
        version: i16,
    ) -> Result<Option<WireWriter>, KafkaCloseReason> {
        let mut taken = Vec::with_capacity(self.waiting);
        // A batch without a result keeps `RequestTimedOut`.
        let _ = timeout_at(self.deadline, results.await_next(self.waiting)).await;
        results.give_up(self.waiting, &mut taken);
        taken
            .into_iter()
            .for_each(|result| self.record_result(result));
        if self.is_silent {
            return self.check_taken().map(|()| None);
        }
        if version >= HINTS_SINCE {
            self.add_hints(broker);
        }
        let mut written = WireWriter::default();
        self.response
            .write(&mut written, Api::Produce.form(version))?;
        Ok(Some(written))
    }

    fn record_result(&mut self, result: ProduceResult<ProduceResponseIndex>) {
        let (topic, partition) = result.tag;
        let topic = self.response.responses.get_mut(topic);
        let answer = topic.and_then(|topic| topic.partition_responses.get_mut(partition));
        let (Some(answer), Some(outcome)) = (answer, result.outcome) else {
            return;
        };
        match outcome {
            Ok(written) => {
                answer.error_code = ErrorCode::None.into();
                answer.base_offset = numbers::wire_offset(written.base_offset);
                let append_time = written.append_time.map(Timestamp::as_millis);
                answer.log_append_time_ms = append_time.unwrap_or(-1);
            }
            Err(error) => report(&error, answer),
        }
    }

    fn check_taken(&self) -> Result<(), KafkaCloseReason> {
        for topic in &self.response.responses {
            let timed_out = i16::from(ErrorCode::RequestTimedOut);
            let is_refused = |code| code != 0 && code != timed_out;
            let mut answers = topic.partition_responses.iter();
            if let Some(refused) = answers.find(|answer| is_refused(answer.error_code)) {
                return Err(KafkaCloseReason::NotTaken {
                    topic: topic.name.clone(),
                    partition: refused.index,
                    code: refused.error_code,
                });
            }
        }
        Ok(())
    }

    /// Adds the current leader of partitions that this broker does not lead (KIP-951).
    fn add_hints(&mut self, broker: &Broker) {
        let mut leaders = Vec::new();
        for (topic, name) in self.response.responses.iter_mut().zip(&self.names) {
            let Some(name) = name else { continue };
            for answer in &mut topic.partition_responses {
                let is_elsewhere = answer.error_code == i16::from(ErrorCode::NotLeaderOrFollower);
                let partition = numbers::partition(answer.index).filter(|_| is_elsewhere);
                let known = partition.and_then(|partition| broker.leadership(name, partition));
                answer.current_leader = nodes::leader(known);
                leaders.extend(known.map(|(leader, _)| leader));
            }
        }
        self.response.node_endpoints = nodes::endpoints(broker, self.listener.as_deref(), &leaders);
    }
}

fn report(error: &At<ProduceBatchError>, answer: &mut PartitionProduceResponse) {
    let code = failure::produce(error);
    answer.error_code = code.into();
    if code == ErrorCode::UnknownProducerId {
        // With an unknown log start, Java's producer would retry instead of aborting.
        answer.log_start_offset = 0;
    }
    let is_usual = matches!(
        error.error,
        ProduceBatchError::Partition(PartitionError::NotLeader { .. })
    );
    if !is_usual {
        answer.error_message = Some(error.to_string());
    }
}
