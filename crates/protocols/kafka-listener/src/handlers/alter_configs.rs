//! Replaces all configs of topics, brokers and groups: what is not named returns to its default.

use std::collections::{BTreeMap, BTreeSet};

use broker::{ConfigSource, Throttle, TopicConfigDescription};
use kafka_wire::messages::alter_configs::{
    AlterConfigsRequest, AlterConfigsResource, AlterConfigsResourceResponse, AlterConfigsResponse,
};
use model::access::Operation;

use super::configs::{BROKER, GROUP, check_resource, topic, update};
use super::{KafkaHandler, broker_configs, group_configs};
use crate::call::KafkaRequestContext;
use crate::rights::{self, KafkaRefusal};

impl KafkaHandler for AlterConfigsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> AlterConfigsResponse {
        rights::allow_empty(call, &self.resources);
        let mut responses = Vec::new();
        for resource in self.resources {
            let altered = alter(&resource, self.validate_only, call).await;
            let (error_code, error_message) = call.error_fields(altered.err());
            responses.push(AlterConfigsResourceResponse {
                error_code,
                error_message,
                resource_type: resource.resource_type,
                resource_name: resource.resource_name,
            });
        }
        AlterConfigsResponse {
            responses,
            ..AlterConfigsResponse::default()
        }
    }
}

async fn alter(
    resource: &AlterConfigsResource,
    validate_only: bool,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    let (kind, name) = (resource.resource_type, &resource.resource_name);
    check_resource(kind, name, Operation::AlterConfigs, call)?;
    if kind == BROKER {
        let removed = Throttle::ALL
            .into_iter()
            .map(|throttle| (throttle.name(), None));
        let set = resource
            .configs
            .iter()
            .map(|config| (&*config.name, config.value.as_deref()));
        return broker_configs::update(name, removed.chain(set).collect(), validate_only, call)
            .await;
    }
    let set = resource.configs.iter();
    let set: BTreeMap<_, _> = set
        .filter_map(|config| Some((config.name.clone(), config.value.clone()?)))
        .collect();
    if kind == GROUP {
        return group_configs::replace(name, set, validate_only, call).await;
    }
    let is_gone = |config: &TopicConfigDescription| {
        config.source == ConfigSource::Topic && !set.contains_key(config.name)
    };
    let before = topic(name, call)?.configs;
    let gone = before.iter().filter(|config| is_gone(config));
    let gone: BTreeSet<_> = gone.map(|config| config.name.to_owned()).collect();
    update(name, set, gone, BTreeMap::new(), validate_only, call).await
}
