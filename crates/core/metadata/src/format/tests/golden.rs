//! Golden bytes: a change here is a change of the format.

use model::TopicId;

use super::*;
use crate::command::FormCluster;
use crate::placement::PlacementHints;
use crate::refusal::MetadataRefusal;

/// Letters and texts as they are, other bytes as `.`, so that the layout can be seen.
fn readable(bytes: &[u8]) -> String {
    let shown = |byte: &u8| match byte {
        b' '..=b'~' => char::from(*byte),
        _ => '.',
    };
    bytes.iter().map(shown).collect()
}

#[test]
fn a_command_has_these_bytes() {
    let command = Command::FormCluster(FormCluster {
        cluster: cluster_id(),
        initial_brokers: 3,
        limits: ClusterLimits {
            partitions_per_topic: 1,
            partitions: 2,
            topics: 0x0102_0304,
            brokers: 4,
        },
    });
    let mut wanted = b"SMC\x06".to_vec();
    wanted.extend(b"l\x02\0\0\0n\x01\0\0\0\0\0\0\0"); // variant 1: FormCluster
    wanted.extend(b"l\x03\0\0\0"); // its three fields
    wanted.extend(b"b\x10\0\0\0");
    wanted.extend([0xc1; 16]);
    wanted.extend(b"n\x03\0\0\0\0\0\0\0");
    wanted.extend(b"l\x04\0\0\0");
    wanted.extend(b"n\x01\0\0\0\0\0\0\0n\x02\0\0\0\0\0\0\0");
    wanted.extend(b"n\x04\x03\x02\x01\0\0\0\0n\x04\0\0\0\0\0\0\0");
    assert_eq!(command.encode().unwrap(), wanted);
    assert_eq!(Command::decode(&wanted), Ok(command));
}

#[test]
fn an_absent_rack_is_one_byte() {
    let bytes = register(7, 0, 1).encode().unwrap();
    assert_eq!(
        readable(&bytes),
        "SMC.l....n........l....n........b....................n........\
         t....broker-7:7700t....broker-7:7701-n........l....n........n........-"
    );
}

#[test]
fn a_refusal_has_these_bytes() {
    let id = TopicId::from_bytes([7; 16]);
    let refusal = Err(MetadataRefusal::TopicExists {
        name: name("ab"),
        id,
    });
    let mut wanted = b"SMA\x06".to_vec();
    wanted.extend(b"l\x02\0\0\0n\x01\0\0\0\0\0\0\0"); // refused
    wanted.extend(b"l\x03\0\0\0n\x0d\0\0\0\0\0\0\0"); // variant 13 with two fields
    wanted.extend(b"t\x02\0\0\0ab");
    wanted.extend(b"b\x10\0\0\0");
    wanted.extend([7; 16]);
    assert_eq!(encode_answer(&refusal), wanted);
    assert_eq!(decode_answer(&wanted), Ok(refusal));
}

pub(super) fn number(n: u64) -> Vec<u8> {
    [&b"n"[..], &n.to_le_bytes()].concat()
}

pub(super) fn id(byte: u8) -> Vec<u8> {
    [&b"b\x10\0\0\0"[..], &[byte; 16]].concat()
}

pub(super) fn text(text: &str) -> Vec<u8> {
    let length = u32::try_from(text.len()).unwrap().to_le_bytes();
    [&b"t"[..], &length, text.as_bytes()].concat()
}

pub(super) fn list(items: &[Vec<u8>]) -> Vec<u8> {
    let count = u32::try_from(items.len()).unwrap().to_le_bytes();
    [&b"l"[..], &count, &items.concat()].concat()
}

/// The last fields of a partition that never moved: none removing, epoch 0, settled
/// epoch 0, no previous replicas, one replica per broker, no doubts.
fn unmoved() -> [Vec<u8>; 6] {
    [
        list(&[]),
        number(0),
        number(0),
        list(&[]),
        number(1),
        list(&[]),
    ]
}

/// The epoch that brokers of these tests present at their first start.
fn first_epoch() -> Vec<u8> {
    list(&[number(1), number(1)])
}

/// A broker has no address for Kafka clients.
const NO_KAFKA: &[u8] = b"-";

/// The snapshot of a cluster of one broker with one topic of one partition; `broker_rest` are the last
/// fields of the broker.
fn snapshot(version: u8, broker_rest: &[Vec<u8>], moves: &[Vec<u8>]) -> Vec<u8> {
    let limits = [10_000, 200_000, 100_000, 100].map(number);
    let broker = [
        number(0),
        id(0),
        number(0),
        number(1),
        text("broker-0:7700"),
        text("broker-0:7701"),
        b"-".to_vec(),
    ];
    let broker = [&broker[..], broker_rest].concat();
    let partition = [&[list(&[number(0)])][..], moves].concat();
    let topic = [
        id(5),
        text("t"),
        number(1),
        list(&[list(&partition)]),
        list(&[]),
    ];
    let state = list(&[
        list(&[id(0xc1), number(1), list(&limits)]),
        list(&[list(&broker)]),
        list(&[]),
        number(1),
        list(&[list(&topic)]),
        list(&[]),
        number(0),
    ]);
    [&[b'S', b'M', b'S', version][..], &state].concat()
}

#[test]
fn a_snapshot_has_these_bytes() {
    let mut state = cluster_of(1);
    create(&mut state, 5, "t", 1).unwrap();
    let active = list(&[number(1)]);
    let moves = unmoved();
    let rest = [active, first_epoch(), NO_KAFKA.to_vec()];
    assert_eq!(state.encode_snapshot(), snapshot(6, &rest, &moves));
}

#[test]
fn a_doubt_has_these_bytes() {
    let mut state = cluster_of(1);
    create(&mut state, 5, "t", 1).unwrap();
    let doubt = crate::command::ReportedDoubt {
        topic: topic_id(5),
        partition: model::PartitionIndex::new(0),
        since: 7,
    };
    let command = Command::NoteDoubts(crate::command::NoteDoubts {
        replica: model::ReplicaId::new(0),
        arisen: vec![doubt],
        ended: Vec::new(),
    });
    let noted = list(&[id(5), number(0), number(7)]);
    let fields = [number(0), list(&[noted]), list(&[])];
    let item = list(&[number(15), list(&fields)]);
    assert_eq!(command.encode().unwrap(), [&b"SMC\x06"[..], &item].concat());
    state.apply(&command).unwrap();
    let active = list(&[number(1)]);
    let open = list(&[number(0), number(7), list(&[number(1)])]);
    let moves = [
        list(&[]),
        number(0),
        number(0),
        list(&[]),
        number(1),
        list(&[open]),
    ];
    let rest = [active, first_epoch(), NO_KAFKA.to_vec()];
    assert_eq!(state.encode_snapshot(), snapshot(6, &rest, &moves));
}

#[test]
fn a_move_has_these_bytes() {
    let mut state = cluster_of(2);
    let wanted = crate::command::PartitionReassignment {
        topic: topic_id(5),
        partition: model::PartitionIndex::new(0),
        epoch: 0,
        replicas: vec![model::ReplicaId::new(1)],
    };
    let mut topic = crate::apply::tests::new_topic("t", 1);
    topic.replication_factor = Some(1);
    let mut plan = state
        .plan_topic(&PlacementHints::default(), topic_id(5), &topic)
        .unwrap();
    if let Command::CreateTopic(create) = &mut plan.command {
        create.partitions[0].replicas = vec![model::ReplicaId::new(0)];
    }
    state.apply(&plan.command).unwrap();
    let moves = vec![wanted];
    let command = Command::ReassignPartitions(crate::command::ReassignPartitions { moves });
    let fields = [id(5), number(0), number(0), list(&[number(1)])];
    let item = list(&[number(9), list(&[list(&[list(&fields)])])]);
    assert_eq!(command.encode().unwrap(), [&b"SMC\x06"[..], &item].concat());
    state.apply(&command).unwrap();
    // Target replica 1, removing 0, epoch 1, none settled, moved from 0; one replica for two brokers.
    let partition = list(&[
        list(&[number(1)]),
        list(&[number(0)]),
        number(1),
        number(0),
        list(&[number(0)]),
        number(1),
        list(&[]),
    ]);
    let bytes = state.encode_snapshot();
    assert!(bytes.windows(partition.len()).any(|at| at == partition));
}
