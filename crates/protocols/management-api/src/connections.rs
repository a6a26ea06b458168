//! The AMQP connections of all brokers.

use std::net::SocketAddr;

use rpc::v1::{self, BrokerState};
use serde_json::{Value, json};
use tonic::Code;

use crate::call::{ManagementCall, all_pages, show_table};
use crate::reply::{ApiResult, ManagementError, done, found};
use crate::{cluster, listing};

/// Each with its broker. An unreachable broker has none: it is down, or has closed them.
pub(crate) async fn all(
    call: &ManagementCall,
    vhost: Option<&str>,
    user: Option<&str>,
) -> ApiResult<Vec<(i32, v1::ConnectionInfo)>> {
    let mut all = Vec::new();
    for broker in cluster::describe(call).await?.brokers {
        if broker.state() != BrokerState::Unreachable {
            let request = v1::ListConnectionsRequest {
                vhost: vhost.map(str::to_owned),
                broker: Some(broker.id),
                ..Default::default()
            };
            let mut listed =
                all_pages!(call, exchange, list_connections, connections, request).await?;
            listed.retain(|it| user.is_none_or(|user| user == it.user));
            all.extend(listed.into_iter().map(|it| (broker.id, it)));
            listing::check_length(all.len())?;
        }
    }
    Ok(all)
}

pub(crate) async fn list(
    call: &ManagementCall,
    vhost: Option<&str>,
    user: Option<&str>,
) -> ApiResult {
    let shown: Vec<_> = all(call, vhost, user).await?.iter().map(shown).collect();
    listing::answer(call, &shown)
}

pub(crate) async fn show(call: &ManagementCall, name: &str) -> ApiResult {
    found(
        all(call, None, None)
            .await?
            .iter()
            .find(|(_, it)| it.name == name)
            .map(shown),
    )
}

pub(crate) async fn close(
    call: &ManagementCall,
    name: Option<&str>,
    user: Option<&str>,
) -> ApiResult {
    let mut chosen = all(call, None, user).await?;
    chosen.retain(|(_, it)| name.is_none_or(|name| name == it.name));
    if name.is_some() && chosen.is_empty() {
        return Err(ManagementError::not_found());
    }
    let reason = call
        .headers
        .get("x-reason")
        .map_or("Closed via management plugin".into(), |it| {
            String::from_utf8_lossy(it.as_bytes())
        });
    for (broker, connection) in chosen {
        let request = v1::CloseConnectionRequest {
            id: connection.id,
            reason: reason.to_string(),
            broker: Some(broker),
        };
        match call.api.exchange().close_connection(request).await {
            Err(status) if status.code() != Code::NotFound => return Err(status.into()),
            _ => {}
        }
    }
    done()
}

fn shown((broker, connection): &(i32, v1::ConnectionInfo)) -> Value {
    let own = connection.name.rsplit(' ').next().unwrap_or_default();
    let [own, peer] =
        [own, &connection.peer_address].map(|address| address.parse::<SocketAddr>().ok());
    let properties = show_table(&connection.client_properties);
    json!({
        "name": connection.name,
        "node": cluster::node_name(broker),
        "user": connection.user,
        "vhost": connection.vhost,
        "connected_at": connection.connected_at_ms,
        "protocol": "AMQP 0-9-1",
        "type": "network",
        "host": own.map(|it| it.ip()),
        "port": own.map(|it| it.port()),
        "peer_host": peer.map(|it| it.ip()),
        "peer_port": peer.map(|it| it.port()),
        "user_provided_name": properties.get("connection_name"),
        "client_properties": properties,
    })
}
