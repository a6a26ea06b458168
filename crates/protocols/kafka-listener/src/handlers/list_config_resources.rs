//! Lists topics, brokers, and the groups that have configs.

use kafka_wire::ErrorCode;
use kafka_wire::messages::list_config_resources::{
    ListConfigResourcesRequest, ListConfigResourcesResponse, ListedConfigResource,
};
use model::access::{Operation, Resource};

use super::KafkaHandler;
use super::configs::{BROKER, GROUP, TOPIC};
use crate::call::KafkaRequestContext;
use crate::{failure, nodes, rights};

/// Kinds of resources of which there are none here.
const BROKER_LOGGER: i8 = 8;
const CLIENT_METRICS: i8 = 16;

impl KafkaHandler for ListConfigResourcesRequest {
    async fn handle(self, call: &KafkaRequestContext) -> ListConfigResourcesResponse {
        let listed = list(&self.resource_types, call).await;
        let code = listed.as_ref().err().copied().unwrap_or(ErrorCode::None);
        ListConfigResourcesResponse {
            error_code: code.into(),
            config_resources: listed.unwrap_or_default(),
            ..ListConfigResourcesResponse::default()
        }
    }
}

/// No kinds mean all, except in version 0.
async fn list(
    kinds: &[i8],
    call: &KafkaRequestContext,
) -> Result<Vec<ListedConfigResource>, ErrorCode> {
    rights::check(call, Operation::DescribeConfigs, Resource::CLUSTER)?;
    let known = [TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP];
    if kinds.iter().any(|kind| !known.contains(kind)) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let is_wanted = |kind| kinds.contains(&kind) || (kinds.is_empty() && call.version > 0);
    let mut names = Vec::new();
    if is_wanted(GROUP) {
        let refreshed = call.queues.refresh_topology().await;
        refreshed.map_err(|error| failure::queue(&error))?;
        let groups = (call.queues).topology(|topology| topology.configured_share_groups());
        names.extend(groups.iter().map(|group| (GROUP, group.to_string())));
    }
    if is_wanted(TOPIC) {
        let topics = call.broker.describe_topics(None).topics;
        names.extend(topics.iter().map(|topic| (TOPIC, topic.name.to_string())));
    }
    if is_wanted(BROKER) {
        let nodes = nodes::all(call);
        names.extend(nodes.iter().map(|node| (BROKER, node.id.to_string())));
    }
    let resource = |(resource_type, resource_name)| ListedConfigResource {
        resource_name,
        resource_type,
    };
    Ok(names.into_iter().map(resource).collect())
}
