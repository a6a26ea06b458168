//! The overview, nodes, feature flags and health checks.

use std::fmt::Display;

use axum::http::StatusCode;
use axum::response::IntoResponse;
use model::access::UserTag;
use model::exchange::ExchangeKind;
use rpc::v1::{self, BrokerState, Operation};
use serde_json::{Value, json};

use crate::call::{ManagementCall, mistyped};
use crate::rates::QueueFlow;
use crate::reply::{ApiResult, ManagementError, found, json};
use crate::{connections, exchanges, listing, queues};

/// The RabbitMQ whose API this follows.
pub(crate) const RABBITMQ_VERSION: &str = "4.3.0";

/// Names and descriptions.
const FEATURE_FLAGS: [(&str, &str); 5] = [
    (
        "implicit_default_bindings",
        "The default exchange reaches every queue without a binding",
    ),
    ("quorum_queue", "Queues may have the type quorum"),
    (
        "stream_filtering",
        "Consumers of a stream may filter its messages",
    ),
    ("stream_queue", "Queues may have the type stream"),
    (
        "virtual_host_metadata",
        "Vhosts have a description and tags",
    ),
];

pub(crate) fn node_name(broker: impl Display) -> String {
    format!("strand@broker-{broker}")
}

pub(crate) async fn describe(call: &ManagementCall) -> ApiResult<v1::DescribeClusterResponse> {
    let request = v1::DescribeClusterRequest::default();
    let response = call.api.cluster().describe_cluster(request).await?;
    let mut cluster = response.into_inner();
    cluster
        .brokers
        .retain(|broker| broker.state() != BrokerState::Decommissioned);
    Ok(cluster)
}

/// Totals are of what the sender sees, and absent if it may not list that.
pub(crate) async fn overview(call: &ManagementCall) -> ApiResult {
    let settings = &call.shared.settings;
    let node = node_name(settings.broker);
    let mut overview = json!({
        "product_name": "Strandline",
        "product_version": env!("CARGO_PKG_VERSION"),
        "rabbitmq_version": RABBITMQ_VERSION,
        "management_version": RABBITMQ_VERSION,
        "cluster_name": settings.cluster_name,
        "node": node,
        "disable_stats": false,
        "rates_mode": "basic",
        "default_queue_type": "classic",
        "exchange_types": exchange_types(),
    });
    let is_monitor = call.may(Operation::Describe).await?;
    if (is_monitor || call.has_tag(UserTag::Management))
        && call
            .sees_all_of(&call.vhosts(None).await?, &["queue", "exchange"])
            .await?
    {
        let (_, queues) = queues::measured(call, None, None, None).await?;
        let sum = |count: fn(&v1::MessageCounts) -> i64| {
            queues.iter().map(|it| count(&it.counts)).sum::<i64>()
        };
        overview["queue_totals"] = json!({
            "messages": sum(queues::length),
            "messages_ready": sum(|it| it.ready),
            "messages_unacknowledged": sum(|it| it.held),
        });
        let exchanges = exchanges::all(call, None).await?.len();
        overview["object_totals"] = json!({"queues": queues.len(), "exchanges": exchanges, "consumers": sum(|it| it.consumers)});
        if let Some(flow) = queues
            .iter()
            .try_fold(QueueFlow::default(), |sum, it| Some(sum.plus(it.flow?)))
        {
            overview["message_stats"] = flow.show(true);
        }
    }
    if is_monitor {
        overview["object_totals"]["connections"] =
            connections::all(call, None, None).await?.len().into();
        let listeners = settings.listeners.iter().map(|(protocol, address)| {
            json!({"node": node, "protocol": protocol, "ip_address": address.ip(), "port": address.port()})
        });
        overview["listeners"] = listeners.collect();
    }
    Ok(json(&listing::narrowed(overview, &listing::columns(call)?)))
}

fn exchange_types() -> Value {
    ExchangeKind::ALL
        .iter()
        .map(|kind| json!({"name": kind.name(), "enabled": true}))
        .collect()
}

pub(crate) fn feature_flags(call: &ManagementCall) -> ApiResult {
    let flags = FEATURE_FLAGS.map(|(name, description)| {
        json!({
            "name": name,
            "desc": description,
            "doc_url": "",
            "state": "enabled",
            "stability": "required",
            "provided_by": "rabbit",
        })
    });
    listing::answer(call, &flags)
}

pub(crate) async fn nodes(call: &ManagementCall, name: Option<&str>) -> ApiResult {
    call.require(Operation::Describe).await?;
    let mut nodes = describe(call).await?.brokers.into_iter().map(|broker| {
        json!({
            "name": node_name(broker.id),
            "type": "disc",
            "running": broker.state() != BrokerState::Unreachable,
            "being_drained": matches!(broker.state(), BrokerState::Drained | BrokerState::Decommissioning),
            "exchange_types": exchange_types(),
        })
    });
    match name {
        Some(name) => found(nodes.find(|node| node["name"] == name)),
        None => listing::answer(call, &nodes.collect::<Vec<_>>()),
    }
}

pub(crate) async fn health(call: &ManagementCall, check: &[&str]) -> ApiResult {
    let settings = &call.shared.settings;
    let (protocols, ports): (Vec<_>, Vec<_>) = settings
        .listeners
        .iter()
        .map(|(name, at)| (*name, at.port()))
        .unzip();
    let no_listener = || Some("No active listener".to_owned());
    match *check {
        ["alarms" | "local-alarms"] => match (settings.alarm)() {
            None => verdict(None, json!({})),
            alarm => {
                let alarms = json!([{"node": node_name(settings.broker), "resource": "disk"}]);
                verdict(alarm, json!({"alarms": alarms}))
            }
        },
        ["virtual-hosts" | "is-in-service" | "ready-to-serve-clients"]
        | ["metadata-store", "initialized", ..] => readiness(call),
        ["port-listener", port] => match port
            .parse::<u16>()
            .map_err(|_| mistyped("port", "a number"))?
        {
            port if ports.contains(&port) => verdict(None, json!({"port": port})),
            port => verdict(no_listener(), json!({"missing": port, "ports": ports})),
        },
        ["protocol-listener", wanted] => {
            let is_served = |name: &str| match &*name.to_ascii_lowercase() {
                "amqp091" | "amqp0.9.1" | "amqp0-9-1" => protocols.contains(&"amqp"),
                name => protocols.contains(&name),
            };
            match wanted
                .split(',')
                .filter(|name| !is_served(name))
                .collect::<Vec<_>>()
            {
                missing if missing.is_empty() => verdict(None, json!({"protocols": protocols})),
                missing => verdict(
                    no_listener(),
                    json!({"missing": missing, "protocols": protocols}),
                ),
            }
        }
        ["certificate-expiration", within, unit] => certificate_expiration(call, within, unit),
        ["node-is-quorum-critical"] => {
            let cluster = describe(call).await?;
            let needed = cluster
                .brokers
                .iter()
                .filter(|it| it.needed_by > 0 || it.is_needed_by_metadata)
                .find(|it| it.id == cluster.broker);
            verdict(
                needed.map(|it| {
                    format!(
                        "{} logs would lose their quorum without this broker",
                        it.needed_by + i64::from(it.is_needed_by_metadata)
                    )
                }),
                // rabbitmqadmin reads a failure only with this list. A log holds many queues, so it names none.
                needed.map_or(json!({}), |_| json!({"queues": []})),
            )
        }
        _ => Err(ManagementError::not_built(
            "there is no such health check here; /readyz on the HTTP port says whether the broker serves",
        )),
    }
}

fn certificate_expiration(call: &ManagementCall, within: &str, unit: &str) -> ApiResult {
    let within: u32 = within.parse().map_err(|_| mistyped("within", "a number"))?;
    let days = match unit {
        "days" => 1,
        "weeks" => 7,
        "months" => 31,
        "years" => 365,
        _ => return Err(mistyped("unit", "days, weeks, months or years")),
    };
    let left = (call.shared.settings.certificate_left)().map(|left| left.as_secs() / 86_400);
    let left = left.filter(|left| *left < u64::from(within) * days);
    verdict(
        left.map(|left| format!("the certificate of --tls-certificate has {left} whole days left")),
        json!({}),
    )
}

/// As in RabbitMQ 4, it publishes nothing.
pub(crate) async fn aliveness(call: &ManagementCall, vhost: &str) -> ApiResult {
    let request = v1::ListExchangesRequest {
        vhost: vhost.to_owned(),
        page_size: 1,
        ..Default::default()
    };
    call.api.exchange().list_exchanges(request).await?;
    readiness(call)
}

fn readiness(call: &ManagementCall) -> ApiResult {
    let reason = "the broker is not ready; /readyz on its HTTP port says why";
    verdict(
        (!(call.shared.settings.is_ready)()).then(|| reason.to_owned()),
        json!({}),
    )
}

fn verdict(failure: Option<String>, mut facts: Value) -> ApiResult {
    let Some(reason) = failure else {
        facts["status"] = "ok".into();
        return Ok(json(&facts));
    };
    (facts["status"], facts["reason"]) = ("failed".into(), reason.into());
    Ok((StatusCode::SERVICE_UNAVAILABLE, json(&facts)).into_response())
}
