//! Keeps a lane from running far ahead of its lists. An intake's log start shows its list's progress.

use std::collections::BTreeMap;
use std::time::Duration;

use broker::{Broker, LogBound};
use model::{Offset, TopicId};
use tokio::time::Instant;
use workers::PartitionBatches;

use crate::route::{RouteTarget, TransformRoute};
use crate::{TransformResult, unavailable};

/// Of all lanes together.
const OFFSETS_MAX: u64 = 50_000;
/// What a lane writes before the list must have taken all earlier outputs.
const WINDOW_BYTES: usize = 8 << 20;
/// An intake whose list takes records is trimmed more often than this.
const STUCK_AFTER: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct LaneIntakes {
    watched: BTreeMap<TopicId, WatchedIntake>,
    /// Names a list that takes nothing.
    pub(super) problem: Option<String>,
}

#[derive(Clone, Copy)]
struct WatchedIntake {
    start: Offset,
    moved_at: Instant,
    window_start: Offset,
    window_bytes: usize,
}

impl LaneIntakes {
    /// Whether the lane must wait.
    pub(super) async fn are_full(
        &mut self,
        broker: &Broker,
        route: &TransformRoute,
    ) -> TransformResult<bool> {
        let (mut watched, mut is_full) = (BTreeMap::new(), false);
        self.problem = None;
        for (target, limits) in route
            .targets
            .iter()
            .zip(&route.plan.destinations)
            .filter(|(_, it)| it.is_intake)
        {
            let log = target.log(0)?;
            let (start, end) = tokio::try_join!(
                broker.find_in_log(&log, LogBound::Start),
                broker.find_in_log(&log, LogBound::End)
            )
            .map_err(unavailable)?;
            let mut new = match self.watched.get(&log.id) {
                Some(old) if start < old.window_start => *old,
                _ => WatchedIntake {
                    start,
                    moved_at: Instant::now(),
                    window_start: end,
                    window_bytes: 0,
                },
            };
            if new.start != start {
                (new.start, new.moved_at) = (start, Instant::now());
            }
            if new.moved_at.elapsed() > STUCK_AFTER {
                self.problem = Some(format!(
                    "outputs wait for the queue `{}`; consume its messages or raise its limit",
                    limits.name
                ));
            }
            is_full |= end.since(start) > OFFSETS_MAX || new.window_bytes > WINDOW_BYTES;
            watched.insert(log.id, new);
        }
        self.watched = watched;
        Ok(is_full)
    }

    pub(super) fn count(&mut self, route: &TransformRoute, outputs: &[PartitionBatches]) {
        for output in outputs {
            if let Some(RouteTarget::Topic(topic)) = route.targets.get(output.destination)
                && let Some(intake) = self.watched.get_mut(&topic.id())
            {
                intake.window_bytes += output.bytes();
            }
        }
    }
}
