//! The AMQP connections of one broker. The table in `access` has checked the caller's right on the cluster.

use std::time::Duration;

use grpc_api::access::GrpcCaller;
use grpc_api::forward::{ForwardTarget, Forwarder};
use grpc_api::numbers::{broker_id, count};
use grpc_api::queue::listing::first_page;
use grpc_api::{amqp_fields, page};
use model::BrokerId;
use queue_service::QueueConnectionDetails;
use rpc::{InvalidField, Reason, v1};

use super::ExchangeService;

const FORWARD_WAIT_MAX: Duration = Duration::from_secs(5);

impl ExchangeService {
    pub(super) async fn connection_page(
        &self,
        caller: &GrpcCaller,
        request: v1::ListConnectionsRequest,
    ) -> Result<v1::ListConnectionsResponse, v1::Error> {
        if let Some((forward, to)) = self.elsewhere(caller, request.broker)? {
            let broker = request.broker;
            let request = forward.request(request, Some(FORWARD_WAIT_MAX));
            let answer = forward.exchange(&to)?.list_connections(request).await;
            let page = answer.map_err(|status| to.failure(&status))?.into_inner();
            return Ok(v1::ListConnectionsResponse { broker, ..page });
        }
        let size = page::size(request.page_size)?;
        let after = page::position(&request.page_token, |id| id.parse::<u64>().ok())?;
        let vhost = request
            .vhost
            .as_deref()
            .map(amqp_fields::vhost)
            .transpose()?;
        let open = self.queues.queue_connections().into_iter();
        let wanted = open.filter(|(id, details)| {
            Some(*id) > after && vhost.as_deref().is_none_or(|vhost| details.vhost == vhost)
        });
        let (found, has_more) = first_page(wanted, size, |(_, one)| &one.client_properties);
        let last = found.last().filter(|_| has_more);
        let next_page_token = last.map(|(id, _)| page::token(id)).unwrap_or_default();
        let info = |(id, details): (u64, QueueConnectionDetails)| v1::ConnectionInfo {
            id: count(id),
            name: details.name,
            user: details.user,
            vhost: details.vhost,
            peer_address: details.peer_address,
            client_properties: amqp_fields::show_table(&details.client_properties),
            connected_at_ms: details.connected_at.as_millis(),
        };
        Ok(v1::ListConnectionsResponse {
            connections: found.into_iter().map(info).collect(),
            next_page_token,
            broker: Some(broker_id(self.broker.settings().identity.broker)),
        })
    }

    pub(super) async fn disconnect(
        &self,
        caller: &GrpcCaller,
        request: v1::CloseConnectionRequest,
    ) -> Result<v1::CloseConnectionResponse, v1::Error> {
        if let Some((forward, to)) = self.elsewhere(caller, request.broker)? {
            let request = forward.request(request, Some(FORWARD_WAIT_MAX));
            let answer = forward.exchange(&to)?.close_connection(request).await;
            return Ok(answer.map_err(|status| to.failure(&status))?.into_inner());
        }
        let (id, reason) = match amqp_fields::short_text("reason", &request.reason)? {
            "" => (request.id, "closed by an operator"),
            reason => (request.id, reason),
        };
        let change = caller.begin_change(format!("closed AMQP connection {id}"));
        let close = |id| self.queues.close_queue_connection(id, reason);
        change.finish_with(match u64::try_from(id).is_ok_and(close) {
            true => Ok(v1::CloseConnectionResponse {}),
            false => {
                let message =
                    format!("this broker has no AMQP connection {id}; ids count per broker");
                Err(v1::Error::new(Reason::UnknownConnection, message))
            }
        })
    }

    /// The way to the broker that a request names; `None` if that is this one.
    fn elsewhere(
        &self,
        caller: &GrpcCaller,
        broker: Option<i32>,
    ) -> Result<Option<(Forwarder, ForwardTarget)>, InvalidField> {
        let here = broker_id(self.broker.settings().identity.broker);
        let way = |id: i32| {
            let to = u32::try_from(id)
                .ok()
                .and_then(|id| self.forward.broker(BrokerId::new(id)));
            let way = self.forward.for_caller(caller).zip(to);
            way.ok_or_else(|| InvalidField::new("broker", id, "the id of a broker"))
        };
        broker.filter(|id| *id != here).map(way).transpose()
    }
}
