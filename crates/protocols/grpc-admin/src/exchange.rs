//! The `Exchange` service.

mod bindings;
mod check;
mod connections;
mod definitions;
mod publish;
mod vhosts;

use std::sync::Arc;

use broker::Broker;
use grpc_api::access::GrpcCaller;
use grpc_api::forward::Forwarder;
use grpc_api::served;
use queue_service::{QueueService, TopologyChange};
use rpc::v1;
use rpc::v1::exchange_server::Exchange;

pub(crate) struct ExchangeService {
    broker: Arc<Broker>,
    queues: Arc<QueueService>,
    forward: Forwarder,
}

impl ExchangeService {
    pub(crate) fn new(queues: Arc<QueueService>, forward: Forwarder) -> Self {
        Self {
            broker: Arc::clone(queues.broker()),
            queues,
            forward,
        }
    }

    /// Makes and audits a change. Returns false if the topology was that way already.
    async fn change(
        &self,
        caller: &GrpcCaller,
        description: String,
        change: TopologyChange,
    ) -> Result<bool, v1::Error> {
        let pending = caller.begin_change(description);
        let outcome = self.queues.change_topology(change).await;
        let is_changed = outcome.map(|outcome| outcome.is_changed);
        let pending = pending.unless(matches!(is_changed, Ok(false)));
        pending.finish_with(is_changed.map_err(rpc_errors::queue))
    }
}

served! {
    impl Exchange for ExchangeService by call_joined {}
    "CreateExchange" create_exchange(CreateExchangeRequest) -> CreateExchangeResponse => declare;
    "DeleteExchange" delete_exchange(DeleteExchangeRequest) -> DeleteExchangeResponse => remove;
    "ListExchanges" list_exchanges(ListExchangesRequest) -> ListExchangesResponse => exchange_page;
    "DescribeExchange" describe_exchange(DescribeExchangeRequest) -> DescribeExchangeResponse => show;
    "Bind" bind(BindRequest) -> BindResponse => add_binding;
    "Unbind" unbind(UnbindRequest) -> UnbindResponse => remove_binding;
    "ListBindings" list_bindings(ListBindingsRequest) -> ListBindingsResponse => binding_page;
    "Publish" publish(PublishRequest) -> PublishResponse => route_and_store;
    "ExplainRoute" explain_route(ExplainRouteRequest) -> ExplainRouteResponse => hops;
    "CreateVhost" create_vhost(CreateVhostRequest) -> CreateVhostResponse => add_vhost;
    "ConfigureVhost" configure_vhost(ConfigureVhostRequest) -> ConfigureVhostResponse => change_vhost;
    "DeleteVhost" delete_vhost(DeleteVhostRequest) -> DeleteVhostResponse => remove_vhost;
    "ListVhosts" list_vhosts(ListVhostsRequest) -> ListVhostsResponse => vhosts;
    "SetPolicy" set_policy(SetPolicyRequest) -> SetPolicyResponse => put_policy;
    "DeletePolicy" delete_policy(DeletePolicyRequest) -> DeletePolicyResponse => remove_policy;
    "ListPolicies" list_policies(ListPoliciesRequest) -> ListPoliciesResponse => policies;
    "CheckDefinitions" check_definitions(CheckDefinitionsRequest) -> CheckDefinitionsResponse => rehearse;
    "ListConnections" list_connections(ListConnectionsRequest) -> ListConnectionsResponse => connection_page;
    "CloseConnection" close_connection(CloseConnectionRequest) -> CloseConnectionResponse => disconnect;
}
