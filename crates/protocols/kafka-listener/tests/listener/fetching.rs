//! Records out: the bytes that were produced, whether they are read first or sent straight from their file.

use std::time::Duration;

use bytes::Bytes;
use kafka_wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use model::batch::Batch;
use tokio::io::AsyncReadExt;

use crate::stage::{Client, Stage, batch};

pub(crate) fn fetch_request(offset: i64, bytes: i32) -> FetchRequest {
    let partition = FetchPartition {
        fetch_offset: offset,
        partition_max_bytes: bytes,
        ..FetchPartition::default()
    };
    FetchRequest {
        max_wait_ms: 10_000,
        min_bytes: 1,
        max_bytes: 50 << 20,
        topics: vec![FetchTopic {
            topic: "t".to_owned(),
            partitions: vec![partition],
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    }
}

pub(crate) async fn fetch(client: &mut Client, offset: i64, bytes: i32) -> Vec<Batch> {
    let mut answer = client.ask(&fetch_request(offset, bytes), 12).await;
    let partition = answer.responses.remove(0).partitions.remove(0);
    assert_eq!(partition.error_code, 0, "{partition:?}");
    let mut records: Bytes = partition.records.unwrap().0.concat().into();
    let mut batches = Vec::new();
    while let Ok(batch) = Batch::split_off(&mut records) {
        batch.check_crc().unwrap();
        batches.push(batch);
    }
    assert!(records.is_empty());
    batches
}

#[tokio::test]
async fn large_and_small_batches_come_back_as_they_were_produced() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let value = |number: usize| {
        let bytes = if number % 10 == 9 { 10 } else { 70_000 };
        format!("{number} {}", "x".repeat(bytes))
    };
    for number in 0..40 {
        let written = client.produce("t", batch(&[&value(number)]).to_bytes());
        assert_eq!(written.await.base_offset, number as i64);
    }
    for bytes in [1, 300_000, 10 << 20] {
        let mut next = 0;
        while next < 40 {
            for found in fetch(&mut client, next as i64, bytes).await {
                assert_eq!(found.header().base_offset().get(), next as u64);
                let expected = batch(&[&value(next)]).to_bytes();
                let body = model::batch::HEADER_BYTES..;
                assert_eq!(found.to_bytes()[body.clone()], expected[body]);
                next += 1;
            }
        }
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_reader_that_makes_progress_may_take_longer_than_a_connection_may_be_idle() {
    const IDLE_MAX: Duration = Duration::from_secs(3);
    let stage = Stage::open_with(|settings| settings.idle_max = IDLE_MAX).await;
    let mut client = stage.client_of("t", 1).await;
    let large = batch(&[&"x".repeat(1_000_000)]).to_bytes();
    for _ in 0..40 {
        client.produce("t", large.clone()).await;
    }
    client.send(&fetch_request(0, 50 << 20), 12).await;
    let length = client.stream.read_u32().await.unwrap() as usize;
    let mut response = vec![0; length];
    for part in response.chunks_mut(length / 20) {
        tokio::time::sleep(IDLE_MAX / 10).await;
        client.stream.read_exact(part).await.unwrap();
    }
    assert!(length > 40_000_000);
}
