use bytes::{Bytes, BytesMut};
use model::{BrokerId, ClusterId, DiskEpoch, DiskId, PartitionIndex, ReplicaId, TopicId};
use peer_rpc::framing::{MessageParser, MessageWriter};

use super::*;
use crate::{ClusterMembership, RequestKind};

const LIMIT: usize = 1 << 20;
/// The length prefix of a gRPC message.
const PREFIX_BYTES: usize = 5;

fn request(head: usize, entries: &[usize]) -> PeerRequest {
    PeerRequest {
        group: GroupId::Log {
            topic: TopicId::from_bytes([3; 16]),
            partition: PartitionIndex::new(4),
        },
        kind: RequestKind::Append,
        head: Bytes::from(vec![1; head]),
        entries: entries
            .iter()
            .map(|length| Bytes::from(vec![2; *length]))
            .collect(),
    }
}

fn messages() -> Vec<PeerFrame> {
    let cluster = ClusterId::from_bytes([9; 16]);
    let promise = Promise {
        cluster,
        initial_brokers: 3,
    };
    let member = |initial_brokers| {
        MembershipStatus::Member(ClusterMembership {
            cluster,
            replica: ReplicaId::new(7),
            initial_brokers,
        })
    };
    let ballot = PromiseBallot {
        start_counter: 4,
        number: 2,
    };
    let hello = Hello {
        protocol: 1,
        peer_format: 0,
        metadata_format: 0,
        cluster_name: "sea".to_owned(),
        broker: BrokerId::new(2),
        disk: DiskId::from_bytes([8; 16]),
        start_counter: 5,
        epoch: DiskEpoch {
            number: 4,
            nonce: 0x0123_4567_89ab_cdef,
        },
        status: member(None),
        initial_brokers: 3,
        advertised_peer: "a:1".to_owned(),
        advertised_grpc: "b:2".to_owned(),
        is_closed: false,
    };
    let reply = PeerReply {
        head: Bytes::from_static(b"head"),
        entries: vec![Bytes::from(vec![5; 9_000]), Bytes::new()],
    };
    let leadership = GroupLeadership {
        term: 3,
        leader: Some(ReplicaId::new(0)),
        in_sync: vec![ReplicaId::new(0), ReplicaId::new(300)],
    };
    let no_leader = GroupLeadership {
        term: 4,
        leader: None,
        in_sync: Vec::new(),
    };
    vec![
        PeerFrame::Hello(hello),
        PeerFrame::Refusal {
            reason: "no".to_owned(),
        },
        PeerFrame::Request(1, request(0, &[])),
        PeerFrame::Request(u64::MAX, request(40, &[10, 5_000, 4_096, 4_097, 0])),
        PeerFrame::Reply(2, WireOutcome::Reply(reply)),
        PeerFrame::Reply(3, WireOutcome::Refused("because".into())),
        PeerFrame::Reply(4, WireOutcome::NoSuchGroup),
        PeerFrame::Reply(5, WireOutcome::Dropped),
        PeerFrame::Reply(6, WireOutcome::TooLarge(77)),
        PeerFrame::Heartbeats(vec![(1, request(10, &[])), (2, request(0, &[]))]),
        PeerFrame::HeartbeatReplies(vec![
            (1, WireOutcome::NoSuchGroup),
            (2, WireOutcome::Dropped),
        ]),
        PeerFrame::Standing {
            status: MembershipStatus::Empty,
            ballot: None,
        },
        PeerFrame::Standing {
            status: MembershipStatus::Promised(promise),
            ballot: Some(ballot),
        },
        PeerFrame::Standing {
            status: member(Some(3)),
            ballot: None,
        },
        PeerFrame::PromiseAsked { promise, ballot },
        PeerFrame::Leaders {
            begins: true,
            leaders: vec![
                (GroupId::METADATA, leadership),
                (GroupId::State(1), no_leader),
            ],
        },
        PeerFrame::Numbers(GossipedLoad {
            disk_bytes: 1,
            replicas_max: None,
            free_bytes: None,
            headroom: Some(model::DiskHeadroom([0, 1, 2, 3, 1 << 30])),
            is_queue_memory_full: true,
            replicas: 2,
            leaders: 3,
            draining: true,
        }),
    ]
}

fn written(messages: Vec<PeerFrame>) -> Bytes {
    let mut writer = MessageWriter::default();
    messages
        .into_iter()
        .for_each(|message| write(&mut writer, message));
    let bytes = writer.bytes();
    let pieces: BytesMut = writer.finish().into_iter().flatten().collect();
    assert_eq!(pieces.len(), bytes);
    pieces.freeze()
}

#[test]
fn every_message_reads_back_wherever_the_stream_is_cut() {
    let stream = written(messages());
    for part in [1, 2, 3, 5, 7, 1_000, 5_000, stream.len()] {
        let mut parser = MessageParser::new(LIMIT);
        let mut found = Vec::new();
        for part in stream.chunks(part) {
            parser.feed(Bytes::copy_from_slice(part));
            while let Some(frame) = parser.take().unwrap() {
                found.push(decode(frame).unwrap());
            }
        }
        assert_eq!(found, messages(), "parts of {part} bytes");
    }
}

#[test]
fn no_cut_and_no_flipped_bit_of_a_frame_panics() {
    for message in messages() {
        let frame = written(vec![message]).slice(PREFIX_BYTES..);
        for cut in 0..frame.len().min(300) {
            let _ = decode(frame.slice(..cut));
        }
        for bit in 0..frame.len().min(200) * 8 {
            let mut flipped = frame.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            let _ = decode(flipped.into());
        }
    }
}

#[test]
fn a_hello_with_an_oversized_address_is_rejected() {
    let Some(PeerFrame::Hello(mut hello)) = messages().into_iter().next() else {
        panic!("the first is a Hello");
    };
    hello.advertised_peer = "a".repeat(1 << 20);
    let frame = written(vec![PeerFrame::Hello(hello)]).slice(PREFIX_BYTES..);
    assert_eq!(decode(frame), Err(Malformed::Field("name or address")));
}

#[test]
fn large_entries_are_sent_and_received_without_a_copy() {
    let request = request(10, &[100_000]);
    let entry = request.entries[0].clone();
    let mut writer = MessageWriter::default();
    write(&mut writer, PeerFrame::Request(1, request));
    let pieces = writer.finish();
    assert!(pieces.iter().any(|piece| piece.as_ptr() == entry.as_ptr()));

    let stream: BytesMut = pieces.into_iter().flatten().collect();
    let stream = stream.freeze();
    let mut parser = MessageParser::new(LIMIT);
    parser.feed(stream.clone());
    let frame = parser.take().unwrap().unwrap();
    let Ok(PeerFrame::Request(_, arrived)) = decode(frame) else {
        panic!("no request");
    };
    let range = stream.as_ptr_range();
    assert!(range.contains(&arrived.entries[0].as_ptr()));
}

#[test]
fn a_frame_of_too_many_parts_is_refused_before_it_takes_memory() {
    // A request with empty entries: two bytes each on the wire, far more in memory.
    let many = written(vec![PeerFrame::Request(1, request(0, &vec![0; 300_000]))]);
    assert_eq!(
        decode(many.slice(PREFIX_BYTES..)),
        Err(Malformed::TooManyParts)
    );
    // The same inside of a heartbeat.
    let many_request = request(0, &vec![0; 300_000]);
    let nested = written(vec![PeerFrame::Heartbeats(vec![(1, many_request)])]);
    assert_eq!(
        decode(nested.slice(PREFIX_BYTES..)),
        Err(Malformed::TooManyParts)
    );
    // After a protobuf group, which prost skips.
    let inside = many.slice(PREFIX_BYTES..);
    let grouped: Vec<u8> = [0xa3, 0x06, 0xa4, 0x06].into_iter().chain(inside).collect();
    assert_eq!(decode(grouped.into()), Err(Malformed::TooManyParts));
}

/// Two versions exchange frames during a rolling upgrade, so a new field must be one that the older version skips.
#[test]
fn frames_have_the_bytes_that_earlier_versions_wrote() {
    let mut frames = messages();
    for frame in &mut frames {
        if let PeerFrame::Numbers(load) = frame {
            load.headroom = None;
            load.is_queue_memory_full = false;
        }
    }
    assert_eq!(crc32fast::hash(&written(frames)), 0x1db3_6635);
}
