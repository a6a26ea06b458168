//! Follows partitions and sends their new committed records as server-sent events.
//!
//! | event | data |
//! |---|---|
//! | `rows` | rendered rows, oldest first; may be empty. The event's id is the cursor after them |
//! | `passed` | how many records were skipped since the last such event |
//! | `trouble` | what cannot be read at the moment; empty at the start and once it can |
//! | `wait`, `end` | why the stream ends; after `wait` the script tries again |

use std::sync::Arc;
use std::time::Duration;

use model::Clock;
use readable::visible;
use rpc::v1;
use rpc::v1::IsolationLevel::ReadCommitted;
use rpc::v1::offset_query::Position;
use rpc::v1::subscribe_request::Request;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Code;

use super::decode::{ReadableRecord, decode};
use super::read::{fetched_bytes, list_offsets};
use super::row::{RowContext, ShownRecord};
use super::selection::{RecordSelection, cursor};
use crate::api::VisitorApi;
use crate::reply::PageError;

const ROWS_PER_SECOND: f64 = 20.0;
/// The rows that may come at once after a quiet time.
const ROWS_BURST: f64 = 50.0;
/// Of records read and events sent together.
const BYTES_PER_SECOND: f64 = 512.0 * 1024.0;
const CREDIT_BYTES: i64 = 64 << 10;
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// A stream that has been behind for this long skips to the end.
const BEHIND_MAX: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_secs(2);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// A client that takes no event for this long has stopped reading.
const SEND_TIMEOUT: Duration = Duration::from_secs(5);

/// One event. `data` contains no carriage return.
pub(crate) fn event(name: &str, data: &str) -> String {
    format!(
        "event: {name}\ndata: {}\n\n",
        data.replace('\n', "\ndata: ")
    )
}

/// One live reader.
pub(crate) struct LiveFollower {
    api: VisitorApi,
    clock: Arc<dyn Clock>,
    selection: RecordSelection,
    context: RowContext,
    /// The next offset of each selected partition, if known.
    offsets: Vec<Option<i64>>,
    events: mpsc::Sender<String>,
    allowance: RowAllowance,
    /// Whether the next subscription begins at the end offsets.
    must_skip: bool,
    /// The last `trouble` event.
    trouble: String,
}

impl LiveFollower {
    pub(crate) fn new(
        (api, clock): (VisitorApi, Arc<dyn Clock>),
        selection: RecordSelection,
        context: RowContext,
        offsets: Vec<Option<i64>>,
        events: mpsc::Sender<String>,
    ) -> Self {
        Self {
            api,
            clock,
            selection,
            context,
            offsets,
            events,
            allowance: RowAllowance {
                rows: ROWS_BURST,
                at: Instant::now(),
            },
            must_skip: false,
            trouble: String::new(),
        }
    }

    /// Runs until the client leaves or stops reading, or an error is permanent.
    pub(crate) async fn run(mut self) {
        let events = self.events.clone();
        let keepalives = async {
            while events
                .send_timeout(":\n\n".to_owned(), SEND_TIMEOUT)
                .await
                .is_ok()
            {
                sleep(KEEPALIVE_INTERVAL).await;
            }
        };
        tokio::select! {
            () = events.closed() => {}
            () = keepalives => {}
            error = self.follow() => {
                // Fails only if the client is not reading.
                let _ = events.send_timeout(event("end", &visible(&error.message)), SEND_TIMEOUT).await;
            }
        }
    }

    async fn follow(&mut self) -> PageError {
        if let Err(error) = self.send(event("trouble", "")).await {
            return error;
        }
        loop {
            let pause = match self.subscribe().await {
                Ok(pause) => pause,
                Err(error) => match self.report(error).await {
                    Ok(()) => RETRY_PAUSE,
                    Err(error) => return error,
                },
            };
            sleep(pause).await;
        }
    }

    /// Reads from one subscription. Returns the pause before the next.
    async fn subscribe(&mut self) -> Result<Duration, PageError> {
        // The broker drops a partition that fails, so only a new subscription tries it again.
        let mut has_failed = self.find_ends().await?;
        let mut check_at = Some(Instant::now() + RETRY_PAUSE);
        let (grants, requests) = mpsc::channel(4);
        // Sending fails only if the call has ended, which its responses report.
        let _ = grants.send(request(Request::Start(self.start()))).await;
        let mut api = self.api.clone();
        api.timeout = None;
        let mut consumer = api.consumer();
        let mut responses = consumer
            .subscribe(ReceiverStream::new(requests))
            .await?
            .into_inner();
        let mut behind_since = None;
        loop {
            let response = tokio::select! {
                response = responses.message() => response?,
                () = sleep_until(check_at.unwrap_or_else(Instant::now)), if check_at.is_some() => {
                    if has_failed {
                        return Ok(Duration::ZERO);
                    }
                    check_at = None;
                    self.set_trouble(String::new()).await?;
                    continue;
                }
            };
            let Some(response) = response else {
                return Ok(RETRY_PAUSE);
            };
            let bytes = self.show(&response.results).await?;
            let is_behind = response
                .results
                .iter()
                .any(|one| one.next_offset < one.last_stable_offset);
            behind_since = is_behind.then(|| behind_since.unwrap_or_else(Instant::now));
            if self.report_failed(response.results).await? {
                has_failed = true;
                check_at.get_or_insert_with(|| Instant::now() + RETRY_PAUSE);
            }
            let bytes = bytes.max(usize::try_from(response.used_bytes).unwrap_or(0));
            let pause = Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND).max(PAUSE_MIN);
            let is_late = behind_since.is_some_and(|since| since.elapsed() + pause > BEHIND_MAX);
            if is_late || pause > BEHIND_MAX {
                // A subscription holds fetch memory of the broker, so it ends before a long pause.
                self.must_skip |= is_late;
                return Ok(pause);
            }
            sleep(pause).await;
            if response.used_bytes > 0 {
                let _ = grants
                    .send(request(Request::CreditBytes(response.used_bytes)))
                    .await;
            }
        }
    }

    /// Returns whether a partition has failed.
    async fn report_failed(&mut self, results: Vec<v1::FetchResult>) -> Result<bool, PageError> {
        let mut failure = None;
        for result in results {
            if let Some(error) = result.error {
                // Deleted or unreadable records would fail again.
                self.must_skip |= !matches!(
                    error.grpc_code(),
                    Code::Unavailable | Code::DeadlineExceeded
                );
                failure = Some(in_partition(result.partition, error.into()));
            }
        }
        match failure {
            Some(error) => self.report(error).await.map(|()| true),
            None => Ok(false),
        }
    }

    fn start(&self) -> v1::SubscribeStart {
        let mut partitions = Vec::new();
        for (partition, offset) in self.selection.partitions.clone().zip(&self.offsets) {
            if let Some(offset) = *offset {
                let topic = self.context.topic.clone();
                partitions.push(v1::FetchPartition {
                    topic,
                    partition,
                    offset,
                    max_bytes: 0,
                });
            }
        }
        v1::SubscribeStart {
            partitions,
            credit_bytes: CREDIT_BYTES,
            is_browsing: true,
            isolation: ReadCommitted.into(),
            ..v1::SubscribeStart::default()
        }
    }

    /// Moves to the end where the offset is unknown, or everywhere to skip. Returns whether a partition failed.
    async fn find_ends(&mut self) -> Result<bool, PageError> {
        if !self.must_skip && self.offsets.iter().all(Option::is_some) {
            return Ok(false);
        }
        let partitions = self.selection.partitions.clone();
        let latest = Position::Latest(v1::Latest {});
        let ends = list_offsets(
            &self.api,
            &self.context.topic,
            partitions.clone(),
            latest,
            ReadCommitted,
        )
        .await?;
        let (mut passed, mut failure) = (0, None);
        for ((partition, offset), end) in partitions.zip(&mut self.offsets).zip(ends) {
            match end {
                Ok(Some(end)) if self.must_skip || offset.is_none() => {
                    passed += (end - offset.unwrap_or(end)).max(0);
                    *offset = Some(end);
                }
                Ok(_) => {}
                Err(error) => failure = Some(in_partition(partition, error)),
            }
        }
        self.must_skip = false;
        self.send_rows("", passed).await?;
        match failure {
            None => Ok(false),
            Some(error) if self.offsets.iter().all(Option::is_none) => Err(error),
            Some(error) => self.report(error).await.map(|()| true),
        }
    }

    /// Sends the newest matching records that the allowance permits. Returns the bytes read and sent.
    async fn show(&mut self, results: &[v1::FetchResult]) -> Result<usize, PageError> {
        let stored = results.iter().flat_map(|of| {
            of.records
                .iter()
                .map(|it| ReadableRecord::as_stored(of.partition, it.clone()))
        });
        let mut records: Vec<_> = stored.collect();
        let jq = self.selection.filter.jq.as_deref();
        let done = decode(&self.api, &self.context.topic, &mut records, jq).await?;
        if let Some(failure) = records.iter().find_map(ReadableRecord::jq_failure) {
            self.set_trouble(format!(
                "records on which the jq filter fails are left out, as {}",
                visible(&failure)
            ))
            .await?;
        }
        let (mut hits, mut bytes) = (Vec::new(), 0);
        for result in results {
            let index = (result.partition - self.selection.partitions.start) as usize;
            if let (Some(offset), None) = (self.offsets.get_mut(index), &result.error) {
                *offset = Some(result.next_offset);
            }
            bytes += fetched_bytes(&result.records);
        }
        for partition in records[..done].chunk_by(|a, b| a.partition == b.partition) {
            // Timestamps may go backwards; a partition's records keep their order.
            let mut time = i64::MIN;
            for one in partition {
                time = time.max(one.record.timestamp_ms());
                if self.selection.filter.matches(one) {
                    hits.push((time, one));
                }
            }
        }
        let undecoded = records.len() - done;
        if hits.is_empty() && undecoded == 0 {
            return Ok(bytes);
        }
        hits.sort_by_key(|hit| hit.0);
        let passed = hits.len() - self.allowance.take(hits.len(), Instant::now());
        self.context.now = self.clock.now().as_millis();
        let mut rows = String::new();
        for (_, record) in hits.split_off(passed) {
            let record = ShownRecord::listed(record, &self.context.needle);
            rows.push_str(&self.context.row(&record, false).0);
        }
        self.send_rows(&rows, (passed + undecoded) as i64).await?;
        Ok(bytes + rows.len())
    }

    async fn send_rows(&self, rows: &str, passed: i64) -> Result<(), PageError> {
        let mut text = format!("id: {}\n{}", cursor(&self.offsets), event("rows", rows));
        if passed > 0 {
            text.push_str(&event("passed", &passed.to_string()));
        }
        self.send(text).await
    }

    /// Tells the client of an error that may pass, and returns any other.
    async fn report(&mut self, error: PageError) -> Result<(), PageError> {
        use Code::{Cancelled, InvalidArgument, NotFound, PermissionDenied, Unauthenticated};
        match error.code {
            Cancelled | InvalidArgument | NotFound | PermissionDenied | Unauthenticated => {
                Err(error)
            }
            _ => self.set_trouble(visible(&error.message).into_owned()).await,
        }
    }

    async fn set_trouble(&mut self, trouble: String) -> Result<(), PageError> {
        if trouble != self.trouble {
            self.send(event("trouble", &trouble)).await?;
            self.trouble = trouble;
        }
        Ok(())
    }

    async fn send(&self, text: String) -> Result<(), PageError> {
        let sent = self.events.send_timeout(text, SEND_TIMEOUT).await;
        sent.map_err(|_| PageError::new(Code::Cancelled, "the browser did not keep up"))
    }
}

fn request(request: Request) -> v1::SubscribeRequest {
    v1::SubscribeRequest {
        request: Some(request),
        leave: Vec::new(),
    }
}

fn in_partition(partition: i32, mut error: PageError) -> PageError {
    error.message = format!("partition {partition} cannot be read: {}", error.message);
    error
}

/// A token bucket of rows.
struct RowAllowance {
    rows: f64,
    at: Instant,
}

impl RowAllowance {
    /// How many of the `wanted` rows may be sent now.
    fn take(&mut self, wanted: usize, now: Instant) -> usize {
        let earned = now.duration_since(self.at).as_secs_f64() * ROWS_PER_SECOND;
        let rows = (self.rows + earned).min(ROWS_BURST);
        let taken = wanted.min(rows as usize);
        (self.rows, self.at) = (rows - taken as f64, now);
        taken
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_break_in_a_row_cannot_start_another_event() {
        assert_eq!(
            event("rows", "a\n\nevent: end"),
            "event: rows\ndata: a\ndata: \ndata: event: end\n\n"
        );
    }

    #[test]
    fn after_a_burst_twenty_rows_a_second_pass() {
        let at = Instant::now();
        let mut allowance = RowAllowance {
            rows: ROWS_BURST,
            at,
        };
        let taken =
            [0, 0, 1, 60].map(|second| allowance.take(1_000, at + Duration::from_secs(second)));
        assert_eq!(taken, [50, 0, 20, 50]);
    }
}
