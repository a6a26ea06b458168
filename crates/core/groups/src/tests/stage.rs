//! A test coordinator. It decides requests in rounds and applies each entry to the state and to a copy that sees only
//! the encoded bytes.

use std::collections::BTreeMap;
use std::time::Duration;

use metadata::command::{AddPartitions, CreateTopicCommand, FormCluster, RegisterBroker};
use metadata::{ClusterLimits, ClusterState, Command, ReplicaPlacement, ReplicationFactor};
use model::{
    BrokerId, ClusterId, DiskEpoch, DiskId, GroupName, MemberId, PartitionIndex, ReplicaId,
    Timestamp, TopicId, TopicName,
};
use tokio::time::Instant;

use super::super::delete::expire_offsets;
use super::super::group::GroupRecord;
use super::super::machine::{APPLIED, GroupsMachine, encode};
use super::super::request::{CoordinatorRequest, DecisionContext};
use super::super::round::CoordinatorRound;
use super::super::sessions::MemberSessions;
use super::super::state::CoordinatorEntry;
use super::super::{
    GroupHeartbeat, JoinGroup, LeaveGroup, MemberAssignment, MemberSettings, NamedPartition,
    TopicSubscription,
};
use crate::GroupError;

pub(super) struct Stage {
    pub(super) cluster: ClusterState,
    pub(super) machine: GroupsMachine,
    /// Has read every entry, as a follower does.
    follower: GroupsMachine,
    sessions: MemberSessions,
    /// Simulates full rounds, which defer the target assignment.
    pub(super) is_full: bool,
    pub(super) offset_bytes_max: u64,
    created: u16,
    pub(super) now: Instant,
    pub(super) time: Timestamp,
}

pub(super) fn group() -> GroupName {
    GroupName::new("readers").unwrap()
}

pub(super) fn member(name: &str) -> MemberId {
    MemberId::new(name).unwrap()
}

pub(super) fn topic(name: &str) -> TopicName {
    TopicName::new(name).unwrap()
}

pub(super) fn named_partition(name: &str, partition: u32) -> NamedPartition {
    (topic(name), PartitionIndex::new(partition))
}

pub(super) fn settings(topics: &[&str]) -> MemberSettings {
    MemberSettings {
        subscription: TopicSubscription {
            topics: topics.iter().map(|name| topic(name)).collect(),
            pattern: None,
        },
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 60_000,
        ..MemberSettings::default()
    }
}

/// The heartbeat of a member that holds its assignment.
pub(super) fn heartbeat(name: &str, assignment: &MemberAssignment, by: Instant) -> GroupHeartbeat {
    let held = assignment.partitions.clone();
    GroupHeartbeat::new(group(), member(name), assignment.epoch, held, by)
}

impl Stage {
    /// With these topics and partition counts.
    pub(super) fn of(topics: &[(&str, u32)]) -> Self {
        let mut stage = Self {
            cluster: ClusterState::new(),
            machine: GroupsMachine::default(),
            follower: GroupsMachine::default(),
            sessions: MemberSessions::default(),
            is_full: false,
            offset_bytes_max: u64::MAX,
            created: 0,
            now: Instant::now(),
            time: Timestamp::from_millis(1_700_000_000_000),
        };
        stage.change(Command::FormCluster(FormCluster {
            cluster: ClusterId::from_bytes([1; 16]),
            initial_brokers: 1,
            limits: ClusterLimits::default(),
        }));
        stage.change(Command::RegisterBroker(RegisterBroker {
            broker: BrokerId::new(0),
            disk: DiskId::from_bytes([1; 16]),
            start_counter: 1,
            epoch: DiskEpoch {
                number: 1,
                nonce: 1,
            },
            existing_replica: Some(ReplicaId::new(0)),
            grpc_address: "broker:7700".to_owned(),
            peer_address: "broker:7701".to_owned(),
            kafka_address: None,
            rack: None,
        }));
        for (name, partitions) in topics {
            stage.create(name, *partitions);
        }
        stage
    }

    fn change(&mut self, command: Command) {
        self.cluster.apply(&command).expect("is allowed");
    }

    pub(super) fn create(&mut self, name: &str, partitions: u32) {
        self.created += 1;
        self.change(Command::CreateTopic(CreateTopicCommand {
            id: TopicId::from_bytes(u128::from(self.created).to_be_bytes()),
            name: topic(name),
            replication_factor: ReplicationFactor::new(1).unwrap(),
            partitions: placements(partitions),
            configs: BTreeMap::new(),
        }));
    }

    pub(super) fn grow(&mut self, name: &str, more: u32) {
        let known = self.cluster.topic_named(&topic(name)).unwrap().clone();
        self.change(Command::AddPartitions(AddPartitions {
            topic: known.id(),
            first: PartitionIndex::new(known.partition_count()),
            partitions: placements(more),
        }));
    }

    pub(super) fn delete(&mut self, name: &str) {
        let id = self.cluster.topic_named(&topic(name)).unwrap().id();
        self.change(Command::DeleteTopic(id));
    }

    /// Advances the clock.
    pub(super) fn pass(&mut self, time: Duration) {
        self.now += time;
        self.time = self.time.plus(time);
        self.round(|_| ());
    }

    /// Fails over to a new coordinator, which has only the replicated state.
    pub(super) fn fail_over(&mut self) {
        self.sessions = MemberSessions::default();
        self.sessions.adopt(self.machine.groups(), self.now);
    }

    /// Decides something in a round of its own; what has changed is replicated.
    pub(super) fn round<T>(&mut self, decide: impl FnOnce(&mut DecisionContext<'_, '_>) -> T) -> T {
        let state = self.machine.groups();
        let mut round = CoordinatorRound::new(
            state,
            &self.cluster,
            (self.now, self.time),
            self.offset_bytes_max,
        );
        for (name, kept) in &state.groups {
            let consumer = &kept.group.consumer;
            if consumer.is_target_stale || !consumer.knows_topics(&self.cluster) {
                round.invalidate_target(name);
            }
        }
        let is_full = self.is_full;
        if !is_full {
            compute_targets(&mut round);
        }
        self.sessions.expire(&mut round);
        round.expire_transactions();
        let mut context = DecisionContext {
            round: &mut round,
            sessions: &mut self.sessions,
        };
        let answer = decide(&mut context);
        if !is_full {
            compute_targets(context.round);
        }
        let changes = round.decided().changes;
        if !changes.is_empty() {
            let entry = encode(&CoordinatorEntry {
                version: state.version,
                metadata: 0,
                changes,
            })
            .unwrap();
            for machine in [&mut self.machine, &mut self.follower] {
                assert_eq!(machine.apply(&entry).unwrap(), APPLIED);
            }
        }
        let mut restored = GroupsMachine::default();
        let snapshot = self.follower.snapshot();
        GroupsMachine::check(&snapshot).unwrap();
        assert!(GroupsMachine::check(&snapshot[..snapshot.len() - 1]).is_err());
        restored.restore(&snapshot).unwrap();
        assert_eq!(restored.groups(), self.machine.groups());
        answer
    }

    /// Decides a request once; `None` if it is parked.
    pub(super) fn ask<R: CoordinatorRequest>(
        &mut self,
        request: &mut R,
    ) -> Option<Result<R::Answer, GroupError>> {
        self.round(|context| {
            let answer = request.decide(context).transpose();
            answer.or_else(|| {
                compute_targets(context.round);
                request.decide(context).transpose()
            })
        })
    }

    /// Breaks the request's connection.
    pub(super) fn break_off<R: CoordinatorRequest>(&mut self, request: &R) {
        request.on_disconnect(&mut self.sessions, self.now);
    }

    /// Decides a request that must not be parked.
    pub(super) fn answer<R: CoordinatorRequest>(
        &mut self,
        mut request: R,
    ) -> Result<R::Answer, GroupError> {
        self.ask(&mut request).expect("is answered at once")
    }

    pub(super) fn join(
        &mut self,
        name: &str,
        settings: MemberSettings,
    ) -> Result<MemberAssignment, GroupError> {
        self.answer(JoinGroup::new(group(), member(name), settings, None))
    }

    pub(super) fn leave(&mut self, name: &str) -> Result<(), GroupError> {
        let (group, member) = (group(), member(name));
        self.answer(LeaveGroup { group, member })
    }

    pub(super) fn has_member(&self, name: &str) -> bool {
        self.group()
            .unwrap()
            .members()
            .any(|id| id.as_str() == name)
    }

    /// Heartbeats without a long poll.
    pub(super) fn beat(
        &mut self,
        name: &str,
        assignment: &MemberAssignment,
    ) -> Result<MemberAssignment, GroupError> {
        self.answer(heartbeat(name, assignment, self.now))
    }

    pub(super) fn forget_the_old(&mut self, retention: Duration) {
        self.round(|context| expire_offsets(context.round, retention));
    }

    pub(super) fn offset_bytes(&self) -> u64 {
        self.machine.offset_bytes()
    }

    pub(super) fn group(&self) -> Option<&GroupRecord> {
        let kept = self.machine.groups().groups.get(&group());
        kept.map(|kept| &*kept.group)
    }
}

fn compute_targets(round: &mut CoordinatorRound<'_>) {
    for name in round.take_pending_targets() {
        round.compute_target_assignment(&name);
    }
}

fn placements(count: u32) -> Vec<ReplicaPlacement> {
    let replicas = vec![ReplicaId::new(0)];
    vec![ReplicaPlacement { replicas }; count as usize]
}
