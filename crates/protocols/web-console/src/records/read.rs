//! Fetches records for a page, within a budget of bytes and time.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use futures_util::future::join_all;
use readable::count;
use rpc::v1::IsolationLevel;
use rpc::v1::offset_query::Position;
use rpc::{Reason, v1};
use tokio::time::{Instant, timeout, timeout_at};
use tonic::Code;

use super::decode::{ReadableRecord, decode};
use super::merge::{PageMerge, ScannedRange, ScannedRecord};
use super::row::{ShownRecord, record_bytes};
use super::selection::RecordFilter;
use super::visibility::{FetchVisibility, fetch_marked};
use crate::api::VisitorApi;
use crate::reply::PageError;

const PAGE_BYTES_MAX: usize = 64 << 20;
const PAGE_TIME_MAX: Duration = Duration::from_secs(2);
const LOOKUP_TIME_MAX: Duration = Duration::from_secs(2);
/// The partitions that a page reads at a time.
const READS_MAX: usize = 4;
const FETCH_BYTES_MIN: usize = 4 << 10;
pub(super) const FETCH_BYTES_MAX: usize = 1 << 20;
/// What a record costs in a response besides its content.
const RECORD_COST: usize = 64;
const RECORD_BYTES_GUESS: usize = 512;

/// How the reading of a page went.
#[derive(Default)]
pub(crate) struct PageReadReport {
    /// The partitions that could not be read.
    pub(crate) failures: BTreeMap<i32, PageError>,
    /// Whether the budget ended before the page was full.
    pub(crate) is_cut_short: bool,
    /// Where and why the jq filter has first failed.
    pub(crate) jq_failure: Option<String>,
}

/// Reads until the page is complete or the budget is spent. It always advances, so that following its link ends.
pub(crate) async fn fill(
    api: &VisitorApi,
    topic: &str,
    filter: &RecordFilter,
    merge: &mut PageMerge<ShownRecord>,
) -> PageReadReport {
    let deadline = Instant::now() + PAGE_TIME_MAX;
    let mut report = PageReadReport::default();
    let (mut bytes, mut record_guess) = (0, RECORD_BYTES_GUESS);
    loop {
        let mut wanted = merge.advance();
        wanted.truncate(READS_MAX);
        if wanted.is_empty() {
            return report;
        }
        let fits = bytes + wanted.len() * 2 * FETCH_BYTES_MAX <= PAGE_BYTES_MAX;
        let mut reads = Vec::new();
        for (partition, offsets) in wanted {
            let scan = RangeScan {
                api,
                topic,
                filter,
                partition,
                record_guess,
                bytes: 0,
                jq_failure: None,
            };
            reads.push(scan.run(offsets));
        }
        let results = match merge.has_advanced {
            false => Some(join_all(reads).await),
            true if fits && Instant::now() < deadline => {
                timeout_at(deadline, join_all(reads)).await.ok()
            }
            true => None,
        };
        let Some(results) = results else {
            merge.cut_short();
            report.is_cut_short = true;
            return report;
        };
        for (scan, result) in results {
            (bytes, record_guess) = (bytes + scan.bytes, scan.record_guess);
            report.jq_failure = report.jq_failure.or(scan.jq_failure);
            let result = result.unwrap_or_else(|error| {
                report.failures.insert(scan.partition, error);
                ScannedRange::Failed
            });
            merge.accept(scan.partition, result);
        }
        // A filter that ends a worker would end more of them in every further partition.
        if filter.jq.is_some()
            && report
                .failures
                .values()
                .any(|it| it.code == Code::InvalidArgument)
        {
            return report;
        }
    }
}

/// The reading of one range of offsets.
struct RangeScan<'a> {
    api: &'a VisitorApi,
    topic: &'a str,
    filter: &'a RecordFilter,
    partition: i32,
    /// The expected size of a record. A fetch is limited in bytes, not in offsets.
    record_guess: usize,
    /// Everything fetched, also beyond the range.
    bytes: usize,
    jq_failure: Option<String>,
}

impl RangeScan<'_> {
    async fn run(
        mut self,
        offsets: Range<i64>,
    ) -> (Self, Result<ScannedRange<ShownRecord>, PageError>) {
        let result = self.read(offsets).await;
        (self, result)
    }

    async fn read(&mut self, offsets: Range<i64>) -> Result<ScannedRange<ShownRecord>, PageError> {
        let (mut records, mut at) = (Vec::new(), offsets.start);
        while at < offsets.end && self.bytes < FETCH_BYTES_MAX {
            let wanted = self
                .record_guess
                .saturating_mul((offsets.end - at) as usize);
            let wanted = wanted.clamp(FETCH_BYTES_MIN, FETCH_BYTES_MAX);
            let from = reading_from(self.topic, self.partition, at);
            let (result, visibility) =
                fetch_marked(self.api, from, wanted, self.filter.isolation()).await?;
            if let Some(error) = result.error {
                return match log_start_after(&error, at) {
                    Some(log_start) => Ok(ScannedRange::Deleted { log_start }),
                    None if at > offsets.start => break,
                    None => Err(error.into()),
                };
            }
            if result.next_offset <= at {
                let message = format!(
                    "the leader returned nothing at offset {}; try again",
                    count(at)
                );
                return Err(PageError::new(Code::Unavailable, message));
            }
            let bytes = fetched_bytes(&result.records);
            self.bytes += bytes;
            self.record_guess = bytes
                .checked_div(result.records.len())
                .unwrap_or(self.record_guess);
            if let Some(left) = self
                .scan_first(result.records, &visibility, offsets.end, &mut records)
                .await?
            {
                at = left;
                break;
            }
            at = result.next_offset.min(offsets.end);
            // All pages share one thread.
            tokio::task::yield_now().await;
        }
        Ok(ScannedRange::Read {
            records,
            end: at,
            bytes: self.bytes,
        })
    }

    /// Returns the first offset below `end` for which there was no time.
    async fn scan_first(
        &mut self,
        fetched: Vec<v1::Record>,
        visibility: &FetchVisibility,
        end: i64,
        scanned: &mut Vec<ScannedRecord<ShownRecord>>,
    ) -> Result<Option<i64>, PageError> {
        let wanted = fetched.into_iter().filter(|record| record.offset() < end);
        let mut records: Vec<_> = wanted
            .map(|it| ReadableRecord {
                visibility: visibility.of(it.offset()),
                ..ReadableRecord::as_stored(self.partition, it)
            })
            .collect();
        let jq = self.filter.jq.as_deref();
        let done = decode(self.api, self.topic, &mut records, jq).await?;
        for one in &records[..done] {
            self.bytes += record_bytes(&one.record).saturating_sub(one.stored_bytes);
            self.jq_failure = self.jq_failure.take().or_else(|| one.jq_failure());
            let row = || Box::new(ShownRecord::listed(one, self.filter.needle()));
            scanned.push(ScannedRecord {
                offset: one.record.offset(),
                timestamp: one.record.timestamp_ms(),
                row: self.filter.matches(one).then(row),
            });
        }
        Ok(records.get(done).map(|it| it.record.offset()))
    }
}

/// What reading these records costs of a budget.
pub(super) fn fetched_bytes(records: &[v1::Record]) -> usize {
    records
        .iter()
        .map(|record| record_bytes(record) + RECORD_COST)
        .sum()
}

/// The new log start, if the error says that retention has deleted `offset`.
fn log_start_after(error: &v1::Error, offset: i64) -> Option<i64> {
    let log_start: i64 = error.metadata.get("log_start")?.parse().ok()?;
    let is_deleted = error.known_reason() == Some(Reason::OffsetBelowLogStart);
    (is_deleted && log_start > offset).then_some(log_start)
}

pub(super) fn reading_from(topic: &str, partition: i32, offset: i64) -> v1::FetchPartition {
    v1::FetchPartition {
        topic: topic.to_owned(),
        partition,
        offset,
        max_bytes: 0,
    }
}

pub(super) async fn fetch(
    api: &VisitorApi,
    wanted: v1::FetchPartition,
    bytes_max: usize,
    isolation: IsolationLevel,
) -> Result<v1::FetchResult, PageError> {
    let request = v1::FetchRequest {
        partitions: vec![wanted],
        isolation: isolation.into(),
        max_bytes: bytes_max as i32,
        is_browsing: true,
        ..v1::FetchRequest::default()
    };
    let mut response = api.consumer().fetch(request).await?.into_inner();
    response.results.pop().ok_or_else(no_result)
}

/// The record at exactly this offset, committed or not, and the offsets that its partition keeps. The caller holds a slot.
pub(crate) async fn record_at(
    api: &VisitorApi,
    topic: &str,
    (partition, offset): (i32, i64),
) -> Result<(ReadableRecord, Range<i64>), PageError> {
    let wanted = reading_from(topic, partition, offset);
    let (result, visibility) =
        fetch_marked(api, wanted, 1, IsolationLevel::ReadUncommitted).await?;
    if let Some(error) = result.error {
        let mut error = PageError::from(error);
        if error.code == Code::OutOfRange {
            error.code = Code::NotFound;
        }
        return Err(error);
    }
    let kept = result.log_start..result.high_watermark;
    let record = result.records.into_iter().next();
    let record = record.filter(|record| record.offset == Some(offset));
    let record = record.ok_or_else(|| {
        let (offset, end) = (count(offset), count(kept.end));
        PageError::not_found(format!(
            "partition {partition} of `{topic}` has no record at offset {offset}; its end offset is {end}"
        ))
    })?;
    let record = ReadableRecord {
        visibility: visibility.of(offset),
        ..ReadableRecord::as_stored(partition, record)
    };
    Ok((record, kept))
}

/// One position in each partition. An entry is `None` if no record matches.
pub(crate) async fn list_offsets(
    api: &VisitorApi,
    topic: &str,
    partitions: Range<i32>,
    position: Position,
    isolation: IsolationLevel,
) -> Result<Vec<Result<Option<i64>, PageError>>, PageError> {
    let together = list_in_one_call(api, topic, partitions.clone(), position, isolation);
    if let Ok(offsets) = timeout(LOOKUP_TIME_MAX, together).await {
        return offsets;
    }
    // One leader that does not answer holds up the whole call.
    let mut calls = Vec::new();
    for partition in partitions {
        calls.push(list_alone(api, topic, partition, position, isolation));
    }
    Ok(join_all(calls).await)
}

async fn list_alone(
    api: &VisitorApi,
    topic: &str,
    partition: i32,
    position: Position,
    isolation: IsolationLevel,
) -> Result<Option<i64>, PageError> {
    let call = list_in_one_call(
        api,
        topic,
        partition..partition.saturating_add(1),
        position,
        isolation,
    );
    let Ok(offsets) = timeout(LOOKUP_TIME_MAX, call).await else {
        return Err(PageError::new(
            Code::Unavailable,
            "no leader answered in time",
        ));
    };
    offsets?.pop().ok_or_else(no_result)?
}

async fn list_in_one_call(
    api: &VisitorApi,
    topic: &str,
    partitions: Range<i32>,
    position: Position,
    isolation: IsolationLevel,
) -> Result<Vec<Result<Option<i64>, PageError>>, PageError> {
    let query = |partition| v1::OffsetQuery {
        topic: topic.to_owned(),
        partition,
        position: Some(position),
    };
    let request = v1::ListOffsetsRequest {
        queries: partitions.map(query).collect(),
        isolation: isolation.into(),
    };
    let response = api.consumer().list_offsets(request).await?.into_inner();
    let offset = |result: v1::OffsetResult| match result.error {
        Some(error) => Err(PageError::from(error)),
        None => Ok(result.offset),
    };
    Ok(response.results.into_iter().map(offset).collect())
}

/// The log start and the end offset of each partition.
pub(crate) async fn kept_ranges(
    api: &VisitorApi,
    topic: &str,
    partitions: Range<i32>,
    isolation: IsolationLevel,
) -> Result<Vec<Result<Range<i64>, PageError>>, PageError> {
    let earliest = Position::Earliest(v1::Earliest {});
    let (starts, ends) = tokio::join!(
        list_offsets(api, topic, partitions.clone(), earliest, isolation),
        list_offsets(
            api,
            topic,
            partitions,
            Position::Latest(v1::Latest {}),
            isolation
        ),
    );
    let ranges = starts?.into_iter().zip(ends?).map(|(start, end)| {
        let (start, end) = start?.zip(end?).ok_or_else(no_result)?;
        Ok::<_, PageError>(start.min(end)..end)
    });
    Ok(ranges.collect())
}

pub(super) async fn kept_offsets(
    api: &VisitorApi,
    topic: &str,
    partition: i32,
) -> Result<Range<i64>, PageError> {
    let mut ranges = kept_ranges(
        api,
        topic,
        partition..partition.saturating_add(1),
        IsolationLevel::ReadCommitted,
    )
    .await?;
    ranges.pop().ok_or_else(no_result)?
}

pub(crate) fn no_result() -> PageError {
    PageError::new(
        Code::Internal,
        "malformed response: it lacks the partition's result",
    )
}
