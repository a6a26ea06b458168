//! Changes a topic's configs.

use std::collections::{BTreeMap, BTreeSet};

use boxed::boxed;
use metadata::command::{EditTopicConfigs, UpdateTopicConfigs};
use metadata::config::{ConfigError, in_stored_form, within_replicas};
use metadata::format::SAFE_DEFAULTS_SINCE;
use metadata::{
    ClusterState, Command, CommandReply, MetadataRefusal, Topic, TopicConfigDescription,
};
use model::TopicName;

use super::TopicDetails;
use crate::{Broker, ChangeError};

/// How often an edit of a list config is attempted before it fails. An attempt is repeated when the topic's configs
/// have changed concurrently.
const EDIT_ATTEMPTS_MAX: usize = 16;

impl Broker {
    /// Sets the configs in `set` and resets those in `remove` to their defaults, atomically. The change is in force on
    /// this broker when the call returns.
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
        self.edit_topic(name, set, remove, &BTreeMap::new(), validate_only)
            .await
    }

    /// Like [`Broker::update_topic`], and also edits the list configs in `lists`. From metadata format 15 on, a
    /// concurrent change of those lists is never lost.
    #[boxed]
    pub async fn edit_topic(
        &self,
        name: &TopicName,
        set: BTreeMap<String, String>,
        remove: BTreeSet<String>,
        lists: &BTreeMap<String, ConfigListEdit>,
        validate_only: bool,
    ) -> Result<TopicDetails, ChangeError> {
        for attempt in 0..EDIT_ATTEMPTS_MAX {
            if attempt > 0 {
                self.refresh_metadata().await;
            }
            let topic = self.state(|state| state.require_topic(name).cloned())?;
            let before = topic.describe_configs();
            let mut set = set.clone();
            for (config, edit) in lists {
                let known = before.iter().find(|known| known.name == config);
                let list = edit.applied_to(known.map_or("", |known| &known.value));
                set.insert(config.clone(), list);
            }
            let update = self.checked_update(&topic, set, remove.clone())?;
            // An edit is routine, so it must neither fail beside an older broker nor raise the format. Under an older
            // format it becomes a plain update.
            let command = match lists.is_empty() || self.metadata_version() < SAFE_DEFAULTS_SINCE {
                true => Command::UpdateTopicConfigs(update),
                false => Command::EditTopicConfigs(EditTopicConfigs {
                    expected: topic.overrides().clone(),
                    update,
                }),
            };
            if validate_only {
                let mut trial: ClusterState = self.state(ClusterState::clone);
                if trial.apply(&command)?.answer == CommandReply::ConfigsDiffer {
                    continue;
                }
                let changed = trial.require_topic(name)?;
                return Ok(TopicDetails {
                    configs: changed.describe_configs(),
                    ..self.topic(name)?
                });
            }
            if self.change(command).await? == CommandReply::ConfigsDiffer {
                continue;
            }
            self.caught_up().await;
            let changed = self.topic(name)?;
            warn_of_configs(&changed, &before);
            return Ok(changed);
        }
        // Every attempt saw stale configs: the local metadata is not catching up with the quorum.
        Err(ChangeError::NoQuorum)
    }

    /// Makes the checks that replicas leave to the proposer, and brings the values into their stored form.
    fn checked_update(
        &self,
        topic: &Topic,
        set: BTreeMap<String, String>,
        remove: BTreeSet<String>,
    ) -> Result<UpdateTopicConfigs, MetadataRefusal> {
        if model::ServiceTopic::of(topic.id()).is_some() {
            let name = topic.name().clone();
            return Err(MetadataRefusal::InternalTopic { name });
        }
        if self.is_internal(topic) {
            check_no_retention(&set)?;
        }
        Ok(UpdateTopicConfigs {
            topic: topic.id(),
            set: within_replicas(in_stored_form(set)?, topic.replication_factor()),
            remove,
        })
    }
}

/// A change of a list config. Each variant holds comma-separated words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigListEdit {
    /// Puts the words at the end.
    Append(String),
    /// Takes the words out.
    Subtract(String),
}

impl ConfigListEdit {
    fn applied_to(&self, list: &str) -> String {
        fn split(text: &str) -> Vec<&str> {
            let words = text.split(',').map(str::trim);
            words.filter(|word| !word.is_empty()).collect()
        }
        let (Self::Append(words) | Self::Subtract(words)) = self;
        let mut list = split(list);
        let named = split(words);
        list.retain(|word| !named.contains(word));
        if matches!(self, Self::Append(_)) {
            list.extend(named);
        }
        list.join(",")
    }
}

/// Logs the configs that do not have the effect that they have in Kafka, because Kafka's responses cannot carry a
/// warning. Skips defaults and the values in `before`, which tools such as MirrorMaker set again and again.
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
