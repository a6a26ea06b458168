//! Asks the leaders for the offsets and sizes that this broker does not know.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;
use grpc_api::access::GrpcCaller;
use grpc_api::deadline::Deadline;
use model::BrokerId;
use rpc::v1;

use super::TopicService;

/// How long a leader may take. The statistics of its partitions are unknown after that.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);

impl TopicService {
    /// Completes the partitions that lack statistics, with one call per leader. The caller may describe `topics`.
    pub(super) async fn complete_statistics(
        &self,
        caller: &GrpcCaller,
        topics: &mut [v1::TopicInfo],
        deadline: Deadline,
    ) {
        let mut wanted = BTreeMap::<i32, BTreeSet<String>>::new();
        for topic in topics.iter() {
            let lacking = topic.partitions.iter().filter(|one| one.lacks_statistics);
            for leader in lacking
                .filter_map(|one| one.leader)
                .collect::<BTreeSet<_>>()
            {
                wanted.entry(leader).or_default().insert(topic.name.clone());
            }
        }
        if wanted.is_empty() || self.forward.for_caller(caller).is_none() {
            return;
        }
        let deadline = Deadline::within(deadline.cap(LEADER_TIMEOUT));
        let mut calls = Vec::new();
        for (leader, names) in wanted {
            calls.push(deadline.bound(self.led_by(leader, names).boxed()));
        }
        // By topic id, because a leader may still know an earlier topic of the name.
        let mut led = HashMap::<String, HashMap<i32, v1::PartitionInfo>>::new();
        for topic in join_all(calls)
            .await
            .into_iter()
            .flatten()
            .flatten()
            .flatten()
        {
            let partitions = topic.partitions.into_iter().map(|one| (one.partition, one));
            led.entry(topic.id).or_default().extend(partitions);
        }
        for topic in topics {
            let Some(led) = led.get(&topic.id) else {
                continue;
            };
            for own in topic
                .partitions
                .iter_mut()
                .filter(|one| one.lacks_statistics)
            {
                let Some(leaders) = led.get(&own.partition) else {
                    continue;
                };
                (own.log_start, own.high_watermark) = (leaders.log_start, leaders.high_watermark);
                own.lacks_statistics = false;
                // A replica that is open here keeps its own size.
                if own.bytes == 0 {
                    own.bytes = leaders.bytes;
                }
            }
        }
    }

    /// The topics with only the partitions that `leader` serves; `None` if it is this broker or does not respond.
    async fn led_by(&self, leader: i32, names: BTreeSet<String>) -> Option<Vec<v1::TopicInfo>> {
        let id = BrokerId::new(u32::try_from(leader).ok()?);
        if self.broker.brokers_out_of_contact().contains(&id) {
            return None;
        }
        let mut api = self.forward.cluster(&self.forward.broker(id)?).ok()?;
        let request = v1::DescribePartitionsRequest {
            topics: names.into_iter().collect(),
            create_missing: false,
        };
        let response = api
            .describe_partitions(self.forward.request(request, None))
            .await;
        let mut topics = response.ok()?.into_inner().topics;
        for topic in &mut topics {
            topic.partitions.retain(|one| {
                one.leader == Some(leader) && one.error.is_none() && !one.lacks_statistics
            });
        }
        Some(topics)
    }
}
