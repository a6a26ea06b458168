//! Runs a definition on the open errors and the source's last records, without writing anything.

use broker::{Broker, Caller, LogAddress, LogBound, LogCallError};
use model::Offset;
use model::access::{Operation, Resource};
use model::batch::Batch;
use rpc::{v1, wire_offset};
use workers::{JOB_BYTES, RecordPreview, TransformInput};

use crate::definition::{StoredTransform, TransformFailure};
use crate::route::TransformRoute;
use crate::{TransformResult, TransformService, unavailable};

const RECORDS: u64 = 20;
/// The partitions with records that are searched.
const PARTITIONS_MAX: usize = 32;
const READS_PER_PARTITION_MAX: usize = 8;
/// A preview ends after this many records have each ended a worker.
const DEATHS_MAX: usize = 2;

/// A batch with its partition and that one's log start, below which its records are deleted.
type FoundBatch = (u32, Offset, Batch);

impl TransformService {
    pub(crate) async fn preview(
        &self,
        transform: &StoredTransform,
        route: &TransformRoute,
        caller: &Caller,
    ) -> TransformResult<Vec<v1::PreviewedRecord>> {
        let _memory = self.memory.reserve(&self.previews, JOB_BYTES).await?;
        let errors = self.previewed_errors(transform, caller).await?;
        let mut previews = self.try_inputs(transform, route, caller, errors).await?;
        previews.iter_mut().for_each(|it| it.is_open_error = true);
        let inputs = self.previewed_inputs(transform).await;
        let inputs = inputs.map_err(unavailable)?;
        self.registry.catalog.catch_up().await?;
        let mut last = self.try_inputs(transform, route, caller, inputs).await?;
        let position = |it: &v1::PreviewedRecord| (it.partition, it.offset);
        last.retain(|it| previews.iter().all(|open| position(open) != position(it)));
        previews.extend(last);
        Ok(previews)
    }

    /// The first open errors, which an update is most likely meant for.
    async fn previewed_errors(
        &self,
        transform: &StoredTransform,
        caller: &Caller,
    ) -> TransformResult<Vec<TransformInput>> {
        let mut transform = transform.clone();
        if transform.version == 1
            || !caller.may(Operation::Read, Resource::topic(&transform.errors.name))
            || self.follow_error_topic(&mut transform).is_err()
        {
            return Ok(Vec::new());
        }
        let unknown = || unavailable(format!("`{}` cannot be read", transform.errors.name));
        let positions = transform.positions(&self.broker, &[None]).await;
        let positions = positions.map_err(|failure| unavailable(failure.reason))?;
        let errors = positions.first().ok_or_else(unknown)?;
        let offsets = self.open_offsets(errors).await.ok_or_else(unknown)?;
        let open = self.read_open_errors(&errors.log, offsets).await?;
        Ok(open.inputs(RECORDS))
    }

    async fn try_inputs(
        &self,
        transform: &StoredTransform,
        route: &TransformRoute,
        caller: &Caller,
        mut inputs: Vec<TransformInput>,
    ) -> TransformResult<Vec<v1::PreviewedRecord>> {
        let (mut previews, mut deaths) = (Vec::new(), 0);
        while !inputs.is_empty() && deaths < DEATHS_MAX {
            let outcome = self
                .run_job(transform, route, caller, inputs.clone(), true)
                .await?;
            inputs
                .iter_mut()
                .zip(&outcome.progress)
                .for_each(|(input, done)| input.offsets.start = done.next);
            inputs.retain(|it| !it.offsets.is_empty());
            deaths += usize::from(outcome.has_culprit);
            previews.extend(outcome.previews.into_iter().map(|it| described(it, route)));
        }
        Ok(previews)
    }

    async fn previewed_inputs(
        &self,
        transform: &StoredTransform,
    ) -> Result<Vec<TransformInput>, LogCallError> {
        if let Some(TransformFailure {
            partition: Some(partition),
            offset,
            ..
        }) = transform.failure
            && let (Some(log), first) = (transform.source.log(partition), Offset::new(offset))
            && let Ok(excerpt) = self.broker.read_log(&log, first, JOB_BYTES as u64).await
        {
            return Ok(vec![TransformInput {
                partition: Some(partition),
                offsets: first..excerpt.next.min(first.plus(RECORDS)),
                batches: excerpt.batches,
            }]);
        }
        let (mut newest, mut searched) = (Vec::new(), 0);
        for log in (0..transform.source.partitions(&self.broker))
            .filter_map(|partition| transform.source.log(partition))
        {
            let own = last_batches(&self.broker, &log).await?;
            searched += usize::from(!own.is_empty());
            newest.extend(own);
            newest.sort_by_key(|(.., batch)| batch.header().max_timestamp());
            keep_last(&mut newest);
            if searched == PARTITIONS_MAX {
                break;
            }
        }
        let mut left = RECORDS;
        let inputs = newest.iter().rev().map(|(partition, start, batch)| {
            let (first, end) = (batch.header().base_offset(), batch.header().end_offset());
            let first = if count(batch) <= left {
                first
            } else {
                Offset::new(end.get() - left)
            };
            left = left.saturating_sub(count(batch));
            TransformInput {
                partition: Some(*partition),
                offsets: first.max(*start)..end,
                batches: vec![batch.to_bytes()],
            }
        });
        Ok(inputs.collect::<Vec<_>>().into_iter().rev().collect())
    }
}

/// Markers and aborted records take offsets too, so it may have to go back further.
async fn last_batches(broker: &Broker, log: &LogAddress) -> Result<Vec<FoundBatch>, LogCallError> {
    let (start, end) = tokio::try_join!(
        broker.find_in_log(log, LogBound::Start),
        broker.find_in_log(log, LogBound::End)
    )?;
    let (mut found, mut span, mut from) = (Vec::new(), 0, end);
    for _ in 0..READS_PER_PARTITION_MAX {
        if from >= end {
            if span >= end.since(start) || keep_last(&mut found) {
                break;
            }
            span = (16 * span).max(2 * RECORDS).min(end.since(start));
            (found, from) = (Vec::new(), Offset::new(end.get() - span));
        }
        let excerpt = broker.read_log(log, from, JOB_BYTES as u64).await?;
        let batches = excerpt.batches.into_iter().flat_map(Batch::split_all);
        found.extend(
            batches
                .filter(|it| count(it) > 0)
                .map(|it| (log.partition.get(), start, it)),
        );
        keep_last(&mut found);
        from = excerpt.next;
    }
    Ok(found)
}

/// Drops the batches that a preview does not need. Returns whether the rest is enough.
fn keep_last(batches: &mut Vec<FoundBatch>) -> bool {
    let (mut records, mut bytes) = (0, 0);
    let first = batches.iter().rposition(|(.., batch)| {
        (records, bytes) = (records + count(batch), bytes + batch.total_bytes());
        records >= RECORDS || bytes >= JOB_BYTES
    });
    first.map(|first| batches.drain(..first)).is_some()
}

fn count(batch: &Batch) -> u64 {
    batch.header().record_count().unsigned_abs().into()
}

fn described(preview: RecordPreview, route: &TransformRoute) -> v1::PreviewedRecord {
    let [key, value] = preview.input;
    let outputs = preview
        .outputs
        .into_iter()
        .filter_map(|(to, [key, value])| {
            Some(v1::PreviewedOutput {
                destination: route.plan.destinations.get(to)?.name.clone(),
                key,
                value,
            })
        });
    v1::PreviewedRecord {
        partition: preview.partition.cast_signed(),
        offset: wire_offset(preview.offset),
        key,
        value,
        outputs: outputs.collect(),
        output_count: preview.output_count as u32,
        error: preview.error.map(|it| it.to_string()).unwrap_or_default(),
        is_open_error: false,
    }
}
