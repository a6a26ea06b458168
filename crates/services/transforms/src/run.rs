//! Has a worker transform some batches, and registers the outputs' schemas for their destinations.

use std::collections::BTreeMap;
use std::sync::Arc;

use boxed::boxed;
use broker::Caller;
use model::TopicName;
use parking_lot::Mutex;
use registry::{ReadableSchemas, of_worker};
use rpc::{Reason, Retry, v1};
use workers::{
    DerivedLookup, DerivedSchema, DerivedVersions, KnownSchema, RecordPart, SchemaDirectory,
    SchemaSource, SchemaTag, TransformInput, TransformJob, TransformObstacle, TransformOutcome,
};

use crate::definition::{StoredTransform, resource_name};
use crate::route::TransformRoute;
use crate::spec::output_subject;
use crate::writers::DestinationWriters;
use crate::{TransformResult, TransformService};

/// Beyond this many schemas, a run returns what it has.
const ADOPTIONS_MAX: usize = 256;

/// A destination, a part of its records, and an id.
type AdoptedSchema = (usize, RecordPart, u32);

struct DestinationSchemas {
    readable: ReadableSchemas,
    topics: Vec<Option<TopicName>>,
    /// The subject of the source's values.
    origin: String,
    /// The answers to this run's registrations.
    verdicts: Mutex<BTreeMap<AdoptedSchema, Result<bool, String>>>,
    /// The same for derived schemas, by destination and text.
    derived: Mutex<BTreeMap<(usize, String), Result<u32, String>>>,
    /// The derived schemas of a preview, which only its worker knows. Their ids are above all that a registry gives.
    previewed: Mutex<BTreeMap<u32, (KnownSchema, SchemaSource)>>,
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
            origin: RecordPart::Value.subject(&transform.source.name),
            verdicts: Mutex::default(),
            derived: Mutex::default(),
            previewed: Mutex::default(),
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
            let registrations = schemas.verdicts.lock().len() + schemas.derived.lock().len();
            match outcome.obstacle {
                _ if registrations >= ADOPTIONS_MAX => return Ok(outcome),
                Some(TransformObstacle::Unregistered(to, part, id)) => {
                    self.spare_producers(transform, route, to, part).await?;
                    let subject = schemas.subject(to, part);
                    let origin =
                        output_subject(&transform.spec).filter(|_| part == RecordPart::Value);
                    let origin =
                        origin.map_or_else(|| part.subject(&transform.source.name), str::to_owned);
                    let adopted = self
                        .registry
                        .adopt(caller, &subject, id, &origin, is_preview);
                    let verdict = verdict_on(adopted.await, &subject, &format!("the schema {id}"))?;
                    schemas
                        .verdicts
                        .lock()
                        .insert((to, part, id), verdict.map(|()| true));
                }
                Some(TransformObstacle::Underived(to, versions)) => {
                    self.spare_producers(transform, route, to, RecordPart::Value)
                        .await?;
                    self.add_derived(caller, &schemas, to, &versions, is_preview)
                        .await?;
                }
                _ => return Ok(outcome),
            }
        }
    }

    /// Fails if a registration would create the subject of a validated topic that has another writer. The topic would then
    /// refuse that writer's schemas, which are registered under the names of their records.
    async fn spare_producers(
        &self,
        transform: &StoredTransform,
        route: &TransformRoute,
        to: usize,
        part: RecordPart,
    ) -> TransformResult<()> {
        let (limits, target) = (&route.plan.destinations[to], &route.targets[to]);
        let Some(topic) = target.topic_name() else {
            return Ok(());
        };
        let subject = part.subject(topic.as_str());
        let has_subject = self.registry.catalog.state().has_subject(&subject);
        if has_subject || !limits.validated.contains(&part) {
            return Ok(());
        }
        let mut writers = DestinationWriters::new(&self.broker, &transform.spec.name);
        for partition in 0..limits.partitions {
            let log = target.log(partition)?;
            if writers.has_other(&log, None).await? {
                let message = format!(
                    "`{topic}` validates schemas and has another writer, whose records it would refuse once the transform has created the subject `{subject}`; choose another destination, or create that subject with `strand schema add`"
                );
                return Err(v1::Error::new(Reason::InvalidConfig, message));
            }
        }
        Ok(())
    }

    async fn add_derived(
        &self,
        caller: &Caller,
        schemas: &DestinationSchemas,
        to: usize,
        versions: &DerivedVersions,
        is_preview: bool,
    ) -> TransformResult<()> {
        let (subject, needed) = (
            schemas.subject(to, RecordPart::Value),
            &versions.schemas[versions.needed],
        );
        let added = self
            .registry
            .add_derived(caller, &subject, versions, is_preview);
        let verdict = verdict_on(
            added.await,
            &subject,
            "the schema that follows from the program",
        )?;
        let verdict = verdict.map(|id| if is_preview { schemas.lend(needed) } else { id });
        schemas
            .derived
            .lock()
            .insert((to, needed.normalized.clone()), verdict);
        Ok(())
    }
}

/// A subject's refusal fails the records that need the schema. Any other error stalls the transform.
fn verdict_on<T>(
    registered: Result<T, v1::Error>,
    subject: &str,
    schema: &str,
) -> TransformResult<Result<T, String>> {
    match registered {
        Err(error)
            if error.retry() != Retry::Never
                || error.known_reason() == Some(Reason::NotAllowed) =>
        {
            Err(error)
        }
        _ => Ok(registered
            .map_err(|error| format!("the subject `{subject}` does not take {schema}: {error}"))),
    }
}

impl DestinationSchemas {
    fn subject(&self, to: usize, part: RecordPart) -> String {
        let topic = self.topics.get(to).and_then(Option::as_ref);
        part.subject(topic.map_or("", TopicName::as_str))
    }

    /// Gives a schema an id for this preview. The random revision tells it from other previews' in a worker's cache.
    fn lend(&self, schema: &DerivedSchema) -> u32 {
        let mut previewed = self.previewed.lock();
        let (id, revision) = (u32::MAX - previewed.len() as u32, rand::random());
        previewed.insert(id, (KnownSchema { id, revision }, schema.source.clone()));
        id
    }

    fn lent(&self, id: u32) -> Option<(KnownSchema, SchemaSource)> {
        self.previewed.lock().get(&id).cloned()
    }
}

impl SchemaDirectory for DestinationSchemas {
    fn find(&self, tag: SchemaTag) -> Result<Option<KnownSchema>, String> {
        match tag {
            SchemaTag::Id(id) if let Some((known, _)) = self.lent(id) => Ok(Some(known)),
            _ => self.readable.find(tag),
        }
    }

    fn source(&self, schema: KnownSchema) -> Result<SchemaSource, String> {
        (self.lent(schema.id))
            .map_or_else(|| self.readable.source(schema), |(_, source)| Ok(source))
    }

    fn is_registered(&self, to: usize, part: RecordPart, id: u32) -> Result<bool, String> {
        let verdict = self.verdicts.lock().get(&(to, part, id)).cloned();
        let has_schema = || {
            self.readable
                .catalog
                .state()
                .has_schema(&self.subject(to, part), id)
        };
        verdict.unwrap_or_else(|| Ok(has_schema() || self.lent(id).is_some()))
    }

    fn find_derived(&self, to: usize, schema: &DerivedSchema) -> Result<DerivedLookup, String> {
        let key = (to, schema.normalized.clone());
        if let Some(verdict) = self.derived.lock().get(&key) {
            return verdict.clone().map(DerivedLookup::Found);
        }
        let subject = self.subject(to, RecordPart::Value);
        Ok(self
            .readable
            .catalog
            .state()
            .find_derived(&subject, schema, &self.origin))
    }
}
