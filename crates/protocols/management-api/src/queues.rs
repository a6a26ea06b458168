//! Queues, with their counts and rates. A count that is unknown fails the request.

use std::collections::{BTreeMap, BTreeSet};

use axum::http::StatusCode;
use regex::bytes::Regex;
use rpc::v1;
use serde_json::{Map, Value, json};
use tokio::time::{Instant, sleep};

use crate::call::{ManagementCall, all_pages, show_table, text, unless_deleted};
use crate::rates::{QueueFlow, SPAN_MIN};
use crate::reply::{ApiResult, ManagementError, done, found, stored};
use crate::{listing, vhosts};

/// A purge between two readings makes a third necessary.
const READINGS_MAX: usize = 4;

pub(crate) struct MeasuredQueue {
    info: v1::QueueInfo,
    pub(crate) counts: v1::MessageCounts,
    /// `None` if the request wants no rates.
    pub(crate) flow: Option<QueueFlow>,
}

/// A delayed message is neither ready nor unacknowledged, but counts here.
pub(crate) fn length(counts: &v1::MessageCounts) -> i64 {
    counts.ready + counts.delayed + counts.held
}

pub(crate) async fn all(
    call: &ManagementCall,
    named: Option<&str>,
) -> ApiResult<Vec<v1::QueueInfo>> {
    let mut all = Vec::new();
    for vhost in call.vhosts(named).await? {
        let request = v1::ListQueuesRequest {
            vhost,
            ..Default::default()
        };
        all.extend(unless_deleted(
            all_pages!(call, queue, list_queues, queues, request).await,
            named,
        )?);
        listing::check_length(all.len())?;
    }
    Ok(all)
}

/// One queue, those of a vhost, or all: their number, and those that pass the filter.
pub(crate) async fn measured(
    call: &ManagementCall,
    vhost: Option<&str>,
    name: Option<&str>,
    filter: Option<&Regex>,
) -> ApiResult<(usize, Vec<MeasuredQueue>)> {
    let names_rates = |key| {
        call.parameter(key)
            .map(|paths| paths.contains("message_stats"))
    };
    let wants_rates = !call.is_set("disable_stats")?
        && (names_rates("columns") != Some(false) || names_rates("sort") == Some(true));
    let (began, mut first) = (Instant::now(), None::<BTreeSet<_>>);
    let key = |queue: &v1::QueueInfo| (queue.vhost.clone(), queue.name.clone());
    for _ in 0..READINGS_MAX {
        let mut listed = match vhost.zip(name) {
            Some((vhost, name)) => {
                let request = v1::DescribeQueueRequest {
                    vhost: vhost.to_owned(),
                    queue: name.to_owned(),
                };
                let response = call.api.queue().describe_queue(request).await?;
                Vec::from_iter(response.into_inner().queue)
            }
            None => all(call, vhost).await?,
        };
        let (total, now) = (listed.len(), Instant::now());
        listed.retain(|it| filter.is_none_or(|filter| filter.is_match(it.name.as_bytes())));
        let mut queues = Vec::with_capacity(listed.len());
        for info in listed {
            let counts = info.counts.ok_or_else(|| {
                let (vhost, name) = key(&info);
                ManagementError::unavailable(format!("the counts of queue '{name}' in vhost '{vhost}' are unknown: no leader has answered; try again"))
            })?;
            let mut flow = wants_rates
                .then(|| call.shared.readings.note(&info, &counts, now))
                .flatten();
            if flow.is_none()
                && first
                    .as_ref()
                    .is_some_and(|first| !first.contains(&key(&info)))
            {
                flow = Some(QueueFlow::of_new_queue(&counts, now - began));
            }
            queues.push(MeasuredQueue { info, counts, flow });
        }
        if !wants_rates || queues.iter().all(|queue| queue.flow.is_some()) {
            return Ok((total, queues));
        }
        first.get_or_insert_with(|| queues.iter().map(|it| key(&it.info)).collect());
        drop(queues);
        call.listed.reset();
        sleep(SPAN_MIN).await;
    }
    Err(ManagementError::unavailable(
        "the rates are unknown while queues are purged or trimmed; try again, or add disable_stats=true",
    ))
}

/// The definitions of the policies, by vhost and name. A sender may be allowed to see a queue, but not its policy.
type PolicyDefinitions<'a> = BTreeMap<&'a str, Map<String, Value>>;

async fn policies_of<'a>(
    call: &ManagementCall,
    queues: &'a [MeasuredQueue],
) -> ApiResult<PolicyDefinitions<'a>> {
    let mut all = BTreeMap::new();
    for MeasuredQueue { info, .. } in queues {
        if !info.policy.is_empty() && !all.contains_key(&*info.vhost) {
            let policies = match vhosts::policies(call, Some(&info.vhost)).await {
                Err(error) if error.status == StatusCode::UNAUTHORIZED => Vec::new(),
                listed => listed?,
            };
            let by_name = policies.into_iter().filter_map(|mut it| {
                Some((it["name"].as_str()?.to_owned(), it["definition"].take()))
            });
            all.insert(&*info.vhost, by_name.collect());
        }
    }
    Ok(all)
}

fn policy_of<'a>(queue: &v1::QueueInfo, all: &'a PolicyDefinitions<'_>) -> Option<&'a Value> {
    all.get(&*queue.vhost)?.get(&queue.policy)
}

pub(crate) async fn list(call: &ManagementCall, vhost: Option<&str>) -> ApiResult {
    let (total, queues) = measured(call, vhost, None, listing::name_filter(call)?.as_ref()).await?;
    if queues.is_empty()
        && !call
            .sees_all_of(&call.vhosts(vhost).await?, &["queue"])
            .await?
    {
        return Err(ManagementError::refused(
            "the user may describe no such queue, and others are hidden from it",
        ));
    }
    let is_policy = |path: &str| path.starts_with("effective_policy_definition");
    let columns = listing::columns(call)?;
    let is_sort_key = call.parameter("sort").is_some_and(is_policy);
    let is_asked = columns.is_empty() || columns.into_iter().any(is_policy) || is_sort_key;
    let policies = policies_of(call, if is_asked { &queues } else { &[] }).await?;
    // Each queue repeats its policy, which can be far larger than the queue itself.
    call.listed.reset();
    let (mut known, mut sizes) = (BTreeMap::new(), Vec::new());
    for MeasuredQueue { info, .. } in &queues {
        let size = || policy_of(info, &policies).map_or(0, |it| it.to_string().len());
        sizes.push(
            *known
                .entry((&info.vhost, &info.policy))
                .or_insert_with(size),
        );
    }
    sizes.sort_unstable();
    let page = listing::page(call)?.filter(|_| !is_sort_key);
    let largest = sizes
        .iter()
        .rev()
        .take(page.map_or(usize::MAX, |(_, size)| size));
    call.listed.add(largest.sum())?;
    listing::answer_filtered(call, total, queues.len(), &|at| {
        shown(&queues[at], &policies)
    })
}

pub(crate) async fn show(call: &ManagementCall, vhost: &str, name: &str) -> ApiResult {
    let (_, queues) = measured(call, Some(vhost), Some(name), None).await?;
    let (policies, columns) = (policies_of(call, &queues).await?, listing::columns(call)?);
    found(
        queues
            .first()
            .map(|queue| listing::narrowed(shown(queue, &policies), &columns)),
    )
}

pub(crate) async fn put(call: &ManagementCall, vhost: &str, name: &str) -> ApiResult {
    let mut arguments = call.settings("arguments")?;
    if let Some(kind) = text(&call.body, "type")?.filter(|kind| !kind.is_empty()) {
        let kind = Some(v1::amqp_value::Kind::Text(kind));
        arguments
            .entry("x-queue-type".to_owned())
            .or_insert(v1::AmqpValue { kind });
    }
    let request = v1::CreateQueueRequest {
        vhost: vhost.to_owned(),
        name: name.to_owned(),
        arguments,
        amqp_defaults: true,
        transient: !call.flag("durable")?,
        auto_delete: call.flag("auto_delete")?,
        ..Default::default()
    };
    let response = call.api.queue().create_queue(request).await?;
    stored(response.get_ref().created)
}

pub(crate) async fn delete(call: &ManagementCall, vhost: &str, name: &str) -> ApiResult {
    let request = v1::DeleteQueueRequest {
        vhost: vhost.to_owned(),
        queue: name.to_owned(),
        if_unused: call.is_set("if-unused")?,
        if_empty: call.is_set("if-empty")?,
    };
    call.api.queue().delete_queue(request).await?;
    done()
}

/// What declares the queue. Tools compare the arguments with those that they wrote, so ours appear only `with_defaults`.
pub(crate) fn definition(queue: &v1::QueueInfo, with_defaults: bool) -> Value {
    let mut arguments = show_table(&queue.arguments);
    if !with_defaults {
        arguments.remove("x-strandline-declarer");
        if let Some(Value::String(defaults)) = arguments.remove("x-strandline-defaults") {
            arguments.retain(|key, _| !defaults.split(',').any(|default| default == key));
        }
    }
    json!({
        "vhost": queue.vhost,
        "name": queue.name,
        "type": queue.amqp_type,
        "durable": queue.durable,
        "auto_delete": queue.auto_delete,
        "arguments": arguments,
    })
}

fn shown(
    MeasuredQueue { info, counts, flow }: &MeasuredQueue,
    policies: &PolicyDefinitions<'_>,
) -> Value {
    let (mut queue, is_stream) = (definition(info, false), info.kind == "stream");
    if info.policy.is_empty() {
        (queue["policy"], queue["effective_policy_definition"]) = (Value::Null, json!({}));
    } else {
        queue["policy"] = info.policy.as_str().into();
    }
    if let Some(policy) = policy_of(info, policies) {
        queue["effective_policy_definition"] = policy.clone();
    }
    queue["exclusive"] = info.exclusive.into();
    queue["state"] = "running".into();
    queue["messages"] = length(counts).into();
    queue["messages_ready"] = counts.ready.into();
    queue["messages_unacknowledged"] = counts.held.into();
    if !is_stream {
        queue["consumers"] = counts.consumers.into();
    }
    if info.kind == "list" {
        queue["message_bytes_ready"] = counts.bytes.into();
    }
    if info.amqp_type == "quorum" {
        let attempts = info.options.as_ref().and_then(|options| options.attempts);
        queue["delivery_limit"] =
            attempts.map_or("unlimited".into(), |attempts| (attempts - 1).into());
    }
    if let Some(flow) = flow {
        queue["message_stats"] = flow.show(!is_stream);
    }
    queue
}
