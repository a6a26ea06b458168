//! A broker disconnects a client that misses a leader only if another broker may know one.

use std::sync::Arc;
use std::time::{Duration, Instant};

use broker::{CommitOffsets, NewOffset};
use broker_fixture::{Stage, eventually, eventually_some, name};
use kafka_listener::{KafkaListenerSettings, KafkaProtocolListener};
use kafka_wire::messages::api_versions::ApiVersionsRequest;
use kafka_wire::messages::create_acls::{AclCreation, CreateAclsRequest};
use kafka_wire::messages::describe_cluster::DescribeClusterRequest;
use kafka_wire::messages::find_coordinator::FindCoordinatorRequest;
use kafka_wire::messages::metadata::MetadataRequest;
use kafka_wire::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use kafka_wire::{ApiRequest, ErrorCode};
use model::{BrokerId, GroupName, Offset, PartitionIndex};
use queue_service::QueueService;
use tls::BrokerTls;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::fetch_sessions::{listed, request};
use crate::stage::Client;

/// A connection to one of the cluster's brokers.
async fn connect(stage: &Stage, broker: u32) -> Client {
    connect_with(stage, broker, KafkaListenerSettings::new(1 << 20, 8 << 20)).await
}

pub(crate) async fn connect_with(
    stage: &Stage,
    broker: u32,
    settings: KafkaListenerSettings,
) -> Client {
    let queues = stage.queues(broker).clone();
    connect_to(KafkaProtocolListener::new(queues, settings)).await
}

async fn connect_to(kafka: Arc<KafkaProtocolListener>) -> Client {
    let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let stream = TcpStream::connect(port.local_addr().unwrap())
        .await
        .unwrap();
    tokio::spawn(async move {
        let (accepted, _) = port.accept().await.unwrap();
        let socket = BrokerTls::default().accept(accepted).await.unwrap();
        let (_stop, stopped) = watch::channel(false);
        kafka.serve(socket, None, Box::new(|| {}), stopped).await;
    });
    Client::new(stream)
}

fn hello_of(software: &str) -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: software.to_owned(),
        client_software_version: "2.16.0".to_owned(),
    }
}

async fn connect_librdkafka(stage: &Stage, broker: u32) -> Client {
    let mut client = connect(stage, broker).await;
    client.ask(&hello_of("librdkafka"), 3).await;
    client
}

/// Asks until the broker closes the connection after a response.
async fn ask_until_closed<R: ApiRequest>(client: &mut Client, request: &R, version: i16) {
    client.ask(request, version).await;
    let is_closed = async || client.is_closed_by(request, version).await;
    eventually("the connection is closed", is_closed).await;
}

fn all_topics() -> MetadataRequest {
    MetadataRequest {
        topics: None,
        ..MetadataRequest::default()
    }
}

#[tokio::test]
async fn a_broker_that_is_cut_off_does_not_confirm_an_acl_from_its_stale_rules() {
    let stage = Stage::of(3).await;
    let follower = (stage.controller().await + 1) % 3;
    let mut client = connect(&stage, follower).await;
    let deny_all = CreateAclsRequest {
        creations: vec![AclCreation {
            resource_type: 2,
            resource_name: "*".to_owned(),
            resource_pattern_type: 3,
            principal: "User:app".to_owned(),
            host: "*".to_owned(),
            operation: 2,
            permission_type: 2,
        }],
    };
    assert_eq!(client.ask(&deny_all, 3).await.results[0].error_code, 0);
    stage.cut_off(follower);
    assert_ne!(client.ask(&deny_all, 3).await.results[0].error_code, 0);
}

#[tokio::test]
#[ignore = "long"]
async fn a_broker_that_is_cut_off_sends_its_clients_away_and_still_describes_the_cluster() {
    let stage = Stage::calm(3).await;
    stage.create(0, "t", 1, 3).await;
    let old = stage.leader("t").await;
    let (mut client, mut operator) = (connect(&stage, old).await, connect(&stage, old).await);
    let mut elsewhere = connect(&stage, (old + 1) % 3).await;
    let know_topic = async || (0..3).all(|via| stage.broker(via).topic(&name("t")).is_ok());
    eventually("all know the topic", know_topic).await;
    stage.cut_off(old);
    let is_replaced = async || {
        let answer = elsewhere.ask(&all_topics(), 9).await;
        ![-1, old.cast_signed()].contains(&answer.topics[0].partitions[0].leader_id)
    };
    eventually(
        "a broker that elects keeps its client and names the next leader",
        is_replaced,
    )
    .await;

    // The test's gossip crosses cuts, so the old leader would hear of its successor.
    for broker in (0..3).filter(|other| *other != old) {
        stage.gossip.set_gone(BrokerId::new(broker), true);
    }
    ask_until_closed(&mut client, &all_topics(), 9).await;
    let group = GroupName::new("g").unwrap();
    let is_lost = async || stage.broker(old).coordinator_of(&group).is_none();
    eventually("it knows no coordinator", is_lost).await;
    let find = FindCoordinatorRequest {
        key: group.to_string(),
        ..FindCoordinatorRequest::default()
    };
    ask_until_closed(&mut connect(&stage, old).await, &find, 2).await;

    let described = operator.ask(&DescribeClusterRequest::default(), 1).await;
    assert_eq!(described.brokers.len(), 3);
    assert!(
        !operator
            .is_closed_by(&ApiVersionsRequest::default(), 0)
            .await
    );
}

#[tokio::test]
async fn librdkafka_gets_its_offsets_from_another_broker_while_the_coordinator_is_replaced() {
    let stage = Stage::calm(3).await;
    stage.create(0, "t", 1, 3).await;
    let group = GroupName::new("g").unwrap();
    let offset = NewOffset {
        offset: Some(Offset::new(7)),
        leader_epoch: None,
        metadata: String::new(),
    };
    let commit = CommitOffsets {
        group: group.clone(),
        by: None,
        offsets: vec![((name("t"), PartitionIndex::new(0)), offset)],
    };
    let commits = async || {
        let at = stage.broker(0).coordinator_of(&group)?.get();
        let results = stage.broker(at).commit_offsets(commit.clone()).await.ok()?;
        let know_topic = (0..3).all(|via| stage.broker(via).topic(&name("t")).is_ok());
        (results[0].is_ok() && know_topic).then_some(at)
    };
    let old = eventually_some("it commits", commits).await;
    let fetch = OffsetFetchRequest {
        group_id: group.to_string(),
        topics: None,
        ..OffsetFetchRequest::default()
    };
    let finds_offset = async |via: u32| {
        let mut client = connect_librdkafka(&stage, via % 3).await;
        let answer = client.ask(&fetch, 7).await;
        assert_eq!(answer.error_code, 0);
        assert_eq!(answer.topics[0].partitions[0].committed_offset, 7);
    };
    finds_offset(old + 1).await;
    stage.cut_off(old);
    // One of the two becomes the coordinator itself.
    tokio::join!(finds_offset(old + 1), finds_offset(old + 2));
}

#[tokio::test]
async fn a_topic_that_is_created_again_during_a_request_does_not_answer_for_the_old_id() {
    let stage = Stage::calm(3).await;
    let group = GroupName::new("g").unwrap();
    let known = async || stage.broker(0).coordinator_of(&group);
    let via = (eventually_some("it has a coordinator", known).await.get() + 1) % 3;
    stage.create(via, "t", 1, 3).await;
    let broker = stage.broker(via);
    let topic_id = *broker.id_of_topic(&name("t")).unwrap().as_bytes();
    let fetch = OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup {
            group_id: group.to_string(),
            topics: Some(vec![OffsetFetchRequestTopics {
                topic_id,
                partition_indexes: vec![0],
                ..Default::default()
            }]),
            ..Default::default()
        }],
        ..Default::default()
    };
    let mut client = connect_librdkafka(&stage, via).await;
    let replies = stage.hold_service_replies();
    let (answer, ()) = tokio::join!(client.ask(&fetch, 10), async {
        broker.delete_topic(&name("t")).await.unwrap();
        stage.node(via).create("t", 1, &[]).await;
        replies.add_permits(1_000);
    });
    let answered = answer.groups[0].topics.iter().map(|it| it.topic_id);
    assert_eq!(Vec::from_iter(answered), [topic_id]);
    let code = answer.groups[0].topics[0].partitions[0].error_code;
    assert_eq!(code, i16::from(ErrorCode::UnknownTopicId));
}

#[tokio::test]
async fn a_forwarded_request_names_each_partition_once_and_not_too_many() {
    let stage = Stage::calm(3).await;
    let group = GroupName::new("g").unwrap();
    let known = async || stage.broker(0).coordinator_of(&group);
    let other = (eventually_some("it has a coordinator", known).await.get() + 1) % 3;
    for (partition_indexes, code) in [
        (vec![0; 50_001], ErrorCode::None),
        ((0..50_001).collect(), ErrorCode::CoordinatorLoadInProgress),
    ] {
        let name = "t".to_owned();
        let fetch = OffsetFetchRequest {
            group_id: group.to_string(),
            topics: Some(vec![OffsetFetchRequestTopic {
                name,
                partition_indexes,
            }]),
            ..OffsetFetchRequest::default()
        };
        let mut client = connect_librdkafka(&stage, other).await;
        assert_eq!(client.ask(&fetch, 7).await.error_code, i16::from(code));
    }
}

/// Cuts a broker off from the group's coordinator, and returns it.
async fn lose_coordinator(stage: &Stage, group: &GroupName) -> u32 {
    let known = async || stage.broker(0).coordinator_of(group);
    let lost = (eventually_some("it has a coordinator", known).await.get() + 1) % 3;
    stage.cut_off(lost);
    for broker in (0..3).filter(|other| *other != lost) {
        stage.gossip.set_gone(BrokerId::new(broker), true);
    }
    let is_lost = async || stage.broker(lost).coordinator_of(group).is_none();
    eventually("it knows no coordinator", is_lost).await;
    lost
}

/// Has one client sent away over `request`. Returns how long after that a second one had its `ApiVersions`.
async fn time_to_come_back(
    queues: &Arc<QueueService>,
    [first, second]: [&str; 2],
    request: &impl ApiRequest,
) -> Duration {
    let settings = KafkaListenerSettings::new(1 << 20, 8 << 20);
    let kafka = KafkaProtocolListener::new(queues.clone(), settings);
    let mut client = connect_to(kafka.clone()).await;
    client.ask(&hello_of(first), 3).await;
    // The broker closes the connection after it has received the last request that it answers.
    let mut began = Instant::now();
    let is_closed = async || {
        let asked = Instant::now();
        let is_closed = client.is_closed_by(request, 2).await;
        if !is_closed {
            began = asked;
        }
        is_closed
    };
    eventually("the connection is closed", is_closed).await;
    connect_to(kafka).await.ask(&hello_of(second), 3).await;
    began.elapsed()
}

#[tokio::test]
#[ignore = "long"]
async fn only_librdkafka_that_missed_a_leader_waits_when_it_comes_back_at_once() {
    let stage = Stage::calm(3).await;
    let lost = stage.queues(lose_coordinator(&stage, &GroupName::new("g").unwrap()).await);
    let find = FindCoordinatorRequest {
        key: "g".to_owned(),
        ..FindCoordinatorRequest::default()
    };
    let second = Duration::from_secs(1);
    assert!(time_to_come_back(lost, ["librdkafka"; 2], &find).await > second);
    for clients in [["kgo", "librdkafka"], ["librdkafka", "kgo"]] {
        let is_spared = async || time_to_come_back(lost, clients, &find).await < second;
        eventually("other software neither waits nor causes a wait", is_spared).await;
    }
    let fetch = OffsetFetchRequest {
        group_id: "g".to_owned(),
        ..OffsetFetchRequest::default()
    };
    let is_spared = async || time_to_come_back(lost, ["librdkafka"; 2], &fetch).await < second;
    eventually("a request for offsets causes no wait", is_spared).await;
}

#[tokio::test]
#[ignore = "long"]
async fn only_librdkafka_is_sent_away_if_the_broker_cannot_get_its_offsets() {
    let stage = Stage::calm(3).await;
    let group = GroupName::new("g").unwrap();
    let lost = lose_coordinator(&stage, &group).await;
    let fetch = OffsetFetchRequest {
        group_id: group.to_string(),
        groups: vec![OffsetFetchRequestGroup {
            group_id: group.to_string(),
            ..OffsetFetchRequestGroup::default()
        }],
        ..OffsetFetchRequest::default()
    };
    let retried = ErrorCode::CoordinatorLoadInProgress;
    for (software, release, code) in [
        ("librdkafka", "2.16.0", retried),
        ("confluent-kafka-go", "2.16.0", retried),
        ("binding", "1.0-librdkafka-2.16.0", retried),
        ("kgo", "1.22.3", ErrorCode::NotCoordinator),
    ] {
        let hello = ApiVersionsRequest {
            client_software_name: software.to_owned(),
            client_software_version: release.to_owned(),
        };
        for version in [7, 9] {
            let mut client = connect(&stage, lost).await;
            client.ask(&hello, 3).await;
            let answer = client.ask(&fetch, version).await;
            let found = answer.groups.first().map(|one| one.error_code);
            assert_eq!(
                found.unwrap_or(answer.error_code),
                i16::from(code),
                "{software}"
            );
            assert_eq!(
                client.is_closed_by(&hello, 3).await,
                code == retried,
                "{software}"
            );
        }
    }
}

#[tokio::test]
async fn a_partition_whose_only_broker_is_down_costs_no_connection() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 1, 1).await;
    let down = stage.leader("t").await;
    stage.kill(down).await;
    let via = (down + 1) % 3;
    let knows_topic = async || stage.broker(via).topic(&name("t")).is_ok();
    eventually("it knows the topic", knows_topic).await;
    let mut client = connect(&stage, via).await;
    let answer = client.ask(&all_topics(), 9).await;
    assert_eq!(answer.topics[0].partitions[0].leader_id, -1);
    for include_fenced_brokers in [false, true] {
        let request = DescribeClusterRequest {
            include_fenced_brokers,
            ..DescribeClusterRequest::default()
        };
        let brokers = client.ask(&request, 2).await.brokers;
        let fenced = brokers.iter().filter(|one| one.is_fenced);
        let fenced: Vec<_> = fenced.map(|one| one.broker_id).collect();
        assert_eq!(
            fenced,
            Vec::from_iter(include_fenced_brokers.then_some(down.cast_signed()))
        );
    }
}

#[tokio::test]
async fn a_fetch_session_learns_that_the_leader_of_a_quiet_partition_is_cut_off() {
    let stage = Stage::calm(3).await;
    stage.create(0, "t", 1, 3).await;
    let old = stage.leader("t").await;
    let mut client = connect(&stage, old).await;
    let full = client.ask(&request((0, 0), &[(0, 0)]), 12).await;
    assert_eq!(listed(&full), [(0, 0, false)]);
    stage.cut_off(old);
    let mut waiting = request((full.session_id, 1), &[]);
    waiting.max_wait_ms = 60_000;
    assert_ne!(listed(&client.ask(&waiting, 12).await)[0].1, 0);
}
