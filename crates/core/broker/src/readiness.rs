//! Whether the broker serves everything it holds, and if not, what is missing and why.

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Duration;

use metadata::{Partition, Topic};
use model::{GroupId, Offset, PartitionIndex, ReplicaId, TopicId, TopicName};
use replication::GroupHandle;

use crate::error::SHUTTING_DOWN;
use crate::partitions::{LocalPartition, LocalReplicaState};
use crate::services::{AnyStateGroup, StateGroupFounding};
use crate::{At, Broker, NotJoined, PartitionError};

/// How long after its start a broker stays unready because of partitions that need an unreachable broker. Such
/// partitions may have been available until just before the start.
const OTHERS_WAIT_MAX: Duration = Duration::from_secs(30);

/// Whether every local partition is recovered, has a reachable leader, is in sync, and exposes everything that was
/// durable before the start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Readiness {
    /// How many partitions are local.
    pub partitions: usize,
    /// Why the metadata or another state group keeps the broker unready, if it does.
    pub metadata: Option<String>,
    /// The partitions that are not ready, sorted by topic name and partition.
    pub not_ready: Vec<NotReady>,
}

impl Readiness {
    /// Whether nothing is missing.
    pub fn is_ready(&self) -> bool {
        self.metadata.is_none() && self.not_ready.is_empty()
    }
}

/// A partition that is not ready.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotReady {
    pub topic: TopicName,
    pub partition: PartitionIndex,
    pub reason: NotReadyReason,
}

/// Why a partition is not ready.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NotReadyReason {
    /// The local replica is being opened, could not be opened, or has stopped.
    Unusable(At<PartitionError>),
    /// The partition has no leader, or its leader is unreachable although the group can spare a replica.
    NoLeader,
    /// The leader has not yet committed an entry of its own term.
    LeaderNotYetServing,
    /// This broker leads but reaches no quorum. Never reported for a group that cannot spare a replica.
    NoQuorum,
    /// The leader reports this replica out of sync.
    CatchingUp,
    /// This settled file is being replaced. The group runs meanwhile, and its leader counts the replica as in sync.
    Repairing(PathBuf),
    /// The high watermark is still below the end of the records that were durable before the start.
    Behind {
        high_watermark: Offset,
        durable_end: Offset,
    },
}

impl fmt::Display for NotReadyReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unusable(error) => error.fmt(f),
            Self::NoLeader => f.write_str("it has no leader"),
            Self::LeaderNotYetServing => f.write_str("its leader does not serve yet"),
            Self::NoQuorum => f.write_str("too few of its replicas answer to be a quorum"),
            Self::CatchingUp => f.write_str("the replica here is catching up with its leader"),
            Self::Repairing(file) => write!(
                f,
                "{} is damaged or missing, and no other replica has sent an intact copy yet",
                file.display()
            ),
            Self::Behind {
                high_watermark,
                durable_end,
            } => write!(
                f,
                "its high watermark is {high_watermark}, records were durable up to {durable_end}"
            ),
        }
    }
}

/// The facts that decide whether an open partition is ready.
#[derive(Clone, Copy, Debug)]
struct ReadinessInputs {
    /// Whether this broker cannot restore the partition: it is lost, or it cannot spare a replica and one stays
    /// unreachable.
    is_unrecoverable_here: bool,
    leader: Option<ReplicaId>,
    /// Whether this replica leads.
    leads: bool,
    serves: bool,
    /// Whether a quorum follows this replica. Matters only if it leads, and is always true if the group cannot spare a
    /// replica.
    has_quorum: bool,
    /// Whether the leader counts this replica as keeping up.
    keeps_up: bool,
    /// Whether this replica is added or removed by a move that began after the broker was ready. Its lag does not
    /// reduce availability, and must not block evictions or rolling updates. This excludes the replacement of a lost
    /// disk, whose move begins before the broker is ready.
    is_being_moved: bool,
    high_watermark: Offset,
    durable_at_start: Offset,
}

impl Broker {
    /// Whether every local partition serves all that it should.
    pub fn readiness(&self) -> Readiness {
        let mut readiness = Readiness {
            metadata: self.metadata_problem(),
            ..Readiness::default()
        };
        for topic in self.partitions.topics().values() {
            for (index, slot) in (0..).zip(&topic.slots) {
                let partition = PartitionIndex::new(index);
                let Some(local) = slot.local() else { continue };
                readiness.partitions += 1;
                if let Some(reason) = self.judge_slot(&topic.topic, partition, local) {
                    readiness.not_ready.push(NotReady {
                        topic: topic.topic.name().clone(),
                        partition,
                        reason,
                    });
                }
            }
        }
        let by_partition = |left: &NotReady, right: &NotReady| {
            (&left.topic, left.partition).cmp(&(&right.topic, right.partition))
        };
        readiness.not_ready.sort_by(by_partition);
        if readiness.is_ready() {
            self.was_ready.store(true, Ordering::Relaxed);
        }
        readiness
    }

    /// Whether the leader reports the local replica in sync; `None` until it reports, briefly after each leader change.
    fn reported_in_sync(&self, topic: TopicId, partition: &LocalPartition) -> Option<bool> {
        let group = GroupId::Log {
            topic,
            partition: partition.partition,
        };
        let view = self.leader_view(&partition.topic, group)?;
        let has_reported = !view.in_sync.is_empty();
        has_reported.then(|| view.in_sync.contains(&self.replica()))
    }

    fn metadata_problem(&self) -> Option<String> {
        if self.is_stopping() {
            return Some(SHUTTING_DOWN.to_owned());
        }
        if let Err(NotJoined { reason }) = self.joined() {
            return Some(reason);
        }
        if !self.partitions.is_complete() {
            return Some("it is not known here yet which partitions this broker has".to_owned());
        }
        let metadata = "the cluster's metadata";
        self.state_group_problem(&self.metadata, metadata)
            .or_else(|| {
                self.service_groups()
                    .find_map(|slot| self.service_problem(slot))
            })
    }

    fn service_problem(&self, slot: &dyn AnyStateGroup) -> Option<String> {
        let what = slot.description();
        match (slot.handle(), slot.founding()) {
            (Some(group), _) => self.state_group_problem(group, what),
            (None, StateGroupFounding::OnFirstUse(is_used)) if !self.state(is_used) => None,
            (None, _) => slot
                .problem()
                .or_else(|| Some(format!("{what} is being opened"))),
        }
    }

    fn state_group_problem(&self, group: &GroupHandle, what: &str) -> Option<String> {
        let status = group.status();
        let mut voters = group.members().voters;
        // With only two voters, an unreachable leader does not make this broker unready. As with partitions, the
        // surviving broker serves what it can.
        let can_spare_one = voters.len() > 2;
        let is_there = |leader: &ReplicaId| !can_spare_one || self.is_replica_reachable(*leader);
        let leader = status.leader.filter(is_there);
        if group.half_voters().contains(&self.replica()) {
            voters.remove(&self.replica());
        }
        match status.stopped {
            Some(reason) => Some(reason.to_string()),
            None if !status.serves && leader.is_none() => Some(format!("{what} has no leader")),
            None => (!self.votes_as_required(&voters))
                .then(|| format!("this broker is to vote on {what}, and does not yet")),
        }
    }

    /// Whether this broker votes in the state group if it should, and the voters on replaced disks have been removed.
    /// Replacing another disk before then could cost the group its quorum.
    fn votes_as_required(&self, voters: &BTreeSet<ReplicaId>) -> bool {
        let here = self.replica();
        let wanted = self.state(|state| state.metadata_members(&BTreeSet::new()).voters);
        // An initial broker may not have registered yet.
        let is_replaced =
            |voter: &ReplicaId| self.broker_of(*voter).is_none() && !wanted.contains(voter);
        !wanted.contains(&here) || (voters.contains(&here) && !voters.iter().any(is_replaced))
    }

    fn judge_slot(
        &self,
        topic: &Topic,
        partition: PartitionIndex,
        local: LocalReplicaState,
    ) -> Option<NotReadyReason> {
        let unusable = |error| NotReadyReason::Unusable(At::new(topic.name(), partition, error));
        match local {
            LocalReplicaState::Opening => Some(unusable(PartitionError::Opening)),
            LocalReplicaState::Failed { error, .. } => Some(unusable(error)),
            LocalReplicaState::Open(partition) => self.judge_open(topic, &partition),
        }
    }

    /// Whether an operator's move added this replica and it does not vote yet, so that it cannot affect availability.
    /// False for the replacement of a lost disk, which does affect availability because the replica that it replaces
    /// was a voter.
    fn is_incoming_learner(&self, partition: &Partition, voters: &[ReplicaId]) -> bool {
        let here = self.replica();
        let is_known = |replica: &ReplicaId| self.broker_of(*replica).is_some();
        partition.adding().any(|replica| replica == here)
            && !voters.contains(&here)
            && partition.moved_from.iter().all(is_known)
    }

    /// Whether a move has removed this replica from the voters. Such a replica hears no leader once it has left the
    /// group, but stays open until the move ends.
    fn has_left(&self, partition: &Partition, voters: &[ReplicaId]) -> bool {
        partition.removing.contains(&self.replica()) && !voters.contains(&self.replica())
    }

    /// Whether a move adds or removes the local replica.
    fn is_moving(&self, topic: &Topic, partition: PartitionIndex) -> bool {
        let here = self.replica();
        topic.partition(partition).is_some_and(|placed| {
            placed.removing.contains(&here) || placed.adding().any(|replica| replica == here)
        })
    }

    fn judge_open(&self, topic: &Topic, partition: &LocalPartition) -> Option<NotReadyReason> {
        let status = partition.group.status();
        if let Some(reason) = status.stopped {
            let stopped = partition.stopped(&reason);
            return Some(NotReadyReason::Unusable(partition.at(stopped)));
        }
        let placed = topic.partition(partition.partition);
        let voters = &status.voters;
        if placed
            .is_some_and(|it| self.is_incoming_learner(it, voters) || self.has_left(it, voters))
        {
            return None;
        }
        // With one or two replicas none can be spared. If the survivor became unready, one failure would take all
        // brokers out of service, including partitions that still have a quorum.
        let can_spare_one = status.voters.len() > 2;
        let does_quorum_keep_up = status.in_sync.len() > status.voters.len() / 2;
        // A reachable broker is not enough: the old leader's broker may be back without its replica leading, while no
        // quorum is left to elect another leader.
        let is_heard = |leader| leader == self.replica() || partition.group.hears_leader();
        let is_there = |leader: &ReplicaId| {
            !can_spare_one || (self.is_replica_reachable(*leader) && is_heard(*leader))
        };
        let is_lost = placed.is_some_and(|p| self.lost(topic, partition.partition, p).is_some());
        let is_one_away = || {
            status
                .voters
                .iter()
                .any(|voter| !self.is_replica_reachable(*voter))
        };
        let has_timed_out = self.started.elapsed() > OTHERS_WAIT_MAX;
        let is_unrecoverable_here = is_lost || (!can_spare_one && has_timed_out && is_one_away());
        let settled = partition.group.log().settled();
        if let Some(file) = settled.and_then(|files| files.damaged_file())
            && status.voters.len() > 1
            && !is_unrecoverable_here
        {
            return Some(NotReadyReason::Repairing(file));
        }
        judge(ReadinessInputs {
            is_unrecoverable_here,
            leader: status.leader.filter(is_there),
            leads: status.leader == Some(self.replica()),
            serves: status.serves,
            // Under load a quorum may respond but lag; on a busy machine it may be in sync but respond late.
            has_quorum: !can_spare_one || does_quorum_keep_up || partition.group.is_confirmed(),
            keeps_up: partition.keeps_up(self.reported_in_sync(topic.id(), partition)),
            is_being_moved: self.was_ready.load(Ordering::Relaxed)
                && self.is_moving(topic, partition.partition),
            high_watermark: status.high_watermark,
            // A new leader may have truncated uncommitted records: do not wait for those.
            durable_at_start: partition.durable_at_start.min(status.log_end),
        })
    }
}

/// Why an open, running partition is not ready yet; `None` if it is ready. Pure.
fn judge(facts: ReadinessInputs) -> Option<NotReadyReason> {
    if facts.is_unrecoverable_here {
        None
    } else if facts.leader.is_none() {
        Some(NotReadyReason::NoLeader)
    } else if facts.leads && !facts.serves {
        Some(NotReadyReason::LeaderNotYetServing)
    } else if facts.leads && !facts.has_quorum {
        Some(NotReadyReason::NoQuorum)
    } else if facts.is_being_moved {
        None
    } else if !facts.leads && !facts.keeps_up {
        Some(NotReadyReason::CatchingUp)
    } else if facts.high_watermark < facts.durable_at_start {
        Some(NotReadyReason::Behind {
            high_watermark: facts.high_watermark,
            durable_end: facts.durable_at_start,
        })
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const READY: ReadinessInputs = ReadinessInputs {
        is_unrecoverable_here: false,
        leader: Some(ReplicaId::new(0)),
        leads: true,
        serves: true,
        has_quorum: true,
        keeps_up: true,
        is_being_moved: false,
        high_watermark: Offset::new(10),
        durable_at_start: Offset::new(10),
    };

    #[test]
    fn a_partition_is_ready_once_its_leader_shows_all_that_was_durable() {
        assert_eq!(judge(READY), None);
        let behind = ReadinessInputs {
            high_watermark: Offset::new(9),
            ..READY
        };
        assert_eq!(
            judge(behind),
            Some(NotReadyReason::Behind {
                high_watermark: Offset::new(9),
                durable_end: Offset::new(10),
            })
        );
    }

    #[test]
    fn a_partition_without_a_leader_that_serves_is_not_ready() {
        let leaderless = ReadinessInputs {
            leader: None,
            ..READY
        };
        assert_eq!(judge(leaderless), Some(NotReadyReason::NoLeader));
        let lost = ReadinessInputs {
            is_unrecoverable_here: true,
            ..leaderless
        };
        assert_eq!(judge(lost), None);
        let fresh = ReadinessInputs {
            serves: false,
            ..READY
        };
        assert_eq!(judge(fresh), Some(NotReadyReason::LeaderNotYetServing));
        let alone = ReadinessInputs {
            has_quorum: false,
            ..READY
        };
        assert_eq!(judge(alone), Some(NotReadyReason::NoQuorum));
        // A follower is ready although it serves no clients.
        let follower = ReadinessInputs {
            leads: false,
            serves: false,
            has_quorum: false,
            ..READY
        };
        assert_eq!(judge(follower), None);
        let lagging = ReadinessInputs {
            keeps_up: false,
            ..follower
        };
        assert_eq!(judge(lagging), Some(NotReadyReason::CatchingUp));
        let arriving = ReadinessInputs {
            is_being_moved: true,
            ..lagging
        };
        assert_eq!(judge(arriving), None);
    }
}
