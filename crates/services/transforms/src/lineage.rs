//! Where transforms copy a topic's records to, so that the erasure of a key can follow them.

use std::time::Duration;

use boxed::boxed;
use futures_util::future::try_join_all;
use model::{Offset, PartitionIndex, TopicName};
use registry::of_worker;
use rpc::{Reason, v1};
use tokio::time::{sleep, timeout};

use crate::TransformService;
use crate::definition::{StoredTransform, resource_name};
use crate::guard::sources_in;
use crate::lane::producer::LaneProducer;
use crate::writers::DestinationWriters;

const PROGRESS_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// What one transform writes the records of its source to.
#[derive(Clone, Debug)]
pub struct TransformCopies {
    /// The transform's name; empty if it is deleted, and only its error topic is known.
    pub transform: String,
    /// The names of its error topic and its destinations. They may not exist.
    pub places: Vec<(String, CopyKind)>,
}

/// How a topic or queue holds the records of a transform's source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyKind {
    /// The error topic, with records as they were.
    Errors,
    /// A destination topic. [`TransformService::erasure_obstacle`] finds out whether a key means the same in it.
    Topic,
    /// A queue or a stream.
    Queue,
}

impl TransformService {
    /// The transforms that read a topic. The catalog must be current.
    pub fn copies_of(&self, source: &TopicName) -> Result<Vec<TransformCopies>, v1::Error> {
        let state = self.registry.catalog.state();
        let all = StoredTransform::all(&state)?;
        let readers = all.iter().filter(|it| it.source.name == source.as_str());
        let copies = readers.map(|transform| {
            let spec = &transform.spec;
            // Also with `--on-error pause`, since an earlier version may have kept its errors.
            let mut places = vec![(transform.errors.name.clone(), CopyKind::Errors)];
            places.extend(spec.topics.iter().map(|it| (it.clone(), CopyKind::Topic)));
            places.extend(spec.queues.iter().map(|it| (it.clone(), CopyKind::Queue)));
            TransformCopies {
                transform: spec.name.clone(),
                places,
            }
        });
        let mut former = sources_in(&state);
        former.retain(|errors, of| {
            let is_listed =
                |it: &StoredTransform| it.errors.name == *errors && it.source.name == *of;
            of == source.as_str() && !all.iter().any(is_listed)
        });
        let former = former.into_keys().map(|errors| TransformCopies {
            transform: String::new(),
            places: vec![(errors, CopyKind::Errors)],
        });
        Ok(copies.chain(former).collect())
    }

    /// Why a key of a transform's source may not stand for the same record in this destination, if so. It reads the
    /// destination up to `ends`, which has an offset for each partition.
    #[boxed]
    pub async fn erasure_obstacle(
        &self,
        name: &str,
        destination: &TopicName,
        ends: &[Offset],
    ) -> Result<Option<&'static str>, v1::Error> {
        let all = StoredTransform::all(&self.registry.catalog.state())?;
        let writes = |it: &&StoredTransform| it.written.iter().any(|to| to == destination.as_str());
        if all.iter().filter(writes).count() > 1 {
            return Ok(Some(
                "several transforms write to it; erase the key there if it means the same",
            ));
        }
        let transform = StoredTransform::find(&self.registry.catalog.state(), name)?;
        let (tenant, inspectors) = (resource_name(name), &self.registry.inspectors);
        let inspected = inspectors.may_replace_keys(&tenant, transform.spec.program);
        if inspected
            .await
            .map_err(|error| of_worker(error, Reason::InvalidProgram))?
        {
            return Ok(Some(
                "its transform may change keys; erase the key that it has there",
            ));
        }
        let topic = self.input_topic(destination.as_str())?;
        let mut writers = DestinationWriters::new(&self.broker, name);
        for (partition, end) in (0..).zip(ends) {
            if let Some(log) = topic.log(partition)
                && writers.has_other(&log, Some(*end)).await?
            {
                return Ok(Some(
                    "it has records of another writer; erase the key there if it means the same",
                ));
            }
        }
        Ok(None)
    }

    /// Waits until a transform has passed the source's records below `ends`, and its retry. False if that takes longer than
    /// `wait_max`, or if it has stopped before them: once resumed, it could read them until the source is cleaned.
    #[boxed]
    pub async fn await_passed(
        &self,
        name: &str,
        ends: &[(PartitionIndex, Offset)],
        wait_max: Duration,
    ) -> bool {
        let passing = async {
            loop {
                if let Some(has_passed) = self.has_passed(name, ends).await {
                    return has_passed;
                }
                sleep(PROGRESS_CHECK_INTERVAL).await;
            }
        };
        timeout(wait_max, passing).await.unwrap_or(false)
    }

    /// `None` while waiting can change the answer.
    async fn has_passed(&self, name: &str, ends: &[(PartitionIndex, Offset)]) -> Option<bool> {
        let found = StoredTransform::find(&self.registry.catalog.state(), name);
        let Ok(mut transform) = found else {
            return Some(true);
        };
        let is_stopped = transform.is_paused || transform.failure.is_some();
        if is_stopped {
            // A round that has begun could still commit what it has read.
            let fence = |lane| LaneProducer::take_over(&self.broker, name, lane);
            try_join_all((0..transform.lanes).map(fence)).await.ok()?;
        }
        // A retry that runs later leaves out the errors that the source's tombstone has replaced.
        let may_retry = !is_stopped && self.follow_error_topic(&mut transform).is_ok();
        let sources = ends.iter().map(|(partition, _)| Some(partition.get()));
        let keys: Vec<_> = sources.chain(may_retry.then_some(None)).collect();
        let positions = transform.positions(&self.broker, &keys).await.ok()?;
        let ends = ends.iter().map(|(_, end)| *end);
        let ends = ends.chain([Offset::new(transform.retry_end)]);
        let has_passed = positions.iter().zip(ends).all(|(it, end)| it.next >= end);
        (has_passed || is_stopped).then_some(has_passed)
    }
}
