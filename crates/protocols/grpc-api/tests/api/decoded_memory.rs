//! Calls beyond the memory for decoded requests are refused, and small ones still pass.

use broker_fixture::eventually;
use futures_util::future::select_all;
use futures_util::stream;
use grpc_api::GrpcApiSettings;
use rpc::v1;
use tonic::{Status, Streaming};

use crate::stage::{Stage, from, plain, reason};

/// Room for 100 partitions. Records that are not compressed inline wait for ever.
async fn small_stage() -> Stage {
    let small = |api: &mut GrpcApiSettings| {
        api.decoded_bytes_max = 100 << 10;
        api.codec_jobs_max = 0;
    };
    let stage = Stage::open_with(|_| {}, small).await;
    stage.create("t", 1, &[]).await;
    stage.produce(vec![plain("t", 0, &["first"])]).await;
    stage
}

/// Returns a subscription once it has delivered a message.
async fn subscribe(
    stage: &Stage,
    partitions: usize,
) -> Result<Streaming<v1::SubscribeResponse>, Status> {
    let start = v1::SubscribeStart {
        partitions: vec![from("t", 0, 0); partitions],
        credit_bytes: 1 << 20,
        ..Default::default()
    };
    let first = v1::SubscribeRequest {
        request: Some(v1::subscribe_request::Request::Start(start)),
        leave: Vec::new(),
    };
    let subscribed = stage.consumer().subscribe(stream::iter([first])).await;
    let mut messages = subscribed?.into_inner();
    messages.message().await?;
    Ok(messages)
}

#[tokio::test]
async fn open_reads_share_a_limit_on_their_partitions() {
    let stage = small_stage().await;
    let open = subscribe(&stage, 90).await.unwrap();
    let refusal = v1::Error::from_status(&subscribe(&stage, 20).await.unwrap_err());
    assert_eq!(refusal.reason, "OVERLOADED");
    let message = refusal.message;
    assert!(
        message.contains("the 100 that") && message.contains("request_bytes_max"),
        "{message}"
    );
    let fetch = v1::FetchRequest {
        partitions: vec![from("t", 0, 0); 20],
        ..Default::default()
    };
    assert_eq!(reason(stage.consumer().fetch(fetch).await), "OVERLOADED");
    let offsets = v1::ListOffsetsRequest {
        queries: vec![v1::OffsetQuery::default(); 20],
        ..Default::default()
    };
    let listed = stage.consumer().list_offsets(offsets).await;
    assert_eq!(reason(listed), "OVERLOADED");
    subscribe(&stage, 16).await.unwrap();

    drop(open);
    let fits = async || subscribe(&stage, 100).await.is_ok();
    eventually("the ended subscription has returned its memory", fits).await;
}

#[tokio::test]
async fn records_that_wait_to_be_encoded_are_bounded() {
    let stage = small_stage().await;
    let mut many = plain("t", 0, &["a value of some bytes"; 900]);
    if let Some(v1::produce_batch::Payload::Records(records)) = &mut many.payload {
        records.set_compression(v1::Compression::Lz4);
    }
    let call = async || {
        let request = v1::ProduceRequest {
            batches: vec![many.clone()],
            acks: 0,
        };
        stage.producer().produce(request).await
    };
    let (second, _, _waiting) = select_all([Box::pin(call()), Box::pin(call())]).await;
    assert_eq!(reason(second), "OVERLOADED");

    let (before, after) = (plain("t", 0, &["before"]), plain("t", 0, &["after"]));
    let requests = [before, many.clone(), after].map(|batch| v1::ProduceStreamRequest {
        batch: Some(batch),
        acks: 0,
    });
    let streamed = stage
        .producer()
        .produce_stream(stream::iter(requests))
        .await;
    let mut responses = streamed.unwrap().into_inner();
    let results = responses.message().await.unwrap().unwrap().results;
    assert_eq!((results.len(), results[0].base_offset), (1, 1));
    assert_eq!(reason(responses.message().await), "OVERLOADED");
    let next = stage.produce(vec![plain("t", 0, &["next"])]).await;
    assert_eq!(next[0].base_offset, 2);
}
