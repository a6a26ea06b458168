//! Has a worker transform some batches, and registers the outputs' schemas for their destinations.

use std::collections::BTreeMap;
use std::sync::Arc;

use boxed::boxed;
use broker::Caller;
use model::TopicName;
use parking_lot::Mutex;
use registry::{ReadableSchemas, of_worker};
use rpc::{Reason, Retry};
use workers::{
    KnownSchema, RecordPart, SchemaDirectory, SchemaSource, SchemaTag, TransformInput,
    TransformJob, TransformObstacle, TransformOutcome,
};

use crate::definition::{StoredTransform, resource_name};
use crate::route::TransformRoute;
use crate::spec::output_subject;
use crate::{TransformResult, TransformService};

/// Beyond this many schemas, a run returns what it has.
const ADOPTIONS_MAX: usize = 256;

/// A destination, a part of its records, and an id.
type AdoptedSchema = (usize, RecordPart, u32);

struct DestinationSchemas {
    readable: ReadableSchemas,
    topics: Vec<Option<TopicName>>,
    /// The answers to this run's registrations.
    verdicts: Mutex<BTreeMap<AdoptedSchema, Result<bool, String>>>,
}

impl TransformService {
    /// A preview registers nothing.
    #[boxed]
    pub(crate) async fn run_job(
        &self,
        transform: &StoredTransform,
        route: &TransformRoute,
        caller: &Caller,
        inputs: Vec<TransformInput>,
        is_preview: bool,
    ) -> TransformResult<TransformOutcome> {
        let schemas = Arc::new(DestinationSchemas {
            readable: ReadableSchemas {
                catalog: self.registry.catalog.clone(),
                caller: Some(caller.clone()),
            },
            topics: route
                .targets
                .iter()
                .map(|it| it.topic_name().cloned())
                .collect(),
            verdicts: Mutex::default(),
        });
        let tenant = if is_preview {
            caller.principal().to_string()
        } else {
            resource_name(&transform.spec.name)
        };
        let workers = match is_preview {
            true => &self.registry.inspectors,
            false => &self.registry.workers,
        };
        loop {
            let job = TransformJob {
                plan: route.plan.clone(),
                inputs: inputs.clone(),
                is_preview,
            };
            let outcome = workers.transform(&tenant, job, schemas.clone()).await;
            let outcome = outcome.map_err(|error| of_worker(error, Reason::InvalidProgram))?;
            let Some(TransformObstacle::Unregistered(to, part, id)) = outcome
                .obstacle
                .filter(|_| schemas.verdicts.lock().len() < ADOPTIONS_MAX)
            else {
                return Ok(outcome);
            };
            let subject = schemas.subject(to, part);
            let origin = output_subject(&transform.spec).filter(|_| part == RecordPart::Value);
            let origin = origin.map_or_else(|| part.subject(&transform.source.name), str::to_owned);
            let verdict = match self
                .registry
                .adopt(caller, &subject, id, &origin, is_preview)
                .await
            {
                Err(error)
                    if error.retry() != Retry::Never
                        || error.known_reason() == Some(Reason::NotAllowed) =>
                {
                    return Err(error);
                }
                adopted => adopted.map(|()| true).map_err(|error| {
                    format!("the subject `{subject}` does not take the schema {id}: {error}")
                }),
            };
            schemas.verdicts.lock().insert((to, part, id), verdict);
        }
    }
}

impl DestinationSchemas {
    fn subject(&self, to: usize, part: RecordPart) -> String {
        let topic = self.topics.get(to).and_then(Option::as_ref);
        part.subject(topic.map_or("", TopicName::as_str))
    }
}

impl SchemaDirectory for DestinationSchemas {
    fn find(&self, tag: SchemaTag) -> Result<Option<KnownSchema>, String> {
        self.readable.find(tag)
    }

    fn source(&self, schema: KnownSchema) -> Result<SchemaSource, String> {
        self.readable.source(schema)
    }

    fn is_registered(&self, to: usize, part: RecordPart, id: u32) -> Result<bool, String> {
        let verdict = self.verdicts.lock().get(&(to, part, id)).cloned();
        let catalog = &self.readable.catalog;
        verdict.unwrap_or_else(|| Ok(catalog.state().has_schema(&self.subject(to, part), id)))
    }
}
