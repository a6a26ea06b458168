//! Exchanges, their bindings, and publishing to them.

use std::time::Duration;

use bytes::Bytes;
use rpc::v1;

use super::Admin;
use crate::amqp::{AmqpProperties, AmqpTable, read_table, table_field};
use crate::call_error::CallError;
use crate::refusal::Refusal;
use crate::unary::Exchanges;
use crate::wire::{self, Problem};

/// An exchange, as it is created and described.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ExchangeDescription {
    /// Its name; empty for the default exchange.
    pub name: String,
    /// `direct`, `fanout`, `topic`, `headers`, `x-jms-topic`, `x-delayed-message`, `x-consistent-hash` or `x-modulus-hash`.
    /// When creating, empty is `direct`.
    pub kind: String,
    /// Declared as not durable. It is stored like any other exchange.
    pub is_transient: bool,
    /// Whether it is deleted with its last binding.
    pub is_auto_delete: bool,
    /// Whether only other exchanges may route to it.
    pub is_internal: bool,
    /// Arguments as in AMQP's `exchange.declare`, such as `alternate-exchange`.
    pub arguments: AmqpTable,
}

/// Where a binding leads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BindingDestination {
    /// The queue of this name.
    Queue(String),
    /// The exchange of this name.
    Exchange(String),
}

/// A binding. All four fields together identify it.
#[derive(Clone, Debug, PartialEq)]
pub struct BindingDescription {
    /// The exchange that routes.
    pub source: String,
    /// Where it routes to.
    pub destination: BindingDestination,
    /// The routing key, or a topic exchange's pattern.
    pub key: String,
    /// What a headers exchange matches, or a JMS selector.
    pub arguments: AmqpTable,
}

/// A message to publish to an exchange.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ExchangeMessage {
    /// Up to 255 bytes.
    pub routing_key: String,
    /// Its properties and headers.
    pub properties: AmqpProperties,
    /// Its body.
    pub body: Bytes,
}

/// Where a published message is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoutedMessage {
    /// The number of queues that it reached; with 0 it was dropped. A delayed message counts once.
    pub routed: u64,
    /// The names of those that the caller may describe.
    pub queues: Vec<String>,
}

/// One step of a route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RouteHop {
    /// The exchange that routes.
    pub exchange: String,
    /// Where it routes to.
    pub destination: BindingDestination,
    /// The key of the binding that matched.
    pub key: String,
    /// Whether no binding matched, and the destination is the alternate exchange.
    pub is_alternate: bool,
    /// Set if the exchange delays the message.
    pub delay: Option<Duration>,
}

impl Admin {
    /// Creates an exchange. Returns false if it exists as described; one that differs fails with `DECLARED_DIFFERENTLY`.
    pub async fn create_exchange(&self, exchange: ExchangeDescription) -> Result<bool, CallError> {
        let request = v1::CreateExchangeRequest {
            vhost: self.vhost.clone(),
            exchange: Some(exchange.field()),
        };
        let call = self.idempotent(request, Exchanges::create_exchange);
        Ok(call.await?.created)
    }

    /// Deletes an exchange with its bindings. With `if_unused`, a binding from it makes it fail with `STILL_IN_USE`.
    pub async fn delete_exchange(&self, name: &str, if_unused: bool) -> Result<(), CallError> {
        let request = v1::DeleteExchangeRequest {
            vhost: self.vhost.clone(),
            exchange: name.to_owned(),
            if_unused,
        };
        let call = self.at_most_once(request, Exchanges::delete_exchange);
        call.await.map(drop)
    }

    /// Lists the exchanges, sorted by name.
    pub async fn list_exchanges(&self) -> Result<Vec<ExchangeDescription>, CallError> {
        let page = |page_token| async move {
            let request = v1::ListExchangesRequest {
                vhost: self.vhost.clone(),
                page_size: 0,
                page_token,
            };
            let page = self.idempotent(request, Exchanges::list_exchanges).await?;
            Ok((page.exchanges, page.next_page_token))
        };
        let all = self.client.all_pages(page).await?;
        Ok(all.into_iter().map(ExchangeDescription::read).collect())
    }

    /// Returns an exchange and all bindings from it.
    pub async fn describe_exchange(
        &self,
        name: &str,
    ) -> Result<(ExchangeDescription, Vec<BindingDescription>), CallError> {
        let request = v1::DescribeExchangeRequest {
            vhost: self.vhost.clone(),
            exchange: name.to_owned(),
        };
        let answer = self
            .idempotent(request, Exchanges::describe_exchange)
            .await?;
        let bindings = match answer.next_page_token.is_empty() {
            true => (answer.bindings.into_iter().map(BindingDescription::read)).collect(),
            false => self.list_bindings(Some(name), None).await?,
        };
        let exchange = ExchangeDescription::read(answer.exchange.unwrap_or_default());
        Ok((exchange, bindings))
    }

    /// Adds a binding. Returns false if it existed already.
    pub async fn bind(&self, binding: BindingDescription) -> Result<bool, CallError> {
        let request = v1::BindRequest {
            vhost: self.vhost.clone(),
            binding: Some(binding.field()),
        };
        let call = self.idempotent(request, Exchanges::bind);
        Ok(call.await?.created)
    }

    /// Removes a binding. Returns false if it did not exist.
    pub async fn unbind(&self, binding: BindingDescription) -> Result<bool, CallError> {
        let request = v1::UnbindRequest {
            vhost: self.vhost.clone(),
            binding: Some(binding.field()),
        };
        let call = self.at_most_once(request, Exchanges::unbind);
        Ok(call.await?.removed)
    }

    /// Lists bindings, optionally only those with this source or destination.
    pub async fn list_bindings(
        &self,
        source: Option<&str>,
        destination: Option<&BindingDestination>,
    ) -> Result<Vec<BindingDescription>, CallError> {
        let page = |page_token| async move {
            let request = v1::ListBindingsRequest {
                vhost: self.vhost.clone(),
                source: source.map(str::to_owned),
                destination: destination.cloned().map(BindingDestination::field),
                page_size: 0,
                page_token,
            };
            let page = self.idempotent(request, Exchanges::list_bindings).await?;
            Ok((page.bindings, page.next_page_token))
        };
        let all = self.client.all_pages(page).await?;
        Ok(all.into_iter().map(BindingDescription::read).collect())
    }

    /// Publishes 1 to 10,000 messages in order, and returns the outcome of each once a quorum has stored it.
    pub async fn publish(
        &self,
        exchange: &str,
        messages: Vec<ExchangeMessage>,
    ) -> Result<Vec<Result<RoutedMessage, Refusal>>, CallError> {
        let sent = messages.len();
        let entry = |message: ExchangeMessage| v1::PublishEntry {
            routing_key: message.routing_key,
            properties: Some(message.properties.field()),
            body: message.body,
        };
        let request = v1::PublishRequest {
            vhost: self.vhost.clone(),
            exchange: exchange.to_owned(),
            messages: messages.into_iter().map(entry).collect(),
        };
        let call = self.at_most_once(request, Exchanges::publish);
        let results = self.checked(wire::each(sent, call.await?.results))?;
        let read = |result: v1::PublishResult| match result.error {
            Some(error) => Ok(Err(error.into())),
            None => Ok(Ok(RoutedMessage {
                routed: wire::count("routed", result.routed.into())?,
                queues: result.queues,
            })),
        };
        self.client.checked(results.into_iter().map(read).collect())
    }

    /// Returns the steps that a message would take, without publishing it. Steps that the caller may not describe are left out.
    pub async fn explain_route(
        &self,
        exchange: &str,
        routing_key: &str,
        properties: AmqpProperties,
    ) -> Result<Vec<RouteHop>, CallError> {
        let request = v1::ExplainRouteRequest {
            vhost: self.vhost.clone(),
            exchange: exchange.to_owned(),
            routing_key: routing_key.to_owned(),
            properties: Some(properties.field()),
        };
        let call = self.idempotent(request, Exchanges::explain_route);
        let hops = call.await?.hops.into_iter();
        self.client.checked(hops.map(RouteHop::read).collect())
    }
}

impl ExchangeDescription {
    pub(crate) fn field(self) -> v1::ExchangeInfo {
        v1::ExchangeInfo {
            name: self.name,
            r#type: self.kind,
            transient: self.is_transient,
            auto_delete: self.is_auto_delete,
            internal: self.is_internal,
            arguments: table_field(self.arguments),
        }
    }

    fn read(info: v1::ExchangeInfo) -> Self {
        Self {
            name: info.name,
            kind: info.r#type,
            is_transient: info.transient,
            is_auto_delete: info.auto_delete,
            is_internal: info.internal,
            arguments: read_table(info.arguments),
        }
    }
}

impl BindingDestination {
    fn read(destination: Option<v1::Destination>) -> Self {
        let destination = destination.unwrap_or_default();
        match destination.is_exchange {
            true => Self::Exchange(destination.name),
            false => Self::Queue(destination.name),
        }
    }

    fn field(self) -> v1::Destination {
        let is_exchange = matches!(self, Self::Exchange(_));
        let (Self::Queue(name) | Self::Exchange(name)) = self;
        v1::Destination { name, is_exchange }
    }
}

impl BindingDescription {
    fn read(info: v1::BindingInfo) -> Self {
        Self {
            source: info.source,
            destination: BindingDestination::read(info.destination),
            key: info.key,
            arguments: read_table(info.arguments),
        }
    }

    pub(crate) fn field(self) -> v1::BindingInfo {
        v1::BindingInfo {
            source: self.source,
            destination: Some(self.destination.field()),
            key: self.key,
            arguments: table_field(self.arguments),
        }
    }
}

impl RouteHop {
    fn read(hop: v1::RouteHop) -> Result<Self, Problem> {
        let delay = hop.delay_ms.map(|delay| wire::duration("delay_ms", delay));
        Ok(Self {
            exchange: hop.exchange,
            destination: BindingDestination::read(hop.destination),
            key: hop.key,
            is_alternate: hop.is_alternate,
            delay: delay.transpose()?,
        })
    }
}
