//! Creates a transform or replaces its definition.

use boxed::boxed;
use broker::{Caller, ChangeError, CreateTopic, LogBound, MetadataRefusal};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use metadata::Topic;
use model::access::Operation;
use model::{ServiceTopic, TopicName};
use queue_service::{FieldTable, QueueDeclaration, QueueRights};
use registry::CatalogState;
use rpc::{Reason, v1};
use rpc_errors::denied;

use crate::control::bound_of;
use crate::definition::{InputTopic, StoredTransform, TransformOwner, check_topic, resource_name};
use crate::guard::began_empty;
use crate::route::{RouteTarget, TransformRoute, queue_path};
use crate::spec::{check_among, check_request, invalid, output_subject, repeated};
use crate::{TransformResult, TransformService, errors};

const LANES_DEFAULT_MAX: u32 = 8;

/// Charges and audits the topics and queues that [`TransformService::put`] creates. The protocol implements it, since
/// only the protocol knows the client's id, and whether another broker has forwarded the call.
pub trait ChangeAccounting: Sync {
    /// Charges new partitions to the client's quota. Fails if the client is too far over its quota.
    fn charge_topic_change(&self, partitions: u32) -> Result<(), v1::Error>;

    /// Runs `change` and audits it, also if it is cancelled. `description` is in the past tense.
    fn audited<'a>(
        &'a self,
        description: String,
        change: BoxFuture<'a, Result<(), v1::Error>>,
    ) -> BoxFuture<'a, Result<(), v1::Error>>;
}

impl TransformService {
    /// Creates a transform or replaces its definition, and creates the topics and queues that it lacks.
    #[boxed]
    pub async fn put(
        &self,
        caller: &Caller,
        accounting: &dyn ChangeAccounting,
        mut request: v1::PutTransformRequest,
    ) -> TransformResult<v1::PutTransformResponse> {
        let catalog = &self.registry.catalog;
        let is_new = request.replaces_version == 0;
        let spec = request.spec.take().unwrap_or_default();
        check_request(&spec, &request)?;
        let start = bound_of(request.start)?;
        let operation = match is_new {
            true => Operation::Create,
            false => Operation::Alter,
        };
        check_topic(caller, operation, &resource_name(&spec.name))?;
        catalog.catch_up().await?;
        let mut transform = self.draft(caller, spec, &request).await?;
        let (before, mut route) = (transform.clone(), self.route(&transform, caller)?);
        if request.compact {
            expect_compaction(&mut route)?;
        }
        transform.written = route
            .targets
            .iter()
            .filter_map(RouteTarget::topic_name)
            .map(ToString::to_string)
            .collect();
        if let Some(topic) = repeated(&transform.written) {
            let message = format!(
                "it would write to topic `{topic}` twice, counting its error topic and the topics behind queues; choose other destinations"
            );
            return Err(invalid("topics", topic, message));
        }
        check_among(StoredTransform::all(&catalog.state())?, &transform)?;
        self.check_dead_letters(&transform)?;
        let mut response = missing(&transform, &route, caller)?;
        // Otherwise the errors are its own.
        if !before.keeps_errors() {
            self.check_former_errors(&transform).await?;
            self.check_unknown_errors(caller, &transform).await?;
        }
        self.run_job(&transform, &route, caller, Vec::new(), true)
            .await?;
        if request.dry_run {
            response.preview = self.preview(&transform, &route, caller).await?;
            return Ok(response);
        }
        // First, since an old broker fails it.
        self.broker
            .ensure_service_topic(ServiceTopic::Catalog)
            .await
            .map_err(|error| rpc_errors::change(&error))?;
        for target in &route.targets {
            self.create_missing(
                accounting,
                &transform,
                target,
                &route.source,
                request.compact,
            )
            .await?;
        }
        if is_new {
            self.find_starts(&mut transform.source, start).await?;
            transform.errors = self
                .input_topic(&transform.errors.name)
                .unwrap_or(transform.errors);
            self.find_starts(&mut transform.errors, LogBound::End)
                .await?;
            if !transform.keeps_errors() && began_empty(&transform.errors) {
                // The topic may be an application's own, which must not be guarded.
                transform.errors = before.errors.clone();
            }
        }
        let guard = match before.keeps_errors() && !transform.keeps_errors() {
            true => self.lasting_guard(&before).await?,
            false => None,
        };
        let description = format!(
            "put version {} of the transform `{}`",
            transform.version, transform.spec.name
        );
        let mut plan = |state: &CatalogState| {
            check_among(StoredTransform::all(state)?, &transform)?;
            let mut new = transform.clone();
            match replaced(state, &transform.spec.name, request.replaces_version)? {
                None => new.generation = state.end.get(),
                Some(old) if old.generation == new.generation => {
                    (new.errors, new.retry_end) = (old.errors, old.retry_end);
                    (new.is_paused, new.failure) = (old.is_paused, None);
                }
                Some(_) => {
                    let message = "the transform was reset meanwhile; try again";
                    return Err(v1::Error::new(Reason::Conflict, message));
                }
            }
            Ok(guard.iter().cloned().chain(new.stored()).collect())
        };
        catalog.change(caller, &description, &mut plan).await?;
        Ok(response)
    }

    /// The definition, but for its starts and the topics that it writes to.
    async fn draft(
        &self,
        caller: &Caller,
        spec: v1::TransformSpec,
        request: &v1::PutTransformRequest,
    ) -> TransformResult<StoredTransform> {
        if !spec.queues.is_empty() || spec.source_is_stream {
            self.queues
                .confirm_topology()
                .await
                .map_err(rpc_errors::queue)?;
        }
        let catalog = &self.registry.catalog;
        let old = replaced(&catalog.state(), &spec.name, request.replaces_version)?;
        let mut draft = match old {
            Some(old)
                if (&old.spec.source, old.spec.source_is_stream)
                    == (&spec.source, spec.source_is_stream) =>
            {
                old
            }
            Some(_) => {
                let message = "the source of a transform cannot be changed; create a new transform for another source";
                return Err(invalid("source", &spec.source, message));
            }
            None => {
                let source = self.source_of(caller, &spec)?;
                StoredTransform {
                    lanes: match request.lanes {
                        0 => source.partitions(&self.broker).clamp(1, LANES_DEFAULT_MAX),
                        lanes => lanes,
                    },
                    source,
                    errors: InputTopic {
                        name: format!("{}.errors", spec.name),
                        ..InputTopic::default()
                    },
                    hash_key: Bytes::copy_from_slice(&rand::random::<[u8; 32]>()),
                    ..StoredTransform::default()
                }
            }
        };
        draft.output_schema_id = match output_subject(&spec) {
            Some(subject) => self.registry.latest_id(caller, subject).await?,
            None => 0,
        };
        if !request.hash_key.is_empty() {
            draft.hash_key = request.hash_key.clone();
        }
        draft.version += 1;
        draft.owner = TransformOwner::of(&self.broker, caller);
        Ok(StoredTransform { spec, ..draft })
    }

    fn source_of(&self, caller: &Caller, spec: &v1::TransformSpec) -> TransformResult<InputTopic> {
        if !spec.source_is_stream {
            let name = TopicName::new(&spec.source)?;
            check_topic(caller, Operation::Read, name.as_str())?;
            return self.input_topic(name.as_str());
        }
        let path = queue_path(spec, &spec.source);
        let found = self.checked_queue(caller, Operation::Read, &path)?;
        let queue = found.map_err(rpc_errors::topology)?;
        match queue.topic() {
            Some((name, _)) => self.input_topic(name.as_str()),
            None => Err(v1::Error::new(
                Reason::UnsupportedByQueue,
                format!("{path} is no stream; bind a stream to its exchange, and transform that"),
            )),
        }
    }

    async fn create_missing(
        &self,
        accounting: &dyn ChangeAccounting,
        transform: &StoredTransform,
        target: &RouteTarget,
        source: &Topic,
        compacts: bool,
    ) -> TransformResult<()> {
        match target {
            RouteTarget::Topic(_) => Ok(()),
            RouteTarget::MissingIntake(intake) => {
                accounting.charge_topic_change(1)?;
                let created = self.broker.ensure_service_topic(*intake).await;
                created.map_err(|error| rpc_errors::change(&error))
            }
            RouteTarget::MissingQueue(path) => {
                // For its intake, which a lane creates.
                accounting.charge_topic_change(1)?;
                let description = format!("created {path}");
                let declaration = QueueDeclaration {
                    path: path.clone(),
                    is_durable: true,
                    is_auto_delete: false,
                    owner: None,
                    share_group: None,
                    arguments: keeping_dead_letters(),
                };
                let declare = Box::pin(async move {
                    let declared = self.queues.declare_queue(declaration).await;
                    declared.map(drop).map_err(rpc_errors::queue)
                });
                accounting.audited(description, declare).await
            }
            RouteTarget::MissingTopic(name) => {
                let is_for_errors = name.as_str() == transform.errors.name;
                let wanted = like(source, name, is_for_errors, compacts);
                accounting.charge_topic_change(wanted.partitions.unwrap_or(1))?;
                let description = format!("created topic `{name}`");
                let create = Box::pin(async move {
                    match self.broker.create_topic(wanted).await {
                        Ok(_) | Err(ChangeError::Refused(MetadataRefusal::TopicExists { .. })) => {
                            Ok(())
                        }
                        Err(error) => Err(rpc_errors::change(&error)),
                    }
                });
                accounting.audited(description, create).await
            }
        }
    }
}

/// The definition with this version; `None` for 0.
fn replaced(
    state: &CatalogState,
    name: &str,
    version: u32,
) -> TransformResult<Option<StoredTransform>> {
    let message = match (version, StoredTransform::find(state, name)) {
        (0, _) if !state.transforms.contains_key(name) => return Ok(None),
        (0, _) => {
            format!("the transform `{name}` exists; change it with `strand transform update`")
        }
        (_, Ok(old)) if old.version != version => format!(
            "the transform `{name}` has version {} by now, not {version}; look at it again",
            old.version
        ),
        (_, found) => return found.map(Some),
    };
    Err(v1::Error::new(Reason::TransformExists, message))
}

/// Checks that the destination topics are compacted, and plans for the missing ones to be.
fn expect_compaction(route: &mut TransformRoute) -> TransformResult<()> {
    for (limits, target) in route.plan.destinations.iter_mut().zip(&route.targets) {
        if matches!(target, RouteTarget::MissingTopic(_)) {
            limits.needs_keys = true;
        } else if !limits.is_queue && !limits.needs_keys {
            let message = format!(
                "the topic `{}` exists and is not compacted; set its cleanup.policy to compact, or choose another name",
                limits.name
            );
            return Err(invalid("compact", true, message));
        }
    }
    Ok(())
}

/// Lists what must be created, and checks that the caller may do so.
fn missing(
    transform: &StoredTransform,
    route: &TransformRoute,
    caller: &Caller,
) -> TransformResult<v1::PutTransformResponse> {
    let mut response = v1::PutTransformResponse {
        version: transform.version,
        ..Default::default()
    };
    for target in &route.targets {
        match target {
            RouteTarget::MissingTopic(name) => caller.check_create_topic(name.as_str()).map(|()| response.created_topics.push(name.to_string())),
            RouteTarget::MissingQueue(path) => caller.check_queue(Operation::Create, path).map(|()| response.created_queues.push(path.name.to_string())),
            RouteTarget::Topic(errors) if errors.name().as_str() == transform.errors.name && (errors.config().cleanup.compact || errors.config().validates_schemas()) => {
                let message = format!("`{}` is compacted or validates schemas, and cannot hold errors; change that, or choose another name", errors.name());
                return Err(v1::Error::new(Reason::InvalidConfig, message));
            }
            _ => Ok(()),
        }
        .map_err(|refusal| denied(&refusal))?;
    }
    Ok(response)
}

/// The arguments of a queue whose dead letters wait in it: without a dead-letter exchange, and while a policy's has no route.
/// They are Strandline's own, so an AMQP client can declare the queue again without them.
fn keeping_dead_letters() -> FieldTable {
    const DEAD_LETTERS: &str = "x-strandline-dead-letters";
    FieldTable::default()
        .with(DEAD_LETTERS, "keep".into())
        .with("x-strandline-defaults", DEAD_LETTERS.into())
}

/// A topic like the source, without what would refuse its outputs. An error topic has only as many replicas.
fn like(source: &Topic, name: &TopicName, is_for_errors: bool, compacts: bool) -> CreateTopic {
    let mut configs = source.overrides().clone();
    configs.retain(|name, _| {
        !name.starts_with("schema.")
            && !name.ends_with(".throttled.replicas")
            && name != "message.timestamp.before.max.ms"
    });
    if compacts {
        configs.insert("cleanup.policy".to_owned(), "compact".to_owned());
    }
    let mut partitions = source.partition_count();
    if is_for_errors {
        (partitions, configs) = (1, errors::configs().collect());
    }
    CreateTopic {
        name: name.clone(),
        partitions: Some(partitions),
        replication_factor: Some(source.replication_factor().get()),
        placement: None,
        configs,
        validate_only: false,
    }
}
