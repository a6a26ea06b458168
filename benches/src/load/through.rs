//! End-to-end latency from a produce stream to a subscription, one batch at a time.

use std::net::SocketAddr;
use std::time::Instant;

use anyhow::{Context, Result};
use rpc::v1::subscribe_request::Request;
use rpc::v1::{
    FetchPartition, ProduceStreamResponse, RecordFormat, SubscribeRequest, SubscribeResponse,
    SubscribeStart,
};

use super::closed_loop::check;
use super::{batch_of, block_on, produce_frame};
use crate::harness::{Latencies, Pass};
use crate::wire::{Connection, frame};

/// Measures the time from sending a one-record batch to partition 0 of `topic` until a subscriber receives it.
pub(crate) fn through(server: SocketAddr, topic: &str, count: u64) -> Result<Pass> {
    block_on(pass_on(server, topic, count))
}

async fn pass_on(server: SocketAddr, topic: &str, count: u64) -> Result<Pass> {
    let message = produce_frame(topic, 0, batch_of(1, 100, 100)?)?;
    let (producer, consumer) = (
        Connection::open(server).await?,
        Connection::open(server).await?,
    );
    let producing = producer.call("strandline.v1.Producer/ProduceStream");
    let (mut batches, mut results) = producing.await?;
    batches.send(message.clone())?;
    let written: ProduceStreamResponse = results.next().await?.context("no answer")?;
    check(&written)?;
    let written = written.results.first().context("no result")?.base_offset;
    let subscribing = consumer.call("strandline.v1.Consumer/Subscribe");
    let (mut requests, mut responses) = subscribing.await?;
    let start = SubscribeStart {
        partitions: vec![FetchPartition {
            topic: topic.to_owned(),
            offset: written + 1,
            ..FetchPartition::default()
        }],
        credit_bytes: i64::MAX,
        format: RecordFormat::Encoded.into(),
        ..SubscribeStart::default()
    };
    requests.send(frame(&SubscribeRequest {
        leave: Vec::new(),
        request: Some(Request::Start(start)),
    })?)?;
    let mut latencies = Latencies::default();
    for trip in 0..=count {
        let sent = Instant::now();
        batches.send(message.clone())?;
        loop {
            let response: SubscribeResponse =
                responses.next().await?.context("the stream ended")?;
            if response
                .results
                .iter()
                .any(|result| !result.batches.is_empty())
            {
                break;
            }
        }
        if trip > 0 {
            latencies.record(sent.elapsed());
        }
    }
    Ok(Pass {
        latencies,
        ..Pass::default()
    })
}
