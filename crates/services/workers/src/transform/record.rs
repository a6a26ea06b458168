//! Decodes one record, runs the program, and makes records of its outputs.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::rc::{Rc, Weak};

use bytes::Bytes;
use formats::framing::RecordPart;
use formats::{Misfit, UNKNOWN_FIELDS, Val, ValueMarks, json};
use model::partitioner::partition_for_key;

use super::batches::OutputBatches;
use super::derived::{DerivedOutputs, OutputSchema};
use crate::FailureStage::{self, Input, Limit, Output, Program};
use crate::context::{self, FramingSchema, JobContext};
use crate::jq::{self, JqProgram};
use crate::{
    OUTPUT_BYTES_MAX, OUTPUTS_MAX, PlainRecord, RetriedAge, TombstoneRule, TransformObstacle,
    TransformPlan, ValueInput, ValueOutput,
};

pub(super) struct RecordTransformer<'a> {
    plan: &'a TransformPlan,
    program: Rc<JqProgram>,
    /// `None` writes a value as its input was.
    output: Option<ValueFormat>,
    derived: DerivedOutputs<'a>,
    registered: BTreeMap<(usize, RecordPart, u32), Result<bool, String>>,
}

pub(super) enum RecordFailure {
    At(FailureStage, Misfit),
    Unregistered(TransformObstacle),
}

#[derive(Clone)]
enum ValueFormat {
    Json,
    Text,
    Framed(FramingSchema),
}

/// What is kept of a record's value while the program has it.
struct DecodedInput {
    format: ValueFormat,
    witness: InputWitness,
    marks: ValueMarks,
    /// Whether it has Protobuf fields that its schema lacks.
    has_unknown_fields: bool,
    /// The size of its record.
    bytes: usize,
}

/// Recognises an input among the outputs. A strong reference would make the program copy an object before it changes it.
enum InputWitness {
    Object(Weak<jaq_json::Map>),
    Array(Weak<Vec<Val>>),
    Scalar(Val),
}

type RecordOutputs = Vec<(usize, PlainRecord)>;

/// What one record has become.
pub(super) struct TransformedRecord {
    pub(super) outputs: RecordOutputs,
    /// How many of them are the record's own. The rest are tombstones for its key's stale values.
    pub(super) own_outputs: usize,
}

impl<'a> RecordTransformer<'a> {
    pub(super) fn new(
        plan: &'a TransformPlan,
        context: &mut JobContext<'_>,
    ) -> Result<Self, Misfit> {
        let program = context.program(&plan.program)?;
        if program.emits && plan.tombstones.is_none() {
            return Err(Misfit::new(
                "a program with `emit` must choose --tombstones pass, run or drop: passing them reveals their keys to every destination",
            ));
        }
        context.key_ids.clone_from(&plan.key_ids);
        jq::set_hash_key(Some(&plan.hash_key));
        let output = match &plan.output {
            ValueOutput::Same => None,
            ValueOutput::Json => Some(ValueFormat::Json),
            ValueOutput::Text => Some(ValueFormat::Text),
            ValueOutput::Schema(id, message) => {
                Some(ValueFormat::Framed(context.framing(*id, message)?))
            }
        };
        Ok(Self {
            plan,
            program,
            output,
            derived: DerivedOutputs::new(plan),
            registered: BTreeMap::new(),
        })
    }

    /// Only a retried record has an `age`.
    pub(super) fn run(
        &mut self,
        record: &PlainRecord,
        age: Option<RetriedAge>,
        batches: &OutputBatches,
        context: &mut JobContext<'_>,
    ) -> Result<TransformedRecord, RecordFailure> {
        context.time(Some(record.bytes()));
        // Such a record can have no output. If it failed again, its error would outlive an erasure of its key.
        let is_obsolete = age == Some(RetriedAge::Replaced)
            && self.plan.is_source_compacted
            && self.plan.destinations.iter().all(|it| it.needs_keys);
        let (mut outputs, is_framed) = match self.plan.tombstones {
            _ if is_obsolete => (Vec::new(), false),
            None | Some(TombstoneRule::Pass) if record.value.is_none() => {
                let topics = self
                    .plan
                    .destinations
                    .iter()
                    .enumerate()
                    .filter(|(_, it)| !it.is_queue);
                let copies: Vec<_> = topics.map(|(to, _)| (to, record.clone())).collect();
                check_limits(copies.len(), copies.len() * record.bytes())?;
                (copies, false)
            }
            Some(TombstoneRule::Drop) if record.value.is_none() => (Vec::new(), false),
            _ => self.evaluate(record, context)?,
        };
        context.time(None);
        if let Some(age) = age {
            self.keep_newer_values(record, age, &mut outputs)
                .map_err(at(Output))?;
        }
        let own_outputs = outputs.len();
        if matches!(age, None | Some(RetriedAge::Last)) {
            self.delete_stale_key(record, &mut outputs);
        }
        for (to, output) in &mut outputs {
            output.partition = self
                .place(*to, record, output, batches)
                .map_err(at(Output))?;
            self.check_schema(*to, output, RecordPart::Key, false, context)?;
            self.check_schema(*to, output, RecordPart::Value, is_framed, context)?;
        }
        Ok(TransformedRecord {
            outputs,
            own_outputs,
        })
    }

    /// Keeps a retried record from overwriting a newer value in a compacted destination. Only in a compacted source does a
    /// later record replace an earlier one. In another it may be filtered out, and any record may have had the output's key.
    fn keep_newer_values(
        &self,
        record: &PlainRecord,
        age: RetriedAge,
        outputs: &mut RecordOutputs,
    ) -> Result<(), Misfit> {
        let (plan, is_last) = (self.plan, age == RetriedAge::Last);
        let is_compacted = |to: usize| plan.destinations[to].needs_keys;
        if plan.is_source_compacted && age == RetriedAge::Replaced {
            outputs.retain(|(to, _)| !is_compacted(*to));
        }
        let doubtful = outputs.iter().find(|(to, output)| {
            let is_newest = is_last && (plan.is_source_compacted || output.key == record.key);
            is_compacted(*to) && output.key.is_some() && !is_newest
        });
        doubtful.map_or(Ok(()), |(to, _)| {
            Err(Misfit::new(format!(
                "`{}` is compacted, and may have a newer value of the key, so no retry can write this record; run `strand transform reset` to write the outputs in order, or produce the record again, and then delete this error",
                plan.destinations[*to].name
            )))
        })
    }

    /// Adds a tombstone for each copy of the source that gets no output, where the key's former value would stay for ever.
    fn delete_stale_key(&self, record: &PlainRecord, outputs: &mut RecordOutputs) {
        let passes_tombstones = matches!(self.plan.tombstones, None | Some(TombstoneRule::Pass));
        if !passes_tombstones || self.program.may_hide_key || record.key.is_none() {
            return;
        }
        let reachable = if self.program.emits { usize::MAX } else { 1 };
        for (to, limits) in self.plan.destinations.iter().enumerate().take(reachable) {
            if limits.is_table_copy && outputs.iter().all(|(taken, _)| *taken != to) {
                let mut tombstone = record.clone();
                tombstone.value = None;
                // The other headers belong to a record that the program has held back.
                (tombstone.headers).retain(|(name, _)| name == RecordPart::Key.header());
                outputs.push((to, tombstone));
            }
        }
    }

    /// Also returns whether the values are framed.
    fn evaluate(
        &mut self,
        record: &PlainRecord,
        context: &mut JobContext<'_>,
    ) -> Result<(RecordOutputs, bool), RecordFailure> {
        let mut marks = ValueMarks::default();
        let (value, format) = (self.decode(record, &mut marks, context)).map_err(at(Input))?;
        let is_protobuf = matches!(&format, ValueFormat::Framed(it) if it.schema.is_protobuf());
        let input = DecodedInput {
            has_unknown_fields: is_protobuf && has_unknown_fields(&value),
            witness: InputWitness::of(&value),
            format,
            marks,
            bytes: record.bytes(),
        };
        let program = self.program.clone();
        let key = (program.reads_key.then(|| context.decode_key(record))).flatten();
        let (mut outputs, mut bytes) = (Vec::new(), 0);
        for result in program.run(value, record, key.clone()) {
            let (value, options) = jq::split_emitted(result.map_err(at(Program))?);
            let mut output = record.clone();
            let is_tombstone = options.as_deref().is_some_and(asks_for_tombstone);
            let to = options
                .map_or(Ok(0), |options| {
                    self.emit(&options, key.as_ref(), &mut output)
                })
                .map_err(at(Program))?;
            let is_untouched =
                (self.output.is_none() || record.value.is_none()) && input.witness.is(&value);
            if is_tombstone || !is_untouched {
                output.value = match is_tombstone {
                    true => None,
                    false => self.encode(&input, &value, to, context)?,
                };
                (output.headers).retain(|(name, _)| name != RecordPart::Value.header());
            }
            bytes += output.bytes();
            outputs.push((to, output));
            check_limits(outputs.len(), bytes)?;
        }
        let format = self.output.as_ref().unwrap_or(&input.format);
        Ok((outputs, matches!(format, ValueFormat::Framed(_))))
    }

    /// `None` is a tombstone.
    fn encode(
        &mut self,
        input: &DecodedInput,
        value: &Val,
        to: usize,
        context: &mut JobContext<'_>,
    ) -> Result<Option<Bytes>, RecordFailure> {
        let marks = Some(&input.marks);
        let encoded = match (&self.output, &input.format) {
            (None, ValueFormat::Framed(own)) => {
                match self.derived.choose(own, value, to, context)? {
                    OutputSchema::Input => own.encode(value, marks),
                    OutputSchema::Derived(schema) => schema.encode(value, marks),
                    OutputSchema::Tombstone => return Ok(None),
                }
                .map(Bytes::from)
                .map_err(|misfit| self.derived.explain(own, misfit))
            }
            (Some(format), _) | (None, format) => format.encode(value, marks, input.bytes),
        };
        // The output alone does not show them: `tojson` would hide them in a string.
        if input.has_unknown_fields && !self.program.handles_unknown {
            return Err(at(Output)(Misfit::new(
                "the value has Protobuf fields that its schema lacks, which `del` and masks do not reach; begin the program with `drop_unknown |` or `keep_unknown |`",
            )));
        }
        encoded.map(Some).map_err(at(Output))
    }

    fn decode(
        &self,
        record: &PlainRecord,
        marks: &mut ValueMarks,
        context: &mut JobContext<'_>,
    ) -> Result<(Val, ValueFormat), Misfit> {
        Ok(match (self.plan.input, &record.value) {
            (ValueInput::Auto, None) => (Val::Null, ValueFormat::Json),
            (_, None) => (Val::Null, ValueFormat::Text),
            (ValueInput::Bytes, Some(bytes)) => (Val::byte_str(bytes.clone()), ValueFormat::Text),
            (ValueInput::Text, Some(bytes)) => {
                str::from_utf8(bytes).map_err(|error| Misfit::new(format!("not text: {error}")))?;
                (Val::utf8_str(bytes.clone()), ValueFormat::Text)
            }
            (ValueInput::Auto, Some(bytes)) => match record.framed(RecordPart::Value) {
                Some(framed) => {
                    let is_marked = matches!(self.output, None | Some(ValueFormat::Framed(_)));
                    let (value, schema) = context
                        .decode_framed(framed, is_marked.then_some(marks))?
                        .ok_or_else(|| context::unknown(framed.tag))?;
                    (value, ValueFormat::Framed(schema))
                }
                None => {
                    let value = match (&self.program.fields, &self.output) {
                        (None, _) | (_, Some(ValueFormat::Framed(_))) => json::parse(bytes)?,
                        (Some(names), _) => json::parse_fields(bytes, names)?,
                    };
                    (value, ValueFormat::Json)
                }
            },
        })
    }

    /// Applies the options of `emit`, and returns the destination. An AMQP envelope is replaced with the other headers.
    fn emit(
        &self,
        options: &jaq_json::Map,
        framed_key: Option<&Val>,
        output: &mut PlainRecord,
    ) -> Result<usize, Misfit> {
        let nullable = |value: &Val| {
            (!matches!(value, Val::Null))
                .then(|| ValueFormat::Text.encode(value, None, 0))
                .transpose()
        };
        let (mut to, mut has_new_key) = (0, false);
        for (name, value) in options {
            match (json::as_str(name)?, value) {
                ("to", _) => {
                    let found = self
                        .plan
                        .destinations
                        .iter()
                        .position(|it| json::as_str(value) == Ok(&it.name));
                    to = found.ok_or_else(|| {
                        Misfit::new(format!("emit: {value} is no destination of this transform"))
                    })?;
                }
                ("tombstone", Val::Bool(_)) => {}
                ("key", _) if framed_key == Some(value) => {}
                ("key", _) => {
                    output.key = nullable(value)?;
                    (output.headers).retain(|(name, _)| name != RecordPart::Key.header());
                    has_new_key = true;
                }
                ("headers", Val::Obj(headers)) => {
                    output
                        .headers
                        .retain(|(name, _)| jq::is_hidden_header(name) && !jq::is_envelope(name));
                    for (name, value) in headers.iter() {
                        let bytes = ValueFormat::Text.encode(name, None, 0)?;
                        if jq::is_hidden_header(&bytes) {
                            return Err(Misfit::new(format!(
                                "emit: the header {name} is reserved"
                            )));
                        }
                        output.headers.push((bytes, nullable(value)?));
                    }
                }
                _ => {
                    return Err(Misfit::new(format!(
                        "emit takes `to`, `key`, an object of `headers` and a boolean `tombstone`, not {name}: {value}"
                    )));
                }
            }
        }
        if has_new_key {
            super::envelope::follow_key(output)?;
        }
        Ok(to)
    }

    /// Checks that the destination takes an output, and returns its partition there.
    fn place(
        &self,
        to: usize,
        input: &PlainRecord,
        output: &PlainRecord,
        batches: &OutputBatches,
    ) -> Result<u32, Misfit> {
        let limits = &self.plan.destinations[to];
        let name = &limits.name;
        let count = NonZeroU32::new(limits.partitions).unwrap_or(NonZeroU32::MIN);
        if limits.needs_keys && output.key.is_none() {
            return Err(Misfit::new(format!(
                "`{name}` is compacted, and takes no record without a key"
            )));
        }
        if !(limits.timestamps.0..=limits.timestamps.1).contains(&output.timestamp) {
            return Err(Misfit::new(format!(
                "`{name}` does not take the timestamp {} (message.timestamp.before.max.ms, message.timestamp.after.max.ms)",
                output.timestamp
            )));
        }
        if let (Some(value), Some(limit)) = (&output.value, limits.value_bytes_max)
            && value.len() as u64 > limit
        {
            return Err(Misfit::new(format!(
                "an output has {} bytes, the queue `{name}` holds {limit} in all",
                value.len()
            )));
        }
        if !batches.form_for(limits).takes(output) {
            return Err(Misfit::new(format!(
                "an output has {} bytes, `{name}` takes {} (max.message.bytes)",
                output.bytes(),
                limits.batch_bytes_max
            )));
        }
        // The same number respects the producer's own partitioner.
        let keeps_number =
            output.key == input.key && limits.partitions == self.plan.source_partitions;
        Ok(match &output.key {
            Some(key) if !keeps_number => partition_for_key(key, count).get(),
            _ => input.partition % count,
        })
    }

    /// Checks that the destination's subject has the schema of a framed part. `is_framed` spares decoding it.
    fn check_schema(
        &mut self,
        to: usize,
        output: &PlainRecord,
        part: RecordPart,
        is_framed: bool,
        context: &mut JobContext<'_>,
    ) -> Result<(), RecordFailure> {
        let limits = &self.plan.destinations[to];
        if limits.is_intake || output.part(part).is_none() {
            return Ok(());
        }
        let is_validated = limits.validated.contains(&part);
        // A key of the strategies that go by records' names is found under its name, whichever topic holds it.
        let key_ids = match self.plan.has_key_subject {
            true => &self.plan.key_ids[..],
            false => &[],
        };
        let framed = match is_validated {
            true => output.framed(part),
            false => output.framed_among(part, key_ids),
        };
        let found = framed.and_then(|it| Some((it, context.schema(it.tag).ok()??)));
        let found = found.filter(|(it, (_, schema))| is_framed || schema.decode(*it).is_ok());
        let Some((framed, (id, schema))) = found else {
            return match is_validated {
                true => Err(at(Output)(Misfit::new(format!(
                    "`{}` validates schemas, and the {part} fits none",
                    limits.name
                )))),
                false => Ok(()),
            };
        };
        if limits.fully_validated.contains(&part) {
            schema.validate(framed).map_err(|mut misfit| {
                misfit.reason += &format!("; `{}` validates every {part}", limits.name);
                at(Output)(misfit)
            })?;
        }
        match self
            .registered
            .entry((to, part, id))
            .or_insert_with(|| context.directory.is_registered(to, part, id))
        {
            Ok(true) => Ok(()),
            Ok(false) => Err(RecordFailure::Unregistered(
                TransformObstacle::Unregistered(to, part, id),
            )),
            Err(reason) => Err(at(Output)(Misfit::new(reason))),
        }
    }
}

impl ValueFormat {
    fn encode(
        &self,
        value: &Val,
        marks: Option<&ValueMarks>,
        expected_bytes: usize,
    ) -> Result<Bytes, Misfit> {
        match (self, value) {
            (Self::Framed(schema), _) => schema.encode(value, marks).map(Bytes::from),
            (Self::Text, Val::TStr(bytes) | Val::BStr(bytes)) => Ok((**bytes).clone()),
            _ => {
                let mut text = Vec::with_capacity(64 + expected_bytes.min(4 << 10));
                json::write(value, &mut text).map(|()| text.into())
            }
        }
    }
}

impl InputWitness {
    fn of(value: &Val) -> Self {
        match value {
            Val::Obj(fields) => Self::Object(Rc::downgrade(fields)),
            Val::Arr(items) => Self::Array(Rc::downgrade(items)),
            scalar => Self::Scalar(scalar.clone()),
        }
    }

    /// A change moves the contents to a new allocation while a weak reference exists.
    fn is(&self, output: &Val) -> bool {
        match (self, output) {
            (Self::Object(input), Val::Obj(fields)) => input.as_ptr() == Rc::as_ptr(fields),
            (Self::Array(input), Val::Arr(items)) => input.as_ptr() == Rc::as_ptr(items),
            // Numbers that differ in their last digits compare as equal.
            (Self::Scalar(input @ Val::Num(_)), _) => {
                input == output && input.to_string() == output.to_string()
            }
            (Self::Scalar(input), _) => input == output,
            _ => false,
        }
    }
}

fn has_unknown_fields(value: &Val) -> bool {
    match value {
        Val::Obj(fields) => fields.iter().any(|(name, field)| {
            let is_named = matches!(name, Val::TStr(name) if **name == UNKNOWN_FIELDS);
            is_named || has_unknown_fields(field)
        }),
        Val::Arr(items) => items.iter().any(has_unknown_fields),
        _ => false,
    }
}

fn asks_for_tombstone(options: &jaq_json::Map) -> bool {
    let mut chosen = options
        .iter()
        .filter(|(_, it)| matches!(it, Val::Bool(true)));
    chosen.any(|(name, _)| json::as_str(name) == Ok("tombstone"))
}

fn check_limits(count: usize, bytes: usize) -> Result<(), RecordFailure> {
    if count > OUTPUTS_MAX || bytes > OUTPUT_BYTES_MAX {
        return Err(at(Limit)(Misfit::new(format!(
            "a record may have {OUTPUTS_MAX} outputs of {} MiB together",
            OUTPUT_BYTES_MAX >> 20
        ))));
    }
    Ok(())
}

fn at(stage: FailureStage) -> impl Fn(Misfit) -> RecordFailure {
    move |misfit| RecordFailure::At(stage, misfit)
}

#[cfg(test)]
mod tests;
