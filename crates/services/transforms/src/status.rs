//! What this broker's lanes have done, and why one cannot go on.
//!
//! A peer call's head is `u8 64`. Its reply is `u8 64`, then the problems by transform in postcard.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::time::Duration;

use futures_util::future::join_all;
use model::ReplicaId;
use parking_lot::Mutex;
use replication::{PeerCall, PeerService, ServiceMessage, ServiceReply};
use rpc::v1;
use tokio::time::Instant;

use crate::definition::StoredTransform;
use crate::{TransformService, progress};

const FORMAT: u8 = 64;
pub(crate) const STATUS_CALLS: RangeInclusive<u8> = FORMAT..=79;
/// A shorter problem is a failover.
const STALLED_AFTER: Duration = Duration::from_secs(5);
pub(crate) const DEATHS_MAX: usize = 10;
const DEATHS_WINDOW: Duration = Duration::from_secs(60);

/// The offsets that a lane has left, once it has read each of its partitions; or why it cannot go on.
pub(crate) type LaneLag = Result<Option<u64>, String>;

#[derive(Default)]
pub(crate) struct StatusBoard(Mutex<BTreeMap<String, TransformStatus>>);

#[derive(Default)]
struct TransformStatus {
    totals: v1::TransformTotals,
    deaths: VecDeque<Instant>,
    lanes: BTreeMap<u32, LaneStatus>,
}

enum LaneStatus {
    Running {
        lag: Option<u64>,
    },
    Troubled {
        since: Instant,
        reason: String,
        is_logged: bool,
    },
}

/// One transform at one broker, for metrics.
#[derive(Clone, Debug)]
pub struct TransformStats {
    /// Its name.
    pub name: String,
    /// What this process has committed.
    pub totals: v1::TransformTotals,
    /// The offsets that the lanes here have not passed; `None` unless all of them run and know theirs.
    pub lag: Option<u64>,
    /// Whether it has failed, or a lane here is stalled.
    pub is_stopped: bool,
}

impl StatusBoard {
    fn of<R>(&self, name: &str, change: impl FnOnce(&mut TransformStatus) -> R) -> R {
        change(self.0.lock().entry(name.to_owned()).or_default())
    }

    pub(crate) fn count(&self, name: &str, committed: v1::TransformTotals) {
        self.of(name, |status| progress::add(&mut status.totals, committed));
    }

    /// Counts a record that has ended a worker. True if that has happened too often.
    pub(crate) fn count_death(&self, name: &str) -> bool {
        self.of(name, |TransformStatus { deaths, .. }| {
            deaths.retain(|at| at.elapsed() < DEATHS_WINDOW);
            deaths.push_back(Instant::now());
            deaths.len() >= DEATHS_MAX && deaths.drain(..).count() > 0
        })
    }

    /// Sets a lane's lag, or its problem.
    pub(crate) fn report(&self, name: &str, lane: u32, state: LaneLag) {
        self.of(name, |status| {
            let new = match (state, status.lanes.remove(&lane)) {
                (Ok(lag), _) => LaneStatus::Running { lag },
                (
                    Err(reason),
                    Some(LaneStatus::Troubled {
                        since, is_logged, ..
                    }),
                ) => {
                    let is_stalled = since.elapsed() >= STALLED_AFTER;
                    if is_stalled && !is_logged {
                        tracing::warn!(
                            transform = name,
                            lane,
                            reason,
                            "a transform is stalled, retrying"
                        );
                    }
                    LaneStatus::Troubled {
                        since,
                        reason,
                        is_logged: is_stalled,
                    }
                }
                (Err(reason), _) => LaneStatus::Troubled {
                    since: Instant::now(),
                    reason,
                    is_logged: false,
                },
            };
            status.lanes.insert(lane, new);
        });
    }

    /// Forgets deleted transforms, and the lanes that do not run here.
    pub(crate) fn retain(&self, transforms: &[StoredTransform], runs: &dyn Fn(&str, u32) -> bool) {
        self.0.lock().retain(|name, status| {
            status.lanes.retain(|lane, _| runs(name, *lane));
            transforms.iter().any(|it| it.spec.name == *name)
        });
    }
}

impl TransformStatus {
    fn problem(&self) -> Option<&str> {
        self.lanes.values().find_map(|lane| match lane {
            LaneStatus::Troubled { since, reason, .. } if since.elapsed() >= STALLED_AFTER => {
                Some(&**reason)
            }
            _ => None,
        })
    }
}

/// Asks a broker for one problem of each transform that is stalled there.
struct ListTransformProblems;

impl PeerCall for ListTransformProblems {
    const FORMAT: u8 = FORMAT;
    /// The problems, by the transform's name.
    type Reply = BTreeMap<String, String>;

    fn into_message(self) -> ServiceMessage {
        ServiceMessage::encode(FORMAT, &())
    }
}

impl PeerService for StatusBoard {
    fn request(&self, _from: ReplicaId, request: ServiceMessage, reply: ServiceReply) {
        if request.head != [FORMAT][..] {
            return reply.refuse_unreadable();
        }
        let problems = self
            .0
            .lock()
            .iter()
            .filter_map(|(name, status)| Some((name.clone(), status.problem()?.to_owned())))
            .collect();
        reply.to(&ListTransformProblems).send(problems);
    }
}

impl TransformService {
    /// Every transform that this broker knows.
    pub fn stats(&self) -> Vec<TransformStats> {
        let all = StoredTransform::all(&self.registry.catalog.state()).unwrap_or_default();
        let stats = all.into_iter().map(|it| {
            self.status.of(&it.spec.name, |status| {
                let lags = status.lanes.values().map(|lane| match lane {
                    LaneStatus::Running { lag } => *lag,
                    LaneStatus::Troubled { .. } => None,
                });
                let is_stopped = it.failure.is_some()
                    || status.problem().is_some()
                    || it.source.partitions(&self.broker) == 0;
                TransformStats {
                    name: it.spec.name.clone(),
                    totals: status.totals,
                    lag: lags
                        .sum::<Option<u64>>()
                        .filter(|_| !status.lanes.is_empty()),
                    is_stopped,
                }
            })
        });
        stats.collect()
    }

    /// One problem for each transform that is stalled at a broker that answers in time.
    pub(crate) async fn problems(&self, within: Duration) -> BTreeMap<String, String> {
        let mut replicas: Vec<_> = self
            .broker
            .state(|state| state.brokers().map(|it| it.replica).collect());
        replicas.retain(|it| self.broker.is_replica_reachable(*it));
        let calls = replicas.into_iter().map(async |to| {
            let replication = self.broker.replication();
            let reply = replication.call_peer(to, ListTransformProblems, within);
            reply.await.ok()?
        });
        join_all(calls)
            .await
            .into_iter()
            .flatten()
            .flatten()
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_call_for_problems_and_its_reply_keep_their_bytes() {
        assert_eq!(ListTransformProblems.into_message().head[..], [64]);
        let problems = BTreeMap::from([("t".to_owned(), "no".to_owned())]);
        let reply = ListTransformProblems::encode_reply(problems);
        assert_eq!(reply.head[..], [64, 1, 1, b't', 2, b'n', b'o']);
    }
}
