//! Publishes to an exchange, and explains where a message would go.

use bytes::Bytes;
use grpc_api::access::GrpcCaller;
use grpc_api::amqp_fields;
use grpc_api::queue::describe::millis;
use grpc_api::queue::fields::check_entries;
use grpc_api::queue::listing::refresh_vhost;
use model::access::{Operation, Principal, QuotaKey, Resource};
use prost::Message as _;
use queue_service::{
    AmqpMessage, ExchangePath, Publication, PublishHandle, QueueError, QueueRights,
};
use rpc::{InvalidField, v1};

use super::ExchangeService;
use super::bindings::{exchange_in, may_see, queue_in, show_target};

/// The queue names of one response.
const NAME_BYTES_MAX: usize = 1 << 20;

/// What a name costs beside its text.
const NAME_OVERHEAD_BYTES: usize = 32;

const HOPS_MAX: usize = 10_000;

impl ExchangeService {
    pub(super) async fn route_and_store(
        &self,
        caller: &GrpcCaller,
        request: v1::PublishRequest,
    ) -> Result<v1::PublishResponse, v1::Error> {
        let path = amqp_fields::exchange_path(&request.vhost, &request.exchange)?;
        match path.name.is_empty() {
            // The default exchange has no rights of its own: each message's queues are checked.
            true => caller.check_admitted()?,
            false => caller.require(|who| who.check_exchange(Operation::Write, &path))?,
        }
        check_entries("messages", &request.messages)?;
        caller.check_debt(QuotaKey::ProduceBytes)?;
        if self.known_exchange(&path).is_err() {
            refresh_vhost(&self.queues, &path.vhost).await?;
            self.known_exchange(&path)?;
        }
        let mut names_left = NAME_BYTES_MAX;
        let mut pending: Vec<(v1::PublishResult, Option<PublishHandle>)> = Vec::new();
        for entry in request.messages {
            let mut result = v1::PublishResult::default();
            let routed = self.route(caller, &path, entry).await.and_then(|found| {
                let fits = self.queues.check_queue_memory(&found);
                fits.map(|()| found).map_err(rpc_errors::queue)
            });
            let handle = match routed {
                Ok(publications) => {
                    result = reached(caller, &publications, &mut names_left);
                    Some(self.queues.publish(&publications).await)
                }
                Err(error) => {
                    result.error = Some(error);
                    None
                }
            };
            pending.push((result, handle));
        }
        // Clients repeat a refused call at another broker, but not its refused entries.
        if let Some(reason) = self.queues.cut_off_reason().map(str::to_owned)
            && pending.iter().all(|(_, handle)| handle.is_none())
        {
            return Err(rpc_errors::queue(QueueError::Unavailable { reason }));
        }
        let mut results = Vec::with_capacity(pending.len());
        for (mut result, handle) in pending {
            if let Some(handle) = handle {
                result.error = handle.wait().await.err().map(rpc_errors::queue);
            }
            results.push(result);
        }
        Ok(v1::PublishResponse { results })
    }

    /// Routes one message, checks it and charges it.
    async fn route(
        &self,
        caller: &GrpcCaller,
        exchange: &ExchangePath,
        entry: v1::PublishEntry,
    ) -> Result<Vec<Publication>, v1::Error> {
        let bytes = entry.encoded_len();
        let properties = entry.properties.unwrap_or_default();
        self.check_user_id(caller, properties.user_id.as_deref())?;
        let message = message(exchange, entry.routing_key.clone(), properties, entry.body)?;
        let is_direct = exchange.name.is_empty();
        if is_direct {
            let named = queue_in(&exchange.vhost, &entry.routing_key.into());
            caller.check_now(Operation::Write, Resource::topic(&named.resource_name()))?;
        }
        caller.charge(QuotaKey::ProduceBytes, || bytes);
        let publications = self.queues.route(&exchange.vhost, &message).await;
        let mut publications = publications.map_err(rpc_errors::queue)?;
        // This API promises a sync whatever the delivery mode.
        publications
            .iter_mut()
            .for_each(|it| it.is_transient = false);
        if is_direct {
            for queue in publications.iter().flat_map(|one| &one.queues) {
                let name = queue.path().resource_name();
                caller.check_now(Operation::Write, Resource::topic(&name))?;
                caller.require(|who| who.check_queue_topic(Operation::Write, queue))?;
            }
        }
        Ok(publications)
    }

    /// Consumers trust `user_id`, because the broker checks it. An open cluster knows no identities to protect.
    fn check_user_id(
        &self,
        caller: &GrpcCaller,
        claimed: Option<&str>,
    ) -> Result<(), InvalidField> {
        let Some(claimed) = claimed else {
            return Ok(());
        };
        let is_true = match caller.identity.principal() {
            Principal::User(name) => name.as_str() == claimed || caller.identity.may_impersonate(),
            Principal::Anonymous => !self.broker.is_closed(),
            Principal::Admin | Principal::Broker(_) => true,
        };
        let invalid = || InvalidField::new("user_id", claimed.escape_debug(), "your own user name");
        is_true.then_some(()).ok_or_else(invalid)
    }

    pub(super) async fn hops(
        &self,
        caller: &GrpcCaller,
        request: v1::ExplainRouteRequest,
    ) -> Result<v1::ExplainRouteResponse, v1::Error> {
        let path = amqp_fields::exchange_path(&request.vhost, &request.exchange)?;
        caller.require(|who| who.check_exchange(Operation::Describe, &path))?;
        let properties = request.properties.unwrap_or_default();
        let message = message(&path, request.routing_key, properties, Bytes::new())?;
        refresh_vhost(&self.queues, &path.vhost).await?;
        let steps = self
            .queues
            .topology(|known| known.explain_route(&path.vhost, &message));
        let steps = steps.map_err(rpc_errors::topology)?.into_iter();
        let visible = steps.filter(|step| {
            may_see(
                caller,
                &exchange_in(&path.vhost, &step.exchange),
                &step.target,
            )
        });
        let hops = visible.take(HOPS_MAX).map(|step| v1::RouteHop {
            exchange: step.exchange.to_string(),
            destination: Some(show_target(&step.target)),
            key: step.key.to_string(),
            is_alternate: step.is_alternate,
            delay_ms: step.delay.map(millis),
        });
        let hops = hops.collect();
        caller.check_still_admitted()?;
        Ok(v1::ExplainRouteResponse { hops })
    }
}

fn message(
    exchange: &ExchangePath,
    routing_key: String,
    properties: v1::AmqpProperties,
    body: Bytes,
) -> Result<AmqpMessage, InvalidField> {
    amqp_fields::short_text("routing_key", &routing_key)?;
    Ok(AmqpMessage {
        exchange: Bytes::copy_from_slice(exchange.name.as_bytes()),
        routing_key: routing_key.into(),
        properties: amqp_fields::read_properties(properties)?,
        body,
    })
}

fn reached(
    caller: &GrpcCaller,
    publications: &[Publication],
    names_left: &mut usize,
) -> v1::PublishResult {
    let mut result = v1::PublishResult::default();
    for queue in publications.iter().flat_map(|one| &one.queues) {
        result.routed += 1;
        let path = queue.path();
        if *names_left > 0
            && queue.delays_for.is_none()
            && caller.identity.may_queue(Operation::Describe, path)
        {
            *names_left = names_left.saturating_sub(path.name.len() + NAME_OVERHEAD_BYTES);
            result.queues.push(path.name.to_string());
        }
    }
    result
}
