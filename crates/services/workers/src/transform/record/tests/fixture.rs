//! Transforms single records in the test's own process.

use formats::framing::{RecordPart, SchemaTag};
use formats::{SchemaKind, SchemaSource};
use model::Timestamp;

use crate::context::{JobContext, WorkerCaches};
use crate::transform::batches::OutputBatches;
use crate::transform::record::{RecordFailure, RecordTransformer};
use crate::{
    DestinationLimits, KnownSchema, PlainRecord, SchemaDirectory, TransformPlan, ValueInput,
    ValueOutput,
};

#[derive(Default)]
pub(super) struct TransformFixture {
    /// The header `path` of each record.
    pub(super) path: String,
    /// The id of the outputs' schema, unless that is the input's.
    pub(super) output: Option<u32>,
    pub(super) fully_validated: Vec<RecordPart>,
    schemas: ListedSchemas,
    caches: WorkerCaches,
}

/// A schema's id is its index.
#[derive(Default)]
struct ListedSchemas(Vec<SchemaSource>);

pub(super) fn source(kind: SchemaKind, text: &str) -> SchemaSource {
    SchemaSource {
        kind,
        text: text.into(),
        references: Vec::new(),
    }
}

impl TransformFixture {
    /// Returns the bytes that begin a value of this schema.
    pub(super) fn register(&mut self, source: &SchemaSource) -> Vec<u8> {
        let id = self.schemas.0.len() as u32;
        self.schemas.0.push(source.clone());
        [&[0][..], &id.to_be_bytes()].concat()
    }

    /// The value of the only output, or the error.
    pub(super) fn run(&mut self, program: &str, value: &[u8]) -> Result<Vec<u8>, String> {
        let plan = self.plan(program);
        let record = PlainRecord {
            value: Some(value.to_vec().into()),
            headers: vec![("path".into(), Some(self.path.clone().into()))],
            ..PlainRecord::default()
        };
        let mut context =
            JobContext::new(&mut self.caches, &self.schemas, None, Default::default());
        let mut transformer = RecordTransformer::new(&plan, &mut context).unwrap();
        match transformer.run(&record, None, &OutputBatches::default(), &mut context) {
            Ok(done) => match &done.outputs[..] {
                [(_, output)] => Ok(output.value.as_deref().ok_or("a tombstone")?.to_vec()),
                other => Err(format!("{} outputs", other.len())),
            },
            Err(RecordFailure::At(_, misfit)) => Err(misfit.to_string()),
            Err(RecordFailure::Unregistered(obstacle)) => Err(format!("{obstacle:?}")),
        }
    }

    fn plan(&self, program: &str) -> TransformPlan {
        let destination = DestinationLimits {
            name: "out".to_owned(),
            is_queue: false,
            is_intake: false,
            partitions: 1,
            batch_bytes_max: 1 << 20,
            value_bytes_max: None,
            needs_keys: false,
            is_table_copy: false,
            timestamps: (
                Timestamp::from_millis(i64::MIN),
                Timestamp::from_millis(i64::MAX),
            ),
            validated: self.fully_validated.clone(),
            fully_validated: self.fully_validated.clone(),
        };
        TransformPlan {
            version: 1,
            source: "in".to_owned(),
            source_partitions: 1,
            is_source_compacted: false,
            key_ids: Vec::new(),
            has_key_subject: false,
            program: program.to_owned(),
            hash_key: "secret".into(),
            input: ValueInput::Auto,
            output: (self.output).map_or(ValueOutput::Same, |id| {
                ValueOutput::Schema(id, String::new())
            }),
            tombstones: None,
            destinations: vec![destination],
            error_bytes_max: None,
            retried: None,
        }
    }
}

impl SchemaDirectory for ListedSchemas {
    fn find(&self, tag: SchemaTag) -> Result<Option<KnownSchema>, String> {
        Ok(match tag {
            SchemaTag::Id(id) if (id as usize) < self.0.len() => {
                Some(KnownSchema { id, revision: 0 })
            }
            _ => None,
        })
    }

    fn source(&self, schema: KnownSchema) -> Result<SchemaSource, String> {
        Ok(self.0[schema.id as usize].clone())
    }
}
