//! One queue's rates, history and consumers, from all brokers.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use grpc_api::access::GrpcCaller;
use grpc_api::amqp_fields;
use grpc_api::numbers::{broker_id, count};
use model::access::{Operation, Resource};
use queue_service::{LocalConsumers, QueueDefinition, QueueRights};
use rpc::v1;
use tokio::time::Instant;

use super::sums::{add_flows, known_rates};
use crate::monitor::MonitorService;
use crate::monitor::series::history_span;

const CONSUMERS_MAX: usize = 1_000;

impl MonitorService {
    pub(in crate::monitor) async fn queue_activity(
        &self,
        caller: &GrpcCaller,
        request: v1::GetQueueActivityRequest,
    ) -> Result<v1::GetQueueActivityResponse, v1::Error> {
        let path = amqp_fields::queue_path(&request.vhost, &request.queue)?;
        caller.require(|who| who.check_queue(Operation::Describe, &path))?;
        let span = history_span(request.span)?;
        let queue = self.queues.find_queue(&path).await;
        let queue =
            queue.map_err(|error| rpc_errors::queue(error).with("queue", &request.queue))?;
        let request = &v1::GetQueueSampleRequest {
            queue: Some(queue.number.0),
            span: request.span,
            page_token: String::new(),
        };
        let peers = self.ask_peers(|mut client| async move {
            Ok(client
                .get_queue_sample(self.forward.request(request.clone(), None))
                .await?
                .into_inner())
        });
        let ((samples, mut coverage), own) = tokio::join!(peers, self.own_activity(&queue, span));
        caller.check_still_admitted()?;
        coverage.as_of_ms = own.as_of_ms;
        let mut all = merged(
            samples.into_values().chain([own]).collect(),
            self.partitions_of(&queue),
        );
        for rates in all
            .points
            .iter_mut()
            .flat_map(|it| &mut it.rates)
            .chain(&mut all.rates)
        {
            *rates = known_rates(&queue, *rates);
        }
        if !caller.identity.may(Operation::Describe, Resource::CLUSTER) {
            for consumer in &mut all.consumers {
                (consumer.user, consumer.host) = Default::default();
            }
        }
        all.coverage = Some(coverage);
        Ok(all)
    }

    pub(super) async fn own_activity(
        &self,
        queue: &Arc<QueueDefinition>,
        span: v1::HistorySpan,
    ) -> v1::GetQueueSampleResponse {
        let LocalConsumers { oldest, total } =
            self.queues.local_consumers(queue, CONSUMERS_MAX).await;
        let consumers = oldest
            .into_iter()
            .map(|(details, load)| v1::QueueConsumerInfo {
                broker: broker_id(self.broker.settings().identity.broker),
                connection: details.channel.map(|it| count(it.connection)),
                channel: details.channel.map(|it| it.channel.into()),
                name: details.name,
                user: details.user,
                host: details.host.map(|it| it.to_string()).unwrap_or_default(),
                prefetch: details.prefetch.map(i64::from),
                acknowledges: details.acknowledges,
                since_ms: details.since.as_millis(),
                held: load.map(|it| it.held.into()),
                active: load.map(|it| it.is_active),
            });
        let (consumers, number, as_of_ms) = (consumers.collect(), queue.number.0, self.now_ms());
        // A round holds the lock while it visits every queue.
        let measured = self.off_thread(move |this| {
            let history = this.flows.history.lock();
            (
                history.rates(number, Instant::now()),
                history.points(number, span, as_of_ms),
            )
        });
        let ((rates, measured_partitions), points) = measured.await;
        let activity = v1::GetQueueActivityResponse {
            rates,
            points,
            consumers,
            omitted_consumers: total.saturating_sub(CONSUMERS_MAX) as i64,
            coverage: None,
        };
        v1::GetQueueSampleResponse {
            as_of_ms,
            activity: Some(activity),
            measured_partitions,
            ..Default::default()
        }
    }
}

fn merged(
    samples: Vec<v1::GetQueueSampleResponse>,
    partitions: Option<i32>,
) -> v1::GetQueueActivityResponse {
    let is_measured = partitions == Some(samples.iter().map(|it| it.measured_partitions).sum());
    let add = |a: Option<_>, b: Option<_>| a.into_iter().chain(b).reduce(add_flows);
    let (mut all, mut points) = (v1::GetQueueActivityResponse::default(), BTreeMap::new());
    for part in samples.into_iter().filter_map(|it| it.activity) {
        all.rates = add(all.rates, part.rates).filter(|_| is_measured);
        all.consumers.extend(part.consumers);
        all.omitted_consumers += part.omitted_consumers;
        for point in part.points {
            let sum = points
                .entry(point.time_ms)
                .and_modify(|sum: &mut v1::QueuePoint| {
                    sum.rates = add(sum.rates, point.rates);
                    sum.ready += point.ready;
                    sum.held += point.held;
                    sum.share += point.share;
                });
            sum.or_insert(point);
        }
    }
    all.points.extend(
        points
            .into_values()
            .filter(|it| (it.share - 1.0).abs() < 1e-6),
    );
    all.consumers
        .sort_by_key(|it| (Reverse(it.held), it.since_ms));
    all.omitted_consumers += all.consumers.len().saturating_sub(CONSUMERS_MAX) as i64;
    all.consumers.truncate(CONSUMERS_MAX);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sum_that_lacks_a_partition_or_has_one_twice_is_unknown() {
        let sample = |measured_partitions, points: &[(i64, i32)]| {
            let point = |&(time_ms, partitions)| v1::QueuePoint {
                time_ms,
                share: f64::from(partitions) / 2.0,
                ready: 5.0,
                ..Default::default()
            };
            let activity = Some(v1::GetQueueActivityResponse {
                rates: Some(v1::QueueRates::default()),
                points: points.iter().map(point).collect(),
                ..Default::default()
            });
            v1::GetQueueSampleResponse {
                activity,
                measured_partitions,
                ..Default::default()
            }
        };
        let all = merged(
            vec![
                sample(1, &[(1, 1), (2, 1), (3, 1)]),
                sample(0, &[(2, 1), (3, 2), (4, 2)]),
            ],
            Some(2),
        );
        let points: Vec<_> = all.points.iter().map(|it| (it.time_ms, it.ready)).collect();
        assert_eq!((all.rates, points), (None, vec![(2, 10.0), (4, 5.0)]));
    }
}
