//! Lists the cluster's brokers.

use kafka_wire::ErrorCode;
use kafka_wire::messages::describe_cluster::{
    DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse,
};
use model::access::Resource;

use super::KafkaHandler;
use super::operations::if_asked;
use crate::call::KafkaRequestContext;
use crate::{nodes, numbers};

/// The endpoint type of brokers, as opposed to controllers.
const BROKERS: i8 = 1;

impl KafkaHandler for DescribeClusterRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DescribeClusterResponse {
        let cluster_id = call.broker.cluster_id().map(|id| id.to_string());
        let mut response = DescribeClusterResponse {
            endpoint_type: self.endpoint_type,
            cluster_id: cluster_id.unwrap_or_default(),
            ..DescribeClusterResponse::default()
        };
        if self.endpoint_type != BROKERS {
            response.error_code = ErrorCode::UnsupportedEndpointType.into();
            response.error_message =
                Some("there are no separate controllers: use any broker".to_owned());
            return response;
        }
        let here = call.broker.settings().identity.broker;
        response.controller_id = numbers::wire_broker(call.broker.controller().or(Some(here)));
        let reachable = nodes::all(call);
        let fenced = (self.include_fenced_brokers).then(|| nodes::fenced(call, &reachable));
        let fenced = fenced.into_iter().flatten().map(|node| (node, true));
        let brokers = reachable
            .into_iter()
            .map(|node| (node, false))
            .chain(fenced);
        let brokers = brokers.map(|(node, is_fenced)| DescribeClusterBroker {
            broker_id: node.id,
            host: node.host,
            port: node.port,
            rack: node.rack,
            is_fenced,
        });
        response.cluster_authorized_operations = if_asked(
            self.include_cluster_authorized_operations,
            Resource::CLUSTER,
            call,
        );
        response.brokers = brokers.collect();
        response
    }
}
