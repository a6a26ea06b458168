//! Exchanges.

use rpc::v1;
use serde_json::{Value, json};

use crate::call::{ManagementCall, all_pages, show_table, table, text, unless_deleted};
use crate::listing;
use crate::reply::{ApiResult, done, found, stored};

/// A path calls the default exchange `amq.default`.
pub(crate) fn named(name: &str) -> String {
    if name == "amq.default" { "" } else { name }.to_owned()
}

pub(crate) async fn all(call: &ManagementCall, named: Option<&str>) -> ApiResult<Vec<Value>> {
    let mut all = Vec::new();
    for vhost in call.vhosts(named).await? {
        let request = v1::ListExchangesRequest {
            vhost: vhost.clone(),
            ..Default::default()
        };
        let listed = all_pages!(call, exchange, list_exchanges, exchanges, request).await;
        all.extend(
            unless_deleted(listed, named)?
                .iter()
                .map(|exchange| shown(&vhost, exchange)),
        );
    }
    Ok(all)
}

pub(crate) async fn list(call: &ManagementCall, vhost: Option<&str>) -> ApiResult {
    listing::answer(call, &all(call, vhost).await?)
}

pub(crate) async fn show(call: &ManagementCall, vhost: &str, name: &str) -> ApiResult {
    let request = v1::DescribeExchangeRequest {
        vhost: vhost.to_owned(),
        exchange: named(name),
    };
    let response = call.api.exchange().describe_exchange(request).await?;
    let described = response.into_inner();
    found(described.exchange.map(|exchange| shown(vhost, &exchange)))
}

pub(crate) async fn put(call: &ManagementCall, vhost: &str, name: &str) -> ApiResult {
    let exchange = v1::ExchangeInfo {
        name: name.to_owned(),
        r#type: text(&call.body, "type")?.unwrap_or_default(),
        transient: !call.flag("durable")?,
        auto_delete: call.flag("auto_delete")?,
        internal: call.flag("internal")?,
        arguments: table(&call.body, "arguments")?,
    };
    let request = v1::CreateExchangeRequest {
        vhost: vhost.to_owned(),
        exchange: Some(exchange),
    };
    let response = call.api.exchange().create_exchange(request).await?;
    stored(response.get_ref().created)
}

pub(crate) async fn delete(call: &ManagementCall, vhost: &str, name: &str) -> ApiResult {
    let request = v1::DeleteExchangeRequest {
        vhost: vhost.to_owned(),
        exchange: named(name),
        if_unused: call.is_set("if-unused")?,
    };
    call.api.exchange().delete_exchange(request).await?;
    done()
}

fn shown(vhost: &str, exchange: &v1::ExchangeInfo) -> Value {
    json!({
        "vhost": vhost,
        "name": exchange.name,
        "type": exchange.r#type,
        "durable": !exchange.transient,
        "auto_delete": exchange.auto_delete,
        "internal": exchange.internal,
        "arguments": show_table(&exchange.arguments),
    })
}
