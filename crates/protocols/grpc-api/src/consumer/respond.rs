//! Converts fetched batches to results in the requested record format.

use std::sync::Arc;

use broker::{At, Broker, FetchError, FetchOutput, FetchPermit, FetchedPartition};
use futures_util::FutureExt;
use model::batch::{Batch, Codec};
use rpc::{Reason, v1, wire_offset};

use super::RequestedPosition;
use super::plain::{DecodedRecords, PlainError, RecordBudget, decode};
use crate::codec_jobs::CodecJobs;
use crate::failure;
use crate::settings::{GrpcApiSettings, RESPONSE_EXTRA_BYTES};

#[derive(Clone)]
pub(super) struct Responder {
    broker: Arc<Broker>,
    jobs: CodecJobs,
    message_bytes_max: usize,
}

/// Results and their fetch memory permit. Encoded results hold an empty permit: they are slices of mapped files, and
/// stalled readers must not starve others of memory.
pub(super) struct FetchResults {
    pub(super) results: Vec<v1::FetchResult>,
    /// Stored bytes of the fully consumed batches.
    pub(super) used_bytes: u64,
    pub(super) permit: FetchPermit,
}

impl Responder {
    pub(super) fn new(broker: Arc<Broker>, jobs: CodecJobs, settings: &GrpcApiSettings) -> Self {
        Self {
            broker,
            jobs,
            message_bytes_max: settings.message_bytes_max,
        }
    }

    /// Returns one result per entry of `asked`, in order.
    pub(super) async fn respond(
        &self,
        answer: FetchOutput,
        asked: &[RequestedPosition],
        format: v1::RecordFormat,
        bytes_max: u64,
    ) -> Result<FetchResults, v1::Error> {
        let FetchOutput { partitions, permit } = answer;
        // It covers the stored bytes, which may be a thousandth of their records.
        drop(permit);
        match format {
            v1::RecordFormat::Encoded => Ok(self.encoded(partitions, asked)),
            v1::RecordFormat::Plain => self.plain(partitions, asked, bytes_max).await,
        }
    }

    fn encoded(
        &self,
        partitions: Vec<Result<FetchedPartition, At<FetchError>>>,
        asked: &[RequestedPosition],
    ) -> FetchResults {
        let mut used_bytes = 0;
        let result =
            |(fetched, asked): (Result<FetchedPartition, At<FetchError>>, &RequestedPosition)| {
                let mut fetched = match fetched {
                    Ok(fetched) => fetched,
                    Err(error) => return failed(asked, failure::fetch(&error)),
                };
                if fetched.bytes > self.message_bytes_max as u64 + RESPONSE_EXTRA_BYTES as u64 / 2 {
                    return failed(asked, self.batch_too_large(asked, fetched.bytes));
                }
                used_bytes += fetched.bytes;
                v1::FetchResult {
                    batches: std::mem::take(&mut fetched.batches),
                    next_offset: wire_offset(fetched.next_offset),
                    ..ends(asked, &fetched)
                }
            };
        let results = partitions.into_iter().zip(asked).map(result).collect();
        FetchResults {
            results,
            used_bytes,
            permit: FetchPermit::default(),
        }
    }

    async fn plain(
        &self,
        mut partitions: Vec<Result<FetchedPartition, At<FetchError>>>,
        asked: &[RequestedPosition],
        bytes_max: u64,
    ) -> Result<FetchResults, v1::Error> {
        let fetched = partitions.iter_mut().map(Result::as_mut);
        let runs: Vec<_> = fetched
            .map(|fetched| {
                fetched
                    .map(|fetched| std::mem::take(&mut fetched.batches))
                    .unwrap_or_default()
            })
            .collect();
        let bytes = runs.iter().flatten().map(bytes::Bytes::len).sum();
        let any_compressed = runs.iter().flatten().any(is_compressed);
        let offsets: Vec<_> = asked.iter().map(|asked| asked.offset).collect();
        let record_max = self.message_bytes_max;
        let bytes_max = usize::try_from(bytes_max).unwrap_or(usize::MAX);
        let decode_all = move || -> Vec<DecodedRecords> {
            let mut budget = RecordBudget::new(bytes_max, record_max);
            let each = runs.into_iter().zip(offsets);
            each.map(|(runs, from)| decode(runs, from, &mut budget))
                .collect()
        };
        let decoding = || {
            self.jobs
                .decompress(any_compressed, bytes, decode_all.clone())
        };
        let decoded = decoding().await?;
        let memory = decoded.iter().map(|plain| plain.memory as u64).sum();
        let (permit, decoded) = match self.broker.reserve_fetched(memory).now_or_never() {
            Some(permit) => (permit, decoded),
            None => {
                drop(decoded);
                (self.broker.reserve_fetched(memory).await, decoding().await?)
            }
        };
        let used_bytes = decoded.iter().map(|plain| plain.used_bytes).sum();
        let each = partitions.into_iter().zip(decoded).zip(asked);
        let result = |((fetched, plain), asked): (
            (Result<FetchedPartition, _>, DecodedRecords),
            &RequestedPosition,
        )| match (fetched, plain.error) {
            (Err(error), _) => failed(asked, failure::fetch(&error)),
            (Ok(fetched), Some(error)) => v1::FetchResult {
                error: Some(plain_error(asked, error)),
                ..ends(asked, &fetched)
            },
            (Ok(fetched), None) => v1::FetchResult {
                records: plain.records,
                next_offset: wire_offset(if plain.whole {
                    plain.next_offset.max(fetched.next_offset)
                } else {
                    plain.next_offset
                }),
                ..ends(asked, &fetched)
            },
        };
        Ok(FetchResults {
            results: each.map(result).collect(),
            used_bytes,
            permit,
        })
    }

    fn batch_too_large(&self, asked: &RequestedPosition, bytes: u64) -> v1::Error {
        let message = format!(
            "the batch at offset {} has {bytes} bytes, the broker's limit for a message is {}; fetch it plain, or raise \
             the limit",
            asked.offset, self.message_bytes_max
        );
        v1::Error::new(Reason::MessageTooLarge, message)
            .with("offset", asked.offset)
            .with("limit", self.message_bytes_max)
            .in_partition(&asked.topic, asked.partition)
    }
}

/// Whether any batch of a run is compressed.
fn is_compressed(run: &bytes::Bytes) -> bool {
    let mut rest = run.clone();
    let mut batches = std::iter::from_fn(|| Batch::split_off(&mut rest).ok());
    batches.any(|batch| batch.header().codec() != Ok(Codec::None))
}

fn plain_error(asked: &RequestedPosition, error: PlainError) -> v1::Error {
    match error {
        PlainError::Records { error, batch_end } => v1::Error::from(&error)
            .with("offset", asked.offset)
            .with("next_offset", batch_end),
        PlainError::RecordTooLarge { offset, bytes, limit } => {
            let message = format!(
                "the record at offset {offset} has {bytes} bytes, the broker's limit for a message is {limit}; raise \
                 the limit, or skip the record"
            );
            v1::Error::new(Reason::MessageTooLarge, message)
                .with("offset", offset)
                .with("next_offset", offset.next())
                .with("limit", limit)
        }
    }
    .in_partition(&asked.topic, asked.partition)
}

/// A result with the partition's offsets and no records.
fn ends(asked: &RequestedPosition, fetched: &FetchedPartition) -> v1::FetchResult {
    v1::FetchResult {
        topic: asked.topic.to_string(),
        partition: rpc::wire_partition(asked.partition),
        next_offset: wire_offset(asked.offset),
        high_watermark: wire_offset(fetched.high_watermark),
        log_start: wire_offset(fetched.log_start),
        last_stable_offset: wire_offset(fetched.last_stable),
        aborted: fetched.aborted.iter().map(aborted_range).collect(),
        ..v1::FetchResult::default()
    }
}

fn aborted_range(range: &model::AbortedRange) -> v1::AbortedRange {
    v1::AbortedRange {
        producer_id: range.producer.get().cast_signed(),
        first_offset: wire_offset(range.first_offset),
        marker_offset: wire_offset(range.marker_offset),
    }
}

pub(super) fn failed(asked: &RequestedPosition, error: v1::Error) -> v1::FetchResult {
    v1::FetchResult {
        topic: asked.topic.to_string(),
        partition: rpc::wire_partition(asked.partition),
        next_offset: wire_offset(asked.offset),
        error: Some(error),
        ..v1::FetchResult::default()
    }
}
