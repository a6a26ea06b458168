//! Share groups: sessions, acquiring and acknowledging.

mod admin;
mod member;

use std::collections::BTreeSet;

use broker_fixture::{compact, keyed, set_compacted};
use kafka_wire::ErrorCode;
use kafka_wire::messages::consumer_group_heartbeat::TopicPartitions;
use kafka_wire::messages::share_fetch::ShareFetchRequest;
use tokio::time::timeout;

use crate::stage::{Client, PATIENCE, Stage, batch, produce_request};
use admin::set_config;
use member::{ACCEPT, Ack, GAP, Member, REJECT, RELEASE, RENEW, acquired};

const NOT_HELD: i16 = ErrorCode::InvalidRecordState as i16;

async fn produce(client: &mut Client, records: usize) {
    let written = client.produce("t", batch(&vec!["job"; records]).to_bytes());
    assert_eq!(written.await.error_code, 0);
}

/// Two members, and then this many records in one batch.
async fn two_members(records: usize) -> (Stage, Member, Member) {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let a = Member::join(&stage, "a").await;
    let b = Member::join(&stage, "b").await;
    produce(&mut client, records).await;
    (stage, a, b)
}

#[tokio::test]
async fn members_share_a_partition_and_only_released_records_return() {
    let (_stage, mut a, mut b) = two_members(6).await;
    assert_eq!(a.fetch(4).await, [(0, 1), (1, 1), (2, 1), (3, 1)]);
    assert_eq!(b.fetch(1).await, [(4, 1)]);
    let acks: Ack<'_> = (0, 3, &[ACCEPT, RELEASE, REJECT, RENEW]);
    assert_eq!(a.acknowledge(&[acks]).await, 0);
    assert_eq!(b.fetch(10).await, [(1, 2), (5, 1)]);
    assert_eq!(a.acknowledge(&[(3, 3, &[ACCEPT])]).await, 0);
    assert_eq!(a.fetch(10).await, []);
}

#[tokio::test]
async fn a_group_starts_at_the_end_as_of_its_first_heartbeat_and_a_waiting_fetch_wakes() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    produce(&mut client, 3).await;
    let mut a = Member::join(&stage, "a").await;
    produce(&mut client, 1).await;
    assert_eq!(a.fetch(10).await, [(3, 1)]);
    let mut request = a.request(10, &[(3, 3, &[ACCEPT])]);
    request.max_wait_ms = 60_000;
    let asked = a.client.send(&request, 1).await;
    // The acknowledgement shows that the request has arrived.
    let acknowledged = async { while admin::offsets(&mut client).await != [(4, 0)] {} };
    timeout(PATIENCE, acknowledged).await.unwrap();
    produce(&mut client, 1).await;
    let response = a.client.answer::<ShareFetchRequest>(1, asked).await;
    assert_eq!(response.acquisition_lock_timeout_ms, 30_000);
    assert_eq!(acquired(response)[&0], [(4, 1)]);
}

#[tokio::test]
async fn only_the_holder_acknowledges_and_only_once() {
    let (_stage, mut a, mut b) = two_members(3).await;
    assert_eq!(a.fetch(1).await, [(0, 1)]);
    assert_eq!(b.fetch(1).await, [(1, 1)]);
    for offset in [0, 2, 1_000] {
        for kind in [ACCEPT, RELEASE, REJECT, RENEW] {
            assert_eq!(b.acknowledge(&[(offset, offset, &[kind])]).await, NOT_HELD);
        }
    }
    assert_eq!(a.acknowledge(&[(0, 0, &[ACCEPT])]).await, 0);
    let again = a.request(1, &[(0, 0, &[ACCEPT])]);
    let response = a.client.ask(&again, 2).await;
    let data = &response.responses[0].partitions[0];
    assert_eq!(
        (data.error_code, data.acknowledge_error_code),
        (0, NOT_HELD)
    );
    assert_eq!(data.acquired_records[0].first_offset, 2);
}

#[tokio::test]
async fn malformed_acknowledgements_change_nothing() {
    let (_stage, mut a, _) = two_members(3).await;
    assert_eq!(a.fetch(3).await.len(), 3);
    let invalid = ErrorCode::InvalidRequest as i16;
    let malformed: [Ack<'_>; 7] = [
        (2, 1, &[ACCEPT]),
        (-1, 1, &[ACCEPT]),
        (0, 1, &[ACCEPT]),
        (1, 2, &[]),
        (1, 2, &[ACCEPT; 3]),
        (1, 2, &[ACCEPT, 5]),
        (1, i64::MAX, &[ACCEPT]),
    ];
    for second in malformed {
        let code = a.acknowledge(&[(0, 0, &[ACCEPT]), second]).await;
        assert_eq!(code, invalid, "{second:?}");
    }
    let unannounced = a.request(0, &[(0, 0, &[RENEW])]);
    let response = a.client.ask(&unannounced, 2).await;
    assert_eq!(
        response.responses[0].partitions[0].acknowledge_error_code,
        invalid
    );
    assert_eq!(a.acknowledge(&[(0, 2, &[ACCEPT])]).await, 0);
}

#[tokio::test]
async fn a_record_is_delivered_as_often_as_the_group_allows() {
    let (_stage, mut a, _) = two_members(1).await;
    assert_eq!(
        set_config(&mut a.client, "share.delivery.count.limit", "3").await,
        0
    );
    for count in 1..=3 {
        assert_eq!(a.fetch(10).await, [(0, count)]);
        assert_eq!(a.acknowledge(&[(0, 0, &[RELEASE])]).await, 0);
    }
    assert_eq!(a.fetch(10).await, []);
    assert_eq!(admin::offsets(&mut a.client).await, [(1, 0)]);
}

#[tokio::test]
async fn a_session_counts_its_epochs() {
    let (_stage, mut a, _) = two_members(1).await;
    let cases: [(i32, &[Ack<'_>], ErrorCode); 7] = [
        (1, &[], ErrorCode::ShareSessionNotFound),
        (0, &[(0, 0, &[ACCEPT])], ErrorCode::InvalidRequest),
        (0, &[], ErrorCode::None),
        (2, &[], ErrorCode::InvalidShareSessionEpoch),
        (1, &[], ErrorCode::None),
        (-1, &[], ErrorCode::None),
        (2, &[], ErrorCode::ShareSessionNotFound),
    ];
    for (epoch, acks, code) in cases {
        a.epoch = epoch;
        let request = a.request(1, acks);
        let response = a.client.ask(&request, 2).await;
        assert_eq!(response.error_code, code as i16, "epoch {epoch}");
    }
    a.epoch = 0;
    let opening = a.send_acks(&[]).await.error_code;
    assert_eq!(opening, ErrorCode::InvalidShareSessionEpoch as i16);
}

#[tokio::test]
async fn closing_a_session_releases_records_and_a_broken_connection_does_not() {
    let (stage, mut a, mut b) = two_members(3).await;
    assert_eq!(a.fetch(3).await.len(), 3);
    (a.client, a.epoch) = (stage.client().await, 0);
    assert_eq!(a.fetch(3).await, []);
    assert_eq!(b.fetch(3).await, []);
    assert_eq!(a.acknowledge(&[(0, 0, &[ACCEPT])]).await, 0);
    a.epoch = -1;
    assert_eq!(a.acknowledge(&[(1, 1, &[ACCEPT])]).await, 0);
    assert_eq!(b.fetch(3).await, [(2, 2)]);
}

#[tokio::test]
async fn records_beyond_the_byte_limit_return_without_counting_a_delivery() {
    let (_stage, mut a, mut b) = two_members(2).await;
    let large = batch(&[&"x".repeat(40_000)]).to_bytes();
    for _ in 0..4 {
        a.client.produce("t", large.clone()).await;
    }
    for (max_bytes, expected) in [(1, [(0, 1), (1, 1)]), (100_000, [(2, 1), (3, 1)])] {
        let mut request = a.request(10, &[]);
        request.max_bytes = max_bytes;
        assert_eq!(acquired(a.client.ask(&request, 2).await)[&0], expected);
        // It follows the return of the others in the log.
        let (first, last) = (expected[0].0, expected[1].0);
        assert_eq!(a.acknowledge(&[(first, last, &[RENEW])]).await, 0);
    }
    assert_eq!(a.acknowledge(&[(0, 0, &[RELEASE])]).await, 0);
    assert_eq!(b.fetch(10).await, [(0, 2), (4, 1), (5, 1)]);
}

#[tokio::test]
async fn partitions_take_turns_until_they_are_forgotten() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 3).await;
    let mut a = Member::join(&stage, "a").await;
    assert_eq!(a.partitions, [0, 1, 2]);
    let batches = vec![batch(&["job"; 5]).to_bytes(); 3];
    client.ask(&produce_request("t", -1, batches), 12).await;
    // Waits until the queue has reached every partition.
    assert_eq!(admin::offsets(&mut client).await, [(0, 5); 3]);
    let mut served = BTreeSet::new();
    for _ in 0..3 {
        let request = a.request(2, &[]);
        let acquired = acquired(a.client.ask(&request, 2).await);
        assert_eq!(acquired.values().flatten().count(), 2);
        served.extend(acquired.into_keys());
    }
    assert_eq!(served, BTreeSet::from([0, 1, 2]));
    let mut request = a.request(100, &[]);
    request.forgotten_topics_data = vec![TopicPartitions {
        topic_id: a.topic_id,
        partitions: vec![1],
    }];
    let acquired = acquired(a.client.ask(&request, 2).await);
    assert_eq!(Vec::from_iter(acquired.into_keys()), [0, 2]);
}

#[tokio::test]
async fn unknown_topics_and_partitions_fail_alone() {
    let (_stage, mut a, _) = two_members(1).await;
    a.partitions = vec![-1, 0, 1];
    let mut request = a.request(10, &[]);
    request.topics.push(request.topics[0].clone());
    request.topics[1].topic_id = [255; 16];
    let response = a.client.ask(&request, 2).await;
    let partitions = response.responses.iter().flat_map(|one| &one.partitions);
    let found = partitions.map(|data| (data.error_code, data.acquired_records.len()));
    let (partition, topic) = (
        (ErrorCode::UnknownTopicOrPartition as i16, 0),
        (ErrorCode::UnknownTopicId as i16, 0),
    );
    assert_eq!(
        Vec::from_iter(found),
        [partition, (0, 1), partition, topic, topic, topic]
    );
}

#[tokio::test]
async fn members_wait_for_open_transactions_and_never_get_markers() {
    for (level, expected) in [
        ("read_committed", &[0, 3][..]),
        ("read_uncommitted", &[0, 1, 3]),
    ] {
        let (stage, mut a, _) = two_members(1).await;
        assert_eq!(
            set_config(&mut a.client, "share.isolation.level", level).await,
            0
        );
        let mut producer = crate::transactions::Producer::start(&stage, "payer", false).await;
        for commits in [false, true] {
            producer.send("job").await;
            producer.end(commits).await;
        }
        producer.send("open").await;
        let offsets = Vec::from_iter(a.fetch(10).await.into_iter().map(|(offset, _)| offset));
        assert_eq!(offsets, expected);
        for offset in offsets {
            assert_eq!(a.acknowledge(&[(offset, offset, &[ACCEPT])]).await, 0);
        }
        assert_eq!(admin::offsets(&mut a.client).await, [(5, 0)]);
    }
}

#[tokio::test]
async fn a_member_that_takes_single_records_crosses_aborted_ones_at_once() {
    let (stage, mut a, _) = two_members(1).await;
    let level = set_config(&mut a.client, "share.isolation.level", "read_committed");
    assert_eq!(level.await, 0);
    let mut producer = crate::transactions::Producer::start(&stage, "payer", false).await;
    for _ in 0..20 {
        producer.send("aborted").await;
    }
    producer.end(false).await;
    producer.send("job").await;
    producer.end(true).await;
    // This waits for the marker.
    producer.send("open").await;
    let mut fetched = Vec::new();
    for _ in 0..5 {
        fetched.extend(a.fetch(1).await);
    }
    assert_eq!(fetched, [(0, 1), (22, 1)]);
}

#[tokio::test]
async fn a_member_crosses_the_offsets_that_compaction_has_removed() {
    let (stage, mut a, _) = two_members(1).await;
    for records in [&["a=old", "b=1", "a=old"][..], &["a=old"; 5000], &["a=2"]] {
        let written = a.client.produce("t", keyed(records).to_bytes());
        assert_eq!(written.await.error_code, 0);
    }
    set_compacted(&stage.broker, "t").await;
    compact(&stage.broker, "t", 1).await;
    let mut fetched = Vec::new();
    for _ in 0..8 {
        fetched.extend(a.fetch(1).await);
    }
    // As in Kafka, the member reports an offset without a record inside a batch.
    assert_eq!(fetched, [(0, 1), (1, 1), (2, 1), (5004, 1)]);
    let acks: [Ack<'_>; 2] = [(0, 2, &[ACCEPT, GAP, ACCEPT]), (5004, 5004, &[ACCEPT])];
    assert_eq!(a.acknowledge(&acks).await, 0);
    assert_eq!(admin::offsets(&mut a.client).await, [(5005, 0)]);
}
