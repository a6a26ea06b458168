//! Compacted topics: the gap at their end, and DeleteRecords.

use std::time::{Duration, Instant};

use broker_fixture::{compact, keyed, name, set_compacted};
use kafka_wire::ErrorCode;
use kafka_wire::messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use kafka_wire::messages::fetch::{FetchRequest, FetchResponse};
use model::batch::Batch;

use crate::fetching::fetch_request;
use crate::stage::{Client, Stage};
use crate::transactions::Producer;

/// The offset of each batch, and whether it is a marker.
fn batches(mut response: FetchResponse) -> Vec<(u64, bool)> {
    let read = response.responses.remove(0).partitions.remove(0);
    assert_eq!(read.error_code, 0);
    let batches = Batch::split_all(read.records.unwrap().0.concat().into());
    batches
        .map(|it| (it.header().base_offset().get(), it.header().is_marker()))
        .collect()
}

/// The topic `t` has a record at offset 0, and the cleaner has removed offsets 1 and 2.
async fn with_gap_at_end(stage: &Stage) -> Client {
    let mut client = stage.client_of("t", 1).await;
    client.produce("t", keyed(&["a=1"]).to_bytes()).await;
    let mut producer = Producer::start(stage, "payer", false).await;
    producer.send("aborted").await;
    assert_eq!(producer.end(false).await, 0);
    set_compacted(&stage.broker, "t").await;
    compact(&stage.broker, "t", 1).await;
    client
}

#[tokio::test]
async fn a_client_that_may_show_markers_waits_before_the_gap_for_the_next_record() {
    let stage = Stage::open().await;
    let mut client = with_gap_at_end(&stage).await;
    let all = fetch_request(0, 1 << 20);
    for version in [4, 10] {
        assert_eq!(batches(client.ask(&all, version).await), [(0, false)]);
    }
    let brief = FetchRequest {
        max_wait_ms: 100,
        ..fetch_request(1, 1 << 20)
    };
    let began = Instant::now();
    assert_eq!(batches(client.ask(&brief, 4).await), []);
    assert!(began.elapsed() >= Duration::from_millis(100));
    let waiting = client.send(&fetch_request(1, 1 << 20), 4).await;
    let next = keyed(&["b=1"]).to_bytes();
    stage.client().await.produce("t", next).await;
    let response = client.answer::<FetchRequest>(4, waiting).await;
    assert_eq!(batches(response), [(3, false)]);
}

#[tokio::test]
async fn other_clients_get_a_marker_that_moves_them_to_the_end() {
    let stage = Stage::open().await;
    let mut client = with_gap_at_end(&stage).await;
    for (version, session_epoch) in [(11, -1), (10, 0)] {
        let request = FetchRequest {
            session_epoch,
            ..fetch_request(1, 1 << 20)
        };
        assert_eq!(batches(client.ask(&request, version).await), [(2, true)]);
    }
}

#[tokio::test]
async fn records_are_deleted_only_if_the_cleanup_policy_has_delete() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    client.produce("t", keyed(&["a=1"]).to_bytes()).await;
    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic {
            name: "t".to_owned(),
            partitions: vec![DeleteRecordsPartition {
                partition_index: 0,
                offset: -1,
            }],
        }],
        timeout_ms: 0,
    };
    let topic = name("t");
    for (policy, code, log_start) in [
        ("compact", ErrorCode::PolicyViolation, 0),
        ("compact,delete", ErrorCode::None, 1),
    ] {
        let set = [("cleanup.policy".to_owned(), policy.to_owned())].into();
        let updated = stage.broker.update_topic(&topic, set, [].into(), false);
        updated.await.unwrap();
        let response = client.ask(&request, 2).await;
        assert_eq!(response.topics[0].partitions[0].error_code, code as i16);
        let partitions = stage.broker.topic(&topic).unwrap().partitions;
        assert_eq!(partitions[0].log_start.get(), log_start);
    }
}
