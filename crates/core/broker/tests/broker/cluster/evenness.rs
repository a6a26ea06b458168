//! Creating and deleting topics keeps the brokers balanced.

use std::collections::BTreeMap;

use broker_fixture::{Stage, eventually, name};
use futures_util::future::join_all;

#[derive(Debug, Default)]
struct PlacedCounts {
    preferred: u32,
    replicas: u32,
}

/// How many of these topics' first partitions prefer each broker, and how many have a replica there.
fn loads(stage: &Stage, topics: &[String]) -> BTreeMap<u32, PlacedCounts> {
    let mut loads: BTreeMap<u32, PlacedCounts> = stage
        .running()
        .into_iter()
        .map(|id| (id, PlacedCounts::default()))
        .collect();
    for topic in topics {
        for (index, broker) in stage.replicas(0, topic, 0).into_iter().enumerate() {
            let load = loads.entry(broker).or_default();
            load.preferred += u32::from(index == 0);
            load.replicas += 1;
        }
    }
    loads
}

/// The largest difference between two brokers.
fn difference(counts: impl Iterator<Item = u32> + Clone) -> u32 {
    counts.clone().max().unwrap_or(0) - counts.min().unwrap_or(0)
}

#[tokio::test]
#[ignore = "long"]
async fn topics_that_are_created_at_the_same_time_are_spread_and_leaders_even_out_once_some_are_gone()
 {
    let stage = Stage::of(3).await;
    let mut topics: Vec<String> = (0..30).map(|number| format!("t{number}")).collect();
    // Ten at a time through one broker after the other: each knows at once only what it places itself, so how far
    // brokers that place at the same time overshoot depends on the scheduler.
    for (via, some) in (0..).zip(topics.chunks(10)) {
        join_all(some.iter().map(|topic| stage.create(via, topic, 1, 2))).await;
        eventually("the next broker knows them", async || {
            some.iter()
                .all(|topic| stage.broker((via + 1) % 3).topic(&name(topic)).is_ok())
        })
        .await;
    }
    let placed = loads(&stage, &topics);
    assert!(
        difference(placed.values().map(|load| load.replicas)) <= 6,
        "{placed:?}"
    );

    let preferred = |topic: &String| stage.replicas(0, topic, 0)[0];
    let (gone, left): (Vec<_>, Vec<_>) = topics.drain(..).partition(|topic| preferred(topic) == 0);
    for topic in &gone {
        stage.broker(1).delete_topic(&name(topic)).await.unwrap();
    }
    eventually("all are preferred equally often", async || {
        difference(loads(&stage, &left).values().map(|load| load.preferred)) <= 1
    })
    .await;
    eventually("all lead equally often", async || {
        let cluster = stage.broker(0).describe_cluster();
        let leaders = cluster.brokers.iter().map(|broker| broker.leaders as u32);
        leaders.clone().sum::<u32>() == left.len() as u32 && difference(leaders) <= 1
    })
    .await;
}
