//! A partition under backpressure must not block readers of another partition on the same leader.

use std::sync::Arc;

use broker_fixture::Network;
use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use rpc::v1;
use rpc::v1::producer_client::ProducerClient;
use tokio::runtime::Runtime;

use super::{PATIENCE, Several, UNCOMMITTED_BYTES_MAX, WINDOW_BYTES, eventually};
use crate::stage::{from, plain, values};

const VALUE_BYTES: u64 = 200_000;

/// Stops large batches from reaching followers.
fn refuse_large_batches(network: &Network) {
    network.alter(|_, _, request| {
        let bytes: usize = request.entries.iter().map(Bytes::len).sum();
        if bytes as u64 >= VALUE_BYTES {
            request.head = Bytes::new();
            request.entries.clear();
        }
    });
}

/// More than the partition's capacity.
fn large_batches(partition: i32) -> impl Stream<Item = v1::ProduceStreamRequest> + Send {
    let value = "v".repeat(VALUE_BYTES as usize);
    let requests = (0..20).map(move |_| v1::ProduceStreamRequest {
        batch: Some(plain("t", partition, &[&value])),
        acks: 0,
    });
    tokio_stream::iter(requests).chain(tokio_stream::pending())
}

/// What the leader reads: the partition's capacity, the waiting batch, and part of the next.
fn taken() -> u64 {
    let batches = UNCOMMITTED_BYTES_MAX / VALUE_BYTES + 1;
    batches * VALUE_BYTES + u64::from(WINDOW_BYTES / 4)
}

#[tokio::test]
async fn nothing_is_kept_for_a_client_that_left_while_its_partition_was_full() {
    let network = Arc::<Network>::default();
    let several = Several::open_on(network.clone()).await;
    several.create("t", 1).await;
    let leader = &several.0[several.leader("t", 0).await];
    refuse_large_batches(&network);
    let held = || Arc::strong_count(&leader.broker);
    let (alone, before) = (held(), leader.relay.bytes());
    // A process of its own, which is killed.
    let client = Runtime::new().unwrap();
    let address = format!("http://{}", leader.address);
    client.spawn(async move {
        let mut api = ProducerClient::connect(address).await.unwrap();
        let _waiting = api.produce_stream(large_batches(0)).await.unwrap();
        std::future::pending::<()>().await;
    });
    eventually(|| leader.relay.bytes() > before + taken()).await;
    assert!(held() > alone);
    client.shutdown_background();
    eventually(|| held() <= alone).await;
}

#[tokio::test]
async fn a_full_partition_does_not_block_readers_of_another() {
    let network = Arc::<Network>::default();
    let several = Several::open_on(network.clone()).await;
    several.create("t", 4).await;
    let mut leaders = Vec::new();
    for partition in 0..4 {
        leaders.push(several.leader("t", partition).await);
    }
    let led_by = |leader: usize| {
        let led = leaders.iter().zip(0..).filter(|(by, _)| **by == leader);
        led.map(|(_, partition)| partition).collect::<Vec<i32>>()
    };
    let mut led = (0..3).map(|leader| (leader, led_by(leader)));
    let (leader, led) = led.find(|(_, led)| led.len() > 1).unwrap();
    let (full, sound) = (led[0], led[1]);
    let via = (leader + 1) % 3;
    let request = v1::ProduceRequest {
        batches: vec![plain("t", sound, &["v"])],
        acks: 0,
    };
    several.producer(via).produce(request).await.unwrap();

    refuse_large_batches(&network);
    let relay = &several.0[leader].relay;
    let before = relay.bytes();
    let _waiting = several
        .producer(via)
        .produce_stream(large_batches(full))
        .await
        .unwrap();
    eventually(|| relay.bytes() > before + taken()).await;

    let request = v1::FetchRequest {
        partitions: vec![from("t", sound, 0)],
        ..v1::FetchRequest::default()
    };
    let mut api = several.consumer(via);
    let fetched = tokio::time::timeout(PATIENCE, api.fetch(request)).await;
    let result = fetched.unwrap().unwrap().into_inner().results.remove(0);
    assert_eq!(values(&result.records), ["v"]);
}
