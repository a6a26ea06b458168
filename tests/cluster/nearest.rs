//! Reading from a replica in the client's rack, on more brokers than replicas.

use std::net::TcpStream;

use kafka_wire::ErrorCode;
use kafka_wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use model::{Offset, PartitionIndex, TopicName};
use strandline_client::{BatchConsumer, BatchConsumerSettings, Client, TopicPartition};
use strandline_tests::harness::kafka::{ask, ask_over, metadata};
use strandline_tests::harness::{Cluster, TIMEOUT, eventually};

use crate::cluster::lines::{numbered, produce};

const FETCHED: &str = "strandline_fetched_records_total";

/// Four brokers whose racks are their ids, and ten records. Returns the leader, a current follower, and the broker
/// without a replica.
fn start() -> (Cluster, [u32; 3]) {
    let cluster = Cluster::start_in_racks(&["0", "1", "2", "3"], &["--election-timeout", "3s"]);
    cluster.create_topic("t", 1, 3, &[]).ok();
    produce(&cluster, "t", 0, 10);
    let leader = cluster.await_leader("t", 0);
    let replicas = await_in_sync(&cluster, leader);
    // A client picks its replica by what any broker has heard.
    (0..4).for_each(|id| drop(await_in_sync(&cluster, id)));
    let other = |holds| {
        (0..4)
            .find(|id| *id != leader && replicas.contains(&(*id as i32)) == holds)
            .unwrap()
    };
    let follower = other(true);
    eventually("a current follower", || {
        (fetch(&cluster, follower, follower, 0).high_watermark == 10).then_some(())
    });
    (cluster, [leader, follower, other(false)])
}

fn await_in_sync(cluster: &Cluster, at: u32) -> Vec<i32> {
    eventually("three replicas in sync", || {
        let mut found = ask(&cluster.kafka(at), &metadata(["t"]), 9);
        Some(found.topics[0].partitions.pop()?.isr_nodes).filter(|it| it.len() == 3)
    })
}

fn fetch(cluster: &Cluster, at: u32, rack: u32, offset: i64) -> PartitionData {
    fetch_over(
        &mut TcpStream::connect(cluster.kafka(at)).unwrap(),
        rack,
        offset,
    )
}

fn fetch_over(connection: &mut TcpStream, rack: u32, fetch_offset: i64) -> PartitionData {
    let partitions = vec![FetchPartition {
        fetch_offset,
        partition_max_bytes: 1 << 20,
        ..FetchPartition::default()
    }];
    let request = FetchRequest {
        rack_id: rack.to_string(),
        topics: vec![FetchTopic {
            topic: "t".to_owned(),
            partitions,
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    };
    connection.set_read_timeout(Some(TIMEOUT)).unwrap();
    ask_over(connection, &request, 12).unwrap().responses[0]
        .partitions
        .remove(0)
}

fn has_records(data: &PartitionData) -> bool {
    data.records
        .iter()
        .flat_map(|it| &it.0)
        .any(|run| !run.is_empty())
}

fn consume(cluster: &Cluster, rack: u32) -> Vec<u8> {
    cluster
        .typed(&format!(
            "consume t --from-beginning --until-end --rack {rack}"
        ))
        .ok()
        .stdout
}

#[test]
#[ignore = "long"]
fn a_follower_serves_its_rack_and_nothing_that_its_leader_would_refuse() {
    let (mut cluster, [leader, follower, empty]) = start();
    let mut connection = TcpStream::connect(cluster.kafka(leader)).unwrap();
    let referred = fetch_over(&mut connection, follower, 0);
    assert_eq!(referred.preferred_read_replica, follower as i32);
    assert!(!has_records(&referred));
    assert!(
        has_records(&fetch_over(&mut connection, follower, 0)),
        "a client that returns is served"
    );
    for (at, rack) in [(follower, follower), (leader, leader), (leader, empty)] {
        assert!(has_records(&fetch(&cluster, at, rack, 0)));
        let before = cluster.metric(at, FETCHED);
        assert_eq!(consume(&cluster, rack), numbered(0, 10));
        assert_eq!(cluster.metric(at, FETCHED), before + 10);
    }
    assert_eq!(
        fetch(&cluster, follower, empty, 0).error_code,
        i16::from(ErrorCode::NotLeaderOrFollower)
    );
    let is_sent_to_leader =
        |data: &PartitionData| (data.error_code, data.preferred_read_replica) == (0, leader as i32);
    assert!(is_sent_to_leader(&fetch(&cluster, empty, empty, 0)));
    assert!(is_sent_to_leader(&fetch(&cluster, follower, follower, 11)));

    cluster
        .typed("topic delete-records t --partition 0 --before 5")
        .ok();
    assert!(is_sent_to_leader(&fetch(&cluster, follower, follower, 4)));
    assert_eq!(
        fetch(&cluster, leader, follower, 4).error_code,
        i16::from(ErrorCode::OffsetOutOfRange)
    );
    assert!(has_records(&fetch(&cluster, follower, follower, 5)));

    (0..4)
        .filter(|id| *id != follower)
        .for_each(|id| cluster.kill(id));
    eventually("the end of its lease", || {
        (!has_records(&fetch(&cluster, follower, follower, 5))).then_some(())
    });
    eventually("a leader that it no longer names", || {
        let found = ask(&cluster.kafka(follower), &metadata(["t"]), 9);
        (found.topics[0].partitions.first()?.leader_id < 0).then_some(())
    });
    assert!(is_sent_to_leader(&fetch(&cluster, follower, follower, 5)));
}

#[test]
#[ignore = "long"]
fn a_consumer_goes_on_without_its_racks_broker_and_returns_to_it() {
    let (mut cluster, [leader, follower, _]) = start();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _entered = runtime.enter();
    let client = Client::connect(&cluster.grpc(leader))
        .unwrap()
        .in_rack(&follower.to_string());
    let partition = TopicPartition {
        topic: TopicName::new("t").unwrap(),
        partition: PartitionIndex::new(0),
    };
    let mut consumer = BatchConsumer::subscribe(
        &client,
        [(partition, Offset::new(10))],
        BatchConsumerSettings::default(),
    );
    let mut end = 10;
    let mut pass_one = |cluster: &Cluster| {
        produce(cluster, "t", end, end + 1);
        end += 1;
        let read = runtime.block_on(tokio::time::timeout(TIMEOUT, consumer.next()));
        assert_eq!(
            read.unwrap().unwrap().unwrap().next_offset,
            Offset::new(end)
        );
    };
    pass_one(&cluster);
    assert_eq!(cluster.metric(leader, FETCHED), 0);
    cluster.kill(follower);
    pass_one(&cluster);
    cluster.restart(follower);
    eventually("a read from the follower", || {
        pass_one(&cluster);
        (cluster.metric(follower, FETCHED) > 0).then_some(())
    });
}

#[test]
fn a_deletion_outlasts_the_lease_of_a_follower_that_does_not_answer() {
    let (mut cluster, [leader, follower, _]) = start();
    cluster.freeze(follower);
    let began = std::time::Instant::now();
    cluster
        .typed_at(leader, "topic delete-records t --partition 0 --all")
        .ok();
    assert!(began.elapsed().as_secs() >= 3);
    cluster.kill(follower);
}
