//! Asks the leaders for the sizes of planned moves whose partitions have no replica on this broker.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use broker::{Broker, ReplicaMove};
use futures_util::FutureExt;
use futures_util::future::join_all;
use grpc_api::forward::Forwarder;
use grpc_api::numbers::broker_id;
use model::BrokerId;
use rpc::{v1, wire_partition};
use tokio::time::timeout;

/// How long a leader may take. The sizes of its partitions stay unknown after that.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);

/// Completes the moves that lack a size, with one call per leader.
pub(crate) async fn complete_sizes(
    broker: &Broker,
    forward: &Forwarder,
    moves: Vec<&mut ReplicaMove>,
) {
    let away = broker.brokers_out_of_contact();
    let mut wanted = BTreeMap::<BrokerId, BTreeSet<String>>::new();
    for one in moves.iter().filter(|one| one.bytes.is_none()) {
        let leader = broker.leader_of(&one.topic, one.partition);
        if let Some(leader) = leader.filter(|leader| !away.contains(leader)) {
            let topics = wanted.entry(leader).or_default();
            topics.insert(one.topic.to_string());
        }
    }
    let mut calls = Vec::new();
    for (leader, topics) in wanted {
        calls.push(sizes_at(forward, leader, topics).boxed());
    }
    let answers = join_all(calls).await;
    let sizes: HashMap<_, _> = answers.into_iter().flatten().flatten().collect();
    for one in moves {
        let key = (one.topic.to_string(), wire_partition(one.partition));
        one.bytes = one.bytes.or(sizes.get(&key).copied());
    }
}

/// The sizes of the partitions that `leader` leads; `None` if it is this broker or does not respond.
async fn sizes_at(
    forward: &Forwarder,
    leader: BrokerId,
    topics: BTreeSet<String>,
) -> Option<HashMap<(String, i32), u64>> {
    let mut api = forward.cluster(&forward.broker(leader)?).ok()?;
    let request = v1::DescribePartitionsRequest {
        topics: topics.into_iter().collect(),
        create_missing: false,
    };
    let asked = api.describe_partitions(forward.request(request, None));
    let described = timeout(LEADER_TIMEOUT, asked.boxed()).await.ok()?.ok()?;
    let mut sizes = HashMap::new();
    for topic in described.into_inner().topics {
        for one in topic.partitions {
            if one.leader == Some(broker_id(leader))
                && let Ok(bytes) = u64::try_from(one.bytes)
            {
                sizes.insert((topic.name.clone(), one.partition), bytes);
            }
        }
    }
    Some(sizes)
}
