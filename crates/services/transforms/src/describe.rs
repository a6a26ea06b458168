//! Describes transforms and their progress. What does not answer in time stays unknown.

use std::ops::Range;
use std::time::Duration;

use boxed::boxed;
use broker::{Caller, LogAddress, LogBound};
use futures_util::future::join_all;
use model::Offset;
use model::access::{Operation, Resource};
use rpc::{v1, wire_offset};
use tokio::time::timeout;

use crate::control::CALLS_AT_ONCE;
use crate::definition::{StoredTransform, check_topic, resource_name};
use crate::progress;
use crate::route::source_deleted;
use crate::{TransformResult, TransformService};

const WAIT_MAX: Duration = Duration::from_secs(2);

impl TransformService {
    /// For findings: the transforms that this broker knows and the caller may describe, without their lag. Also returns
    /// whether those are all.
    #[boxed]
    pub async fn conditions(&self, caller: &Caller) -> (Vec<v1::TransformInfo>, bool) {
        let mut all = StoredTransform::all(&self.registry.catalog.state()).unwrap_or_default();
        let hidden = all.extract_if(.., |it| !may_describe(caller, it)).count();
        (self.describe_all(all, false).await, hidden == 0)
    }

    /// All transforms that the caller may describe, or only the one with this name.
    #[boxed]
    pub async fn list(
        &self,
        caller: &Caller,
        name: &str,
    ) -> TransformResult<Vec<v1::TransformInfo>> {
        let catalog = &self.registry.catalog;
        if !name.is_empty() {
            check_topic(caller, Operation::Describe, &resource_name(name))?;
            catalog.catch_up().await?;
            let found = StoredTransform::find(&catalog.state(), name)?;
            return Ok(self.describe_all(vec![found], true).await);
        }
        catalog.catch_up().await?;
        let mut all = StoredTransform::all(&catalog.state())?;
        all.retain(|it| may_describe(caller, it));
        all.iter_mut().for_each(|it| it.spec.program.clear());
        let mut described = self.describe_all(all, true).await;
        described.iter_mut().for_each(|it| it.partitions.clear());
        Ok(described)
    }

    async fn describe_all(
        &self,
        transforms: Vec<StoredTransform>,
        with_lag: bool,
    ) -> Vec<v1::TransformInfo> {
        if transforms.is_empty() {
            return Vec::new();
        }
        let each = transforms.into_iter().map(async |mut transform| {
            let mut info = self.outline(&transform);
            let has_error_topic = self.follow_error_topic(&mut transform).is_ok();
            let measuring = self.measure(&transform, has_error_topic, with_lag, &mut info);
            let _ = timeout(WAIT_MAX, measuring).await;
            info
        });
        let (mut problems, mut described) = tokio::join!(self.problems(WAIT_MAX), join_all(each));
        for info in described.iter_mut().filter(|it| it.state == "running") {
            if let Some(problem) = info
                .spec
                .as_ref()
                .and_then(|spec| problems.remove(&spec.name))
            {
                (info.state, info.problem) = ("stalled".to_owned(), problem);
            }
        }
        described
    }

    fn outline(&self, transform: &StoredTransform) -> v1::TransformInfo {
        let partitions = (0..transform.source.partitions(&self.broker)).map(|partition| {
            let leader = transform
                .source
                .log(partition % transform.lanes)
                .and_then(|log| self.broker.leader_of(&log.topic, log.partition));
            v1::TransformPartition {
                partition: partition.cast_signed(),
                broker: leader.map(|it| it.get().cast_signed()),
                ..Default::default()
            }
        });
        let partitions: Vec<_> = partitions.collect();
        let orphan = partitions.iter().find(|it| it.broker.is_none());
        let (state, problem) = match (&transform.failure, orphan) {
            _ if transform.is_paused => ("paused", String::new()),
            (Some(failure), _) => ("failed", failure.reason.clone()),
            _ if partitions.is_empty() => ("stalled", source_deleted(transform).message),
            (_, Some(orphan)) => (
                "stalled",
                format!("partition {} of its source has no leader", orphan.partition),
            ),
            _ => ("running", String::new()),
        };
        v1::TransformInfo {
            spec: Some(transform.spec.clone()),
            version: transform.version,
            state: state.to_owned(),
            problem,
            owner: transform.owner.principal.clone(),
            lanes: transform.lanes,
            source_topic: transform.source.name.clone(),
            error_topic: transform.errors.name.clone(),
            output_schema_id: transform.output_schema_id,
            partitions,
            ..Default::default()
        }
    }

    /// Fills in what it learns.
    async fn measure(
        &self,
        transform: &StoredTransform,
        has_error_topic: bool,
        with_lag: bool,
        info: &mut v1::TransformInfo,
    ) -> Option<()> {
        let keys: Vec<_> = (0..info.partitions.len() as u32)
            .map(Some)
            .chain(has_error_topic.then_some(None))
            .collect();
        let mut positions = transform.positions(&self.broker, &keys).await.ok()?;
        if !info.partitions.is_empty() {
            positions
                .iter()
                .for_each(|it| progress::add(info.totals.get_or_insert_default(), it.totals));
        }
        let errors = positions.pop_if(|it| it.key.is_none());
        let open = match &errors {
            Some(errors) => {
                let has_retry = errors.next.get() < transform.retry_end;
                let is_stopped = transform.is_paused || transform.failure.is_some();
                info.is_retrying = has_retry && !is_stopped;
                info.is_retry_waiting = has_retry && is_stopped;
                self.open_offsets(errors).await
            }
            None => Some(Offset::ZERO..Offset::ZERO),
        };
        info.has_errors = open.as_ref().map(|it| !it.is_empty());
        info.open_errors = (info.has_errors == Some(false)).then_some(0);
        let open = open.filter(|it| !it.is_empty());
        info.open_errors_offset = open.as_ref().map(|it| wire_offset(it.start));
        for (positions, shown) in positions
            .chunks(CALLS_AT_ONCE)
            .zip(info.partitions.chunks_mut(CALLS_AT_ONCE))
            .filter(|_| with_lag)
        {
            let each = positions.iter().zip(shown).map(|(it, shown)| async move {
                shown.offset = Some(wire_offset(it.next));
                let end = self.broker.find_in_log(&it.log, LogBound::End).await;
                shown.end = end.ok().map(wire_offset);
            });
            join_all(each).await;
        }
        info.lag = info.totals.and(
            info.partitions
                .iter()
                .map(|it| Some((it.end? - it.offset?).max(0).unsigned_abs()))
                .sum(),
        );
        if let Some((errors, offsets)) = errors.zip(open).filter(|_| with_lag) {
            info.open_errors = self.count_open(&errors.log, offsets, info.totals).await;
        }
        Some(())
    }

    /// Markers take offsets, and the totals know of no deletion, so it counts the first records themselves.
    async fn count_open(
        &self,
        log: &LogAddress,
        offsets: Range<Offset>,
        totals: Option<v1::TransformTotals>,
    ) -> Option<u64> {
        let _memory = self.memory.reserve(&self.previews, 0).await.ok()?;
        let most = offsets.end.since(offsets.start);
        let first = self.read_open_errors(log, offsets).await.ok()?;
        let by_totals = totals.filter(|_| !first.is_complete);
        let by_totals = by_totals.map_or(0, |it| it.errors.saturating_sub(it.retried));
        Some(first.count().max(by_totals.min(most)))
    }
}

fn may_describe(caller: &Caller, transform: &StoredTransform) -> bool {
    caller.may(
        Operation::Describe,
        Resource::topic(&resource_name(&transform.spec.name)),
    )
}
