//! Splits a fetch by leader and merges the responses.
//!
//! A single leader gets the whole request. Several leaders are first polled without waiting. If none has records, all
//! are long-polled and the first response ends the wait.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{select_all, try_join_all};
use futures_util::{FutureExt, TryFutureExt};
use prost::Message as _;
use rpc::v1;

use super::plain::overhead_of;
use super::{ConsumerService, RequestedPosition, request};
use crate::deadline::Deadline;
use crate::forward::{ForwardTarget, Forwarder, TargetParts, groups};
use crate::permit_body::ResponsePermit;
use crate::stop::shutting_down;

type LeaderFetchPartitions = TargetParts<(v1::FetchPartition, RequestedPosition)>;

/// One leader's results.
type LeaderFetchResults = Vec<v1::FetchResult>;

impl ConsumerService {
    pub(super) async fn read(
        &self,
        request: v1::FetchRequest,
        deadline: Deadline,
        forward: Option<Forwarder>,
    ) -> Result<(v1::FetchResponse, ResponsePermit), v1::Error> {
        let (message, held) = match forward {
            None => self.read_here(request, deadline).await?,
            Some(forward) => self.read_anywhere(request, deadline, &forward).await?,
        };
        let hinted = |result: v1::FetchResult| v1::FetchResult {
            error: result.error.map(|error| self.hints.complete(error)),
            ..result
        };
        let results = message.results.into_iter().map(hinted).collect();
        Ok((v1::FetchResponse { results }, held))
    }

    async fn read_anywhere(
        &self,
        mut request: v1::FetchRequest,
        deadline: Deadline,
        forward: &Forwarder,
    ) -> Result<(v1::FetchResponse, ResponsePermit), v1::Error> {
        // Validate the whole request before forwarding any of it.
        let wanted = request::fetch(request.clone(), self.settings.message_bytes_max)?;
        request.isolation = request::isolation(request.isolation)?.into();
        let partitions = std::mem::take(&mut request.partitions);
        let asked = partitions.into_iter().zip(wanted.asked).collect();
        let mut groups = groups(asked, |(_, asked): &(_, RequestedPosition)| {
            let (topic, partition) = (&asked.topic, asked.partition);
            let is_near =
                self.broker
                    .follows_near(&request.client_rack, topic, partition, asked.offset);
            forward.remote_leader(topic, partition).filter(|_| !is_near)
        });
        if groups.len() == 1 {
            let (mut parts, held) = self
                .fetch_counted(&groups, &request, deadline, forward)
                .await?;
            let results = parts.pop().unwrap_or_default();
            return Ok((v1::FetchResponse { results }, held));
        }
        let at_once = v1::FetchRequest {
            max_wait_ms: 0,
            ..request.clone()
        };
        // The local read comes last: brokers that hold memory while they wait for each other could deadlock.
        groups.sort_by_key(|group| group.target.is_none());
        let (mut parts, mut held) = (Vec::new(), ResponsePermit::default());
        for together in groups.chunk_by(|_, next| next.target.is_some()) {
            let (read, permit) = self
                .fetch_counted(together, &at_once, deadline, forward)
                .await?;
            parts.extend(read);
            held.extend([permit]);
        }
        let has_nothing = |it: &v1::FetchResult| {
            it.records.is_empty() && it.batches.is_empty() && it.error.is_none()
        };
        if request.max_wait_ms > 0 && parts.iter().flatten().all(has_nothing) {
            let waiting = groups
                .chunks(1)
                .map(|one| Box::pin(self.fetch_counted(one, &request, deadline, forward)));
            let (first, at, _) = select_all(waiting).await;
            let (read, permit) = first?;
            parts.splice(at..=at, read);
            held = permit;
        }
        Ok((merge(&groups, parts, wanted.bytes_max), held))
    }

    /// Reads from these leaders at once. Records from other brokers are in memory, whatever their format. If that is
    /// short, they are dropped, and read again once it is reserved.
    async fn fetch_counted(
        &self,
        groups: &[LeaderFetchPartitions],
        request: &v1::FetchRequest,
        deadline: Deadline,
        forward: &Forwarder,
    ) -> Result<(Vec<LeaderFetchResults>, ResponsePermit), v1::Error> {
        let read = |group, request| self.fetch_from_leader(group, request, deadline, forward);
        let first = try_join_all(groups.iter().map(|group| read(group, request.clone()))).await?;
        let (mut parts, held): (Vec<_>, ResponsePermit) = first.into_iter().unzip();
        if groups.iter().all(|group| group.target.is_none()) {
            return Ok((parts, held));
        }
        let bytes = parts.iter().flatten().map(memory_of).sum();
        if let Some(permit) = self.broker.reserve_forwarded(bytes).now_or_never() {
            return Ok((parts, ResponsePermit::new(permit)));
        }
        let mut again = Vec::new();
        for (group, part) in groups.iter().zip(&mut parts) {
            // More may arrive meanwhile, which the permit would not cover.
            if part.iter().any(|it| memory_of(it) > 0) {
                let no_more = v1::FetchRequest {
                    max_bytes: part.drain(..).map(|it| it.encoded_len() as i32).sum(),
                    max_wait_ms: 0,
                    ..request.clone()
                };
                again.push(read(group, no_more).map_ok(|(read, _)| *part = read));
            }
        }
        let permit = self.broker.reserve_forwarded(bytes).await;
        try_join_all(again).await?;
        Ok((parts, ResponsePermit::new(permit)))
    }

    async fn fetch_from_leader(
        &self,
        group: &LeaderFetchPartitions,
        mut request: v1::FetchRequest,
        deadline: Deadline,
        forward: &Forwarder,
    ) -> Result<(LeaderFetchResults, ResponsePermit), v1::Error> {
        let (partitions, _): (Vec<_>, Vec<_>) = group.cloned_parts().into_iter().unzip();
        request.partitions = partitions;
        let Some(target) = &group.target else {
            let (message, held) = self.read_here(request, deadline).await?;
            return Ok((message.results, held));
        };
        let wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or_default());
        let wait = deadline.cap(wait);
        request.max_wait_ms = i32::try_from(wait.as_millis()).unwrap_or(i32::MAX);
        let asked = request.partitions.clone();
        let answer = async {
            let mut api = forward.consumer(target)?;
            let answer = api.fetch(forward.request(request, Some(wait))).await;
            answer
                .map(|answer| answer.into_inner().results)
                .map_err(|status| target.failure(&status))
        };
        let mut stop = self.stop.clone();
        let answered = tokio::select! {
            biased;
            answered = answer => answered,
            () = stop.stopped() => Err(shutting_down()),
        };
        Ok((
            results_of(asked, answered, target),
            ResponsePermit::default(),
        ))
    }
}

fn memory_of(result: &v1::FetchResult) -> u64 {
    let records = result
        .records
        .iter()
        .map(|it| it.encoded_len() + overhead_of(it));
    records
        .chain(result.batches.iter().map(Bytes::len))
        .sum::<usize>() as u64
}

/// One result for each partition, each with its leader.
pub(super) fn results_of(
    asked: Vec<v1::FetchPartition>,
    answered: Result<Vec<v1::FetchResult>, v1::Error>,
    target: &ForwardTarget,
) -> Vec<v1::FetchResult> {
    let results = asked.into_iter().zip(target.results(answered));
    let results = results.map(|(asked, result)| v1::FetchResult {
        leader: target.to_leader(),
        ..result.unwrap_or_else(|error| failed_fetch(asked, error))
    });
    results.collect()
}

pub(super) fn failed_fetch(asked: v1::FetchPartition, error: v1::Error) -> v1::FetchResult {
    v1::FetchResult {
        topic: asked.topic,
        partition: asked.partition,
        next_offset: asked.offset,
        error: Some(error),
        ..v1::FetchResult::default()
    }
}

/// Merges results in request order. Drops records beyond `bytes_max`, except those of the first non-empty result.
fn merge(
    groups: &[LeaderFetchPartitions],
    parts: Vec<LeaderFetchResults>,
    bytes_max: u64,
) -> v1::FetchResponse {
    let mut indexed = Vec::new();
    for (group, part) in groups.iter().zip(parts) {
        let offsets = group
            .parts
            .iter()
            .map(|(index, (asked, _))| (*index, asked.offset));
        indexed.extend(offsets.zip(part));
    }
    indexed.sort_by_key(|((index, _), _)| *index);
    let mut used = 0;
    let results = indexed.into_iter().map(|((_, offset), mut result)| {
        let bytes = result.encoded_len() as u64;
        let has_records = !result.records.is_empty() || !result.batches.is_empty();
        if has_records && used > 0 && used + bytes > bytes_max {
            result.records = Vec::new();
            result.batches = Vec::new();
            result.next_offset = offset;
        } else if has_records {
            used += bytes;
        }
        result
    });
    let results = results.collect();
    v1::FetchResponse { results }
}
