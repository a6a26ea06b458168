//! Bindings. A path names one by its `properties_key`: the routing key, then `~` and a hash if it has arguments.

use axum::http::StatusCode;
use axum::http::header::LOCATION;
use axum::response::IntoResponse;
use percent_encoding::percent_decode_str;
use rpc::v1;
use serde_json::{Value, json};
use siphasher::sip::SipHasher13;

use crate::call::{ManagementCall, all_pages, show_table, table, text, unless_deleted};
use crate::reply::{ApiResult, ManagementError, done, json};
use crate::{exchanges, listing};

/// `kind` is `q` or `e`.
pub(crate) fn destination(kind: &str, name: &str) -> Option<v1::Destination> {
    matches!(kind, "q" | "e").then(|| v1::Destination {
        name: name.to_owned(),
        is_exchange: kind == "e",
    })
}

/// Without those of the default exchange.
pub(crate) async fn explicit(
    call: &ManagementCall,
    vhost: &str,
    source: Option<&str>,
    destination: Option<v1::Destination>,
) -> ApiResult<Vec<v1::BindingInfo>> {
    let request = v1::ListBindingsRequest {
        vhost: vhost.to_owned(),
        source: source.map(exchanges::named),
        destination,
        ..Default::default()
    };
    all_pages!(call, exchange, list_bindings, bindings, request).await
}

/// With the default exchange's binding of each queue.
async fn matching(
    call: &ManagementCall,
    vhost: &str,
    source: Option<&str>,
    to: Option<v1::Destination>,
) -> ApiResult<Vec<v1::BindingInfo>> {
    let mut all = Vec::new();
    if source.is_none_or(|name| exchanges::named(name).is_empty())
        && to.as_ref().is_none_or(|to| !to.is_exchange)
    {
        let prefix = to.clone().unwrap_or_default().name;
        let request = v1::ListQueuesRequest {
            vhost: vhost.to_owned(),
            prefix,
            ..Default::default()
        };
        for queue in all_pages!(call, queue, list_queues, queues, request).await? {
            if to.as_ref().is_none_or(|to| to.name == queue.name) {
                all.push(v1::BindingInfo {
                    destination: destination("q", &queue.name),
                    key: queue.name,
                    ..Default::default()
                });
            }
        }
    }
    all.extend(explicit(call, vhost, source, to).await?);
    Ok(all)
}

pub(crate) async fn list(
    call: &ManagementCall,
    named: Option<&str>,
    source: Option<&str>,
    to: Option<v1::Destination>,
) -> ApiResult {
    let (vhosts, mut all) = (call.vhosts(named).await?, Vec::new());
    for vhost in &vhosts {
        let listed = unless_deleted(matching(call, vhost, source, to.clone()).await, named)?;
        all.extend(listed.into_iter().map(|binding| (vhost, binding)));
        listing::check_length(all.len())?;
    }
    listing::answer_filtered(call, all.len(), all.len(), &|at| {
        shown(all[at].0, &all[at].1)
    })
}

async fn find(
    call: &ManagementCall,
    vhost: &str,
    source: &str,
    to: v1::Destination,
    key: &str,
) -> ApiResult<v1::BindingInfo> {
    call.vhosts(Some(vhost)).await?;
    let mut listed = matching(call, vhost, Some(source), Some(to)).await?;
    // RabbitMQ decodes the key once more, so it also takes one that a client has not encoded.
    let at = listed.iter().position(|it| properties_key(it) == key);
    let plain = |key: &str| {
        listed
            .iter()
            .position(|it| it.key == key && it.arguments.is_empty())
    };
    let at = at
        .or_else(|| plain(&percent_decode_str(key).decode_utf8_lossy()))
        .or_else(|| plain(key));
    at.map(|at| listed.swap_remove(at))
        .ok_or_else(ManagementError::not_found)
}

pub(crate) async fn show(
    call: &ManagementCall,
    vhost: &str,
    source: &str,
    to: v1::Destination,
    key: &str,
) -> ApiResult {
    Ok(json(&shown(
        vhost,
        &find(call, vhost, source, to, key).await?,
    )))
}

pub(crate) async fn post(
    call: &ManagementCall,
    vhost: &str,
    source: &str,
    to: v1::Destination,
) -> ApiResult {
    let name = quoted(&to.name).replace('+', "%20");
    let binding = v1::BindingInfo {
        source: exchanges::named(source),
        destination: Some(to),
        key: text(&call.body, "routing_key")?.unwrap_or_default(),
        arguments: table(&call.body, "arguments")?,
    };
    let location = format!(
        "{name}/{}",
        properties_key(&binding)
            .replace('%', "%25")
            .replace('+', "%2B")
    );
    let request = v1::BindRequest {
        vhost: vhost.to_owned(),
        binding: Some(binding),
    };
    call.api.exchange().bind(request).await?;
    Ok((StatusCode::CREATED, [(LOCATION, location)]).into_response())
}

pub(crate) async fn delete(
    call: &ManagementCall,
    vhost: &str,
    source: &str,
    to: v1::Destination,
    key: &str,
) -> ApiResult {
    let request = v1::UnbindRequest {
        vhost: vhost.to_owned(),
        binding: Some(find(call, vhost, source, to, key).await?),
    };
    match call.api.exchange().unbind(request).await?.get_ref().removed {
        true => done(),
        false => Err(ManagementError::invalid(
            "the binding is gone, or has arguments of types that only an AMQP client can name",
        )),
    }
}

pub(crate) fn shown(vhost: &str, binding: &v1::BindingInfo) -> Value {
    let to = binding.destination.clone().unwrap_or_default();
    json!({
        "vhost": vhost,
        "source": binding.source,
        "destination": to.name,
        "destination_type": if to.is_exchange { "exchange" } else { "queue" },
        "routing_key": binding.key,
        "arguments": show_table(&binding.arguments),
        "properties_key": properties_key(binding),
    })
}

/// Tools store it, so it must never change.
fn properties_key(binding: &v1::BindingInfo) -> String {
    match (quoted(&binding.key), show_table(&binding.arguments)) {
        (key, arguments) if !arguments.is_empty() => {
            let hash = SipHasher13::new().hash(Value::Object(arguments).to_string().as_bytes());
            format!("{key}~{hash:016x}")
        }
        (key, _) if key.is_empty() => "~".to_owned(),
        (key, _) => key,
    }
}

fn quoted(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes())
        .collect::<String>()
        .replace('*', "%2A")
}
