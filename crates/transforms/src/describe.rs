//! Describes transforms and their progress. What does not answer in time stays unknown.

use std::time::Duration;

use boxed::boxed;
use broker::{Caller, LogBound};
use futures_util::future::join_all;
use model::access::{Operation, Resource};
use rpc::{v1, wire_offset};
use tokio::time::timeout;

use crate::control::CALLS_AT_ONCE;
use crate::definition::{StoredTransform, check_topic, resource_name};
use crate::progress::{self, InputPosition};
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

    /// All that the caller may describe, or the one with this name.
    pub(crate) async fn list(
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
        info.has_errors = match positions.pop_if(|it| it.key.is_none()) {
            Some(errors) => {
                info.is_retrying = errors.next.get() < transform.retry_end;
                self.has_records(&errors).await
            }
            None => Some(false),
        };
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
        Some(())
    }

    async fn has_records(&self, InputPosition { log, next, .. }: &InputPosition) -> Option<bool> {
        let find = |bound| self.broker.find_in_log(log, bound);
        let (start, end) = tokio::try_join!(find(LogBound::Start), find(LogBound::End)).ok()?;
        let from = start.max(*next);
        Some(from < end && find(LogBound::RecordFrom(from)).await.ok()? < end)
    }
}

fn may_describe(caller: &Caller, transform: &StoredTransform) -> bool {
    caller.may(
        Operation::Describe,
        Resource::topic(&resource_name(&transform.spec.name)),
    )
}
