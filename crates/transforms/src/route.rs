//! A transform's topics and queues as they are now, and its owner's rights on them.

use std::sync::Arc;
use std::time::Duration;

use broker::{Caller, LogAddress};
use grpc_api::access::denied;
use metadata::Topic;
use metadata::config::SchemaValidation;
use model::access::Operation;
use model::{PartitionIndex, ServiceTopic, Timestamp, TimestampType, TopicName};
use queue_service::{DEFAULT_VHOST, QueuePath, QueueRights};
use rpc::{Reason, v1};
use workers::{DestinationLimits, RecordPart, TransformPlan};

use crate::definition::{StoredTransform, check_topic};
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
        let (spec, choices) = (
            &transform.spec,
            TransformChoices::of(&transform.spec, transform.output_schema_id)?,
        );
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
        let names = spec
            .topics
            .iter()
            .map(|it| (it, false))
            .chain(spec.queues.iter().map(|it| (it, true)));
        let plan = TransformPlan {
            version: transform.version,
            source: transform.source.name.clone(),
            source_partitions: source.partition_count(),
            key_ids: self
                .registry
                .catalog
                .state()
                .key_ids(&transform.source.name),
            program: spec.program.clone(),
            hash_key: transform.hash_key.clone(),
            input: choices.input,
            output: choices.output,
            tombstones: choices.tombstones,
            destinations: names
                .zip(&targets)
                .map(|((name, is_queue), target)| {
                    let limits = limits(name, is_queue, target, &source, self.broker.clock().now());
                    let value_bytes_max = limits
                        .is_intake
                        .then(|| self.refused_above(&queue_path(spec, name)))
                        .flatten();
                    DestinationLimits {
                        value_bytes_max,
                        ..limits
                    }
                })
                .collect(),
            error_bytes_max: choices.keeps_errors.then(|| match targets.last() {
                Some(RouteTarget::Topic(errors)) => {
                    errors.config().batch_bytes_max.min(BATCH_BYTES_MAX) as usize
                }
                _ => BATCH_BYTES_MAX as usize,
            }),
        };
        Ok(TransformRoute {
            source,
            targets,
            plan,
        })
    }

    /// A stream needs the rights of its other readers.
    pub(crate) fn check_source(
        &self,
        caller: &Caller,
        spec: &v1::TransformSpec,
        topic: &str,
    ) -> TransformResult<()> {
        if spec.source_is_stream {
            let path = queue_path(spec, &spec.source);
            let checked = caller.check_queue(Operation::Read, &path);
            checked.map_err(|refusal| denied(&refusal))?;
            let stream = self
                .queues
                .topology(|known| known.queue(&path.vhost, &path.name).cloned());
            if let Ok(stream) = stream
                && stream
                    .topic()
                    .is_some_and(|(name, _)| name.as_str() == topic)
            {
                let checked = caller.check_queue_topic(Operation::Read, &stream);
                return checked.map_err(|refusal| denied(&refusal));
            }
        }
        check_topic(caller, Operation::Read, topic)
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
        caller
            .check_queue(Operation::Write, &path)
            .map_err(|refusal| denied(&refusal))?;
        let Ok(queue) = self
            .queues
            .topology(|known| known.queue(&path.vhost, &path.name).cloned())
        else {
            return Ok(RouteTarget::MissingQueue(path));
        };
        caller
            .check_queue_topic(Operation::Write, &queue)
            .map_err(|refusal| denied(&refusal))?;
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
    QueuePath::new(
        if spec.vhost.is_empty() {
            DEFAULT_VHOST
        } else {
            &spec.vhost
        },
        name,
    )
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
        timestamps: (
            Timestamp::from_millis(i64::MIN),
            Timestamp::from_millis(i64::MAX),
        ),
        validated: Vec::new(),
    };
    let topic = match target {
        RouteTarget::Topic(topic) => topic,
        RouteTarget::MissingTopic(_) => source,
        _ => return limits,
    };
    let config = topic.config();
    (limits.partitions, limits.needs_keys, limits.batch_bytes_max) = (
        topic.partition_count(),
        config.cleanup.compact,
        config.batch_bytes_max.min(BATCH_BYTES_MAX) as usize,
    );
    if matches!(target, RouteTarget::Topic(_)) {
        let parts = [
            (RecordPart::Key, config.key_validation),
            (RecordPart::Value, config.value_validation),
        ];
        limits.validated = parts
            .into_iter()
            .filter(|(_, how)| *how != SchemaValidation::None)
            .map(|(part, _)| part)
            .collect();
        if config.timestamp_type == TimestampType::CreateTime {
            // Records age on their way to the leader, which would refuse a batch of borderline ones again and again.
            let earliest = config
                .timestamp_before_max
                .map(|age| now.minus(age - (age / 10).min(Duration::from_secs(5))));
            limits.timestamps = (
                earliest.unwrap_or(limits.timestamps.0),
                config
                    .timestamp_after_max
                    .map_or(limits.timestamps.1, |ahead| now.plus(ahead)),
            );
        }
    }
    limits
}
