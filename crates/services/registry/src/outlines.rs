//! Remembers what workers have found out about stored schemas, since the catalog holds only their texts.

use std::collections::BTreeMap;
use std::sync::Arc;

use formats::{Misfit, SchemaKind};
use parking_lot::Mutex;
use rpc::Reason;
use uuid::Uuid;
use workers::{KnownSchema, WorkerError};

use crate::add::content_of;
use crate::error::{RegistryResult, no_schema};
use crate::records::StoredSchema;
use crate::{SchemaRegistry, of_worker};

const MEMO_BYTES_MAX: usize = 16 << 20;
/// About what an entry or a name takes, besides its text.
const ENTRY_BYTES: usize = 64;

/// Answers by schema. A full memo begins again.
#[derive(Default)]
struct SchemaMemo<T> {
    answers: BTreeMap<KnownSchema, T>,
    bytes: usize,
}

#[derive(Default)]
pub(crate) struct SchemaOutlines {
    inlined_contents: Mutex<SchemaMemo<Option<Uuid>>>,
    record_names: Mutex<SchemaMemo<Arc<[String]>>>,
}

impl SchemaRegistry {
    /// An Avro schema's text with its references inside. The inner error says why it cannot be read.
    pub(crate) async fn inlined_text(
        &self,
        tenant: &str,
        schema: &StoredSchema,
    ) -> RegistryResult<Result<String, Misfit>> {
        let source = self.catalog.state().source_of(schema)?;
        verdict_of(self.inspectors.inline_avro(tenant, source).await)
    }

    /// The content's digest that an Avro schema would have with its references inside. `None` if it cannot be read.
    pub(crate) async fn inlined_content(
        &self,
        tenant: &str,
        id: u32,
    ) -> RegistryResult<Option<Uuid>> {
        let (memo, known) = (&self.outlines.inlined_contents, self.known(id)?);
        if let Some(content) = memo.lock().answers.get(&known) {
            return Ok(*content);
        }
        let schema = self.catalog.state().schema(id)?;
        let inlined = self.inlined_text(tenant, &schema).await?.ok();
        let content = inlined.map(|text| content_of(SchemaKind::Avro, &text, &[]));
        memo.lock().insert(known, content, 0);
        Ok(content)
    }

    /// See [`formats::SchemaSource::record_names`]. A schema that cannot be read has none.
    pub(crate) async fn record_names(
        &self,
        tenant: &str,
        id: u32,
    ) -> RegistryResult<Arc<[String]>> {
        let (memo, known) = (&self.outlines.record_names, self.known(id)?);
        if let Some(names) = memo.lock().answers.get(&known) {
            return Ok(names.clone());
        }
        let schema = self.catalog.state().schema(id)?;
        let source = self.catalog.state().source_of(&schema)?;
        let names = self.validators.record_names(tenant, source).await;
        let names = Arc::<[String]>::from(verdict_of(names)?.unwrap_or_default());
        let bytes = names.iter().map(|it| ENTRY_BYTES + it.len()).sum();
        memo.lock().insert(known, names.clone(), bytes);
        Ok(names)
    }

    fn known(&self, id: u32) -> RegistryResult<KnownSchema> {
        let state = self.catalog.state();
        let (_, offset) = state.schemas.get(&id).ok_or_else(no_schema)?;
        Ok(KnownSchema {
            id,
            revision: offset.get(),
        })
    }
}

impl<T> SchemaMemo<T> {
    fn insert(&mut self, schema: KnownSchema, answer: T, bytes: usize) {
        if self.bytes > MEMO_BYTES_MAX {
            (self.answers, self.bytes) = (BTreeMap::new(), 0);
        }
        self.bytes += ENTRY_BYTES + bytes;
        self.answers.insert(schema, answer);
    }
}

/// The inner error is the schema's fault, and the outer one may pass.
fn verdict_of<T>(answer: Result<T, WorkerError>) -> RegistryResult<Result<T, Misfit>> {
    match answer {
        Ok(answer) => Ok(Ok(answer)),
        Err(WorkerError::Invalid(misfit)) => Ok(Err(misfit)),
        Err(error) => Err(of_worker(error, Reason::InvalidSchema)),
    }
}
