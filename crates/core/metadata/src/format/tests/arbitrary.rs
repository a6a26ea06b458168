//! Commands and answers of every kind with any content, and states reached by random commands.

use std::collections::BTreeMap;

use model::{
    BrokerId, ClusterId, DiskEpoch, DiskId, PartitionIndex, ProducerId, ReplicaId, TopicId,
    TopicName,
};
use proptest::collection::{btree_map, btree_set, vec};
use proptest::prelude::*;
use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};

use super::arbitrary_access::{any_access_command, any_access_refusal};
use crate::access::tests::next_change;
use crate::apply::tests::{form, new_topic, register, topic_id};
use crate::broker::BrokerAdminState;
use crate::command::{
    AcceptLoss, AcceptedDoubt, AddPartitions, AllocateProducerIds, Command, CompleteMoves,
    CompletedMove, ConfirmRemoved, CreateTopicCommand, DrainBroker, EndedDoubt, FormCluster,
    NoteDoubts, PartitionReassignment, ReassignPartitions, RegisterBroker, ReportedDoubt,
    TopicIdPartition, UpdateTopicConfigs,
};
use crate::config::ConfigError;
use crate::limits::ClusterLimits;
use crate::outcome::CommandReply;
use crate::placement::PlacementHints;
use crate::refusal::MetadataRefusal;
use crate::replication_factor::ReplicationFactor;
use crate::state::ClusterState;
use crate::topic::{Partition, ReplicaPlacement};

/// A state after the given number of random commands, most of them valid.
pub(super) fn run(rng: &mut StdRng, commands: u8) -> ClusterState {
    let mut state = ClusterState::new();
    state
        .apply(&form(rng.random_range(1..=3), ClusterLimits::default()))
        .unwrap();
    for number in 0..commands {
        let command = next_command(rng, &state, number);
        let before = state.clone();
        if state.apply(&command).is_err() {
            assert_eq!(state, before, "a refused command changed the state");
        }
    }
    state
}

/// A command that may well be accepted; `number` makes its ids unlike those of others.
pub(super) fn next_command(rng: &mut StdRng, state: &ClusterState, number: u8) -> Command {
    let topic = rng.random_range(0..=number);
    let name = TopicName::new(&format!("topic-{}", topic % 7)).unwrap();
    let planned = match rng.random_range(0..17) {
        0 => Ok(register(
            rng.random_range(0..5),
            rng.random_range(0..9),
            number.into(),
        )),
        1..=3 => state
            .plan_topic(
                &PlacementHints::default(),
                topic_id(number),
                &new_topic(name.as_str(), rng.random_range(1..9)),
            )
            .map(|plan| plan.command),
        4 => state.plan_partitions(
            &PlacementHints::default(),
            &name,
            rng.random_range(1..20),
            None,
        ),
        5 => Ok(Command::DeleteTopic(topic_id(topic))),
        6 => Ok(Command::AllocateProducerIds(AllocateProducerIds {
            broker: BrokerId::new(0),
            count: rng.random_range(1..1000),
        })),
        7 | 8 => Ok(next_reassignment(rng, state)),
        9 => Ok(next_completion(rng, state)),
        14..=16 => Ok(Command::ChangeAccess(next_change(rng))),
        12 | 13 => Ok(next_doubt(rng, state, number)),
        10 => Ok(match rng.random_range(0..4) {
            0 => Command::DecommissionBroker(BrokerId::new(rng.random_range(0..5))),
            1 => Command::UndrainBroker(BrokerId::new(rng.random_range(0..5))),
            _ => Command::DrainBroker(DrainBroker {
                broker: BrokerId::new(rng.random_range(0..5)),
                start_counter: number.into(),
            }),
        }),
        _ => Ok(Command::UpdateTopicConfigs(UpdateTopicConfigs {
            topic: topic_id(topic),
            set: BTreeMap::from([("retention.ms".to_owned(), number.to_string())]),
            remove: [String::from("flush.ms")].into(),
        })),
    };
    planned.unwrap_or_else(|_| register(0, 0, number.into()))
}

/// Some partition's replicas in another order, or on other brokers.
fn next_reassignment(rng: &mut StdRng, state: &ClusterState) -> Command {
    let moves = some_partition(rng, state).map(|(id, partition)| {
        let mut borne: Vec<_> = state.brokers().map(|broker| broker.replica).collect();
        borne.shuffle(rng);
        borne.truncate(partition.replicas.len());
        PartitionReassignment {
            topic: id.topic,
            partition: id.partition,
            epoch: partition.epoch,
            replicas: borne,
        }
    });
    Command::ReassignPartitions(ReassignPartitions {
        moves: moves.into_iter().collect(),
    })
}

fn next_completion(rng: &mut StdRng, state: &ClusterState) -> Command {
    let moves = some_partition(rng, state).map(|(id, partition)| CompletedMove {
        topic: id.topic,
        partition: id.partition,
        epoch: partition.epoch,
    });
    Command::CompleteMoves(CompleteMoves {
        moves: moves.into_iter().collect(),
    })
}

/// A doubt of some partition's replica arises, ends, or is accepted.
fn next_doubt(rng: &mut StdRng, state: &ClusterState, number: u8) -> Command {
    let found = some_partition(rng, state);
    let doubtful = found.and_then(|(id, partition)| {
        let replica = *partition.replicas.choose(rng)?;
        Some((id, replica, partition.doubts.first().copied()))
    });
    let Some((id, replica, known)) = doubtful else {
        return Command::DeleteTopic(topic_id(number));
    };
    let accepted = known.map(|doubt| AcceptedDoubt {
        partition: id.partition,
        replica: doubt.replica,
        since: doubt.since,
    });
    let arisen = ReportedDoubt {
        topic: id.topic,
        partition: id.partition,
        since: rng.random_range(0..9),
    };
    match rng.random_range(0..3) {
        0 => Command::AcceptLoss(AcceptLoss {
            topic: id.topic,
            doubts: accepted.into_iter().collect(),
        }),
        1 => Command::NoteDoubts(NoteDoubts {
            replica,
            arisen: Vec::new(),
            ended: vec![EndedDoubt {
                topic: id.topic,
                partition: id.partition,
                is_lost: rng.random(),
            }],
        }),
        _ => Command::NoteDoubts(NoteDoubts {
            replica,
            arisen: vec![arisen],
            ended: Vec::new(),
        }),
    }
}

fn some_partition<'a>(
    rng: &mut StdRng,
    state: &'a ClusterState,
) -> Option<(TopicIdPartition, &'a Partition)> {
    let all: Vec<_> = state
        .topics()
        .flat_map(|topic| {
            (0..)
                .zip(topic.partitions())
                .map(|found| (topic.id(), found))
        })
        .collect();
    let (topic, (index, partition)) = all.choose(rng)?;
    let partition_index = PartitionIndex::new(*index);
    Some((
        TopicIdPartition {
            topic: *topic,
            partition: partition_index,
        },
        partition,
    ))
}

fn text() -> impl Strategy<Value = String> {
    prop_oneof!["[a-z.]{0,12}", ".{0,8}"]
}

fn texts() -> impl Strategy<Value = BTreeMap<String, String>> {
    btree_map(text(), text(), 0..5)
}

fn topic() -> impl Strategy<Value = TopicId> {
    any::<[u8; 16]>().prop_map(TopicId::from_bytes)
}

fn cluster() -> impl Strategy<Value = ClusterId> {
    any::<[u8; 16]>().prop_map(ClusterId::from_bytes)
}

fn disk() -> impl Strategy<Value = DiskId> {
    any::<[u8; 16]>().prop_map(DiskId::from_bytes)
}

fn broker() -> impl Strategy<Value = BrokerId> {
    any::<u32>().prop_map(BrokerId::new)
}

fn replica() -> impl Strategy<Value = ReplicaId> {
    any::<u64>().prop_map(ReplicaId::new)
}

fn name() -> impl Strategy<Value = TopicName> {
    "[a-zA-Z0-9_-]{1,20}".prop_map(|text| TopicName::new(&text).unwrap())
}

fn partitions() -> impl Strategy<Value = Vec<ReplicaPlacement>> {
    vec(
        vec(replica(), 0..4).prop_map(|replicas| ReplicaPlacement { replicas }),
        0..5,
    )
}

fn partition_id() -> impl Strategy<Value = TopicIdPartition> {
    (topic(), any::<u32>()).prop_map(|(topic, partition)| TopicIdPartition {
        topic,
        partition: PartitionIndex::new(partition),
    })
}

fn broker_state() -> impl Strategy<Value = BrokerAdminState> {
    prop_oneof![
        Just(BrokerAdminState::Active),
        any::<u64>().prop_map(|start_counter| BrokerAdminState::Draining { start_counter }),
        Just(BrokerAdminState::Decommissioning),
        Just(BrokerAdminState::Decommissioned),
    ]
}

fn any_move() -> impl Strategy<Value = Command> {
    let reassigned = (partition_id(), any::<u64>(), vec(replica(), 0..4));
    let reassigned = reassigned.prop_map(|(id, epoch, replicas)| PartitionReassignment {
        topic: id.topic,
        partition: id.partition,
        epoch,
        replicas,
    });
    let completed = (partition_id(), any::<u64>()).prop_map(|(id, epoch)| CompletedMove {
        topic: id.topic,
        partition: id.partition,
        epoch,
    });
    prop_oneof![
        vec(reassigned, 0..4)
            .prop_map(|moves| Command::ReassignPartitions(ReassignPartitions { moves })),
        vec(completed, 0..4).prop_map(|moves| Command::CompleteMoves(CompleteMoves { moves })),
        (replica(), vec(partition_id(), 0..4)).prop_map(|(replica, partitions)| {
            Command::ConfirmRemoved(ConfirmRemoved {
                replica,
                partitions,
            })
        }),
        (broker(), any::<u64>()).prop_map(|(broker, start_counter)| {
            Command::DrainBroker(DrainBroker {
                broker,
                start_counter,
            })
        }),
        broker().prop_map(Command::UndrainBroker),
        (
            replica(),
            vec((partition_id(), any::<u64>()), 0..4),
            vec((partition_id(), any::<bool>()), 0..4)
        )
            .prop_map(|(replica, arisen, ended)| {
                let ended = ended.into_iter().map(|(id, is_lost)| EndedDoubt {
                    topic: id.topic,
                    partition: id.partition,
                    is_lost,
                });
                let arisen = arisen.into_iter().map(|(id, since)| ReportedDoubt {
                    topic: id.topic,
                    partition: id.partition,
                    since,
                });
                Command::NoteDoubts(NoteDoubts {
                    replica,
                    arisen: arisen.collect(),
                    ended: ended.collect(),
                })
            }),
        (partition_id(), replica(), any::<u64>()).prop_map(|(id, replica, since)| {
            Command::AcceptLoss(AcceptLoss {
                topic: id.topic,
                doubts: vec![AcceptedDoubt {
                    partition: id.partition,
                    replica,
                    since,
                }],
            })
        }),
        broker().prop_map(Command::DecommissionBroker),
    ]
}

fn limits() -> impl Strategy<Value = ClusterLimits> {
    any::<[u32; 4]>().prop_map(|[partitions_per_topic, partitions, topics, brokers]| {
        ClusterLimits {
            partitions_per_topic,
            partitions,
            topics,
            brokers,
        }
    })
}

fn register_broker() -> impl Strategy<Value = RegisterBroker> {
    let maybe = || proptest::option::of(text());
    let texts = (text(), text(), maybe(), maybe());
    let bears = proptest::option::of(any::<u64>().prop_map(ReplicaId::new));
    let start = (any::<u64>(), any::<u64>(), any::<u64>());
    (broker(), disk(), start, bears, texts).prop_map(
        |(broker, disk, start, bears, (grpc_address, peer_address, kafka_address, rack))| {
            RegisterBroker {
                broker,
                disk,
                start_counter: start.0,
                epoch: DiskEpoch {
                    number: start.1,
                    nonce: start.2,
                },
                existing_replica: bears,
                grpc_address,
                peer_address,
                kafka_address,
                rack,
            }
        },
    )
}

fn create_topic() -> impl Strategy<Value = CreateTopicCommand> {
    (topic(), name(), 1u16.., partitions(), texts()).prop_map(
        |(id, name, factor, partitions, configs)| CreateTopicCommand {
            id,
            name,
            replication_factor: ReplicationFactor::new(factor).unwrap(),
            partitions,
            configs,
        },
    )
}

pub(super) fn any_command() -> impl Strategy<Value = Command> {
    prop_oneof![
        (cluster(), any::<u32>(), limits()).prop_map(|(cluster, initial_brokers, limits)| {
            Command::FormCluster(FormCluster {
                cluster,
                initial_brokers,
                limits,
            })
        }),
        limits().prop_map(Command::SetLimits),
        register_broker().prop_map(Command::RegisterBroker),
        create_topic().prop_map(Command::CreateTopic),
        topic().prop_map(Command::DeleteTopic),
        (topic(), texts(), btree_set(text(), 0..4)).prop_map(|(topic, set, remove)| {
            Command::UpdateTopicConfigs(UpdateTopicConfigs { topic, set, remove })
        }),
        (topic(), any::<u32>(), partitions()).prop_map(|(topic, first, partitions)| {
            Command::AddPartitions(AddPartitions {
                topic,
                first: PartitionIndex::new(first),
                partitions,
            })
        }),
        (broker(), any::<u64>()).prop_map(|(broker, count)| {
            Command::AllocateProducerIds(AllocateProducerIds { broker, count })
        }),
        prop_oneof![any_move(), any_access_command()],
    ]
}

fn any_done() -> impl Strategy<Value = CommandReply> {
    prop_oneof![
        cluster().prop_map(|cluster| CommandReply::ClusterFormed { cluster }),
        Just(CommandReply::LimitsSet),
        (replica(), proptest::option::of(replica()))
            .prop_map(|(replica, replaced)| CommandReply::BrokerRegistered { replica, replaced }),
        (topic(), any::<u32>())
            .prop_map(|(topic, partitions)| CommandReply::TopicCreated { topic, partitions }),
        (topic(), any::<bool>())
            .prop_map(|(topic, existed)| CommandReply::TopicDeleted { topic, existed }),
        topic().prop_map(|topic| CommandReply::ConfigsUpdated { topic }),
        (topic(), any::<u32>())
            .prop_map(|(topic, total)| CommandReply::PartitionsAdded { topic, total }),
        (any::<u64>(), any::<u64>()).prop_map(|(first, count)| CommandReply::ProducerIds {
            first: ProducerId::new(first),
            count
        }),
        any::<u64>().prop_map(|changed| CommandReply::PartitionsReassigned { changed }),
        any::<u64>().prop_map(|completed| CommandReply::MovesCompleted { completed }),
        vec(partition_id(), 0..4)
            .prop_map(|partitions| CommandReply::RemovalConfirmed { partitions }),
        broker_state().prop_map(|state| CommandReply::BrokerStateSet { state }),
        any::<u64>().prop_map(|changed| CommandReply::DoubtsNoted { changed }),
        any::<u64>().prop_map(|accepted| CommandReply::LossAccepted { accepted }),
        any::<[u64; 2]>()
            .prop_map(|[added, removed]| CommandReply::AccessChanged { added, removed }),
    ]
}

fn any_config_error() -> impl Strategy<Value = ConfigError> {
    let three = || (text(), text(), text());
    prop_oneof![
        (text(), proptest::option::of(text()))
            .prop_map(|(name, closest)| ConfigError::Unknown { name, closest }),
        three().prop_map(|(name, value, bounds)| ConfigError::OutOfBounds {
            name,
            value,
            bounds
        }),
        three().prop_map(|(name, value, reason)| ConfigError::Refused {
            name,
            value,
            reason
        }),
        (text(), any::<i64>(), text(), any::<i64>()).prop_map(
            |(smaller, smaller_value, larger, larger_value)| ConfigError::Conflict {
                smaller,
                smaller_value,
                larger,
                larger_value
            }
        ),
    ]
}

fn any_refusal() -> impl Strategy<Value = MetadataRefusal> {
    prop_oneof![
        any_config_error().prop_map(MetadataRefusal::Config),
        any_access_refusal().prop_map(MetadataRefusal::Access),
        Just(MetadataRefusal::NotFormed),
        (cluster(), cluster())
            .prop_map(|(ours, theirs)| MetadataRefusal::OtherCluster { ours, theirs }),
        (broker(), disk(), any::<u64>(), any::<u64>()).prop_map(
            |(broker, disk, known, presented)| MetadataRefusal::OlderCopyOfDisk {
                broker,
                disk,
                known,
                presented
            }
        ),
        (broker(), disk(), any::<u64>(), any::<u64>()).prop_map(
            |(broker, disk, known, presented)| MetadataRefusal::OtherCopyOfDisk {
                broker,
                disk,
                known,
                presented
            }
        ),
        (name(), topic()).prop_map(|(name, id)| MetadataRefusal::TopicExists { name, id }),
        (any::<u32>(), replica())
            .prop_map(|(partition, replica)| MetadataRefusal::ReplicaTwice { partition, replica }),
        (any::<u64>(), any::<u32>())
            .prop_map(|(wanted, limit)| MetadataRefusal::BadPartitionCount { wanted, limit }),
        (name(), any::<u32>(), any::<u64>(), any::<u64>()).prop_map(
            |(topic, partition, expected, have)| MetadataRefusal::MoveSuperseded {
                topic,
                partition,
                expected,
                have
            }
        ),
        (broker(), broker_state())
            .prop_map(|(broker, state)| MetadataRefusal::IsLeaving { broker, state }),
        (name(), proptest::option::of(any::<u32>()))
            .prop_map(|(topic, partition)| MetadataRefusal::NothingInDoubt { topic, partition }),
    ]
}

pub(super) fn any_answer() -> impl Strategy<Value = Result<CommandReply, MetadataRefusal>> {
    prop_oneof![any_done().prop_map(Ok), any_refusal().prop_map(Err)]
}
