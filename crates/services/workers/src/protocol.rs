//! What a broker and its worker say: frames of a length (u32, little-endian) and postcard. Both are the same program, so
//! there are no versions.

use std::io::{self, BufWriter, Read, Write};
use std::time::Duration;

use bytes::Bytes;
use formats::framing::{FramedBytes, RecordPart, SchemaTag};
use formats::{Misfit, SchemaForms, SchemaSource};
use model::{Offset, Timestamp};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::{DerivedSchema, TransformJob, TransformOutcome};

const FRAME_BYTES_MAX: usize = 128 << 20;

/// Answers a worker's questions from memory, with the rights of the job's client.
pub trait SchemaDirectory: Send + Sync {
    /// `None` if there is no such schema. An error says why the client cannot use it.
    fn find(&self, tag: SchemaTag) -> Result<Option<KnownSchema>, String>;

    /// The text of a schema that was found.
    fn source(&self, schema: KnownSchema) -> Result<SchemaSource, String>;

    /// Whether a transform's destination has this schema. False stops the job, so that the caller can register it.
    fn is_registered(
        &self,
        _destination: usize,
        _part: RecordPart,
        _id: u32,
    ) -> Result<bool, String> {
        Ok(true)
    }

    /// Looks a derived schema up in the subject of a transform's destination. An error says why that refuses it.
    fn find_derived(
        &self,
        _destination: usize,
        _schema: &DerivedSchema,
    ) -> Result<DerivedLookup, String> {
        Err("only a transform can register a schema".to_owned())
    }
}

/// What a destination's subject has of a derived schema.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum DerivedLookup {
    /// It has the schema, with this id.
    Found(u32),
    /// It lacks it. These are the ids in the source's subject, in the order of their versions.
    Missing(Vec<u32>),
}

/// A registered schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KnownSchema {
    /// Its id.
    pub id: u32,
    /// Tells it from a schema that is imported under the same id after its deletion.
    pub revision: u64,
}

/// A record outside a batch.
#[allow(missing_docs)]
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PlainRecord {
    pub partition: u32,
    pub offset: Offset,
    pub timestamp: Timestamp,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<(Bytes, Option<Bytes>)>,
}

/// A record for people.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RecordView {
    /// JSON, if the key is framed.
    pub key: Option<String>,
    /// The schema's id and JSON, if the value is framed.
    pub value: Option<(u32, String)>,
    /// Whether the filter has an output other than `false` and `null`.
    pub matches: bool,
    /// Why the value cannot be decoded, or the filter has failed.
    pub error: Option<Misfit>,
}

/// How a job has ended its worker.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq, Serialize, Deserialize)]
pub enum WorkerDeath {
    #[error("it takes more than {0:?} of CPU time (worker_record_time)")]
    Time(Duration),
    #[error("it takes more than {0:?} of CPU time to read; make it smaller")]
    Preparation(Duration),
    #[error("it needs more than {} MiB of memory (worker_memory), or recurses too deeply", .0 >> 20)]
    Memory(u64),
    #[error("it crashes the worker process")]
    Crash,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum WorkerJob {
    Inspect(SchemaSource),
    InlineAvro(SchemaSource),
    RecordNames(SchemaSource),
    Compare {
        reader: SchemaSource,
        writer: SchemaSource,
    },
    Validate {
        header: Bytes,
        records: Bytes,
        parts: Vec<RecordPart>,
        first: usize,
    },
    Decode {
        records: Vec<PlainRecord>,
        key_ids: Vec<u32>,
        filter: Option<String>,
    },
    Encode {
        id: u32,
        message: String,
        values: Vec<Bytes>,
    },
    Transform(TransformJob),
    InspectProgram(String),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum JobOutput {
    Inspected(SchemaForms),
    Inlined(String),
    RecordNames(Vec<String>),
    Compared(Vec<Misfit>),
    /// The first record that is not checked yet, if any.
    Validated(Option<usize>),
    Decoded(Vec<RecordView>),
    Encoded(Vec<Bytes>, Option<Misfit>),
    Transformed(TransformOutcome),
    MayReplaceKeys(bool),
}

/// What is known from the earlier runs of a job.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct JobHistory {
    /// Whether the worker reports each record before it begins with it.
    pub(crate) is_traced: bool,
    pub(crate) culprit: Option<JobCulprit>,
}

/// A record that has ended a worker, and must not run again.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct JobCulprit {
    /// Counts the job's records.
    pub(crate) step: u64,
    pub(crate) death: WorkerDeath,
    /// Whether copying it has ended one too.
    pub(crate) is_unreadable: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum WorkerMessage {
    Question(SchemaQuestion),
    /// `None` is work that belongs to no record.
    Begins(Option<u64>),
    Done(Result<JobOutput, Misfit>),
}

/// The answer is the result of the method of [`SchemaDirectory`].
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum SchemaQuestion {
    Find(SchemaTag),
    Source(KnownSchema),
    IsRegistered(usize, RecordPart, u32),
    FindDerived(usize, DerivedSchema),
}

impl PlainRecord {
    /// Its key or value, if that names a schema.
    pub fn framed(&self, part: RecordPart) -> Option<FramedBytes<'_>> {
        let header = self.headers.iter().rfind(|(name, _)| name == part.header());
        FramedBytes::of(
            self.part(part)?,
            header.and_then(|(_, value)| value.as_deref()),
        )
    }

    /// The same, but a key with another id than these is binary.
    pub fn framed_among(&self, part: RecordPart, key_ids: &[u32]) -> Option<FramedBytes<'_>> {
        self.framed(part).filter(|it| !matches!((part, it.tag), (RecordPart::Key, SchemaTag::Id(id)) if !key_ids.contains(&id)))
    }

    pub(crate) fn part(&self, part: RecordPart) -> Option<&Bytes> {
        part.of(&self.key, &self.value).as_ref()
    }

    /// At least its size in a batch.
    pub(crate) fn bytes(&self) -> usize {
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let headers = self.headers.iter();
        let headers = headers.map(|(key, value)| 10 + key.len() + length(value));
        36 + length(&self.key) + length(&self.value) + headers.sum::<usize>()
    }
}

pub(crate) fn send(to: impl Write, message: &impl Serialize) -> io::Result<()> {
    let length = postcard::serialize_with_flavor(message, postcard::ser_flavors::Size::default())
        .map_err(io::Error::other)?;
    // Batches are larger than the buffer, and so are not copied.
    let mut to = BufWriter::with_capacity((4 + length).min(32 << 10), to);
    let length = u32::try_from(length).map_err(io::Error::other)?;
    to.write_all(&length.to_le_bytes())?;
    // It flushes.
    postcard::to_io(message, to)
        .map(drop)
        .map_err(io::Error::other)
}

pub(crate) fn receive<T: DeserializeOwned>(mut from: impl Read) -> io::Result<T> {
    let mut length = [0; 4];
    from.read_exact(&mut length)?;
    let length = u32::from_le_bytes(length) as usize;
    if length > FRAME_BYTES_MAX {
        return Err(io::Error::other(format!(
            "a message of {length} bytes exceeds the limit of {FRAME_BYTES_MAX}"
        )));
    }
    let mut frame = vec![0; length];
    from.read_exact(&mut frame)?;
    postcard::from_bytes(&frame).map_err(io::Error::other)
}
