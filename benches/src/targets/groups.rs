//! Consumer groups: commit rate, and rebalance time with many members and partitions.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use rpc::v1::group_client::GroupClient;
use rpc::v1::{
    CommitOffset, CommitOffsetsRequest, HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest,
};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tonic::transport::{Channel, Endpoint};

use super::Setup;
use crate::broker::{Broker, Durability};
use crate::harness::{Figure, Latencies, Pass, Scratch, Spread, Subject, alternate};
use crate::load::block_on;

/// Concurrent committers, each with its own group.
const COMMITTERS: usize = 256;
const COMMITS: u64 = 40;

const MEMBERS: usize = 100;
const PARTITIONS: i32 = 1_000;
const TOPIC: &str = "shared";
const SETTLED_WITHIN: Duration = Duration::from_secs(60);

type Api = GroupClient<Channel>;

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let broker = Broker::start(&setup.broker, &scratch.path().join("data"))?;
    broker.create_topic(TOPIC, PARTITIONS, Durability::PageCache)?;
    let address = broker.address();
    let committing = alternate(
        setup.rounds,
        vec![Subject::new("commits", || block_on(commit_all(address)))],
    )?;
    let (mut all, mut one_more, mut one_less) = (Vec::new(), Vec::new(), Vec::new());
    for round in 0..setup.rounds {
        let times = block_on(rebalance(address, round))?;
        eprintln!(
            "  round {round}: all {:.0} ms, one more {:.0} ms, one less {:.0} ms",
            times[0], times[1], times[2]
        );
        all.push(times[0]);
        one_more.push(times[1]);
        one_less.push(times[2]);
    }
    let commits = committing.values(0, Pass::batches_per_second);
    let time = |what: &str, times| {
        let what = format!("{MEMBERS} members and {PARTITIONS} partitions{what}");
        Figure::plain("GRP", what, Spread::of(times), "ms")
    };
    let what = "durable commits, 256 callers, each its own group";
    Ok(vec![
        Figure::plain("GRP", what, commits, "commits/s"),
        time(" join at once, until each has its share", all),
        time(", one more joins", one_more),
        time(", one leaves", one_less),
    ])
}

/// Opens a pool of connections for the callers to share.
async fn connect(server: SocketAddr) -> Result<Vec<Api>> {
    let endpoint = Endpoint::from_shared(format!("http://{server}"))?;
    let connections = (0..8).map(|_| endpoint.connect());
    let connections = try_join_all(connections).await?;
    Ok(connections.into_iter().map(GroupClient::new).collect())
}

async fn commit_all(server: SocketAddr) -> Result<Pass> {
    let apis = connect(server).await?;
    let began = Instant::now();
    let committers = apis.iter().cycle().take(COMMITTERS).enumerate();
    let all = committers.map(|(number, api)| commit(api.clone(), format!("committer-{number}")));
    let mut latencies = Latencies::default();
    for its in try_join_all(all).await? {
        latencies.merge(its);
    }
    Ok(Pass {
        latencies,
        ..Pass::since(began, COMMITTERS as u64 * COMMITS)
    })
}

async fn commit(mut api: Api, group: String) -> Result<Latencies> {
    let mut latencies = Latencies::default();
    for offset in 0..COMMITS {
        let request = CommitOffsetsRequest {
            group: group.clone(),
            offsets: vec![CommitOffset {
                topic: TOPIC.to_owned(),
                offset: offset as i64,
                ..CommitOffset::default()
            }],
            ..CommitOffsetsRequest::default()
        };
        let sent = Instant::now();
        let results = api.commit_offsets(request).await?.into_inner().results;
        latencies.record(sent.elapsed());
        ensure!(results.iter().all(|one| one.error.is_none()), "{results:?}");
    }
    Ok(latencies)
}

/// The number of partitions assigned to each member.
type Shares = watch::Sender<Vec<usize>>;

/// Milliseconds until the assignment is even: after all members join, after one more joins, and after one leaves.
async fn rebalance(server: SocketAddr, round: usize) -> Result<[f64; 3]> {
    let (apis, group) = (connect(server).await?, format!("sharers-{round}"));
    let shares = watch::Sender::new(vec![0; MEMBERS]);
    let mut members = JoinSet::new();
    let began = Instant::now();
    for (number, api) in apis.iter().cycle().take(MEMBERS).enumerate() {
        members.spawn(take_part(
            api.clone(),
            group.clone(),
            number,
            shares.clone(),
        ));
    }
    let all = settled(&shares, began).await?;
    let began = Instant::now();
    shares.send_modify(|shares| shares.push(0));
    let api = apis.first().context("there is a connection")?;
    members.spawn(take_part(
        api.clone(),
        group.clone(),
        MEMBERS,
        shares.clone(),
    ));
    let one_more = settled(&shares, began).await?;
    let began = Instant::now();
    let request = LeaveGroupRequest {
        group,
        member: name(MEMBERS),
    };
    shares.send_modify(|shares| {
        shares.pop();
    });
    api.clone().leave_group(request).await?;
    let one_less = settled(&shares, began).await?;
    members.shutdown().await;
    Ok([all, one_more, one_less])
}

fn name(number: usize) -> String {
    format!("member-{number}")
}

/// Waits until all partitions are assigned as evenly as possible.
async fn settled(shares: &Shares, began: Instant) -> Result<f64> {
    let is_even = |counts: &Vec<usize>| {
        let (least, most) = (counts.iter().min(), counts.iter().max());
        counts.iter().sum::<usize>() == PARTITIONS as usize
            && least
                .zip(most)
                .is_some_and(|(least, most)| most - least <= 1)
    };
    let mut shares = shares.subscribe();
    let waiting = tokio::time::timeout(SETTLED_WITHIN, shares.wait_for(is_even));
    drop(
        waiting
            .await
            .context("the partitions are not shared out in time")??,
    );
    Ok(began.elapsed().as_secs_f64() * 1e3)
}

/// A group member that accepts each assignment immediately.
async fn take_part(mut api: Api, group: String, number: usize, shares: Shares) -> Result<()> {
    let member = name(number);
    let request = JoinGroupRequest {
        group: group.clone(),
        member: member.clone(),
        topics: vec![TOPIC.to_owned()],
        ..JoinGroupRequest::default()
    };
    let joined = api.join_group(request).await?.into_inner();
    let (mut generation, mut assigned) = (joined.generation, joined.assigned);
    loop {
        let count = assigned.iter().map(|of| of.partitions.len()).sum();
        shares.send_if_modified(|shares| match shares.get_mut(number) {
            Some(known) if *known != count => {
                *known = count;
                true
            }
            _ => false,
        });
        let request = HeartbeatRequest {
            group: group.clone(),
            member: member.clone(),
            generation,
            holds: assigned,
            max_wait_ms: 3_000,
        };
        let told = api.heartbeat(request).await?.into_inner();
        (generation, assigned) = (told.generation, told.assigned);
    }
}
