//! A transform's open errors: the records of its error topic that were not retried. They stay until they are, and no longer.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use broker::{LogAddress, LogBound};
use metadata::Topic;
use model::Offset;
use model::batch::Batch;
use tokio::time::sleep;
use workers::{JOB_BYTES, TransformInput};

use crate::definition::StoredTransform;
use crate::progress::InputPosition;
use crate::route::BATCH_BYTES_MAX;
use crate::{TransformResult, TransformService, unavailable};

const TENDING_INTERVAL: Duration = Duration::from_secs(1);
/// A read ends at a segment's end, and may find nothing but aborted records.
const READS_MAX: usize = 16;
const RETENTION: &str = "retention.ms";

/// The first open errors.
pub(crate) struct OpenErrors {
    /// Each batch with the offsets of its open errors.
    batches: Vec<(Range<Offset>, Batch)>,
    /// Whether there are no others.
    pub(crate) is_complete: bool,
}

impl OpenErrors {
    pub(crate) fn count(&self) -> u64 {
        let each = self.batches.iter().map(|(offsets, batch)| {
            let records = batch.header().record_count().unsigned_abs();
            offsets.end.since(offsets.start).min(records.into())
        });
        each.sum()
    }

    /// A job's inputs for this many at most.
    pub(crate) fn inputs(self, mut count: u64) -> Vec<TransformInput> {
        let inputs = self.batches.into_iter().map(|(all, batch)| {
            let end = all.end.min(all.start.plus(count));
            count -= end.since(all.start);
            TransformInput {
                partition: None,
                offsets: all.start..end,
                batches: vec![batch.to_bytes()],
            }
        });
        inputs.filter(|it| !it.offsets.is_empty()).collect()
    }
}

/// The configs of a new error topic, but for its retention. They also tell it from a topic that a user has created.
fn marks() -> [(String, String); 2] {
    [
        ("max.message.bytes".into(), BATCH_BYTES_MAX.to_string()),
        ("message.timestamp.type".into(), "LogAppendTime".into()),
    ]
}

/// The configs of a new error topic.
pub(crate) fn configs() -> impl Iterator<Item = (String, String)> {
    marks().into_iter().chain([(RETENTION.into(), "-1".into())])
}

/// Whether a transform has created this topic for its errors.
pub(crate) fn is_own(topic: &Topic) -> bool {
    let has = |(name, value): &(String, String)| topic.overrides().get(name) == Some(value);
    topic.name().as_str().ends_with(".errors") && marks().iter().all(has)
}

/// Looks after the error topics that this broker leads.
pub(crate) async fn tend(service: &TransformService) {
    let (catalog, mut changes) = (&service.registry.catalog, service.registry.catalog.watch());
    loop {
        changes.mark_unchanged();
        let transforms = StoredTransform::all(&catalog.state()).unwrap_or_default();
        if transforms.is_empty() && changes.changed().await.is_err() {
            return;
        }
        loop {
            sleep(TENDING_INTERVAL).await;
            for transform in &transforms {
                if let Err(error) = service.tend_errors(transform).await {
                    tracing::debug!(transform = transform.spec.name, %error, "an error topic is not tended, retrying");
                }
            }
            if transforms.is_empty() || changes.has_changed().unwrap_or(true) {
                break;
            }
        }
    }
}

impl TransformService {
    /// The offsets from the first open error to the end of its log; empty if there is none.
    pub(crate) async fn open_offsets(&self, errors: &InputPosition) -> Option<Range<Offset>> {
        let find = |bound| self.broker.find_in_log(&errors.log, bound);
        let (start, end) = tokio::try_join!(find(LogBound::Start), find(LogBound::End)).ok()?;
        let first = match start.max(errors.next) {
            from if from < end => find(LogBound::RecordFrom(from)).await.ok()?,
            _ => end,
        };
        Some(first..end)
    }

    /// Reads about as much as a job takes. The caller has reserved that memory.
    pub(crate) async fn read_open_errors(
        &self,
        log: &LogAddress,
        mut offsets: Range<Offset>,
    ) -> TransformResult<OpenErrors> {
        let (mut batches, mut room) = (Vec::new(), JOB_BYTES);
        for _ in 0..READS_MAX {
            if offsets.is_empty() || room == 0 {
                break;
            }
            let read = self.broker.read_log(log, offsets.start, room as u64).await;
            let read = read.map_err(unavailable)?;
            for batch in read.batches.into_iter().flat_map(Batch::split_all) {
                let (first, end) = (batch.header().base_offset(), batch.header().end_offset());
                room = room.saturating_sub(batch.total_bytes());
                batches.push((first.max(offsets.start)..end, batch));
            }
            offsets.start = read.next;
        }
        Ok(OpenErrors {
            batches,
            is_complete: offsets.is_empty(),
        })
    }

    async fn tend_errors(&self, transform: &StoredTransform) -> TransformResult<()> {
        let broker = &self.broker;
        let Some(log) = transform.errors.log(0).filter(|it| broker.leads_log(it)) else {
            return Ok(());
        };
        let topic = broker.state(|state| state.topic(log.id).cloned());
        let Some(topic) = topic.filter(|it| is_own(it)) else {
            return Ok(());
        };
        // Earlier releases left it at the default, under which open errors expire.
        if !topic.overrides().contains_key(RETENTION) && transform.keeps_errors() {
            let set = configs().collect();
            let updated = broker.update_topic(&log.topic, set, BTreeSet::new(), false);
            updated.await.map_err(unavailable)?;
        }
        self.delete_retried(transform, &log).await
    }

    /// A record that has failed again is in the topic a second time, so all below the retry's position can go.
    async fn delete_retried(
        &self,
        transform: &StoredTransform,
        log: &LogAddress,
    ) -> TransformResult<()> {
        let broker = &self.broker;
        let Ok(found) = broker.find_partition(&log.topic, log.partition) else {
            return Ok(());
        };
        let start = found.partition.group.ends().log_start;
        if transform.retry_end <= start.get() {
            return Ok(());
        }
        // What was there before the transform's start has not been retried.
        let own_start = Offset::new(transform.errors.starts.first().copied().unwrap_or(0));
        let first = broker.find_in_log(log, LogBound::RecordFrom(start)).await;
        if first.map_err(unavailable)? < own_start {
            return Ok(());
        }
        let positions = transform.positions(broker, &[None]).await;
        let positions = positions.map_err(|failure| unavailable(failure.reason))?;
        if let Some(retried) = positions.first().filter(|it| it.next > start) {
            let deleted = broker.delete_records(&log.topic, log.partition, Some(retried.next));
            deleted.await.map_err(unavailable)?;
        }
        Ok(())
    }
}
