//! Pauses, resumes, resets, retries and deletes. Each is one change of the catalog, which the lanes follow.

use boxed::boxed;
use broker::{Caller, LogBound};
use futures_util::future::try_join_all;
use model::access::Operation;
use model::{Timestamp, TopicName};
use registry::{CatalogChange, CatalogState};
use rpc::v1::TransformAction::{Delete, Pause, Reset, Resume, Retry, Unspecified};
use rpc::{InvalidField, Reason, v1};

use crate::definition::{InputTopic, StoredTransform, check_topic, resource_name};
use crate::lane::producer::LaneProducer;
use crate::route::RouteTarget;
use crate::{TransformResult, TransformService, unavailable};

/// How many partitions are asked at a time.
pub(crate) const CALLS_AT_ONCE: usize = 64;

impl TransformService {
    /// Pauses, resumes, resets, retries or deletes a transform.
    #[boxed]
    pub async fn control(
        &self,
        caller: &Caller,
        request: v1::ControlTransformRequest,
    ) -> TransformResult<()> {
        let (catalog, name, action) = (&self.registry.catalog, &request.name, request.action());
        let operation = match action {
            Delete => Operation::Delete,
            _ => Operation::Alter,
        };
        check_topic(caller, operation, &resource_name(name))?;
        catalog.catch_up().await?;
        let mut prepared = StoredTransform::find(&catalog.state(), name)?;
        let mut guard = None;
        let verb = match action {
            Unspecified => {
                let expected = "pause, resume, reset, retry or delete";
                return Err(InvalidField::missing("action", expected).into());
            }
            Pause => "paused",
            Resume => "resumed",
            Reset => {
                let start = bound_of(request.start)?;
                self.prepare_reset(caller, &mut prepared, start).await?;
                "reset"
            }
            Retry => {
                self.prepare_retry(&mut prepared).await?;
                "retried the errors of"
            }
            Delete => {
                guard = self.lasting_guard(&prepared).await?;
                "deleted"
            }
        };
        let mut plan = |state: &CatalogState| {
            let mut new = StoredTransform::find(state, name)?;
            let is_same = (new.generation, new.version) == (prepared.generation, prepared.version);
            match action {
                Delete if new.keeps_errors() == prepared.keeps_errors() => {
                    let deletion = CatalogChange::Transform(name.clone(), None);
                    return Ok(guard.iter().cloned().chain([deletion]).collect());
                }
                Pause => new.is_paused = true,
                Resume => (new.is_paused, new.failure) = (false, None),
                Reset if is_same && new.retry_end == 0 => {
                    (new.source, new.errors) = (prepared.source.clone(), prepared.errors.clone());
                    (new.generation, new.failure) = (state.end.get(), None);
                }
                Retry if is_same => {
                    (new.errors, new.retry_end) = (prepared.errors.clone(), prepared.retry_end);
                }
                _ => {
                    let message = "the transform was changed meanwhile; try again";
                    return Err(v1::Error::new(Reason::Conflict, message));
                }
            }
            Ok(new.stored())
        };
        let description = format!("{verb} the transform `{name}`");
        catalog.change(caller, &description, &mut plan).await
    }

    /// It ends a retry. What was retried stays so.
    async fn prepare_reset(
        &self,
        caller: &Caller,
        transform: &mut StoredTransform,
        to: LogBound,
    ) -> TransformResult<()> {
        transform.source = self.input_topic(&transform.source.name)?;
        self.find_starts(&mut transform.source, to).await?;
        let (catalog, name) = (&self.registry.catalog, &transform.spec.name);
        if transform.retry_end > 0 {
            let mut plan = |state: &CatalogState| {
                let mut new = StoredTransform::find(state, name)?;
                new.retry_end = 0;
                Ok(new.stored())
            };
            let description = format!("ended the retry of the transform `{name}`");
            catalog.change(caller, &description, &mut plan).await?;
        }
        // A round that has begun could still commit retried errors.
        LaneProducer::take_over(&self.broker, name, 0).await?;
        let errors = transform.stable_positions(&self.broker, &[None]).await?;
        transform.errors.starts = errors.iter().map(|it| it.next.get()).collect();
        Ok(())
    }

    async fn prepare_retry(&self, transform: &mut StoredTransform) -> TransformResult<()> {
        let owner = transform.owner.caller(&self.broker)?;
        check_topic(&owner, Operation::Read, &transform.errors.name)?;
        self.follow_error_topic(transform)?;
        let mut ends = transform.errors.clone();
        self.find_starts(&mut ends, LogBound::End).await?;
        transform.retry_end = ends.starts.first().copied().unwrap_or(0);
        Ok(())
    }

    /// An error topic that is newer than the transform counts from its beginning.
    pub(crate) fn follow_error_topic(
        &self,
        transform: &mut StoredTransform,
    ) -> TransformResult<()> {
        let current = self.input_topic(&transform.errors.name)?;
        if current.id != transform.errors.id {
            (transform.errors, transform.retry_end) = (current, 0);
        }
        Ok(())
    }

    /// The topic that has this name now, without starts.
    pub(crate) fn input_topic(&self, name: &str) -> TransformResult<InputTopic> {
        match self.public_topic(TopicName::new(name)?)? {
            RouteTarget::Topic(topic) => Ok(InputTopic {
                name: name.to_owned(),
                id: topic.id().as_bytes().into(),
                starts: Vec::new(),
            }),
            _ => Err(v1::Error::new(
                Reason::UnknownTopic,
                format!("there is no topic `{name}`; see `strand topic list`"),
            )
            .with("topic", name)),
        }
    }

    pub(crate) async fn find_starts(
        &self,
        topic: &mut InputTopic,
        bound: LogBound,
    ) -> TransformResult<()> {
        let logs: Vec<_> = (0..topic.partitions(&self.broker))
            .filter_map(|partition| topic.log(partition))
            .collect();
        topic.starts.clear();
        for some in logs.chunks(CALLS_AT_ONCE) {
            let found = try_join_all(some.iter().map(|log| self.broker.find_in_log(log, bound)))
                .await
                .map_err(unavailable)?;
            topic.starts.extend(found.into_iter().map(|it| it.get()));
        }
        Ok(())
    }
}

pub(crate) fn bound_of(start: Option<v1::TransformStart>) -> TransformResult<LogBound> {
    let start = start.unwrap_or_default();
    match (start.earliest, start.timestamp_ms) {
        (false, None) => Ok(LogBound::End),
        (true, None) => Ok(LogBound::Start),
        (false, Some(millis)) => Ok(LogBound::Time(Timestamp::from_millis(millis))),
        (true, Some(_)) => {
            Err(InvalidField::new("start", "both", "`earliest` or `timestamp_ms`").into())
        }
    }
}
