//! What a deletion does to transforms, queues and exchanges.

use maud::{Markup, html};
use readable::{ClusterLinks, ClusterPart, ExchangeLinks, QueueLinks, TransformLinks, counted};
use rpc::v1::{self, amqp_value::Kind};

use super::text::name_link;
use crate::address::PageAddress;
use crate::links;
use crate::reply::PageError;
use crate::visit::Visit;

const NAMED_MAX: usize = 20;
/// Of 1,000 queues or exchanges each.
const PAGES_MAX: usize = 20;

/// List items that name what depends on the `deleted` parts; none if nothing does.
pub(crate) async fn dependents(visit: &Visit, deleted: &[ClusterPart<'_>]) -> Markup {
    let mut known = ClusterLinks::default();
    let is_complete = match deleted.first() {
        Some(ClusterPart::Transform(_)) => add_transforms(visit, &mut known).await.is_ok(),
        Some(ClusterPart::Exchange { vhost, .. }) => {
            let has_queues = add_queues(visit, &mut known).await.unwrap_or(false);
            add_exchanges(visit, vhost, &mut known)
                .await
                .unwrap_or(false)
                && has_queues
        }
        _ => {
            let has_queues = add_queues(visit, &mut known).await.unwrap_or(false);
            add_transforms(visit, &mut known).await.is_ok() && has_queues
        }
    };
    let found = known.dependents(deleted);
    html! {
        @for one in found.iter().take(NAMED_MAX) {
            li.warn { "The " (one.part.noun()) " " (name_link(address(one.part), one.part.name())) " " (one.effect) "." }
        }
        @if found.len() > NAMED_MAX { li.warn { "And " (counted((found.len() - NAMED_MAX) as i64, "other")) "." } }
        @if !is_complete { li { "Not everything that may depend on it could be checked." } }
    }
}

fn address(part: ClusterPart<'_>) -> PageAddress {
    match part {
        ClusterPart::Topic(name) => links::topic(name),
        ClusterPart::Queue { vhost, name } => links::queue(vhost, name),
        ClusterPart::Exchange { vhost, name } => links::exchange(vhost, name),
        ClusterPart::Transform(name) => links::transform(name),
    }
}

async fn add_transforms(visit: &Visit, known: &mut ClusterLinks) -> Result<(), PageError> {
    let request = v1::ListTransformsRequest::default();
    let found = visit.api.transform().list_transforms(request).await?;
    for mut info in found.into_inner().transforms {
        let spec = info.spec.take().unwrap_or_default();
        known.transforms.push(TransformLinks {
            has_open_errors: info.has_errors(),
            name: spec.name,
            source_topic: info.source_topic,
            topics: spec.topics,
            queues: spec.queues,
            vhost: spec.vhost,
            error_topic: info.error_topic,
        });
    }
    Ok(())
}

/// Adds the queues of all vhosts. Returns whether it has reached the last.
async fn add_queues(visit: &Visit, known: &mut ClusterLinks) -> Result<bool, PageError> {
    let mut request = v1::ListQueueSummariesRequest::default();
    for _ in 0..PAGES_MAX {
        let mut client = visit.api.monitor();
        let page = client
            .list_queue_summaries(request.clone())
            .await?
            .into_inner();
        for queue in page.queues.into_iter().filter_map(|summary| summary.info) {
            let options = queue.options.unwrap_or_default();
            known.queues.push(QueueLinks {
                vhost: queue.vhost,
                name: queue.name,
                topic: queue.topic,
                dead_letter_exchange: options.dead_letter_exchange,
                dead_letter_routing_key: options.dead_letter_routing_key,
            });
        }
        request.page_token = page.position.unwrap_or_default().next_page_token;
        if request.page_token.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether it has reached the last exchange.
async fn add_exchanges(
    visit: &Visit,
    vhost: &str,
    known: &mut ClusterLinks,
) -> Result<bool, PageError> {
    let mut request = v1::ListExchangesRequest {
        vhost: vhost.to_owned(),
        ..v1::ListExchangesRequest::default()
    };
    for _ in 0..PAGES_MAX {
        let mut client = visit.api.exchange();
        let page = client.list_exchanges(request.clone()).await?.into_inner();
        for mut exchange in page.exchanges {
            let alternate = exchange.arguments.remove("alternate-exchange");
            known.exchanges.push(ExchangeLinks {
                vhost: vhost.to_owned(),
                name: exchange.name,
                alternate: match alternate.and_then(|value| value.kind) {
                    Some(Kind::Text(name)) => Some(name),
                    _ => None,
                },
            });
        }
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}
