//! Describes topic and group configs, with source, default and documentation, and the broker configs that clients read.

use std::collections::HashSet;

use broker::{ConfigSource, TopicConfigDescription};
use kafka_wire::ErrorCode;
use kafka_wire::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult,
    DescribeConfigsResponse, DescribeConfigsResult, DescribeConfigsSynonym,
};
use model::access::Operation;

use super::configs::{
    BROKER, GROUP, LISTS_MAX, SOURCE_DEFAULT, SOURCE_TOPIC, TOPIC, check_resource, setting_of,
    topic, type_of,
};
use super::{KafkaHandler, broker_configs, group_configs};
use crate::call::KafkaRequestContext;
use crate::rights::{self, KafkaRefusal};

type DescribedConfig = DescribeConfigsResourceResult;

impl KafkaHandler for DescribeConfigsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DescribeConfigsResponse {
        rights::allow_empty(call, &self.resources);
        // Deduplicate the resources.
        let (mut results, mut seen) = (Vec::new(), HashSet::new());
        for resource in self.resources {
            if !seen.insert((resource.resource_type, resource.resource_name.clone())) {
                continue;
            }
            let described = describe(&resource, results.len() < LISTS_MAX, call).await;
            let (error_code, error_message) = call.error_fields(described.as_ref().err().cloned());
            // An empty list asks for all configs, as in Kafka.
            let wanted = resource.configuration_keys.unwrap_or_default();
            let mut configs = described.unwrap_or_default();
            configs.retain(|config| wanted.is_empty() || wanted.contains(&config.name));
            for config in &mut configs {
                if !self.include_synonyms {
                    config.synonyms.clear();
                }
                if !self.include_documentation {
                    config.documentation = None;
                }
            }
            results.push(DescribeConfigsResult {
                error_code,
                error_message,
                resource_type: resource.resource_type,
                resource_name: resource.resource_name,
                configs,
            });
        }
        DescribeConfigsResponse {
            results,
            ..DescribeConfigsResponse::default()
        }
    }
}

async fn describe(
    resource: &DescribeConfigsResource,
    has_room: bool,
    call: &KafkaRequestContext,
) -> Result<Vec<DescribedConfig>, KafkaRefusal> {
    let (kind, name) = (resource.resource_type, &resource.resource_name);
    check_resource(kind, name, Operation::DescribeConfigs, call)?;
    if kind != TOPIC && !has_room {
        let reason = format!("the request names over {LISTS_MAX} resources; send fewer at a time");
        return Err(KafkaRefusal::new(ErrorCode::PolicyViolation, reason));
    }
    if kind == BROKER {
        return broker_configs::describe(name, call);
    }
    if kind == GROUP {
        return group_configs::describe(name, call).await;
    }
    let configs = topic(name, call)?.configs;
    Ok(configs.into_iter().map(of_topic).collect())
}

fn of_topic(config: TopicConfigDescription) -> DescribedConfig {
    let config_type = type_of(&config);
    let default = DescribeConfigsSynonym {
        name: setting_of(config.name),
        value: Some(config.default),
        source: SOURCE_DEFAULT,
    };
    let (source, synonyms) = match config.source {
        ConfigSource::Default => (SOURCE_DEFAULT, vec![default]),
        ConfigSource::Topic => {
            let set = DescribeConfigsSynonym {
                name: config.name.to_owned(),
                value: Some(config.value.clone()),
                source: SOURCE_TOPIC,
            };
            (SOURCE_TOPIC, vec![set, default])
        }
    };
    let documentation = match config.note {
        Some(note) => format!("{} Here: {note}.", config.documentation),
        None => config.documentation.to_owned(),
    };
    DescribedConfig {
        name: config.name.to_owned(),
        value: Some(config.value),
        config_source: source,
        synonyms,
        config_type,
        documentation: Some(documentation),
        ..DescribedConfig::default()
    }
}
