//! Runs a job inside the worker.

use bytes::Bytes;
use formats::framing::{FramedBytes, RecordPart};
use formats::{CompiledSchema, Misfit, Val, json};
use model::batch::{Batch, KeyedBatch};

use crate::context::{JobContext, unknown};
use crate::jq::{self, JqProgram};
use crate::protocol::{JobOutput, WorkerJob};
use crate::{PlainRecord, RecordView, transform};

/// A job for a client ends early once its answer has this size.
const ANSWER_BYTES: usize = 1 << 20;
/// One record's share of it, so that the whole fits a gRPC message.
const RECORD_BYTES_MAX: usize = 14 << 20;

pub(crate) fn run(job: &WorkerJob, context: &mut JobContext<'_>) -> Result<JobOutput, Misfit> {
    Ok(match job {
        WorkerJob::Inspect(source) => {
            JobOutput::Inspected(CompiledSchema::new(source)?.forms(&source.text)?)
        }
        WorkerJob::InlineAvro(source) => JobOutput::Inlined(source.inlined_avro()?),
        WorkerJob::RecordNames(source) => JobOutput::RecordNames(source.record_names()?),
        WorkerJob::Compare { reader, writer } => {
            let [reader, writer] = [reader, writer]
                .map(|source| CompiledSchema::new(source).inspect(|_| context.time(None)));
            JobOutput::Compared(reader?.cannot_read(&writer?))
        }
        WorkerJob::Validate {
            header,
            records,
            parts,
            first,
        } => JobOutput::Validated(validate(
            &Batch::join(header, records.clone()).map_err(Misfit::new)?,
            parts,
            *first,
            context,
        )?),
        WorkerJob::Decode {
            records,
            key_ids,
            filter,
        } => {
            context.key_ids.clone_from(key_ids);
            JobOutput::Decoded(decode(records, filter.as_deref(), context)?)
        }
        WorkerJob::Encode {
            id,
            message,
            values,
        } => encode(*id, message, values, context)?,
        WorkerJob::Transform(job) => JobOutput::Transformed(transform::run(job, context)?),
        WorkerJob::InspectProgram(text) => {
            JobOutput::MayReplaceKeys(context.program(text)?.may_replace_key)
        }
    })
}

fn begin(context: &mut JobContext<'_>, bytes: usize) -> Result<(), Misfit> {
    context
        .begin_record()
        .map_err(|culprit| Misfit::new(culprit.death))?;
    context.time(Some(bytes));
    Ok(())
}

fn validate(
    batch: &Batch,
    parts: &[RecordPart],
    first: usize,
    context: &mut JobContext<'_>,
) -> Result<Option<usize>, Misfit> {
    let batch = KeyedBatch::of(batch).ok_or_else(|| Misfit::new("its records cannot be read"))?;
    for (index, record) in batch.records().enumerate().skip(first) {
        if context.is_over() {
            return Ok(Some(index));
        }
        for part in parts {
            let Some(bytes) = part.of(record.key, record.value) else {
                continue;
            };
            let checked = begin(context, bytes.len()).and_then(|()| {
                let framed = FramedBytes::of(bytes, record.header(part.header()))
                    .ok_or_else(|| Misfit::new("it is not framed"))?;
                let found = context.schema(framed.tag)?;
                let (_, schema) = found.ok_or_else(|| unknown(framed.tag))?;
                schema.validate(framed)
            });
            checked.map_err(|misfit| {
                Misfit::new(format!(
                    "the {part} of record {index} does not fit its schema: {misfit}"
                ))
            })?;
        }
    }
    Ok(None)
}

fn decode(
    records: &[PlainRecord],
    filter: Option<&str>,
    context: &mut JobContext<'_>,
) -> Result<Vec<RecordView>, Misfit> {
    let filter = filter.map(|text| context.program(text)).transpose()?;
    jq::set_hash_key(None);
    let (mut views, mut bytes) = (Vec::new(), 0);
    for record in records {
        let mut view = RecordView::default();
        let begun = begin(context, record.bytes());
        if let (Err(death), Some(_)) = (&begun, &filter) {
            // It would end a worker for every record of a search.
            return Err(Misfit::new(format!(
                "the filter has stopped at offset {}: {death}",
                record.offset
            )));
        }
        view.error = begun
            .and_then(|()| fill(&mut view, record, filter.as_deref(), context))
            .err();
        bytes += view.key.as_ref().map_or(0, String::len)
            + view.value.as_ref().map_or(0, |(_, text)| text.len())
            + view.error.as_ref().map_or(0, |_| 1 << 10);
        views.push(view);
        if context.is_over() || bytes >= ANSWER_BYTES {
            break;
        }
    }
    Ok(views)
}

fn fill(
    view: &mut RecordView,
    record: &PlainRecord,
    filter: Option<&JqProgram>,
    context: &mut JobContext<'_>,
) -> Result<(), Misfit> {
    let key = context.decode_key(record);
    view.key = key
        .as_ref()
        .map(json::to_text)
        .transpose()?
        .filter(|it| it.len() < ANSWER_BYTES);
    let decoded = context.decode(record, RecordPart::Value)?;
    if let Some((value, schema)) = &decoded {
        let text = json::to_text(value)?;
        check_size(text.len())?;
        view.value = Some((schema.id, text));
    }
    if let Some(filter) = filter {
        let plain = |bytes| json::parse(bytes).unwrap_or_else(|_| jq::text_or_bytes(bytes));
        let value = decoded
            .map(|(value, _)| value)
            .or_else(|| record.value.as_ref().map(plain));
        let mut outputs = filter.run(value.unwrap_or_default(), record, key);
        view.matches = outputs
            .find(|it| !matches!(it, Ok(Val::Null | Val::Bool(false))))
            .transpose()?
            .is_some();
    }
    Ok(())
}

fn encode(
    id: u32,
    message: &str,
    values: &[Bytes],
    context: &mut JobContext<'_>,
) -> Result<JobOutput, Misfit> {
    let schema = context.framing(id, message)?;
    let (mut encoded, mut bytes) = (Vec::new(), 0);
    for text in values {
        let framed =
            begin(context, text.len()).and_then(|()| schema.encode(&json::parse(text)?, None));
        match framed.and_then(|it| check_size(it.len()).map(|()| it)) {
            Ok(framed) => {
                bytes += framed.len();
                encoded.push(framed.into());
            }
            Err(misfit) => return Ok(JobOutput::Encoded(encoded, Some(misfit))),
        }
        if context.is_over() || bytes >= ANSWER_BYTES {
            break;
        }
    }
    Ok(JobOutput::Encoded(encoded, None))
}

fn check_size(bytes: usize) -> Result<(), Misfit> {
    match bytes <= RECORD_BYTES_MAX {
        true => Ok(()),
        false => Err(Misfit::new(format!(
            "converted, it has {bytes} bytes; the limit is {RECORD_BYTES_MAX}"
        ))),
    }
}
