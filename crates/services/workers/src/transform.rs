//! Transforms the records of a job. Each has all of its outputs, or one error record.

mod batches;
pub(crate) mod derived;
mod envelope;
mod errors;
mod record;

use formats::framing::RecordPart;
use formats::{Misfit, json};
use model::batch::{Batch, Record, Records};
use model::limits::DECOMPRESSED_BYTES_MAX;

use self::batches::OutputBatches;
use self::record::{RecordFailure, RecordTransformer, TransformedRecord};
use crate::context::JobContext;
use crate::{
    FailureStage, InputProgress, JOB_BYTES, PlainRecord, RecordPreview, RetriedAge, ShownParts,
    TransformInput, TransformJob, TransformObstacle, TransformOutcome,
};

/// A batch that a broker stores unopened may exceed what it would decompress itself. A worker's memory is its own.
const BATCH_BYTES_MAX: usize = 2 * DECOMPRESSED_BYTES_MAX;
const PREVIEWED_OUTPUTS_MAX: usize = 10;
const PREVIEWED_BYTES_MAX: usize = 2_000;

struct TransformRun<'a, 'b> {
    job: &'a TransformJob,
    context: &'a mut JobContext<'b>,
    transformer: RecordTransformer<'a>,
    batches: OutputBatches,
    progress: InputProgress,
    outcome: TransformOutcome,
}

/// Ends a job early, with or without an obstacle.
type RunResult = Result<(), Option<TransformObstacle>>;

pub(crate) fn run(
    job: &TransformJob,
    context: &mut JobContext<'_>,
) -> Result<TransformOutcome, Misfit> {
    let transformer = RecordTransformer::new(&job.plan, context)?;
    let mut run = TransformRun {
        job,
        context,
        transformer,
        batches: OutputBatches::default(),
        progress: InputProgress::default(),
        outcome: TransformOutcome::default(),
    };
    for input in &job.inputs {
        run.progress = InputProgress {
            next: input.offsets.start,
            ..InputProgress::default()
        };
        let all = input.batches.iter().cloned().flat_map(Batch::split_all);
        let mut wanted = all.filter(|it| {
            it.header().end_offset() > input.offsets.start
                && it.header().base_offset() < input.offsets.end
        });
        let ended = wanted.try_for_each(|batch| run.take_batch(input, &batch));
        let next = match ended {
            Ok(()) => input.offsets.end,
            Err(_) => run.progress.next.min(input.offsets.end),
        };
        run.outcome.progress.push(InputProgress {
            next,
            ..run.progress
        });
        if let Err(obstacle) = ended {
            run.outcome.obstacle = obstacle;
            break;
        }
    }
    run.context.end_records();
    Ok(TransformOutcome {
        batches: run.batches.finish()?,
        ..run.outcome
    })
}

impl TransformRun<'_, '_> {
    fn take_batch(&mut self, input: &TransformInput, batch: &Batch) -> RunResult {
        self.batches.codec = batch.header().codec().unwrap_or_default();
        let mut records = None;
        // The rest of a batch spans no offset once its last one is passed, so it holds no record.
        while self.progress.next < batch.header().end_offset() {
            if self.context.is_over() || self.batches.bytes >= JOB_BYTES {
                return Err(None);
            }
            let culprit = self.context.begin_record().err();
            self.outcome.has_culprit |= culprit.is_some();
            if let Some(culprit) = culprit.filter(|it| it.is_unreadable) {
                return self.fail_batch(input, batch, Misfit::new(culprit.death));
            }
            let next = match records.get_or_insert_with(|| Records::of(batch, BATCH_BYTES_MAX)) {
                Ok(records) => {
                    records.find(|it| !it.as_ref().is_ok_and(|it| it.offset < input.offsets.start))
                }
                Err(error) => Some(Err(error.clone())),
            };
            self.context.found_record();
            match next {
                Some(Ok(record)) if record.offset < input.offsets.end => {
                    self.take_record(input, record, culprit.map(|it| Misfit::new(it.death)))?
                }
                Some(Err(error)) => return self.fail_batch(input, batch, Misfit::new(error)),
                _ => break,
            }
        }
        self.progress.next = batch.header().end_offset();
        Ok(())
    }

    fn take_record(
        &mut self,
        input: &TransformInput,
        record: Record,
        death: Option<Misfit>,
    ) -> RunResult {
        let Record {
            offset,
            timestamp,
            key,
            value,
            headers,
        } = record;
        let headers = headers.into_iter().map(|it| (it.key, it.value)).collect();
        let mut record = PlainRecord {
            partition: input.partition.unwrap_or(0),
            offset,
            timestamp,
            key,
            value,
            headers,
        };
        self.progress.next = offset;
        let is_retried = input.partition.is_none();
        let age = is_retried.then(|| match &self.job.plan.retried {
            Some(ages) => ages.get(&offset).copied().unwrap_or(RetriedAge::Unknown),
            None => RetriedAge::Last,
        });
        let lasting = is_retried.then(|| errors::restore(&mut record)).flatten();
        let failed = lasting
            .map(|it| (FailureStage::Batch, it))
            .or(death.map(|it| (FailureStage::Limit, it)));
        if self.job.is_preview {
            let input = self.shown(&record, failed.is_none());
            self.outcome.previews.push(RecordPreview {
                partition: record.partition,
                offset: record.offset,
                input,
                ..RecordPreview::default()
            });
        }
        let outputs = match failed {
            Some((stage, misfit)) => Err(RecordFailure::At(stage, misfit)),
            None => self
                .transformer
                .run(&record, age, &self.batches, self.context),
        };
        self.context.time(None);
        match outputs {
            Ok(outputs) => self.add(outputs),
            Err(RecordFailure::At(stage, misfit)) => self.fail(record, stage, misfit)?,
            Err(RecordFailure::Unregistered(obstacle)) => {
                self.outcome.previews.pop();
                return Err(Some(obstacle));
            }
        }
        self.progress.inputs += 1;
        self.progress.next = offset.next();
        Ok(())
    }

    fn add(&mut self, transformed: TransformedRecord) {
        let outputs = transformed.outputs;
        self.progress.outputs += outputs.len() as u64;
        self.progress.filtered += u64::from(transformed.own_outputs == 0);
        let stale = outputs.iter().skip(transformed.own_outputs);
        (self.outcome.with_stale_keys).extend(stale.map(|(to, it)| (*to, it.partition)));
        if let Some(preview) = self.outcome.previews.pop() {
            let shown = outputs
                .iter()
                .take(PREVIEWED_OUTPUTS_MAX)
                .map(|(to, record)| (*to, self.shown(record, true)))
                .collect();
            return self.outcome.previews.push(RecordPreview {
                outputs: shown,
                output_count: outputs.len(),
                ..preview
            });
        }
        for (to, record) in outputs {
            let form = self.batches.form_for(&self.job.plan.destinations[to]);
            self.batches.push(to, form, &record);
        }
    }

    fn fail(&mut self, record: PlainRecord, stage: FailureStage, misfit: Misfit) -> RunResult {
        if let Some(preview) = self.outcome.previews.last_mut() {
            preview.error = Some(misfit);
            return Ok(());
        }
        let plan = &self.job.plan;
        let record = errors::describe(record, stage, misfit, plan);
        let form = plan
            .error_bytes_max
            .and_then(|limit| self.batches.form_for_error(limit, &record))
            .ok_or(TransformObstacle::Failed(stage))?;
        self.batches.push(plan.destinations.len(), form, &record);
        self.progress.errors += 1;
        Ok(())
    }

    /// The error record's value is the whole batch, and its offset the first that was not transformed.
    fn fail_batch(&mut self, input: &TransformInput, batch: &Batch, misfit: Misfit) -> RunResult {
        let (header, partition) = (batch.header(), input.partition.unwrap_or(0));
        let offset = self.progress.next.max(header.base_offset());
        self.outcome
            .previews
            .extend(self.job.is_preview.then(|| RecordPreview {
                partition,
                offset,
                ..RecordPreview::default()
            }));
        let record = PlainRecord {
            partition,
            offset,
            timestamp: header.base_timestamp(),
            value: Some(batch.to_bytes()),
            ..PlainRecord::default()
        };
        self.fail(record, FailureStage::Batch, misfit)?;
        self.progress.inputs += 1;
        self.progress.next = header.end_offset();
        Ok(())
    }

    fn shown(&mut self, record: &PlainRecord, decodes: bool) -> ShownParts {
        [RecordPart::Key, RecordPart::Value].map(|part| {
            let decoded = decodes
                .then(|| json::to_text(&self.context.decode(record, part).ok()??.0).ok())
                .flatten();
            let bytes = decoded
                .as_ref()
                .map_or(&**record.part(part)?, String::as_bytes);
            Some(match bytes.split_at_checked(PREVIEWED_BYTES_MAX) {
                Some((head, [_, ..])) => format!("{}…", String::from_utf8_lossy(head)),
                _ => String::from_utf8_lossy(bytes).into_owned(),
            })
        })
    }
}
