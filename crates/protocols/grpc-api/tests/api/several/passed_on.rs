//! Forwarded batches, and leaders that give no usable response. A batch without sequence numbers is sent once, and is
//! never reported as unwritten if it may have been written.

use std::sync::Arc;

use broker_fixture::Network;
use rpc::v1;
use rpc::v1::topic_client::TopicClient;

use super::{PATIENCE, Several, eventually};
use crate::stage::{from, plain, reason_in, values};

fn request(value: &str) -> v1::ProduceRequest {
    v1::ProduceRequest {
        batches: vec![plain("t", 0, &[value])],
        acks: 0,
    }
}

/// Three brokers, the leader of the one partition, and another one.
async fn stage(network: Arc<Network>) -> (Several, usize, usize) {
    let several = Several::open_on(network).await;
    several.create("t", 1).await;
    let leader = several.leader("t", 0).await;
    (several, leader, (leader + 1) % 3)
}

fn cut_off(network: &Network, leader: usize) {
    for other in (0..3).filter(|other| *other != leader) {
        network.cut(leader as u64, other as u64);
    }
}

/// Waits until the old leader knows its successor, then checks that only this value is stored.
async fn only_this_is_there(several: &Several, network: &Network, old: usize) {
    let others = (0..3).filter(|other| *other != old);
    let others: Vec<_> = others.map(|other| &several.0[other].broker).collect();
    let topic = model::TopicName::new("t").unwrap();
    let partition = model::PartitionIndex::new(0);
    eventually(|| {
        let leader = |broker: &&Arc<broker::Broker>| broker.leader_of(&topic, partition);
        others
            .iter()
            .all(|broker| leader(broker).is_some_and(|leader| leader.get() as usize != old))
    })
    .await;
    network.heal();
    let leader = several.leader("t", 0).await;
    let answer = several.producer(leader).produce(request("later")).await;
    let result = answer.unwrap().into_inner().results.remove(0);
    assert_eq!((result.error, result.base_offset), (None, 0));
    let fetch = v1::FetchRequest {
        partitions: vec![from("t", 0, 0)],
        ..v1::FetchRequest::default()
    };
    let fetched = several.consumer(leader).fetch(fetch).await.unwrap();
    assert_eq!(values(&fetched.into_inner().results[0].records), ["later"]);
}

#[tokio::test]
async fn a_batch_whose_leader_lost_its_quorum_has_an_unknown_outcome_and_is_not_sent_to_the_next_one()
 {
    let network = Arc::<Network>::default();
    let (several, leader, via) = stage(network.clone()).await;
    cut_off(&network, leader);
    let mut api = several.producer(via);
    let answer = tokio::time::timeout(PATIENCE, api.produce(request("v"))).await;
    let result = answer.unwrap().unwrap().into_inner().results.remove(0);
    let error = result.error.unwrap();
    assert_eq!(error.reason, "OUTCOME_UNKNOWN", "{}", error.message);
    only_this_is_there(&several, &network, leader).await;
}

#[tokio::test]
async fn a_batch_in_flight_on_a_broken_connection_has_an_unknown_outcome_and_is_not_resent() {
    const BYTES: usize = 1 << 18;
    let network = Arc::<Network>::default();
    let (several, leader, via) = stage(network.clone()).await;
    cut_off(&network, leader);
    let relay = &several.0[leader].relay;
    let (mut api, before) = (several.producer(via), relay.bytes());
    let producing = tokio::spawn(async move { api.produce(request(&"v".repeat(BYTES))).await });
    eventually(|| relay.bytes() > before + BYTES as u64).await;
    relay.break_off().await;
    let answer = tokio::time::timeout(PATIENCE, producing).await.unwrap();
    let result = answer.unwrap().unwrap().into_inner().results.remove(0);
    let error = result.error.unwrap();
    assert_eq!(error.reason, "OUTCOME_UNKNOWN", "{}", error.message);
    only_this_is_there(&several, &network, leader).await;
}

#[tokio::test]
async fn a_batch_for_a_leader_that_is_not_reached_is_refused_and_was_not_sent() {
    let several = Several::open().await;
    several.create("t", 1).await;
    let leader = several.leader("t", 0).await;
    several.0[leader].relay.break_off().await;
    let via = (leader + 1) % 3;
    let request = v1::ProduceRequest {
        batches: vec![plain("t", 0, &["v"])],
        acks: 0,
    };
    let mut api = several.producer(via);
    let produced = api.produce(request);
    let answer = tokio::time::timeout(PATIENCE, produced).await.unwrap();
    let error = answer
        .unwrap()
        .into_inner()
        .results
        .remove(0)
        .error
        .unwrap();
    assert_eq!(error.reason, "NOT_LEADER", "{}", error.message);
}

#[tokio::test]
async fn every_broker_honors_the_expected_base_offset() {
    let (several, _, via) = stage(Arc::default()).await;
    for (offset, value, refused) in [(0, "a", ""), (0, "b", "LOG_MOVED_ON"), (1, "c", "")] {
        let mut request = request(value);
        request.batches[0].expected_base_offset = Some(offset);
        let answer = several.producer(via).produce(request).await.unwrap();
        let result = answer.into_inner().results.remove(0);
        assert_eq!(reason_in(result.error), refused, "{value}");
    }
    let fetch = v1::FetchRequest {
        partitions: vec![from("t", 0, 0)],
        ..v1::FetchRequest::default()
    };
    let fetched = several.consumer(via).fetch(fetch).await.unwrap();
    assert_eq!(values(&fetched.into_inner().results[0].records), ["a", "c"]);
}

#[tokio::test]
async fn retention_is_applied_where_the_leader_is_reached_and_the_others_are_named() {
    let several = Several::open().await;
    several.create("t", 3).await;
    let mut leaders = Vec::new();
    for partition in 0..3 {
        leaders.push(several.leader("t", partition).await);
    }
    let lost = leaders[0];
    several.0[lost].relay.break_off().await;
    let mut api = TopicClient::new(several.0[(lost + 1) % 3].channel.clone());
    let request = v1::ApplyRetentionRequest {
        name: "t".to_owned(),
    };
    let applied = api.apply_retention(request).await.unwrap().into_inner();
    for (leader, result) in leaders.into_iter().zip(applied.results) {
        let expected = if leader == lost { "NOT_LEADER" } else { "" };
        assert_eq!(reason_in(result.error), expected, "{}", result.partition);
    }
}

#[tokio::test]
async fn a_call_that_waits_at_a_silent_broker_fails_and_does_not_wait_for_its_pings() {
    let network = Arc::<Network>::default();
    let (several, leader, via) = stage(network.clone()).await;
    // This leader keeps its quorum and answers pings, so only the silence can end the call.
    let fetch = v1::FetchRequest {
        partitions: vec![from("t", 0, 0)],
        max_wait_ms: 120_000,
        ..v1::FetchRequest::default()
    };
    network.cut(leader as u64, via as u64);
    let mut api = several.consumer(via);
    let answer = tokio::time::timeout(PATIENCE, api.fetch(fetch)).await;
    let error = answer
        .unwrap()
        .unwrap()
        .into_inner()
        .results
        .remove(0)
        .error;
    assert_eq!(reason_in(error), "NOT_LEADER");
}
