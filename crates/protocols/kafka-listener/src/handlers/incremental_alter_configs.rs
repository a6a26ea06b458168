//! Changes single configs of topics, brokers and groups.

use std::collections::{BTreeMap, BTreeSet};

use broker::{ConfigKind, ConfigListEdit};
use kafka_wire::ErrorCode;
use kafka_wire::messages::incremental_alter_configs::{
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource,
    IncrementalAlterConfigsResourceResponse, IncrementalAlterConfigsResponse,
    IncrementalAlterableConfig,
};
use model::access::Operation;

use super::configs::{BROKER, GROUP, check_resource, topic, update};
use super::{KafkaHandler, broker_configs, group_configs};
use crate::call::KafkaRequestContext;
use crate::rights::{self, KafkaRefusal};

/// Values of `config_operation`.
const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

impl KafkaHandler for IncrementalAlterConfigsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> IncrementalAlterConfigsResponse {
        rights::allow_empty(call, &self.resources);
        let mut responses = Vec::new();
        for resource in self.resources {
            let altered = alter(&resource, self.validate_only, call).await;
            let (error_code, error_message) = call.error_fields(altered.err());
            responses.push(IncrementalAlterConfigsResourceResponse {
                error_code,
                error_message,
                resource_type: resource.resource_type,
                resource_name: resource.resource_name,
            });
        }
        IncrementalAlterConfigsResponse {
            responses,
            ..IncrementalAlterConfigsResponse::default()
        }
    }
}

async fn alter(
    resource: &IncrementalAlterConfigsResource,
    validate_only: bool,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    let (kind, name) = (resource.resource_type, &resource.resource_name);
    check_resource(kind, name, Operation::AlterConfigs, call)?;
    let edits_list =
        |it: &IncrementalAlterableConfig| matches!(it.config_operation, APPEND | SUBTRACT);
    let mut _turn = None;
    if resource.configs.iter().any(edits_list) {
        _turn = Some(call.settings.list_edits.lock().await);
        call.broker.refresh_metadata().await;
    }
    let (mut set, mut remove, mut lists) = (BTreeMap::new(), BTreeSet::new(), BTreeMap::new());
    for config in &resource.configs {
        let name = &config.name;
        let invalid = |reason: &str| KafkaRefusal::invalid(format!("`{name}` {reason}"));
        if set.contains_key(name) || remove.contains(name) || lists.contains_key(name) {
            return Err(invalid("is named twice"));
        }
        let value = || config.value.clone().ok_or_else(|| invalid("has no value"));
        match config.config_operation {
            SET => drop(set.insert(config.name.clone(), value()?)),
            APPEND | SUBTRACT if matches!(kind, BROKER | GROUP) => {
                return Err(invalid("is not a list"));
            }
            DELETE => drop(remove.insert(config.name.clone())),
            APPEND | SUBTRACT => {
                let edit = list_edit(resource, config, value()?, call)?;
                lists.insert(config.name.clone(), edit);
            }
            other => {
                let reason = format!("there is no operation {other}");
                return Err(KafkaRefusal::invalid(reason));
            }
        }
    }
    if kind == BROKER {
        let set = set.iter().map(|(name, value)| (&**name, Some(&**value)));
        let configs = set.chain(remove.iter().map(|name| (&**name, None)));
        return broker_configs::update(name, configs.collect(), validate_only, call).await;
    }
    if kind == GROUP {
        return group_configs::update(name, set, remove, validate_only, call).await;
    }
    update(name, set, remove, lists, validate_only, call).await
}

/// Reads an APPEND or SUBTRACT, which must name a list config.
fn list_edit(
    resource: &IncrementalAlterConfigsResource,
    config: &IncrementalAlterableConfig,
    words: String,
    call: &KafkaRequestContext,
) -> Result<ConfigListEdit, KafkaRefusal> {
    let configs = topic(&resource.resource_name, call)?.configs;
    let known = configs.iter().find(|known| known.name == config.name);
    let is_list = |kind| matches!(kind, ConfigKind::List(_) | ConfigKind::ReplicaList);
    if !known.is_some_and(|known| is_list(known.kind)) {
        let reason = format!("`{}` is not a list: set it as a whole", config.name);
        return Err(KafkaRefusal::new(ErrorCode::InvalidConfig, reason));
    }
    Ok(match config.config_operation {
        APPEND => ConfigListEdit::Append(words),
        _ => ConfigListEdit::Subtract(words),
    })
}
