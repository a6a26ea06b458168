//! Changes a topic's configs.

use std::collections::{BTreeMap, BTreeSet};

use boxed::boxed;
use metadata::command::UpdateTopicConfigs;
use metadata::config::{ConfigError, in_stored_form, within_replicas};
use metadata::{ClusterState, Command, MetadataRefusal, TopicConfigDescription};
use model::TopicName;

use super::TopicDetails;
use crate::{Broker, ChangeError};

impl Broker {
    /// Sets configs and returns others to their defaults, all or none; in force when this returns.
    ///
    /// # Errors
    /// [`ChangeError::Refused`] where there is no such topic, or a config breaks a rule.
    #[boxed]
    pub async fn update_topic(
        &self,
        name: &TopicName,
        set: BTreeMap<String, String>,
        remove: BTreeSet<String>,
        validate_only: bool,
    ) -> Result<TopicDetails, ChangeError> {
        let topic = self.state(|state| state.require_topic(name).cloned())?;
        let id = topic.id();
        if model::ServiceTopic::of(id).is_some() {
            return Err(MetadataRefusal::InternalTopic { name: name.clone() }.into());
        }
        if self.is_internal(&topic) {
            check_no_retention(&set).map_err(MetadataRefusal::from)?;
        }
        let set = in_stored_form(set).map_err(MetadataRefusal::from)?;
        let command = Command::UpdateTopicConfigs(UpdateTopicConfigs {
            topic: id,
            set: within_replicas(set, topic.replication_factor()),
            remove,
        });
        if validate_only {
            let mut trial: ClusterState = self.state(ClusterState::clone);
            trial.apply(&command)?;
            let changed = trial.require_topic(name)?;
            return Ok(TopicDetails {
                configs: changed.describe_configs(),
                ..self.topic(name)?
            });
        }
        self.change(command).await?;
        self.caught_up().await;
        let changed = self.topic(name)?;
        warn_of_configs(&changed, &topic.describe_configs());
        Ok(changed)
    }
}

/// Logs the configs that lack Kafka's effect: Kafka's responses cannot warn. Skips defaults and the values in `before`,
/// which tools such as MirrorMaker set again and again.
pub(super) fn warn_of_configs(topic: &TopicDetails, before: &[TopicConfigDescription]) {
    for config in &topic.configs {
        if let Some(reason) = &config.note
            && config.value != config.default
            && !before.contains(config)
        {
            tracing::warn!(topic = %topic.name, config = config.name, reason, "a topic config is stored but not in force");
        }
    }
}

/// Refuses the configs that would have no effect on the queue logs.
fn check_no_retention(set: &BTreeMap<String, String>) -> Result<(), ConfigError> {
    let neutral = [
        ("retention.ms", "-1"),
        ("retention.bytes", "-1"),
        ("cleanup.policy", "delete"),
    ];
    for (name, allowed) in neutral {
        if let Some(value) = set.get(name).filter(|value| value.trim() != allowed) {
            return Err(ConfigError::Refused {
                name: name.to_owned(),
                value: value.clone(),
                reason: "retention does not apply to the queue logs; give the queues a TTL or a length limit".to_owned(),
            });
        }
    }
    Ok(())
}
