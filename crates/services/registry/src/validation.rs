//! Checks the batches of topics with `schema.validation.key` or `.value`. Ids are checked here, payloads in a worker.
//!
//! A topic that has the subject `TOPIC-value` takes only its schemas. Any other takes a schema that is registered under the
//! name of its record, as `NAME` or `TOPIC-NAME`. The same holds for keys. These are the three strategies of serializers.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker::{BatchValidator, ProduceBatchError};
use formats::framing::{FramedBytes, RecordPart, SchemaTag};
use futures_util::future::BoxFuture;
use metadata::Topic;
use metadata::config::SchemaValidation;
use model::TopicName;
use model::batch::{Batch, Codec, KeyedBatch};
use replication::process::blocking;
use workers::WorkerError;

use crate::{Catalog, ReadableSchemas, SchemaRegistry};

type ValidatedParts = [(RecordPart, SchemaValidation); 2];

struct UnfitRecord {
    reason: String,
    /// Whether a schema that another broker has just registered would mend it.
    is_unknown: bool,
}

/// The first record that names a schema in a topic without a subject of its own.
struct NamedRecord {
    part: RecordPart,
    index: usize,
    tag: SchemaTag,
}

impl BatchValidator for SchemaRegistry {
    fn validate<'a>(
        &'a self,
        topic: &'a Topic,
        batch: &'a Batch,
    ) -> BoxFuture<'a, Result<(), ProduceBatchError>> {
        Box::pin(async move {
            let parts = [
                (RecordPart::Key, topic.config().key_validation),
                (RecordPart::Value, topic.config().value_validation),
            ];
            let mut unfit = self.find_unfit(topic.name(), batch, parts).await?;
            if unfit.as_ref().is_some_and(|it| it.is_unknown) {
                self.catalog.catch_up().await.map_err(not_validated)?;
                unfit = self.find_unfit(topic.name(), batch, parts).await?;
            }
            let decoded: Vec<_> = parts
                .iter()
                .filter(|(_, how)| *how == SchemaValidation::Full)
                .map(|(part, _)| *part)
                .collect();
            let reason = match unfit {
                Some(unfit) => unfit.reason,
                None if decoded.is_empty() => return Ok(()),
                None => {
                    let schemas = Arc::new(ReadableSchemas {
                        catalog: self.catalog.clone(),
                        caller: None,
                    });
                    match self
                        .validators
                        .validate(topic.name().as_str(), batch, &decoded, schemas)
                        .await
                    {
                        Err(WorkerError::Invalid(misfit)) => misfit.to_string(),
                        other => return other.map_err(not_validated),
                    }
                }
            };
            metrics::counter!("strandline_schema_refused_batches_total").increment(1);
            Err(ProduceBatchError::Unfit { reason })
        })
    }
}

impl SchemaRegistry {
    async fn find_unfit(
        &self,
        topic: &TopicName,
        batch: &Batch,
        parts: ValidatedParts,
    ) -> Result<Option<UnfitRecord>, ProduceBatchError> {
        let named = match self.scan(topic, batch, parts).await? {
            Ok(named) => named,
            Err(unfit) => return Ok(Some(unfit)),
        };
        for record in named {
            if !self.is_under_its_name(topic, record.tag).await? {
                return Ok(Some(record.unregistered(topic)));
            }
        }
        Ok(None)
    }

    /// Decompresses on a blocking thread, a few batches at a time.
    async fn scan(
        &self,
        topic: &TopicName,
        batch: &Batch,
        parts: ValidatedParts,
    ) -> Result<Result<Vec<NamedRecord>, UnfitRecord>, ProduceBatchError> {
        if batch.header().codec() == Ok(Codec::None) {
            return Ok(check_ids(&self.catalog, topic, batch, parts));
        }
        let permit = self
            .broker
            .decompression_permits()
            .clone()
            .acquire_owned()
            .await;
        let (catalog, topic, batch) = (self.catalog.clone(), topic.clone(), batch.clone());
        let search = blocking(move || {
            let _permit = permit;
            check_ids(&catalog, &topic, &batch, parts)
        });
        search
            .await
            .map_err(|_| not_validated("the broker is shutting down"))
    }

    async fn is_under_its_name(
        &self,
        topic: &TopicName,
        tag: SchemaTag,
    ) -> Result<bool, ProduceBatchError> {
        let ids = self.catalog.state().ids_of(tag);
        for id in ids {
            let names = self.record_names(topic.as_str(), id).await;
            let names = names.map_err(|error| not_validated(error.message))?;
            let state = self.catalog.state();
            let is_subject = |name: &String| {
                state.has_schema(name, id) || state.has_schema(&format!("{topic}-{name}"), id)
            };
            if names.iter().any(is_subject) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Returns the records whose schemas' names are still to be checked.
fn check_ids(
    catalog: &Catalog,
    topic: &TopicName,
    batch: &Batch,
    parts: ValidatedParts,
) -> Result<Vec<NamedRecord>, UnfitRecord> {
    let batch = KeyedBatch::of(batch).ok_or_else(|| UnfitRecord {
        reason: "its records cannot be read".to_owned(),
        is_unknown: false,
    })?;
    let mut named = Vec::new();
    for (part, _) in parts
        .into_iter()
        .filter(|(_, how)| *how != SchemaValidation::None)
    {
        let (subject, mut last, mut passed) = (part.subject(topic.as_str()), None, BTreeSet::new());
        for (index, record) in batch.records().enumerate() {
            let Some(bytes) = part.of(record.key, record.value) else {
                continue;
            };
            let header = record.header(part.header());
            let Some(FramedBytes { tag, .. }) = FramedBytes::of(bytes, header) else {
                let reason = format!(
                    "the {part} of record {index} names no schema; write it with a serializer of the registry, or `strand produce --schema`"
                );
                return Err(UnfitRecord {
                    reason,
                    is_unknown: false,
                });
            };
            if last.replace(tag) == Some(tag) || passed.contains(&tag) {
                continue;
            }
            let state = catalog.state();
            let ids = state.ids_of(tag);
            if ids.iter().any(|id| state.has_schema(&subject, *id)) {
                continue;
            }
            let record = NamedRecord { part, index, tag };
            // Also a subject that is deleted softly counts, so that a deletion opens the topic to no other schema.
            if state.has_subject(&subject) {
                return Err(record.refused(&format!("the subject `{subject}` does not have; while that exists, no other subject counts")));
            } else if ids.is_empty() {
                return Err(record.unregistered(topic));
            }
            passed.insert(tag);
            named.push(record);
        }
    }
    Ok(named)
}

impl NamedRecord {
    fn unregistered(&self, topic: &TopicName) -> UnfitRecord {
        let subject = self.part.subject(topic.as_str());
        self.refused(&format!(
            "the subject `{subject}` does not have, nor `NAME` or `{topic}-NAME` for the name of its record"
        ))
    }

    fn refused(&self, clause: &str) -> UnfitRecord {
        let Self { part, index, tag } = self;
        UnfitRecord {
            reason: format!("the {part} of record {index} names the schema {tag}, which {clause}"),
            is_unknown: true,
        }
    }
}

fn not_validated(reason: impl ToString) -> ProduceBatchError {
    ProduceBatchError::NotValidated {
        reason: reason.to_string(),
    }
}
