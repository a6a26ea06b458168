//! Reading, and finding offsets, with the epochs that clients remember.

use kafka_wire::ErrorCode;
use kafka_wire::messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use kafka_wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use kafka_wire::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsTopic,
};
use kafka_wire::messages::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};

use crate::stage::{Client, Stage, batch};

fn fetch(offset: i64, epoch: i32) -> FetchRequest {
    FetchRequest {
        max_wait_ms: 0,
        min_bytes: 1,
        topics: vec![FetchTopic {
            topic: "t".to_owned(),
            partitions: vec![FetchPartition {
                current_leader_epoch: epoch,
                fetch_offset: offset,
                partition_max_bytes: 1 << 20,
                ..FetchPartition::default()
            }],
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    }
}

async fn fetched(client: &mut Client, request: FetchRequest) -> PartitionData {
    let mut response = client.ask(&request, 12).await;
    assert_eq!((response.error_code, response.session_id), (0, 0));
    response.responses.remove(0).partitions.remove(0)
}

async fn listed(client: &mut Client, timestamp: i64) -> ListOffsetsPartitionResponse {
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![ListOffsetsTopic {
            name: "t".to_owned(),
            partitions: vec![ListOffsetsPartition {
                timestamp,
                ..ListOffsetsPartition::default()
            }],
        }],
        ..ListOffsetsRequest::default()
    };
    let mut response = client.ask(&request, 9).await;
    response.topics.remove(0).partitions.remove(0)
}

async fn epoch_end(client: &mut Client, leader_epoch: i32) -> EpochEndOffset {
    let request = OffsetForLeaderEpochRequest {
        topics: vec![OffsetForLeaderTopic {
            topic: "t".to_owned(),
            partitions: vec![OffsetForLeaderPartition {
                leader_epoch,
                ..OffsetForLeaderPartition::default()
            }],
        }],
        ..OffsetForLeaderEpochRequest::default()
    };
    let mut response = client.ask(&request, 4).await;
    response.topics.remove(0).partitions.remove(0)
}

async fn delete_below(client: &mut Client, offset: i64) {
    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic {
            name: "t".to_owned(),
            partitions: vec![DeleteRecordsPartition {
                partition_index: 0,
                offset,
            }],
        }],
        timeout_ms: 1_000,
    };
    let deleted = client.ask(&request, 2).await;
    assert_eq!(deleted.topics[0].partitions[0].low_watermark, offset);
}

#[tokio::test]
async fn what_was_produced_comes_back_byte_for_byte_but_for_offset_and_epoch() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    // Large enough to be sent from its file.
    let sent = batch(&[&"x".repeat(100_000), "b"]).to_bytes();
    client.produce("t", batch(&["a"]).to_bytes()).await;
    client.produce("t", sent.clone()).await;
    let read = fetched(&mut client, fetch(1, -1)).await;
    let records = read.records.unwrap().0.concat();
    assert_eq!(records.len(), sent.len());
    assert_eq!(records[16..], sent[16..]);
    assert_eq!(records[..8], 1_i64.to_be_bytes());
    assert_eq!(
        (
            read.high_watermark,
            read.last_stable_offset,
            read.log_start_offset
        ),
        (3, 3, 0)
    );
}

#[tokio::test]
async fn offsets_that_do_not_exist_are_out_of_range_and_the_end_is_empty() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    client
        .produce("t", batch(&["a", "b", "c"]).to_bytes())
        .await;
    delete_below(&mut client, 2).await;
    let out_of_range = i16::from(ErrorCode::OffsetOutOfRange);
    for (offset, code) in [
        (0, out_of_range),
        (2, 0),
        (3, 0),
        (4, out_of_range),
        (-1, out_of_range),
    ] {
        let read = fetched(&mut client, fetch(offset, -1)).await;
        assert_eq!(read.error_code, code, "{offset}");
    }
    let end = fetched(&mut client, fetch(3, -1)).await;
    assert_eq!(end.records.unwrap().0.concat().len(), 0);
}

#[tokio::test]
async fn a_client_that_knows_another_leader_looks_again() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let epoch = listed(&mut client, -1).await.leader_epoch;
    assert!(epoch > 0);
    for (known, code) in [
        (epoch, ErrorCode::None),
        (epoch - 1, ErrorCode::FencedLeaderEpoch),
        (epoch + 1, ErrorCode::UnknownLeaderEpoch),
    ] {
        let read = fetched(&mut client, fetch(0, known)).await;
        assert_eq!(read.error_code, i16::from(code), "{known}");
    }
    let request = FetchRequest {
        session_id: 3,
        session_epoch: 1,
        ..fetch(0, -1)
    };
    let refused = client.ask(&request, 12).await;
    assert_eq!(
        refused.error_code,
        i16::from(ErrorCode::FetchSessionIdNotFound)
    );
}

#[tokio::test]
async fn offsets_are_found_by_their_position_and_time() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    assert_eq!(
        listed(&mut client, -3).await.offset,
        -1,
        "no record has a time"
    );
    client.produce("t", batch(&["a", "b"]).to_bytes()).await;
    client.produce("t", batch(&["c"]).to_bytes()).await;
    let newest = listed(&mut client, -3).await;
    assert_eq!(
        listed(&mut client, newest.timestamp).await.offset,
        newest.offset
    );
    assert_eq!(listed(&mut client, newest.timestamp + 1).await.offset, -1);
    assert_eq!(listed(&mut client, 0).await.offset, 0);
    delete_below(&mut client, 1).await;
    assert_eq!(listed(&mut client, -2).await.offset, 1);
    assert_eq!(listed(&mut client, -1).await.offset, 3);
}

#[tokio::test]
async fn an_epoch_ends_where_its_records_do_and_of_one_that_never_was_nothing_is_known() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    client.produce("t", batch(&["a", "b"]).to_bytes()).await;
    let epoch = listed(&mut client, -1).await.leader_epoch;
    let end = epoch_end(&mut client, epoch).await;
    assert_eq!(
        (end.error_code, end.leader_epoch, end.end_offset),
        (0, epoch, 2)
    );
    let newer = epoch_end(&mut client, epoch + 1).await;
    let reported = (newer.error_code, newer.leader_epoch, newer.end_offset);
    assert_eq!(reported, (0, -1, -1), "the client starts over");
    let zero = epoch_end(&mut client, 0).await;
    let reported = (zero.error_code, zero.leader_epoch, zero.end_offset);
    assert_eq!(
        reported,
        (0, 0, 2),
        "a commit with epoch 0 rewinds no group"
    );
}

#[tokio::test]
async fn more_partitions_than_run_at_once_are_answered_in_order() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let partition = |partition_index| ListOffsetsPartition {
        partition_index,
        ..ListOffsetsPartition::default()
    };
    let topics = [5_000, 0, 2].map(|count| ListOffsetsTopic {
        name: "t".to_owned(),
        partitions: (0..count).map(partition).collect(),
    });
    let request = ListOffsetsRequest {
        topics: topics.to_vec(),
        ..ListOffsetsRequest::default()
    };
    let answered = client.ask(&request, 9).await.topics;
    let answers = answered.iter().flat_map(|topic| &topic.partitions);
    let found = answers.map(|one| (one.partition_index, one.error_code == 0));
    assert!(found.eq((0..5_000).chain(0..2).map(|index| (index, index == 0))));
    assert_eq!(answered[2].partitions.len(), 2);
}
