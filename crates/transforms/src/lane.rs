//! One lane: reads, transforms and commits, round after round.
//!
//! After any failure it begins again as a new leader would: it takes its transactional id, and reads the stable offsets.

mod inputs;
mod intakes;
pub(crate) mod producer;

use std::time::Duration;

use broker::Caller;
use model::access::{Operation, QuotaKey};
use rpc::v1;
use tokio::time::sleep;
use workers::{InputProgress, JOB_BYTES, TransformObstacle, TransformOutcome};

use self::inputs::{InputRead, LaneInputs};
use self::producer::LaneProducer;
use crate::definition::{StoredTransform, TransformFailure, check_topic};
use crate::route::{RouteTarget, TransformRoute};
use crate::status::DEATHS_MAX;
use crate::{TransformResult, TransformService, unavailable};

const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// How often an idle lane checks its topics and rights.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Names lanes in quotas.
const CLIENT_ID: &str = "transform";

struct Lane<'a> {
    service: &'a TransformService,
    name: String,
    generation: u64,
    index: u32,
    /// Before the next attempt.
    pause: Duration,
    intakes: intakes::LaneIntakes,
}

/// The definition and its topics at one moment.
struct LaneView {
    transform: StoredTransform,
    owner: Caller,
    route: TransformRoute,
}

/// Ends when the transform stops or is reset, or another broker leads.
pub(crate) async fn run(service: &TransformService, name: String, generation: u64, index: u32) {
    let mut lane = Lane {
        service,
        name,
        generation,
        index,
        pause: PAUSE_MIN,
        intakes: Default::default(),
    };
    let mut changes = service.registry.catalog.watch();
    while let Err(error) = lane.attempt().await {
        tracing::debug!(transform = lane.name, lane = index, %error, "a lane begins again");
        service.status.report(&lane.name, index, Err(error.message));
        // An update may be the remedy.
        let _ = tokio::time::timeout(lane.pause, changes.changed()).await;
        lane.pause = PAUSE_MAX.min(2 * lane.pause);
    }
}

impl Lane<'_> {
    async fn attempt(&mut self) -> TransformResult<()> {
        let (broker, catalog) = (&*self.service.broker, &self.service.registry.catalog);
        let mut changes = catalog.watch();
        if self.view().await?.is_none() {
            return Ok(());
        }
        let (mut producer, mut inputs) = (
            LaneProducer::take_over(broker, &self.name, self.index).await?,
            LaneInputs::new(broker),
        );
        while let Some(view) = self.view().await? {
            inputs.follow(&view.transform, self.index).await?;
            if !inputs.has_ready() {
                self.report(&inputs);
                tokio::select! {
                    biased;
                    () = inputs.wait() => {}
                    _ = changes.changed() => continue,
                    () = sleep(IDLE_CHECK_INTERVAL) => {
                        self.intakes.are_full(broker, &view.route).await?;
                        continue;
                    }
                }
            }
            match self.back_pressure(&view, &mut inputs).await? {
                Duration::ZERO => self.round(&mut inputs, &mut producer).await?,
                pause => sleep(pause.min(IDLE_CHECK_INTERVAL)).await,
            }
        }
        Ok(())
    }

    /// `None` if the lane must end.
    async fn view(&self) -> TransformResult<Option<LaneView>> {
        let broker = &self.service.broker;
        let is_wanted = |it: &StoredTransform| {
            it.generation == self.generation
                && it.should_run()
                && it
                    .source
                    .log(self.index)
                    .is_some_and(|log| broker.leads_log(&log))
        };
        let Some(transform) =
            StoredTransform::find(&self.service.registry.catalog.state(), &self.name)
                .ok()
                .filter(is_wanted)
        else {
            return Ok(None);
        };
        let owner = transform.owner.caller(broker)?;
        let route = self
            .service
            .route(&transform, &owner)
            .map_err(|mut error| {
                if error.known_reason() == Some(rpc::Reason::NotAllowed) {
                    error.message.insert_str(
                        0,
                        "take it over with `strand transform update`, or grant its owner a right: ",
                    );
                }
                error
            })?;
        for target in &route.targets {
            target.log(0)?;
            if let Some(name) = target
                .topic_name()
                .filter(|name| !transform.written.iter().any(|it| it == name.as_str()))
            {
                return Err(unavailable(format!(
                    "one of its queues now leads to the topic `{name}`; confirm that with `strand transform update`"
                )));
            }
            if let RouteTarget::MissingIntake(intake) = target {
                broker
                    .ensure_service_topic(*intake)
                    .await
                    .map_err(unavailable)?;
            }
        }
        Ok(Some(LaneView {
            transform,
            owner,
            route,
        }))
    }

    /// How long to wait for the owner's quotas, or for a list that takes no more.
    async fn back_pressure(
        &mut self,
        view: &LaneView,
        inputs: &mut LaneInputs<'_>,
    ) -> TransformResult<Duration> {
        if self
            .intakes
            .are_full(&self.service.broker, &view.route)
            .await?
        {
            self.report(inputs);
            return Ok(5 * PAUSE_MIN);
        }
        Ok(view
            .owner
            .charge(CLIENT_ID, QuotaKey::FetchBytes, 0)
            .max(view.owner.charge(CLIENT_ID, QuotaKey::ProduceBytes, 0)))
    }

    async fn round(
        &mut self,
        inputs: &mut LaneInputs<'_>,
        producer: &mut LaneProducer<'_>,
    ) -> TransformResult<()> {
        let service = self.service;
        // A batch or a record that is larger by itself exceeds this.
        let mut memory = service
            .memory
            .acquire_many((inputs.read_bytes + JOB_BYTES) as u32)
            .await
            .map_err(unavailable)?;
        let reads = inputs.read().await;
        if reads.as_ref().is_ok_and(Vec::is_empty) {
            return Ok(());
        }
        // After the read: a record that follows an update, a pause or its schema's registration never meets the older catalog.
        service.registry.catalog.catch_up().await?;
        let Some(LaneView {
            transform,
            owner,
            route,
        }) = self.view().await?
        else {
            return Ok(());
        };
        let mut reads = match reads {
            Ok(reads) => reads,
            Err(reason) => {
                return self
                    .fail(
                        &transform,
                        &owner,
                        TransformFailure {
                            reason,
                            ..Default::default()
                        },
                    )
                    .await;
            }
        };
        if reads.iter().any(|it| it.input.partition.is_none()) {
            if transform.retry_end == 0 {
                return Ok(());
            }
            check_topic(&owner, Operation::Read, &transform.errors.name)?;
        }
        let mut outcome = service
            .run_job(
                &transform,
                &route,
                &owner,
                reads.iter_mut().map(InputRead::take_input).collect(),
                false,
            )
            .await?;
        let bytes: usize = outcome
            .batches
            .iter()
            .flat_map(|it| &it.batches)
            .map(|it| it.len())
            .sum();
        drop(memory.split(memory.num_permits().saturating_sub(bytes)));
        owner.charge(CLIENT_ID, QuotaKey::ProduceBytes, bytes as u64);
        owner.charge(
            CLIENT_ID,
            QuotaKey::FetchBytes,
            reads
                .iter()
                .zip(&outcome.progress)
                .map(|(read, done)| read.bytes_up_to(done.next))
                .sum(),
        );
        self.intakes.count(&route, &outcome.batches);
        let (offsets, totals) = inputs.advance(&reads, &outcome.progress);
        producer
            .commit(
                transform.group()?,
                offsets,
                &route,
                std::mem::take(&mut outcome.batches),
            )
            .await?;
        drop(memory);
        self.count(totals);
        self.report(inputs);
        match self.failure(&transform, &reads, &outcome) {
            Some(failure) => self.fail(&transform, &owner, failure).await,
            None => Ok(()),
        }
    }

    fn count(&self, totals: v1::TransformTotals) {
        self.service.status.count(&self.name, totals);
        if totals.skipped > 0 {
            tracing::warn!(
                transform = self.name,
                offsets = totals.skipped,
                "records were deleted before a transform read them"
            );
        }
    }

    fn report(&mut self, inputs: &LaneInputs<'_>) {
        self.pause = PAUSE_MIN;
        self.service.status.report(
            &self.name,
            self.index,
            self.intakes
                .problem
                .clone()
                .map_or_else(|| inputs.lag(), Err),
        );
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
            let reason = || {
                format!(
                    "{DEATHS_MAX} records within a minute have exceeded a worker's time or memory; they are in `{errors}`"
                )
            };
            return (outcome.has_culprit && self.service.status.count_death(&self.name)).then(
                || TransformFailure {
                    reason: reason(),
                    ..Default::default()
                },
            );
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
        self.service
            .registry
            .catalog
            .change(owner, &description, &mut |state| {
                let current = StoredTransform::find(state, &self.name).ok().filter(|it| {
                    (it.generation, it.version, &it.failure)
                        == (seen.generation, seen.version, &None)
                });
                Ok(current
                    .map(|it| {
                        StoredTransform {
                            failure: Some(failure.clone()),
                            ..it
                        }
                        .stored()
                    })
                    .unwrap_or_default())
            })
            .await
    }
}
