//! The two halves of a lane's round: a worker transforms what was read, and a transaction commits it.

use std::mem::take;
use std::ops::Range;
use std::sync::Arc;

use broker::{Caller, NamedPartition};
use model::Offset;
use model::access::{Operation, QuotaKey};
use registry::CatalogState;
use rpc::v1;
use workers::{InputProgress, TransformInput, TransformObstacle, TransformOutcome};

use super::inputs::{InputRead, LaneInputs};
use super::producer::LaneProducer;
use super::{CLIENT_ID, Lane, LaneView};
use crate::TransformResult;
use crate::definition::{StoredTransform, TransformFailure, check_topic};
use crate::memory::HeldMemory;
use crate::status::{DEATHS_MAX, LaneLag};

/// Transformed, and not yet committed.
pub(super) struct LaneRound<'a> {
    pub(super) view: Arc<LaneView>,
    pub(super) outcome: TransformOutcome,
    reads: Vec<InputRead>,
    offsets: Vec<(NamedPartition, Offset, String)>,
    totals: v1::TransformTotals,
    lag: LaneLag,
    memory: HeldMemory<'a>,
}

impl LaneRound<'_> {
    /// Whether the next round may begin before this one is committed. An intake's fill shows only after that, and a retry's
    /// commit needs the lane's retried keys.
    pub(super) fn may_overlap(&self) -> bool {
        let destinations = &self.view.route.plan.destinations;
        self.outcome.obstacle.is_none()
            && !self.outcome.has_culprit
            && !destinations.iter().any(|it| it.is_intake)
            && self.view.route.plan.retried.is_none()
            && self.view.quota_pause().is_zero()
    }

    /// The offsets that it has passed in the error topic, if any.
    fn retried(&self) -> Option<Range<Offset>> {
        let mut passed = self.reads.iter().zip(&self.outcome.progress);
        let (read, done) = passed.find(|(read, _)| read.input.partition.is_none())?;
        Some(read.input.offsets.start..done.next).filter(|it| !it.is_empty())
    }
}

impl<'a> Lane<'a> {
    /// Moves `inputs` on, so the lane must commit the round or begin again. `None` if there is nothing to commit.
    pub(super) async fn transform(
        &self,
        inputs: &mut LaneInputs<'_>,
    ) -> TransformResult<Option<LaneRound<'a>>> {
        let service = self.service;
        let mut memory = service
            .memory
            .reserve(self.share, inputs.read_bytes)
            .await?;
        let reads = inputs.read().await;
        if reads.as_ref().is_ok_and(Vec::is_empty) {
            return Ok(None);
        }
        // After the read: a record that follows an update, a pause or its schema's registration never meets the older catalog.
        service.registry.catalog.catch_up().await?;
        let Some(mut view) = self.view().await? else {
            return Ok(None);
        };
        let (transform, owner) = (&view.transform, &view.owner);
        let mut reads = match reads {
            Ok(reads) => reads,
            Err(reason) => {
                let failure = TransformFailure {
                    reason,
                    ..Default::default()
                };
                return self.fail(transform, owner, failure).await.map(|()| None);
            }
        };
        if let Some(errors) = reads.iter_mut().find(|it| it.input.partition.is_none()) {
            if transform.retry_end == 0 {
                return Ok(None);
            }
            check_topic(owner, Operation::Read, &transform.errors.name)?;
            self.plan_retry(&mut view, &mut errors.input).await?;
        }
        let job = reads.iter_mut().map(InputRead::take_input).collect();
        let outcome = self.run_job(&mut view, job).await?;
        let owner = &view.owner;
        let written = outcome.batches.iter().map(|it| it.bytes()).sum();
        memory.shrink_to(written);
        let passed = reads.iter().zip(&outcome.progress);
        let read = passed.map(|(read, done)| read.bytes_up_to(done.next)).sum();
        owner.charge(CLIENT_ID, QuotaKey::ProduceBytes, written as u64);
        owner.charge(CLIENT_ID, QuotaKey::FetchBytes, read);
        let (offsets, totals) = inputs.advance(&reads, &outcome.progress);
        Ok(Some(LaneRound {
            view: Arc::new(view),
            outcome,
            reads,
            offsets,
            totals,
            lag: inputs.lag(),
            memory,
        }))
    }

    /// Runs a job again if it has deleted a stale key where another writer may have written that key.
    async fn run_job(
        &self,
        view: &mut LaneView,
        inputs: Vec<TransformInput>,
    ) -> TransformResult<TransformOutcome> {
        let (transform, owner, route) = (&view.transform, &view.owner, &mut view.route);
        let mut writers = self.writers.lock().await;
        'job: loop {
            writers.spare_shared(route);
            let job = self
                .service
                .run_job(transform, route, owner, inputs.clone(), false);
            let outcome = job.await?;
            for (to, partition) in &outcome.with_stale_keys {
                if let Some(target) = route.targets.get(*to)
                    && !writers.may_delete_in(&target.log(*partition)?).await?
                {
                    continue 'job;
                }
            }
            return Ok(outcome);
        }
    }

    pub(super) async fn commit(
        &self,
        mut round: LaneRound<'_>,
        producer: &mut LaneProducer<'_>,
    ) -> TransformResult<()> {
        let LaneView {
            transform,
            owner,
            route,
        } = &*round.view;
        let outputs = take(&mut round.outcome.batches);
        let confirm = Box::pin(self.confirm_retry(&round.view, round.retried()));
        producer
            .commit(transform.group()?, round.offsets, route, outputs, confirm)
            .await?;
        drop(round.memory);
        self.service.status.count(&self.name, round.totals);
        if round.totals.skipped > 0 {
            tracing::warn!(
                transform = self.name,
                offsets = round.totals.skipped,
                "records were deleted before a transform read them"
            );
        }
        self.report(round.lag);
        match self.failure(transform, &round.reads, &round.outcome) {
            Some(failure) => self.fail(transform, owner, failure).await,
            None => Ok(()),
        }
    }

    fn failure(
        &self,
        transform: &StoredTransform,
        reads: &[InputRead],
        outcome: &TransformOutcome,
    ) -> Option<TransformFailure> {
        let (read, InputProgress { next, .. }) = reads.iter().zip(&outcome.progress).next_back()?;
        let (partition, errors) = (read.input.partition, &transform.errors.name);
        let Some(TransformObstacle::Failed(stage)) = outcome.obstacle else {
            let is_too_often = outcome.has_culprit && self.service.status.count_death(&self.name);
            return is_too_often.then(|| TransformFailure {
                reason: format!(
                    "{DEATHS_MAX} records within a minute have exceeded a worker's time or memory; they are in `{errors}`"
                ),
                ..Default::default()
            });
        };
        let place = partition.map_or_else(
            || format!("`{errors}`"),
            |partition| format!("partition {partition}"),
        );
        let remedy = match &*transform.spec.on_error {
            "pause" => format!(
                "`strand transform update {} --dry-run` shows why",
                self.name
            ),
            _ => format!("it is too large for `{errors}` (max.message.bytes)"),
        };
        Some(TransformFailure {
            reason: format!(
                "the record at offset {next} of {place} has failed ({}); {remedy}",
                stage.as_str()
            ),
            partition,
            offset: next.get(),
        })
    }

    /// Stops all lanes, unless the transform has been changed meanwhile.
    async fn fail(
        &self,
        seen: &StoredTransform,
        owner: &Caller,
        failure: TransformFailure,
    ) -> TransformResult<()> {
        tracing::warn!(
            transform = self.name,
            reason = failure.reason,
            "a transform has failed, and waits to be updated or resumed"
        );
        let description = format!("stopped the transform `{}`", self.name);
        let mut plan = |state: &CatalogState| match StoredTransform::find(state, &self.name) {
            Ok(mut new)
                if (new.generation, new.version) == (seen.generation, seen.version)
                    && new.failure.is_none() =>
            {
                new.failure = Some(failure.clone());
                Ok(new.stored())
            }
            _ => Ok(Vec::new()),
        };
        let catalog = &self.service.registry.catalog;
        catalog.change(owner, &description, &mut plan).await
    }
}
