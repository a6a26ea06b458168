//! A test coordinator. It decides requests in rounds and applies each entry to the state and to a copy that sees only
//! the encoded bytes.

use std::collections::BTreeMap;
use std::time::Duration;

use metadata::command::{AddPartitions, CreateTopic, FormCluster, RegisterBroker};
use metadata::{ClusterState, Command, Limits, Placement, ReplicationFactor};
use model::{
    BrokerId, ClusterId, DiskEpoch, DiskId, GroupName, MemberId, PartitionIndex, ReplicaId,
    Timestamp, TopicId, TopicName,
};
use replication::StateMachine;
use tokio::time::Instant;

use super::super::delete::forget_the_old;
use super::super::group::Group;
use super::super::machine::{GroupsMachine, TAKEN, encode};
use super::super::request::{Desk, Request};
use super::super::round::Round;
use super::super::sessions::Sessions;
use super::super::state::Entry;
use super::super::{Assigned, GroupHeartbeat, JoinGroup, MemberSettings, Place, Subscription};
use crate::GroupError;

pub(super) struct Stage {
    pub(super) cluster: ClusterState,
    machine: GroupsMachine,
    /// Has read every entry, as a follower does.
    follower: GroupsMachine,
    sessions: Sessions,
    /// Simulates full rounds, which defer the target assignment.
    pub(super) is_full: bool,
    created: u8,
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

pub(super) fn place(name: &str, partition: u32) -> Place {
    (topic(name), PartitionIndex::new(partition))
}

pub(super) fn settings(topics: &[&str]) -> MemberSettings {
    MemberSettings {
        subscription: Subscription {
            topics: topics.iter().map(|name| topic(name)).collect(),
            pattern: None,
        },
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 60_000,
        ..MemberSettings::default()
    }
}

impl Stage {
    /// With these topics and partition counts.
    pub(super) fn of(topics: &[(&str, u32)]) -> Self {
        let mut stage = Self {
            cluster: ClusterState::new(),
            machine: GroupsMachine::default(),
            follower: GroupsMachine::default(),
            sessions: Sessions::default(),
            is_full: false,
            created: 0,
            now: Instant::now(),
            time: Timestamp::from_millis(1_700_000_000_000),
        };
        stage.change(Command::FormCluster(FormCluster {
            cluster: ClusterId::from_bytes([1; 16]),
            initial_brokers: 1,
            limits: Limits::default(),
        }));
        stage.change(Command::RegisterBroker(RegisterBroker {
            broker: BrokerId::new(0),
            disk: DiskId::from_bytes([1; 16]),
            start_counter: 1,
            epoch: DiskEpoch {
                number: 1,
                nonce: 1,
            },
            bears: Some(ReplicaId::new(0)),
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
        self.change(Command::CreateTopic(CreateTopic {
            id: TopicId::from_bytes([self.created; 16]),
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
        self.sessions = Sessions::default();
        self.sessions.adopt(self.machine.groups(), self.now);
    }

    /// Decides something in a round of its own; what has changed is replicated.
    pub(super) fn round<T>(&mut self, decide: impl FnOnce(&mut Desk<'_, '_>) -> T) -> T {
        let state = self.machine.groups();
        let mut round = Round::new(state, &self.cluster, (self.now, self.time));
        for (name, kept) in &state.groups {
            let consumer = &kept.group.consumer;
            if consumer.is_to_aim || !consumer.knows_topics(&self.cluster) {
                round.aim_later(name);
            }
        }
        let is_full = self.is_full;
        if !is_full {
            aim(&mut round);
        }
        self.sessions.expire(&mut round);
        let mut desk = Desk {
            round: &mut round,
            sessions: &mut self.sessions,
        };
        let answer = decide(&mut desk);
        if !is_full {
            aim(desk.round);
        }
        let changes = round.decided().changes;
        if !changes.is_empty() {
            let entry = encode(&Entry {
                version: state.version,
                metadata: 0,
                changes,
            })
            .unwrap();
            for machine in [&mut self.machine, &mut self.follower] {
                assert_eq!(machine.apply(&entry).unwrap(), TAKEN);
            }
        }
        let mut restored = GroupsMachine::default();
        restored.restore(&self.follower.snapshot()).unwrap();
        assert_eq!(restored.groups(), self.machine.groups());
        answer
    }

    /// Decides a request once; `None` if it is parked.
    pub(super) fn ask<R: Request>(
        &mut self,
        request: &mut R,
    ) -> Option<Result<R::Answer, GroupError>> {
        self.round(|desk| {
            let answer = request.decide(desk);
            answer.or_else(|| {
                aim(desk.round);
                request.decide(desk)
            })
        })
    }

    /// Breaks the request's connection.
    pub(super) fn break_off<R: Request>(&mut self, request: &R) {
        request.is_lost(&mut self.sessions, self.now);
    }

    /// Decides a request that must not be parked.
    pub(super) fn answer<R: Request>(&mut self, mut request: R) -> Result<R::Answer, GroupError> {
        self.ask(&mut request).expect("is answered at once")
    }

    pub(super) fn join(
        &mut self,
        name: &str,
        settings: MemberSettings,
    ) -> Result<Assigned, GroupError> {
        self.answer(JoinGroup::new(group(), member(name), settings, None))
    }

    /// Heartbeats without a long poll.
    pub(super) fn beat(&mut self, name: &str, told: &Assigned) -> Result<Assigned, GroupError> {
        let held = told.partitions.clone();
        self.answer(GroupHeartbeat::new(
            group(),
            member(name),
            told.epoch,
            held,
            self.now,
        ))
    }

    pub(super) fn forget_the_old(&mut self, retention: Duration) {
        self.round(|desk| forget_the_old(desk.round, retention));
    }

    pub(super) fn group(&self) -> Option<&Group> {
        let kept = self.machine.groups().groups.get(&group());
        kept.map(|kept| &*kept.group)
    }
}

fn aim(round: &mut Round<'_>) {
    for name in round.take_to_aim() {
        round.aim(&name);
    }
}

fn placements(count: u32) -> Vec<Placement> {
    let replicas = vec![ReplicaId::new(0)];
    vec![Placement { replicas }; count as usize]
}
