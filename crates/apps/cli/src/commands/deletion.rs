//! Names what depends on a topic, queue, exchange or transform, before a terminal is asked whether to delete it.

use std::io::{self, IsTerminal};

use cli_records::output::notice;
use model::name::DEFAULT_VHOST;
use readable::{
    ClusterLinks, ClusterPart, ExchangeLinks, QueueLinks, TransformLinks, counted, visible,
};
use rpc::v1;
use strandline_client::{Admin, AmqpValue, CallError, QueueSearch};

const NAMED_MAX: usize = 20;

/// What a command deletes. A queue or an exchange is in the vhost of the [`Admin`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeletedKind {
    Topic,
    Queue,
    Exchange,
    Transform,
}

/// Prints one line for each on stderr, unless no question follows.
pub(crate) async fn name_dependents(admin: &Admin, kind: DeletedKind, name: &str, yes: bool) {
    if yes || !io::stdin().is_terminal() {
        return;
    }
    match sentences(admin, kind, name).await {
        Ok(sentences) => {
            for sentence in sentences.iter().take(NAMED_MAX) {
                notice(&visible(sentence));
            }
            if sentences.len() > NAMED_MAX {
                notice(&format!(
                    "And {}.",
                    counted((sentences.len() - NAMED_MAX) as i64, "other")
                ));
            }
        }
        Err(error) => notice(&format!("warning: cannot find what depends on it: {error}")),
    }
}

async fn sentences(admin: &Admin, kind: DeletedKind, name: &str) -> Result<Vec<String>, CallError> {
    let mut known = ClusterLinks::default();
    if kind != DeletedKind::Exchange {
        known.transforms = transforms(admin).await?;
    }
    if kind != DeletedKind::Transform {
        known.queues = queues(admin, kind == DeletedKind::Topic).await?;
    }
    // Without a queue, the vhost's name matters to nothing.
    let vhost = known
        .queues
        .first()
        .map_or(DEFAULT_VHOST, |queue| queue.vhost.as_str());
    let own_topic;
    let deleted = match kind {
        DeletedKind::Topic => vec![ClusterPart::Topic(name)],
        DeletedKind::Transform => vec![ClusterPart::Transform(name)],
        DeletedKind::Exchange => {
            known.exchanges = exchanges(admin, vhost).await?;
            vec![ClusterPart::Exchange { vhost, name }]
        }
        DeletedKind::Queue => {
            let queue = admin.describe_queue(name).await?;
            if queue.is_exclusive {
                notice("It is exclusive to an open AMQP connection, which loses it.");
            }
            let owns_topic =
                queue.kind == "stream" && !queue.arguments.contains_key("x-strandline-topic");
            own_topic = queue.topic.filter(|_| owns_topic);
            let mut deleted = vec![ClusterPart::Queue { vhost, name }];
            deleted.extend(own_topic.as_deref().map(ClusterPart::Topic));
            deleted
        }
    };
    Ok(known
        .dependents(&deleted)
        .iter()
        .map(ToString::to_string)
        .collect())
}

async fn transforms(admin: &Admin) -> Result<Vec<TransformLinks>, CallError> {
    let listed = admin
        .list_transforms(v1::ListTransformsRequest::default())
        .await?;
    let links = |mut info: v1::TransformInfo| {
        let spec = info.spec.take().unwrap_or_default();
        TransformLinks {
            has_open_errors: info.has_errors(),
            name: spec.name,
            source_topic: info.source_topic,
            topics: spec.topics,
            queues: spec.queues,
            vhost: spec.vhost,
            error_topic: info.error_topic,
        }
    };
    Ok(listed.transforms.into_iter().map(links).collect())
}

async fn queues(admin: &Admin, all_vhosts: bool) -> Result<Vec<QueueLinks>, CallError> {
    let search = QueueSearch {
        all_vhosts,
        ..QueueSearch::default()
    };
    let found = admin.search_queues(&search).await?.entries;
    let links = found.into_iter().map(|usage| QueueLinks {
        vhost: usage.queue.vhost,
        name: usage.queue.name,
        topic: usage.queue.topic.unwrap_or_default(),
        dead_letter_exchange: usage.queue.options.dead_letter_exchange,
        dead_letter_routing_key: usage.queue.options.dead_letter_routing_key,
    });
    Ok(links.collect())
}

async fn exchanges(admin: &Admin, vhost: &str) -> Result<Vec<ExchangeLinks>, CallError> {
    let found = admin.list_exchanges().await?;
    let links = found.into_iter().map(|mut exchange| ExchangeLinks {
        vhost: vhost.to_owned(),
        alternate: match exchange.arguments.remove("alternate-exchange") {
            Some(AmqpValue::Text(name)) => Some(name),
            _ => None,
        },
        name: exchange.name,
    });
    Ok(links.collect())
}
