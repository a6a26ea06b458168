//! What a worker needs to transform records, and what it returns.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use formats::framing::RecordPart;
use formats::{Misfit, SchemaSource};
use model::{Offset, Timestamp};
use serde::{Deserialize, Serialize};

/// The size of a program.
pub const PROGRAM_BYTES_MAX: usize = 64 << 10;
/// The outputs that one record may have.
pub const OUTPUTS_MAX: usize = 1_000;
/// Their size together.
pub const OUTPUT_BYTES_MAX: usize = 16 << 20;
/// A job ends early once its outputs have this size.
pub const JOB_BYTES: usize = 4 << 20;

/// Some batches for a transform. Without any, the job only checks the plan.
#[allow(missing_docs)]
#[derive(Clone, Serialize, Deserialize)]
pub struct TransformJob {
    pub plan: TransformPlan,
    pub inputs: Vec<TransformInput>,
    /// Returns previews instead of batches.
    pub is_preview: bool,
}

/// One version of a transform, with its topics as they are now.
#[allow(missing_docs)]
#[derive(Clone, Serialize, Deserialize)]
pub struct TransformPlan {
    pub version: u32,
    pub source: String,
    pub source_partitions: u32,
    pub is_source_compacted: bool,
    /// The ids with which the source's keys count as framed.
    pub key_ids: Vec<u32>,
    /// Whether they are those of the source's own subject for keys.
    pub has_key_subject: bool,
    pub program: String,
    pub hash_key: Bytes,
    pub input: ValueInput,
    pub output: ValueOutput,
    /// `None` passes them, but only without `emit`.
    pub tombstones: Option<TombstoneRule>,
    pub destinations: Vec<DestinationLimits>,
    /// The error topic's largest batch. `None` stops at the first error.
    pub error_bytes_max: Option<usize>,
    /// The errors that the job retries, by their offsets in the error topic. One that is missing is
    /// [`RetriedAge::Unknown`]. With `None`, each counts as the last of its key.
    pub retried: Option<BTreeMap<Offset, RetriedAge>>,
}

/// How a retried record compares with the source's other records of its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RetriedAge {
    /// The source has no later one.
    Last,
    /// The source has a later one, or has had one before its compaction.
    Replaced,
    /// The record has no key, or a later one may be deleted or unreadable.
    Unknown,
}

/// How a value reaches the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ValueInput {
    /// By its schema if it is framed, else as JSON.
    Auto,
    /// As a string.
    Text,
    /// As a byte string.
    Bytes,
}

/// How an output is written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ValueOutput {
    /// As its input was.
    Same,
    /// As JSON.
    Json,
    /// A string without quotes, anything else as JSON.
    Text,
    /// By the schema with this id and, for Protobuf, the message with this name.
    Schema(u32, String),
}

/// What becomes of a record without a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TombstoneRule {
    /// It goes to every destination that is a topic.
    Pass,
    /// The program gets `null`, and an output of `null` is a tombstone again.
    Run,
    /// It has no output.
    Drop,
}

/// What a destination takes. An output that it would refuse is an error of its record.
#[allow(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DestinationLimits {
    /// As `emit` names it.
    pub name: String,
    pub is_queue: bool,
    /// Whether a broker's cores read its records, so that they are not compressed.
    pub is_intake: bool,
    pub partitions: u32,
    pub batch_bytes_max: usize,
    /// Of a list that refuses what exceeds its limit of bytes.
    pub value_bytes_max: Option<u64>,
    pub needs_keys: bool,
    /// Whether it and the source are compacted, and no other writer is known. A key that has no output there any more gets a
    /// tombstone.
    pub is_table_copy: bool,
    /// The earliest and the latest.
    pub timestamps: (Timestamp, Timestamp),
    /// The parts that must fit a schema of its subject.
    pub validated: Vec<RecordPart>,
    /// Those of them whose payloads are checked too.
    pub fully_validated: Vec<RecordPart>,
}

/// Batches of one partition.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TransformInput {
    /// The source's partition; `None` for the error topic.
    pub partition: Option<u32>,
    /// The records to take.
    pub offsets: Range<Offset>,
    /// Runs of whole batches.
    pub batches: Vec<Bytes>,
}

/// What a job has done.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct TransformOutcome {
    /// Of the first inputs.
    pub progress: Vec<InputProgress>,
    /// Its outputs and errors.
    pub batches: Vec<PartitionBatches>,
    /// The destinations, each with a partition, in which it deletes keys that have no output there any more.
    pub with_stale_keys: BTreeSet<(usize, u32)>,
    /// Why it cannot pass the next record of its last input.
    pub obstacle: Option<TransformObstacle>,
    /// Whether a record has ended a worker.
    pub has_culprit: bool,
    /// One for each record of a preview.
    pub previews: Vec<RecordPreview>,
}

/// The batches for one partition, in order.
#[allow(missing_docs)]
#[derive(Debug, Serialize, Deserialize)]
pub struct PartitionBatches {
    /// The error topic follows the last destination.
    pub destination: usize,
    pub partition: u32,
    pub batches: Vec<Bytes>,
}

/// A job's progress in one input, and its counts of records.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct InputProgress {
    pub next: Offset,
    pub inputs: u64,
    pub outputs: u64,
    pub filtered: u64,
    pub errors: u64,
}

/// Why a job has stopped at a record.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum TransformObstacle {
    /// This destination's subject lacks the schema with this id.
    Unregistered(usize, RecordPart, u32),
    /// This destination's subject lacks the schema that is derived for the record's output.
    Underived(usize, DerivedVersions),
    /// It has failed, and cannot go to an error topic.
    Failed(FailureStage),
}

/// The schema of a program's outputs, as it follows from one schema of its inputs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DerivedSchema {
    /// It has no references.
    pub source: SchemaSource,
    /// The text by which the registry recognises it.
    pub normalized: String,
}

/// The schemas that follow from neighbouring versions of the source's subject.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DerivedVersions {
    /// In the order of those versions.
    pub schemas: Vec<DerivedSchema>,
    /// The index of the one that a record needs.
    pub needed: usize,
}

/// Where a record has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FailureStage {
    /// The rest of its batch cannot be read.
    Batch,
    /// Its value cannot be decoded.
    Input,
    /// The program has raised an error.
    Program,
    /// It has exceeded a limit of time, memory or outputs.
    Limit,
    /// An output does not fit its format or destination.
    Output,
}

/// A key and a value for people.
pub type ShownParts = [Option<String>; 2];

/// A record before and after.
#[allow(missing_docs)]
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct RecordPreview {
    pub partition: u32,
    pub offset: Offset,
    pub input: ShownParts,
    /// The first ones, with their destinations.
    pub outputs: Vec<(usize, ShownParts)>,
    pub output_count: usize,
    pub error: Option<Misfit>,
}

impl PartitionBatches {
    /// Their size together.
    pub fn bytes(&self) -> usize {
        self.batches.iter().map(Bytes::len).sum()
    }
}

impl FailureStage {
    /// As the header of an error record has it.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Batch => "batch",
            Self::Input => "input",
            Self::Program => "program",
            Self::Limit => "limit",
            Self::Output => "output",
        }
    }
}
