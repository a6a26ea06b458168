//! Creates the topics and groups.
//!
//! Topics have one partition of one replica; those with an odd number hold records, and the last is the largest. Each
//! group reads one of those. Half of the groups are behind. Half of either kind keep committing, and the rest become idle.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use rpc::v1::group_client::GroupClient;
use rpc::v1::produce_batch::Payload;
use rpc::v1::producer_client::ProducerClient;
use rpc::v1::topic_client::TopicClient;
use rpc::v1::{
    CommitOffset, CommitOffsetsRequest, CreateTopicRequest, ProduceBatch, ProduceRequest,
};
use tonic::transport::Channel;

use crate::broker::{Durability, connected};
use crate::load::order_batch;

/// The number of topics, and of groups.
const COUNT: usize = 10_000;
const CALLERS: usize = 64;
const RECORDS: usize = 10;
const RECORDS_OF_LARGEST: usize = 200;
/// A group that has not read records of this age is behind.
const RECORD_AGE: Duration = Duration::from_secs(600);
/// Timeout for a new partition's leader or a group's coordinator.
const LED_WITHIN: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) fn create(server: SocketAddr) -> Result<()> {
    let began = Instant::now();
    call_each(server, COUNT, create_topic)?;
    eprintln!("  topics created after {:.1?}", began.elapsed());
    call_each(server, COUNT / 2, async |channel, half| {
        retried(async || write(channel.clone(), half * 2 + 1).await).await
    })?;
    eprintln!("  records written after {:.1?}", began.elapsed());
    call_each(server, COUNT, async |channel, number| {
        retried(async || commit(channel.clone(), number).await).await
    })?;
    eprintln!("  offsets committed after {:.1?}", began.elapsed());
    Ok(())
}

/// Commits again for the groups with an even number. A group without members is idle 60 s after its last commit.
pub(super) fn keep_active(server: SocketAddr) -> Result<()> {
    call_each(server, COUNT / 2, async |channel, half| {
        retried(async || commit(channel.clone(), half * 2).await).await
    })
}

/// Runs `call` for every number below `count`, `CALLERS` at a time.
fn call_each(
    server: SocketAddr,
    count: usize,
    call: impl AsyncFn(Channel, usize) -> Result<()>,
) -> Result<()> {
    connected(server, async |channel| {
        let (channel, call) = (&channel, &call);
        let callers = (0..CALLERS).map(|first| async move {
            for number in (first..count).step_by(CALLERS) {
                call(channel.clone(), number).await?;
            }
            anyhow::Ok(())
        });
        try_join_all(callers).await?;
        Ok(())
    })
}

async fn retried(call: impl AsyncFn() -> Result<()>) -> Result<()> {
    let deadline = Instant::now() + LED_WITHIN;
    loop {
        match call().await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(POLL_INTERVAL).await,
            result => return result.with_context(|| format!("retried for {LED_WITHIN:?}")),
        }
    }
}

fn topic_name(number: usize) -> String {
    format!("topic-{number:05}")
}

async fn create_topic(channel: Channel, number: usize) -> Result<()> {
    let request = CreateTopicRequest {
        name: topic_name(number),
        partitions: Some(1),
        replication_factor: Some(1),
        configs: [("durability".to_owned(), Durability::PageCache.config())].into(),
        ..CreateTopicRequest::default()
    };
    let created = TopicClient::new(channel).create_topic(request).await;
    created.with_context(|| format!("creating {}", topic_name(number)))?;
    Ok(())
}

async fn write(channel: Channel, number: usize) -> Result<()> {
    let is_last = number == COUNT - 1;
    let records = if is_last { RECORDS_OF_LARGEST } else { RECORDS };
    let request = ProduceRequest {
        batches: vec![ProduceBatch {
            topic: topic_name(number),
            partition: Some(0),
            payload: Some(Payload::Encoded(order_batch(records, RECORD_AGE)?)),
            ..ProduceBatch::default()
        }],
        ..ProduceRequest::default()
    };
    let response = ProducerClient::new(channel).produce(request).await?;
    let results = response.into_inner().results;
    ensure!(results.iter().all(|one| one.error.is_none()), "{results:?}");
    Ok(())
}

async fn commit(channel: Channel, number: usize) -> Result<()> {
    let is_behind = number % 4 < 2;
    let offset = if is_behind { number % RECORDS } else { RECORDS };
    let request = CommitOffsetsRequest {
        group: format!("group-{number:05}"),
        offsets: vec![CommitOffset {
            topic: topic_name(number | 1),
            offset: offset as i64,
            ..CommitOffset::default()
        }],
        ..CommitOffsetsRequest::default()
    };
    let response = GroupClient::new(channel).commit_offsets(request).await?;
    let results = response.into_inner().results;
    ensure!(results.iter().all(|one| one.error.is_none()), "{results:?}");
    Ok(())
}
