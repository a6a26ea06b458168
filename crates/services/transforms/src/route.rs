//! A transform's topics and queues as they are now, and its owner's rights on them.

use std::sync::Arc;
use std::time::Duration;

use broker::{Caller, LogAddress};
use metadata::Topic;
use metadata::config::SchemaValidation;
use model::access::Operation;
use model::{PartitionIndex, ServiceTopic, Timestamp, TimestampType, TopicName};
use queue_service::{DEFAULT_VHOST, QueueDefinition, QueuePath, QueueRights, TopologyError};
use rpc::{Reason, v1};
use rpc_errors::denied;
use workers::{DestinationLimits, RecordPart, TransformPlan};

use crate::definition::{StoredTransform, check_topic};
use crate::links::StoredLinks;
use crate::spec::TransformChoices;
use crate::{TransformResult, TransformService};

/// The largest batch of an error topic, and of any output: it fits every frame between brokers.
pub(crate) const BATCH_BYTES_MAX: u64 = 18 << 20;

pub(crate) struct TransformRoute {
    pub(crate) source: Arc<Topic>,
    /// The destinations, and then the error topic if there is one.
    pub(crate) targets: Vec<RouteTarget>,
    pub(crate) plan: TransformPlan,
}

pub(crate) enum RouteTarget {
    /// Also that of a window or a stream, and a list's intake.
    Topic(Arc<Topic>),
    MissingTopic(TopicName),
    MissingQueue(QueuePath),
    MissingIntake(ServiceTopic),
}

impl RouteTarget {
    /// `None` for a list.
    pub(crate) fn topic_name(&self) -> Option<&TopicName> {
        match self {
            Self::Topic(topic) if ServiceTopic::of(topic.id()).is_none() => Some(topic.name()),
            Self::MissingTopic(name) => Some(name),
            _ => None,
        }
    }

    pub(crate) fn log(&self, partition: u32) -> TransformResult<LogAddress> {
        let (reason, what) = match self {
            Self::Topic(topic) => {
                return Ok(LogAddress {
                    topic: topic.name().clone(),
                    id: topic.id(),
                    partition: PartitionIndex::new(partition),
                });
            }
            Self::MissingIntake(intake) => return Ok((*intake).into()),
            Self::MissingTopic(name) => (Reason::UnknownTopic, format!("topic `{name}`")),
            Self::MissingQueue(path) => (Reason::UnknownQueue, path.to_string()),
        };
        Err(v1::Error::new(
            reason,
            format!("{what} does not exist; `strand transform update` creates it again"),
        ))
    }
}

impl TransformService {
    pub(crate) fn route(
        &self,
        transform: &StoredTransform,
        caller: &Caller,
    ) -> TransformResult<TransformRoute> {
        let spec = &transform.spec;
        let choices = TransformChoices::of(spec, transform.output_schema_id)?;
        self.check_source(caller, spec, &transform.source.name)?;
        let source = self
            .broker
            .state(|state| state.topic(transform.source.log(0)?.id).cloned());
        let source = source.ok_or_else(|| source_deleted(transform))?;
        let topics = spec
            .topics
            .iter()
            .map(|name| self.topic_target(caller, name));
        let queues = spec
            .queues
            .iter()
            .map(|name| self.queue_target(caller, queue_path(spec, name)));
        let errors = choices
            .keeps_errors
            .then(|| self.topic_target(caller, &transform.errors.name));
        let targets = topics
            .chain(queues)
            .chain(errors)
            .collect::<Result<Vec<_>, _>>()?;
        let (mut destinations, now) = (Vec::new(), self.broker.clock().now());
        for (name, target) in spec.topics.iter().chain(&spec.queues).zip(&targets) {
            let mut limits = limits(name, spec.queues.contains(name), target, &source, now);
            if limits.is_intake {
                limits.value_bytes_max = self.refused_above(&queue_path(spec, name));
            }
            destinations.push(limits);
        }
        let catalog = &self.registry.catalog;
        if destinations.iter().any(|it| it.is_table_copy) {
            // A tombstone would delete what another transform has written under the same key.
            let others = StoredLinks::of_others(&catalog.state(), &spec.name);
            for limits in &mut destinations {
                limits.is_table_copy &= others.iter().all(|it| !it.written.contains(&limits.name));
            }
        }
        let (key_ids, has_key_subject) = {
            let state = catalog.state();
            let topic = &transform.source.name;
            let has_subject = state.has_subject(&RecordPart::Key.subject(topic));
            (state.key_ids(topic), has_subject)
        };
        let plan = TransformPlan {
            version: transform.version,
            source: transform.source.name.clone(),
            source_partitions: source.partition_count(),
            is_source_compacted: source.config().cleanup.compact,
            key_ids,
            has_key_subject,
            program: spec.program.clone(),
            hash_key: transform.hash_key.clone(),
            input: choices.input,
            output: choices.output,
            tombstones: choices.tombstones,
            destinations,
            error_bytes_max: choices.keeps_errors.then(|| match targets.last() {
                Some(RouteTarget::Topic(errors)) => {
                    errors.config().batch_bytes_max.min(BATCH_BYTES_MAX) as usize
                }
                _ => BATCH_BYTES_MAX as usize,
            }),
            retried: None,
        };
        Ok(TransformRoute {
            source,
            targets,
            plan,
        })
    }

    /// A stream needs the rights of its other readers.
    fn check_source(
        &self,
        caller: &Caller,
        spec: &v1::TransformSpec,
        topic: &str,
    ) -> TransformResult<()> {
        if spec.source_is_stream
            && let path = queue_path(spec, &spec.source)
            && let Ok(stream) = self.checked_queue(caller, Operation::Read, &path)?
            && stream.topic().is_some_and(|(it, _)| it.as_str() == topic)
        {
            return Ok(());
        }
        check_topic(caller, Operation::Read, topic)
    }

    /// Fails without this right on the queue and on the topic behind it. The inner error says that it does not exist.
    pub(crate) fn checked_queue(
        &self,
        caller: &Caller,
        operation: Operation,
        path: &QueuePath,
    ) -> TransformResult<Result<Arc<QueueDefinition>, TopologyError>> {
        let refused = |refusal| denied(&refusal);
        caller.check_queue(operation, path).map_err(refused)?;
        let found = self
            .queues
            .topology(|known| known.queue(&path.vhost, &path.name).cloned());
        if let Ok(queue) = &found {
            let checked = caller.check_queue_topic(operation, queue);
            checked.map_err(refused)?;
        }
        Ok(found)
    }

    fn topic_target(&self, caller: &Caller, name: &str) -> TransformResult<RouteTarget> {
        let name = TopicName::new(name)?;
        check_topic(caller, Operation::Write, name.as_str())?;
        self.public_topic(name)
    }

    /// Lanes could read and write internal ones.
    pub(crate) fn public_topic(&self, name: TopicName) -> TransformResult<RouteTarget> {
        self.broker.state(|state| match state.topic_named(&name) {
            Some(topic) if !state.is_internal(topic.id()) => Ok(RouteTarget::Topic(topic.clone())),
            None if !name.as_str().starts_with("__strandline_") => {
                Ok(RouteTarget::MissingTopic(name))
            }
            _ => Err(v1::Error::new(
                Reason::InvalidTopicName,
                format!("topic `{name}` is internal"),
            )),
        })
    }

    /// A larger value would block the list's intake for good.
    fn refused_above(&self, path: &QueuePath) -> Option<u64> {
        self.queues.topology(|known| {
            let settings = &known.queue(&path.vhost, &path.name).ok()?.settings;
            settings
                .bytes_max
                .filter(|_| settings.overflow == queue_service::QueueOverflow::Reject)
        })
    }

    fn queue_target(&self, caller: &Caller, path: QueuePath) -> TransformResult<RouteTarget> {
        let Ok(queue) = self.checked_queue(caller, Operation::Write, &path)? else {
            return Ok(RouteTarget::MissingQueue(path));
        };
        if queue.declared.owner.is_some() {
            return Err(v1::Error::new(
                Reason::QueueLocked,
                format!("{path} is exclusive, and ends with its connection; choose another"),
            ));
        }
        let Some((name, id)) = queue.topic() else {
            let intake = ServiceTopic::Intake(queue.number.0);
            return Ok(self
                .broker
                .state(|state| state.topic(intake.id()).cloned())
                .map_or(RouteTarget::MissingIntake(intake), RouteTarget::Topic));
        };
        Ok(match self.public_topic(name.clone())? {
            RouteTarget::Topic(topic) if topic.id() == id => RouteTarget::Topic(topic),
            _ => RouteTarget::MissingQueue(path),
        })
    }
}

pub(crate) fn queue_path(spec: &v1::TransformSpec, name: &str) -> QueuePath {
    match &*spec.vhost {
        "" => QueuePath::new(DEFAULT_VHOST, name),
        vhost => QueuePath::new(vhost, name),
    }
}

pub(crate) fn source_deleted(transform: &StoredTransform) -> v1::Error {
    v1::Error::new(
        Reason::UnknownTopic,
        format!(
            "its source `{}` was deleted; once that exists again, run `strand transform reset`",
            transform.source.name
        ),
    )
}

/// A missing topic will be like the source.
fn limits(
    name: &str,
    is_queue: bool,
    target: &RouteTarget,
    source: &Topic,
    now: Timestamp,
) -> DestinationLimits {
    let mut limits = DestinationLimits {
        name: name.to_owned(),
        is_queue,
        is_intake: target.topic_name().is_none(),
        partitions: 1,
        batch_bytes_max: queue_service::MESSAGE_BYTES_MAX as usize,
        value_bytes_max: None,
        needs_keys: false,
        is_table_copy: false,
        timestamps: (
            Timestamp::from_millis(i64::MIN),
            Timestamp::from_millis(i64::MAX),
        ),
        validated: Vec::new(),
        fully_validated: Vec::new(),
    };
    let topic = match target {
        RouteTarget::Topic(topic) => topic,
        RouteTarget::MissingTopic(_) => source,
        _ => return limits,
    };
    let config = topic.config();
    limits.partitions = topic.partition_count();
    limits.needs_keys = config.cleanup.compact;
    limits.is_table_copy = !is_queue && config.cleanup.compact && source.config().cleanup.compact;
    limits.batch_bytes_max = config.batch_bytes_max.min(BATCH_BYTES_MAX) as usize;
    if matches!(target, RouteTarget::Topic(_)) {
        let parts = [
            (RecordPart::Key, config.key_validation),
            (RecordPart::Value, config.value_validation),
        ];
        for (part, how) in parts {
            (limits.validated).extend((how != SchemaValidation::None).then_some(part));
            (limits.fully_validated).extend((how == SchemaValidation::Full).then_some(part));
        }
        if config.timestamp_type == TimestampType::CreateTime {
            // Records age on their way to the leader, which would refuse a batch of borderline ones again and again.
            if let Some(age) = config.timestamp_before_max {
                limits.timestamps.0 = now.minus(age - (age / 10).min(Duration::from_secs(5)));
            }
            if let Some(ahead) = config.timestamp_after_max {
                limits.timestamps.1 = now.plus(ahead);
            }
        }
    }
    limits
}
