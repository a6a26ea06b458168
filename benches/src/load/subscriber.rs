//! An unthrottled gRPC consumer that does not decode batches.

use std::time::Instant;

use anyhow::{Context, Result, bail};
use rpc::v1::subscribe_request::Request;
use rpc::v1::{
    FetchPartition, IsolationLevel, RecordFormat, SubscribeRequest, SubscribeResponse,
    SubscribeStart,
};

use super::{CatchUp, block_on};
use crate::harness::Pass;
use crate::wire::{Connection, Route, frame};

/// The subscription's flow-control credit.
const CREDIT_BYTES: i64 = 64 << 20;

/// Reads until `load.bytes` are received.
pub(super) fn run(load: &CatchUp<'_>, server: Route) -> Result<Pass> {
    block_on(read(load, server))
}

async fn read(load: &CatchUp<'_>, server: Route) -> Result<Pass> {
    let connection = Connection::open(server).await?;
    let partition = |partition| FetchPartition {
        topic: load.topic.to_owned(),
        partition,
        offset: 0,
        max_bytes: 0,
    };
    let (start, bytes) = (Instant::now(), load.bytes);
    let (mut requests, mut responses) = connection.call("strandline.v1.Consumer/Subscribe").await?;
    requests.send(frame(&request(Request::Start(SubscribeStart {
        partitions: (0..load.partitions).map(partition).collect(),
        credit_bytes: CREDIT_BYTES,
        format: RecordFormat::Encoded.into(),
        isolation: IsolationLevel::ReadUncommitted.into(),
        is_browsing: false,
        client_rack: String::new(),
    })))?)?;
    let (mut received, mut owed) = (0, 0);
    while received < bytes {
        let response: SubscribeResponse = responses
            .next()
            .await?
            .with_context(|| format!("the stream ended after {received} of {bytes} bytes"))?;
        for result in &response.results {
            if let Some(error) = &result.error {
                bail!("cannot read: {} ({})", error.message, error.reason);
            }
            received += result
                .batches
                .iter()
                .map(|run| run.len() as u64)
                .sum::<u64>();
        }
        owed += response.used_bytes;
        if owed >= CREDIT_BYTES / 4 {
            requests.send(frame(&request(Request::CreditBytes(owed)))?)?;
            owed = 0;
        }
    }
    Ok(Pass {
        bytes: received,
        ..Pass::since(start, 0)
    })
}

fn request(request: Request) -> SubscribeRequest {
    SubscribeRequest {
        leave: Vec::new(),
        request: Some(request),
    }
}
