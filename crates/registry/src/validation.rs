//! Checks the batches of topics with `schema.validation.key` or `.value`. Ids are checked here, payloads in a worker.

use std::sync::Arc;

use broker::{BatchValidator, ProduceBatchError};
use formats::framing::{FramedBytes, RecordPart};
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
    /// Decompresses on a blocking thread, a few batches at a time.
    async fn find_unfit(
        &self,
        topic: &TopicName,
        batch: &Batch,
        parts: ValidatedParts,
    ) -> Result<Option<UnfitRecord>, ProduceBatchError> {
        if batch.header().codec() == Ok(Codec::None) {
            return Ok(first_unfit(&self.catalog, topic, batch, parts));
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
            first_unfit(&catalog, &topic, &batch, parts)
        });
        search
            .await
            .map_err(|_| not_validated("the broker is shutting down"))
    }
}

fn first_unfit(
    catalog: &Catalog,
    topic: &TopicName,
    batch: &Batch,
    parts: ValidatedParts,
) -> Option<UnfitRecord> {
    let Some(batch) = KeyedBatch::of(batch) else {
        return Some(UnfitRecord {
            reason: "its records cannot be read".to_owned(),
            is_unknown: false,
        });
    };
    for (part, _) in parts
        .into_iter()
        .filter(|(_, how)| *how != SchemaValidation::None)
    {
        let (subject, mut passed) = (part.subject(topic.as_str()), None);
        for (index, record) in batch.records().enumerate() {
            let Some(bytes) = part.of(record.key, record.value) else {
                continue;
            };
            let header = record.header(part.header());
            let Some(FramedBytes { tag, .. }) = FramedBytes::of(bytes, header) else {
                let reason = format!(
                    "the {part} of record {index} names no schema; write it with a serializer of the registry, or `strand produce --schema`"
                );
                return Some(UnfitRecord {
                    reason,
                    is_unknown: false,
                });
            };
            if passed.replace(tag) != Some(tag) {
                let state = catalog.state();
                let ids = state.ids_of(tag);
                if !ids.iter().any(|id| state.has_schema(&subject, *id)) {
                    let reason = format!(
                        "the {part} of record {index} names the schema {tag}, which the subject `{subject}` does not have"
                    );
                    return Some(UnfitRecord {
                        reason,
                        is_unknown: true,
                    });
                }
            }
        }
    }
    None
}

fn not_validated(reason: impl ToString) -> ProduceBatchError {
    ProduceBatchError::NotValidated {
        reason: reason.to_string(),
    }
}
