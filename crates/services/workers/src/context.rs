//! What a job has while it runs: its time, its schemas and the worker's caches.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, Instant};

use formats::framing::{FramedBytes, RecordPart, SchemaTag};
use formats::{CompiledSchema, Misfit, UNKNOWN_FIELDS, Val, ValueMarks, json};

use crate::jq::JqProgram;
use crate::protocol::{JobCulprit, JobHistory};
use crate::serve::BrokerLink;
use crate::transform::derived::Derivation;
use crate::{KnownSchema, PlainRecord, SchemaDirectory};

/// A job returns what it has after this long, so that others get their turn.
const JOB_TIME: Duration = Duration::from_millis(50);
/// The caches are emptied between jobs once their sources have this size. Compiled, they take some twenty times as much.
const CACHED_BYTES_MAX: usize = 2 << 20;
/// What the smallest entry counts: built-in definitions are compiled with it.
const ENTRY_BYTES: usize = 8 << 10;

#[derive(Default)]
pub(crate) struct WorkerCaches {
    schemas: BTreeMap<KnownSchema, Result<Rc<CompiledSchema>, Misfit>>,
    programs: BTreeMap<String, Rc<JqProgram>>,
    /// By the input's schema, its message indexes and the program.
    derivations: BTreeMap<(KnownSchema, Vec<usize>, String), Rc<Derivation>>,
    bytes: usize,
}

pub(crate) struct JobContext<'a> {
    caches: &'a mut WorkerCaches,
    pub(crate) directory: &'a dyn SchemaDirectory,
    /// `None` outside a worker process, where nothing is timed.
    link: Option<&'a BrokerLink>,
    history: JobHistory,
    /// A key that begins with another id is binary.
    pub(crate) key_ids: Vec<u32>,
    /// Rights differ between jobs, so each asks again.
    found: BTreeMap<SchemaTag, Result<Option<KnownSchema>, String>>,
    steps: u64,
    record_bytes: Option<usize>,
    began: Instant,
    time_allowed: Duration,
}

/// A schema with all that framing needs.
#[derive(Clone)]
pub(crate) struct FramingSchema {
    pub(crate) id: u32,
    pub(crate) schema: Rc<CompiledSchema>,
    pub(crate) indexes: Vec<usize>,
}

impl WorkerCaches {
    /// For a thread that serves several clusters, whose ids differ.
    pub(crate) fn without_schemas(&mut self) -> &mut Self {
        self.schemas.clear();
        self.derivations.clear();
        self
    }
}

impl FramingSchema {
    pub(crate) fn encode(
        &self,
        value: &Val,
        marks: Option<&ValueMarks>,
    ) -> Result<Vec<u8>, Misfit> {
        self.schema
            .encode_marked(self.id, &self.indexes, value, marks)
    }
}

impl<'a> JobContext<'a> {
    pub(crate) fn new(
        caches: &'a mut WorkerCaches,
        directory: &'a dyn SchemaDirectory,
        link: Option<&'a BrokerLink>,
        history: JobHistory,
    ) -> Self {
        if caches.bytes > CACHED_BYTES_MAX {
            *caches = WorkerCaches::default();
        }
        Self {
            caches,
            directory,
            link,
            history,
            key_ids: Vec::new(),
            found: BTreeMap::new(),
            steps: 0,
            record_bytes: None,
            began: Instant::now(),
            time_allowed: JOB_TIME,
        }
    }

    /// Begins the next record. An error says that it has ended a worker before.
    pub(crate) fn begin_record(&mut self) -> Result<(), JobCulprit> {
        self.steps += 1;
        if self.steps == 1 {
            self.began = Instant::now();
        }
        self.begin(Some(self.steps));
        self.history
            .culprit
            .filter(|it| it.step == self.steps)
            .map_or(Ok(()), Err)
    }

    /// Ends the search for a record. A job that has long decompressed its first batch gets as long again for the records, or
    /// it would end after one of them, and the next job would decompress that batch again.
    pub(crate) fn found_record(&mut self) {
        if self.steps == 1 {
            self.time_allowed = JOB_TIME.max(2 * self.began.elapsed());
        }
    }

    /// Begins work that belongs to no record.
    pub(crate) fn end_records(&mut self) {
        self.begin(None);
    }

    fn begin(&mut self, step: Option<u64>) {
        self.time(None);
        if let Some(link) = self.link.filter(|_| self.history.is_traced) {
            link.trace(step);
        }
    }

    /// Starts the clock for a record of this size, or for other work.
    pub(crate) fn time(&mut self, record_bytes: Option<usize>) {
        self.record_bytes = record_bytes;
        self.link.inspect(|link| link.time(record_bytes));
    }

    /// Whether to return now. A job with a culprit ends right after it.
    pub(crate) fn is_over(&self) -> bool {
        match self.history.culprit {
            Some(culprit) => self.steps >= culprit.step,
            None => {
                self.steps > 0 && self.link.is_some() && self.began.elapsed() >= self.time_allowed
            }
        }
    }

    pub(crate) fn program(&mut self, text: &str) -> Result<Rc<JqProgram>, Misfit> {
        if let Some(program) = self.caches.programs.get(text) {
            return Ok(program.clone());
        }
        let program = Rc::new(JqProgram::compile(text)?);
        self.caches.bytes += ENTRY_BYTES + text.len();
        self.caches
            .programs
            .insert(text.to_owned(), program.clone());
        Ok(program)
    }

    /// The schema with this id, and for Protobuf this message.
    pub(crate) fn framing(&mut self, id: u32, message: &str) -> Result<FramingSchema, Misfit> {
        let (id, schema) = self
            .schema(SchemaTag::Id(id))?
            .ok_or_else(|| unknown(SchemaTag::Id(id)))?;
        Ok(FramingSchema {
            id,
            indexes: schema.message_indexes(message)?,
            schema,
        })
    }

    /// What follows from a program and the schema with this id. Finding that out does not count as a record's time.
    pub(crate) fn derivation(
        &mut self,
        program: &str,
        id: u32,
        indexes: &[usize],
    ) -> Result<Rc<Derivation>, Misfit> {
        let tag = SchemaTag::Id(id);
        let known = self.find(tag)?.ok_or_else(|| unknown(tag))?;
        let key = (known, indexes.to_vec(), program.to_owned());
        if let Some(derivation) = self.caches.derivations.get(&key) {
            return Ok(derivation.clone());
        }
        let (input, record_bytes) = (self.framing(id, "")?.schema, self.record_bytes);
        self.time(None);
        let derivation = Derivation::new(program, &input, indexes).map(Rc::new);
        self.time(record_bytes);
        let derivation = derivation?;
        self.caches.bytes += ENTRY_BYTES + program.len() + derivation.bytes();
        self.caches.derivations.insert(key, derivation.clone());
        Ok(derivation)
    }

    /// `None` unless this part is framed with a known schema.
    pub(crate) fn decode(
        &mut self,
        record: &PlainRecord,
        part: RecordPart,
    ) -> Result<Option<(Val, FramingSchema)>, Misfit> {
        let framed = record.framed_among(part, &self.key_ids);
        let decoded = framed.map_or(Ok(None), |framed| self.decode_framed(framed, None))?;
        // Many binary keys would pass for Protobuf fields that their schema lacks.
        Ok(decoded.filter(|(value, _)| match (part, value) {
            (RecordPart::Key, Val::Obj(key)) => !key.contains_key(&json::string(UNKNOWN_FIELDS)),
            _ => true,
        }))
    }

    pub(crate) fn decode_framed(
        &mut self,
        framed: FramedBytes<'_>,
        marks: Option<&mut ValueMarks>,
    ) -> Result<Option<(Val, FramingSchema)>, Misfit> {
        let Some((id, schema)) = self.schema(framed.tag)? else {
            return Ok(None);
        };
        let (value, indexes) = schema.decode_marked(framed, marks)?;
        Ok(Some((
            value,
            FramingSchema {
                id,
                schema,
                indexes,
            },
        )))
    }

    /// A key that does not decode is no error: a binary number may begin like a frame.
    pub(crate) fn decode_key(&mut self, record: &PlainRecord) -> Option<Val> {
        Some(self.decode(record, RecordPart::Key).ok()??.0)
    }

    fn find(&mut self, tag: SchemaTag) -> Result<Option<KnownSchema>, Misfit> {
        let found = self
            .found
            .entry(tag)
            .or_insert_with(|| self.directory.find(tag));
        found.as_ref().copied().map_err(Misfit::new)
    }

    /// The schema that a record names, with its id.
    pub(crate) fn schema(
        &mut self,
        tag: SchemaTag,
    ) -> Result<Option<(u32, Rc<CompiledSchema>)>, Misfit> {
        let Some(known) = self.find(tag)? else {
            return Ok(None);
        };
        if !self.caches.schemas.contains_key(&known) {
            let source = self.directory.source(known).map_err(Misfit::new)?;
            let record_bytes = self.record_bytes;
            self.time(None);
            let references = source.references.iter().map(|(_, text)| text.len());
            self.caches.bytes += ENTRY_BYTES + source.text.len() + references.sum::<usize>();
            self.caches
                .schemas
                .insert(known, CompiledSchema::new(&source).map(Rc::new));
            self.time(record_bytes);
        }
        Ok(Some((known.id, self.caches.schemas[&known].clone()?)))
    }
}

pub(crate) fn unknown(tag: SchemaTag) -> Misfit {
    Misfit::new(format!("the registry has no schema {tag}"))
}
