//! Vhosts, their policies, and AMQP connections.

use std::collections::BTreeMap;

use rpc::v1;

use super::Admin;
use super::exchanges::{BindingDescription, ExchangeDescription};
use super::queues::NewQueue;
use crate::amqp::{AmqpTable, read_table, table_field};
use crate::call_error::CallError;
use crate::refusal::Refusal;
use crate::unary::{Exchanges, RetryPolicy};
use crate::wire;

/// Settings for all queues or exchanges whose names match, as in RabbitMQ.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PolicyDescription {
    /// Its name.
    pub name: String,
    /// A regular expression for the names.
    pub pattern: String,
    /// `queues`, `exchanges`, `all`, or a queue type such as `quorum_queues`. When setting, empty is `all`.
    pub apply_to: String,
    /// Of the matching policies only the one with the highest priority applies.
    pub priority: i32,
    /// The settings: arguments without their `x-`, such as `message-ttl`.
    pub definition: AmqpTable,
}

impl PolicyDescription {
    pub(crate) fn field(self) -> v1::PolicyInfo {
        v1::PolicyInfo {
            name: self.name,
            pattern: self.pattern,
            apply_to: self.apply_to,
            priority: self.priority,
            definition: table_field(self.definition),
        }
    }
}

/// A vhost's settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct VhostOptions {
    /// For people.
    pub description: String,
    /// For people.
    pub tags: Vec<String>,
    /// `classic` or `quorum`: the type of a new durable list that is declared without one. Empty is `classic`.
    pub default_queue_type: String,
}

impl From<VhostOptions> for v1::VhostOptions {
    fn from(options: VhostOptions) -> Self {
        Self {
            description: options.description,
            tags: options.tags,
            default_queue_type: options.default_queue_type,
        }
    }
}

/// An AMQP connection.
#[derive(Clone, Debug, PartialEq)]
pub struct ConnectionDescription {
    /// Its number at its broker.
    pub id: u64,
    /// Its name in the broker's log.
    pub name: String,
    /// The user who logged in.
    pub user: String,
    /// Its vhost.
    pub vhost: String,
    /// The client's address and port.
    pub peer_address: String,
    /// What the client says about itself, such as `product` and `connection_name`.
    pub client_properties: AmqpTable,
}

impl Admin {
    /// Creates a vhost. Returns false if it existed already.
    pub async fn create_vhost(&self, name: &str) -> Result<bool, CallError> {
        let name = name.to_owned();
        let request = v1::CreateVhostRequest { name };
        let call = self.idempotent(request, Exchanges::create_vhost);
        Ok(call.await?.created)
    }

    /// Replaces the settings of this vhost. Returns false if it had them already.
    pub async fn configure_vhost(&self, options: VhostOptions) -> Result<bool, CallError> {
        let request = v1::ConfigureVhostRequest {
            vhost: self.vhost.clone(),
            options: Some(options.into()),
        };
        let call = self.idempotent(request, Exchanges::configure_vhost);
        Ok(call.await?.changed)
    }

    /// Deletes a vhost with its queues, messages, exchanges and policies.
    pub async fn delete_vhost(&self, name: &str) -> Result<(), CallError> {
        let name = name.to_owned();
        let request = v1::DeleteVhostRequest { name };
        let call = self.at_most_once(request, Exchanges::delete_vhost);
        call.await.map(drop)
    }

    /// Lists the vhosts' names, sorted.
    pub async fn list_vhosts(&self) -> Result<Vec<String>, CallError> {
        Ok(self.describe_vhosts().await?.into_keys().collect())
    }

    /// Lists the vhosts with their settings.
    pub async fn describe_vhosts(&self) -> Result<BTreeMap<String, VhostOptions>, CallError> {
        let request = v1::ListVhostsRequest {};
        let call = self.idempotent(request, Exchanges::list_vhosts);
        let mut listed = call.await?;
        let read = |name: String| {
            let found = listed.options.remove(&name).unwrap_or_default();
            let options = VhostOptions {
                description: found.description,
                tags: found.tags,
                default_queue_type: found.default_queue_type,
            };
            (name, options)
        };
        Ok(listed.vhosts.into_iter().map(read).collect())
    }

    /// Creates or replaces a policy.
    pub async fn set_policy(&self, policy: PolicyDescription) -> Result<(), CallError> {
        let request = v1::SetPolicyRequest {
            vhost: self.vhost.clone(),
            policy: Some(policy.field()),
        };
        let call = self.idempotent(request, Exchanges::set_policy);
        call.await.map(drop)
    }

    /// Says what creating this vhost and up to 10,000 definitions in it would do, without changing anything.
    ///
    /// Returns a verdict for the vhost and then for each definition, in order: whether it would be created, or why it
    /// would be refused.
    pub async fn check_definitions(
        &self,
        policies: Vec<PolicyDescription>,
        exchanges: Vec<ExchangeDescription>,
        queues: Vec<NewQueue>,
        bindings: Vec<BindingDescription>,
    ) -> Result<Vec<Result<bool, Refusal>>, CallError> {
        let sent = 1 + policies.len() + exchanges.len() + queues.len() + bindings.len();
        let request = v1::CheckDefinitionsRequest {
            vhost: self.vhost.clone(),
            policies: policies.into_iter().map(PolicyDescription::field).collect(),
            exchanges: exchanges
                .into_iter()
                .map(ExchangeDescription::field)
                .collect(),
            queues: queues
                .into_iter()
                .map(|queue| queue.request(String::new()))
                .collect(),
            bindings: bindings
                .into_iter()
                .map(BindingDescription::field)
                .collect(),
        };
        let call = self.idempotent(request, Exchanges::check_definitions);
        let verdicts = self.checked(wire::each(sent, call.await?.verdicts))?;
        let read = |verdict: v1::DefinitionVerdict| match verdict.error {
            Some(error) => Err(error.into()),
            None => Ok(verdict.created),
        };
        Ok(verdicts.into_iter().map(read).collect())
    }

    /// Deletes a policy.
    pub async fn delete_policy(&self, name: &str) -> Result<(), CallError> {
        let request = v1::DeletePolicyRequest {
            vhost: self.vhost.clone(),
            name: name.to_owned(),
        };
        let call = self.at_most_once(request, Exchanges::delete_policy);
        call.await.map(drop)
    }

    /// Lists the vhost's policies.
    pub async fn list_policies(&self) -> Result<Vec<PolicyDescription>, CallError> {
        let vhost = self.vhost.clone();
        let request = v1::ListPoliciesRequest { vhost };
        let call = self.idempotent(request, Exchanges::list_policies);
        let read = |info: v1::PolicyInfo| PolicyDescription {
            name: info.name,
            pattern: info.pattern,
            apply_to: info.apply_to,
            priority: info.priority,
            definition: read_table(info.definition),
        };
        Ok(call.await?.policies.into_iter().map(read).collect())
    }

    /// Lists the AMQP connections of one vhost, or of all. Without a `broker`, they are those of the responding one.
    pub async fn list_connections(
        &self,
        broker: Option<model::BrokerId>,
        vhost: Option<&str>,
    ) -> Result<Vec<ConnectionDescription>, CallError> {
        let broker = broker.map(wire::broker_field);
        let page = |page_token| async move {
            let request = v1::ListConnectionsRequest {
                broker,
                vhost: vhost.map(str::to_owned),
                page_size: 0,
                page_token,
            };
            let page = self
                .client
                .call(RetryPolicy::Never, request, Exchanges::list_connections)
                .await?;
            Ok((page.connections, page.next_page_token))
        };
        let all = self.client.all_pages(page).await?;
        let read = |info: v1::ConnectionInfo| {
            Ok(ConnectionDescription {
                id: wire::count("id", info.id)?,
                name: info.name,
                user: info.user,
                vhost: info.vhost,
                peer_address: info.peer_address,
                client_properties: read_table(info.client_properties),
            })
        };
        self.client.checked(all.into_iter().map(read).collect())
    }

    /// Closes an AMQP connection, whose client gets `reason`. Without a `broker`, it is one of the responding one.
    pub async fn close_connection(
        &self,
        broker: Option<model::BrokerId>,
        id: u64,
        reason: &str,
    ) -> Result<(), CallError> {
        let request = v1::CloseConnectionRequest {
            broker: broker.map(wire::broker_field),
            id: wire::number_field(id),
            reason: reason.to_owned(),
        };
        let call = self
            .client
            .call(RetryPolicy::Never, request, Exchanges::close_connection);
        call.await.map(drop)
    }
}
