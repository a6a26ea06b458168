//! One lane: reads, transforms and commits, round after round.
//!
//! After any failure it begins again as a new leader would: it takes its transactional id, and reads the stable offsets.

mod inputs;
mod intakes;
pub(crate) mod producer;
mod retries;
mod round;
mod space;

use std::sync::Arc;
use std::time::Duration;

use broker::Caller;
use model::Offset;
use model::access::QuotaKey;
use parking_lot::Mutex;
use queue_service::Topology;
use tokio::sync::Semaphore;
use tokio::time::sleep;

use self::inputs::LaneInputs;
use self::producer::LaneProducer;
use crate::definition::StoredTransform;
use crate::route::{RouteTarget, TransformRoute};
use crate::status::LaneLag;
use crate::writers::DestinationWriters;
use crate::{TransformResult, TransformService, unavailable};

const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// How often an idle lane checks its topics and rights.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How often a lane checks a full list.
const FULL_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Names lanes in quotas.
const CLIENT_ID: &str = "transform";

struct Lane<'a> {
    service: &'a TransformService,
    name: String,
    generation: u64,
    index: u32,
    /// The memory of the transform's lanes on this broker.
    share: &'a Semaphore,
    /// Before the next attempt.
    pause: Duration,
    /// A wait for a quota or a full list then does not show that the lane is well again.
    has_failed_round: bool,
    intakes: intakes::LaneIntakes,
    /// Set while a destination has no room.
    full: Option<space::SpaceProbe>,
    /// The catalog's end and the topology's version at which dead letters have last been found to close no cycle.
    acyclic_at: Mutex<Option<(Offset, u64)>>,
    writers: tokio::sync::Mutex<DestinationWriters<'a>>,
    /// Set between the rounds of a retry that has a compacted destination.
    retried: Mutex<Option<retries::RetriedKeys>>,
}

/// The definition and its topics at one moment.
struct LaneView {
    transform: StoredTransform,
    owner: Caller,
    route: TransformRoute,
}

/// Ends when the transform stops or is reset, or another broker leads.
pub(crate) async fn run(
    service: &TransformService,
    name: String,
    generation: u64,
    index: u32,
    share: Arc<Semaphore>,
) {
    let mut lane = Lane {
        service,
        writers: DestinationWriters::new(&service.broker, &name).into(),
        retried: Mutex::default(),
        name,
        generation,
        index,
        share: &share,
        pause: PAUSE_MIN,
        has_failed_round: false,
        intakes: Default::default(),
        full: None,
        acyclic_at: Mutex::default(),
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
        let Some(view) = self.view().await? else {
            return Ok(());
        };
        if let Some(probe) = &self.full {
            probe.check(broker, &view.route).await?;
        }
        self.full = None;
        drop(view);
        let mut producer = LaneProducer::take_over(broker, &self.name, self.index).await?;
        let mut inputs = LaneInputs::new(broker);
        while let Some(view) = self.view().await? {
            inputs.follow(&view.transform, self.index).await?;
            if !inputs.has_ready() {
                self.pause = PAUSE_MIN;
                self.report(inputs.lag());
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
            let wait = match self.intakes.are_full(broker, &view.route).await? {
                true => FULL_CHECK_INTERVAL,
                false => view.quota_pause().min(IDLE_CHECK_INTERVAL),
            };
            if wait.is_zero() {
                let ran = self.run_rounds(&mut inputs, &mut producer).await;
                self.has_failed_round = ran.is_err();
                self.full = producer.take_probe();
                ran?;
            } else {
                if !self.has_failed_round || self.intakes.problem.is_some() {
                    self.pause = PAUSE_MIN;
                    self.report(inputs.lag());
                }
                sleep(wait).await;
            }
        }
        Ok(())
    }

    /// Runs one round, and more while there is a backlog. A worker then transforms one while the one before is committed.
    async fn run_rounds(
        &mut self,
        inputs: &mut LaneInputs<'_>,
        producer: &mut LaneProducer<'_>,
    ) -> TransformResult<()> {
        let mut next = self.transform(inputs).await?;
        while let Some(round) = next {
            let (view, may_overlap) = (round.view.clone(), round.may_overlap());
            self.intakes.count(&view.route, &round.outcome.batches);
            let transforming = async {
                if !(may_overlap && inputs.has_backlog()) {
                    return Ok(None);
                }
                inputs.follow(&view.transform, self.index).await?;
                self.transform(inputs).await
            };
            // An error must not cancel the commit: readers would wait for its transaction.
            let (committed, transformed) = tokio::join!(self.commit(round, producer), transforming);
            committed?;
            self.pause = PAUSE_MIN;
            next = transformed?;
        }
        Ok(())
    }

    /// `None` if the lane must end.
    async fn view(&self) -> TransformResult<Option<LaneView>> {
        let broker = &self.service.broker;
        let found = StoredTransform::find(&self.service.registry.catalog.state(), &self.name);
        let transform = match found {
            Ok(it) if it.generation == self.generation && it.runs_at(broker, self.index) => it,
            _ => return Ok(None),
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
        self.check_dead_letters(&transform)?;
        Ok(Some(LaneView {
            transform,
            owner,
            route,
        }))
    }

    fn check_dead_letters(&self, transform: &StoredTransform) -> TransformResult<()> {
        let service = self.service;
        let end = service.registry.catalog.state().end;
        let now = Some((end, service.queues.topology(Topology::version)));
        let mut checked = self.acyclic_at.lock();
        if *checked != now {
            service.check_dead_letters(transform)?;
            *checked = now;
        }
        Ok(())
    }

    fn report(&self, lag: LaneLag) {
        let problem = self.intakes.problem.clone();
        let status = &self.service.status;
        status.report(&self.name, self.index, problem.map_or(lag, Err));
    }
}

impl LaneView {
    fn quota_pause(&self) -> Duration {
        let pause = |key| self.owner.charge(CLIENT_ID, key, 0);
        pause(QuotaKey::FetchBytes).max(pause(QuotaKey::ProduceBytes))
    }
}
