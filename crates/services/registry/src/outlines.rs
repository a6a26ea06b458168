//! Remembers what workers have found out about stored schemas, since the catalog holds only their texts.

use std::collections::BTreeMap;
use std::sync::Arc;

use formats::{SchemaKind, SchemaSource};
use parking_lot::Mutex;
use rpc::Reason;
use uuid::Uuid;
use workers::{KnownSchema, WorkerError};

use crate::add::content_of;
use crate::error::{RegistryResult, no_schema};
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
        let inlined = self.inspectors.inline_avro(tenant, self.source(id)?).await;
        let content = unless_invalid(inlined)?.map(|text| content_of(SchemaKind::Avro, &text, &[]));
        memo.lock().insert(known, content, 0);
        Ok(content)
    }

    /// See [`SchemaSource::record_names`]. A schema that cannot be read has none.
    pub(crate) async fn record_names(
        &self,
        tenant: &str,
        id: u32,
    ) -> RegistryResult<Arc<[String]>> {
        let (memo, known) = (&self.outlines.record_names, self.known(id)?);
        if let Some(names) = memo.lock().answers.get(&known) {
            return Ok(names.clone());
        }
        let names = self.validators.record_names(tenant, self.source(id)?).await;
        let names = Arc::<[String]>::from(unless_invalid(names)?.unwrap_or_default());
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

    fn source(&self, id: u32) -> RegistryResult<SchemaSource> {
        let state = self.catalog.state();
        state.source_of(&*state.schema(id)?)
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

fn unless_invalid<T>(answer: Result<T, WorkerError>) -> RegistryResult<Option<T>> {
    match answer {
        Ok(answer) => Ok(Some(answer)),
        Err(WorkerError::Invalid(_)) => Ok(None),
        Err(error) => Err(of_worker(error, Reason::InvalidSchema)),
    }
}
