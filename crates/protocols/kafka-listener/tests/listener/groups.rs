//! The classic and consumer group protocols.

use bytes::Bytes;
use kafka_wire::ErrorCode;
use kafka_wire::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, TopicPartitions,
};
use kafka_wire::messages::heartbeat::HeartbeatRequest;
use kafka_wire::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use kafka_wire::messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use kafka_wire::messages::metadata::MetadataRequest;
use kafka_wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_wire::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use kafka_wire::messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};
use tokio::io::AsyncWriteExt;

use crate::stage::{Client, Stage};

const GROUP: &str = "g";

fn join(member: &str) -> JoinGroupRequest {
    JoinGroupRequest {
        group_id: GROUP.to_owned(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 10_000,
        member_id: member.to_owned(),
        protocol_type: "consumer".to_owned(),
        protocols: vec![JoinGroupRequestProtocol {
            name: "range".to_owned(),
            metadata: Bytes::from_static(b"what I want"),
        }],
        ..JoinGroupRequest::default()
    }
}

async fn committed(client: &mut Client) -> Option<i64> {
    let request = OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup {
            group_id: GROUP.to_owned(),
            ..OffsetFetchRequestGroup::default()
        }],
        ..OffsetFetchRequest::default()
    };
    let found = client.ask(&request, 9).await.groups.remove(0);
    assert_eq!(found.error_code, 0);
    let topic = found.topics.into_iter().next()?;
    Some(topic.partitions[0].committed_offset)
}

fn commit(member: &str, generation: i32) -> OffsetCommitRequest {
    OffsetCommitRequest {
        group_id: GROUP.to_owned(),
        generation_id_or_member_epoch: generation,
        member_id: member.to_owned(),
        topics: vec![OffsetCommitRequestTopic {
            name: "t".to_owned(),
            partitions: vec![OffsetCommitRequestPartition {
                committed_offset: 5,
                ..OffsetCommitRequestPartition::default()
            }],
            ..OffsetCommitRequestTopic::default()
        }],
        ..OffsetCommitRequest::default()
    }
}

#[tokio::test]
async fn a_member_learns_its_id_joins_shares_out_commits_and_leaves() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let first = client.ask(&join(""), 9).await;
    assert_eq!(first.error_code, i16::from(ErrorCode::MemberIdRequired));
    let member = first.member_id;
    assert!(member.starts_with("tests-"), "{member}");
    let joined = client.ask(&join(&member), 9).await;
    assert_eq!(
        (joined.error_code, joined.leader.as_str()),
        (0, member.as_str())
    );
    assert_eq!(joined.members[0].metadata, "what I want");
    let generation_id = joined.generation_id;
    let sync = SyncGroupRequest {
        group_id: GROUP.to_owned(),
        generation_id,
        member_id: member.clone(),
        assignments: vec![SyncGroupRequestAssignment {
            member_id: member.clone(),
            assignment: Bytes::from_static(b"all of it"),
        }],
        ..SyncGroupRequest::default()
    };
    assert_eq!(client.ask(&sync, 5).await.assignment, "all of it");
    let beat = HeartbeatRequest {
        group_id: GROUP.to_owned(),
        generation_id,
        member_id: member.clone(),
        ..HeartbeatRequest::default()
    };
    assert_eq!(client.ask(&beat, 4).await.error_code, 0);
    let code = |response: kafka_wire::messages::offset_commit::OffsetCommitResponse| {
        response.topics[0].partitions[0].error_code
    };
    let stale = client.ask(&commit(&member, generation_id - 1), 9).await;
    assert_eq!(code(stale), i16::from(ErrorCode::IllegalGeneration));
    let stranger = client.ask(&commit("", -1), 9).await;
    assert_eq!(code(stranger), i16::from(ErrorCode::UnknownMemberId));
    assert_eq!(committed(&mut client).await, None);
    assert_eq!(
        code(client.ask(&commit(&member, generation_id), 9).await),
        0
    );
    assert_eq!(committed(&mut client).await, Some(5));
    let mut reset = commit(&member, generation_id);
    reset.topics[0].partitions[0].committed_offset = -2;
    assert_eq!(code(client.ask(&reset, 9).await), 0);
    assert_eq!(committed(&mut client).await, None);
    let again = client.ask(&commit(&member, generation_id), 9).await;
    assert_eq!(code(again), 0);
    let leave = LeaveGroupRequest {
        group_id: GROUP.to_owned(),
        members: vec![MemberIdentity {
            member_id: member,
            ..MemberIdentity::default()
        }],
        ..LeaveGroupRequest::default()
    };
    assert_eq!(client.ask(&leave, 5).await.members[0].error_code, 0);
    let again = client.ask(&leave, 5).await;
    assert_eq!(
        again.members[0].error_code,
        i16::from(ErrorCode::UnknownMemberId)
    );
}

#[tokio::test]
async fn a_consumer_protocol_member_receives_and_releases_partitions() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 4).await;
    let beat = |member: &str, member_epoch, holds: Option<&[TopicPartitions]>| {
        ConsumerGroupHeartbeatRequest {
            group_id: GROUP.to_owned(),
            member_id: member.to_owned(),
            member_epoch,
            rebalance_timeout_ms: 10_000,
            subscribed_topic_names: (member_epoch == 0).then(|| vec!["t".to_owned()]),
            topic_partitions: holds.map(<[_]>::to_vec),
            ..ConsumerGroupHeartbeatRequest::default()
        }
    };
    let a = client.ask(&beat("a", 0, Some(&[])), 1).await;
    assert!(a.error_code == 0 && a.member_epoch > 0, "{a:?}");
    let mut held = a.assignment.unwrap().topic_partitions;
    assert_eq!(held[0].partitions, [0, 1, 2, 3]);
    let b = client.ask(&beat("b", 0, Some(&[])), 1).await;
    assert!(b.member_epoch > 0, "who has nothing yet is in: {b:?}");
    assert_eq!(b.assignment.unwrap().topic_partitions, []);
    // A heartbeat that omits the owned partitions releases none.
    let revoking = client.ask(&beat("a", a.member_epoch, None), 1).await;
    let left = revoking.assignment.unwrap().topic_partitions;
    assert_eq!(left[0].partitions.len(), 2);
    let waits = client.ask(&beat("b", b.member_epoch, None), 1).await;
    assert_eq!(waits.assignment.unwrap().topic_partitions, []);
    held[0].partitions.clone_from(&left[0].partitions);
    client
        .ask(&beat("a", revoking.member_epoch, Some(&held)), 1)
        .await;
    let given = client.ask(&beat("b", b.member_epoch, None), 1).await;
    let given = given.assignment.unwrap().topic_partitions;
    assert_eq!(given[0].partitions.len(), 2);
    assert!(
        given[0]
            .partitions
            .iter()
            .all(|one| !left[0].partitions.contains(one))
    );
    let fenced = client.ask(&beat("a", 1_000, None), 1).await;
    assert_eq!(fenced.error_code, i16::from(ErrorCode::FencedMemberEpoch));
    let gone = client.ask(&beat("b", -1, None), 1).await;
    assert_eq!((gone.error_code, gone.member_epoch), (0, -1));
}

#[tokio::test]
async fn offsets_are_committed_and_found_by_topic_id() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let all = MetadataRequest {
        topics: None,
        ..MetadataRequest::default()
    };
    let known = client.ask(&all, 12).await.topics[0].topic_id;
    for (topic_id, code, offset) in [
        ([9; 16], ErrorCode::UnknownTopicId, -1),
        (known, ErrorCode::None, 5),
    ] {
        let mut request = commit("", -1);
        request.topics[0].topic_id = topic_id;
        let topic = client.ask(&request, 10).await.topics.remove(0);
        assert_eq!(
            (topic.topic_id, topic.partitions[0].error_code),
            (topic_id, i16::from(code))
        );
        let request = OffsetFetchRequest {
            groups: vec![OffsetFetchRequestGroup {
                group_id: GROUP.to_owned(),
                topics: Some(vec![OffsetFetchRequestTopics {
                    topic_id,
                    partition_indexes: vec![0],
                    ..OffsetFetchRequestTopics::default()
                }]),
                ..OffsetFetchRequestGroup::default()
            }],
            ..OffsetFetchRequest::default()
        };
        let topic = client
            .ask(&request, 10)
            .await
            .groups
            .remove(0)
            .topics
            .remove(0);
        let found = &topic.partitions[0];
        assert_eq!(
            (topic.topic_id, found.error_code, found.committed_offset),
            (topic_id, i16::from(code), offset)
        );
    }
    assert_eq!(committed(&mut client).await, Some(5));
}

#[tokio::test]
async fn a_client_with_a_long_id_joins() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let frame = kafka_wire::request_frame(&join(""), 3, 1, &"ü".repeat(300)).unwrap();
    client.stream.write_all(&frame.concat()).await.unwrap();
    assert_eq!(client.answer::<JoinGroupRequest>(3, 1).await.error_code, 0);
}
