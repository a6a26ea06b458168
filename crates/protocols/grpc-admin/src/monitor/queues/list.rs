//! Searches and sorts queues. Names come from the current topology, and the order from the samples.

use std::sync::Arc;

use broker::Caller;
use grpc_api::access::GrpcCaller;
use grpc_api::amqp_fields;
use grpc_api::queue::describe;
use grpc_api::queue::listing::refresh_vhost;
use model::access::Operation;
use queue_service::{QueueCounts, QueueDefinition, QueueRights};
use rpc::v1;

use super::SampledQueues;
use super::sums::{add_counts, add_flows, has_leases, known_rates};
use crate::monitor::MonitorService;
use crate::monitor::listing::{NameSearch, SortedPage, choice, sort_value};

struct QueueSelection {
    vhost: Option<Arc<str>>,
    search: NameSearch,
    filter: v1::QueueFilter,
    order: v1::QueueOrder,
    page: SortedPage,
}

impl MonitorService {
    pub(in crate::monitor) async fn queue_summaries(
        &self,
        caller: &GrpcCaller,
        request: v1::ListQueueSummariesRequest,
    ) -> Result<v1::ListQueueSummariesResponse, v1::Error> {
        caller.check_admitted()?;
        let vhost = request.vhost.as_deref().map(amqp_fields::vhost);
        let (size, token) = (request.page_size, &request.page_token);
        let selection = QueueSelection {
            vhost: vhost.transpose()?,
            search: NameSearch::new(&request.contains),
            filter: choice("filter", request.filter, "a QueueFilter")?,
            order: choice("order", request.order, "a QueueOrder")?,
            page: SortedPage::new(request.order, request.reverse, size, token)?,
        };
        // The list of all vhosts needs no quorum, because the overview shows it during an outage too.
        if let Some(vhost) = &selection.vhost {
            refresh_vhost(&self.queues, vhost).await?;
        }
        let merged = self.flows.merged.get(self.shared().merge_queues()).await;
        let identity = caller.identity.clone();
        let (queues, mut response) = self
            .off_thread(move |this| this.select(&identity, &selection, &merged))
            .await;
        if request.vhost.is_some() {
            let totals = self.queues.queue_totals(&queues).await;
            for ((summary, queue), counts) in response.queues.iter_mut().zip(queues).zip(totals) {
                summary.info = Some(short_info(&queue, counts.as_ref()));
            }
        }
        caller.check_still_admitted()?;
        Ok(response)
    }

    /// The page's queues, and the response with sampled counts.
    fn select(
        &self,
        caller: &Caller,
        selection: &QueueSelection,
        merged: &SampledQueues,
    ) -> (Vec<Arc<QueueDefinition>>, v1::ListQueueSummariesResponse) {
        let (mut totals, mut entries) = (v1::QueueTotals::default(), Vec::new());
        let sample_of = |queue: &QueueDefinition| {
            let sample = merged.sums.get(queue.number.0);
            sample.filter(|it| Some(it.partitions) == self.partitions_of(queue))
        };
        for queue in self.queue_definitions(selection.vhost.clone()) {
            let path = queue.path();
            if !selection.search.matches(&path.name) || !caller.may_queue(Operation::Describe, path)
            {
                continue;
            }
            let sample = sample_of(&queue);
            let sample = sample.as_ref();
            let counts = sample
                .and_then(|it| it.counts)
                .filter(|_| has_leases(&queue));
            totals.queues += 1;
            if has_leases(&queue) {
                let rates = sample.and_then(|it| it.rates);
                totals.uncounted += i64::from(counts.is_none());
                totals.unmeasured += i64::from(rates.is_none());
                totals.counts = totals.counts.into_iter().chain(counts).reduce(add_counts);
                totals.rates = totals.rates.into_iter().chain(rates).reduce(add_flows);
            }
            if matches(selection.filter, counts.unwrap_or_default()) {
                let value = sample.and_then(|it| value_of(selection.order, &queue, it));
                let name = [&*path.name, &*path.vhost].join("\0").into_boxed_str();
                entries.push((value, name, queue));
            }
        }
        let entries = entries.iter();
        let (page, position) =
            (selection.page).select(entries.map(|(value, name, queue)| ((*value, &**name), queue)));
        let summaries = page.iter().map(|queue| {
            let sample = sample_of(queue).unwrap_or_default();
            v1::QueueSummary {
                info: Some(v1::QueueInfo {
                    counts: sample.counts,
                    ..short_info(queue, None)
                }),
                rates: sample.rates.map(|rates| known_rates(queue, rates)),
                last_hour: sample.last_hour,
            }
        });
        let response = v1::ListQueueSummariesResponse {
            queues: summaries.collect(),
            position: Some(position),
            totals: Some(totals),
            coverage: Some(merged.coverage.clone()),
        };
        (page.into_iter().cloned().collect(), response)
    }
}

/// Arguments can be large.
fn short_info(queue: &QueueDefinition, counts: Option<&QueueCounts>) -> v1::QueueInfo {
    v1::QueueInfo {
        arguments: Default::default(),
        ..describe::info(queue, counts)
    }
}

fn matches(filter: v1::QueueFilter, counts: v1::MessageCounts) -> bool {
    match filter {
        v1::QueueFilter::All => true,
        v1::QueueFilter::Waiting => counts.ready + counts.held > 0,
        v1::QueueFilter::DeadLetters => counts.dead > 0,
    }
}

fn value_of(
    order: v1::QueueOrder,
    queue: &QueueDefinition,
    sample: &v1::LedQueueSample,
) -> Option<i64> {
    let counts = sample.counts?;
    match order {
        v1::QueueOrder::Name => None,
        v1::QueueOrder::Ready => Some(counts.ready),
        v1::QueueOrder::Sent => Some(sort_value(sample.rates?.sent)),
        _ if !has_leases(queue) => None,
        v1::QueueOrder::Delayed => Some(counts.delayed),
        v1::QueueOrder::Held => Some(counts.held),
        v1::QueueOrder::Dead => Some(counts.dead),
        v1::QueueOrder::Consumers => queue
            .declared
            .share_group
            .is_none()
            .then_some(counts.consumers),
        // Unlike the age, the time stays the same from one page to the next.
        v1::QueueOrder::Oldest => sample.oldest_ms.map(i64::saturating_neg),
        v1::QueueOrder::Acknowledged => sample.rates?.acknowledged.map(sort_value),
    }
}
