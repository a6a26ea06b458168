//! Sets configs of a topic and returns others to their defaults.

use crate::command::{EditTopicConfigs, UpdateTopicConfigs};
use crate::config::{TopicConfig, clipped, require_row};
use crate::outcome::{CommandOutcome, CommandReply, Effect};
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;

impl ClusterState {
    pub(super) fn edit_topic_configs(
        &mut self,
        command: &EditTopicConfigs,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        match self.require_topic_id(command.update.topic)?.overrides() == &command.expected {
            true => self.update_topic_configs(&command.update),
            false => Ok(CommandOutcome::unchanged(CommandReply::ConfigsDiffer)),
        }
    }

    pub(super) fn update_topic_configs(
        &mut self,
        command: &UpdateTopicConfigs,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        let topic = self.require_topic_id(command.topic)?;
        let mut overrides = topic.overrides().clone();
        for name in &command.remove {
            if command.set.contains_key(name) {
                return Err(MetadataRefusal::ConfigSetAndRemoved {
                    name: clipped(name),
                });
            }
            require_row(name)?;
            overrides.remove(name);
        }
        let set = command.set.clone();
        // Validate before merging, so that the error names a config from this command.
        TopicConfig::from_overrides(&set)?;
        overrides.extend(set);
        let answer = CommandReply::ConfigsUpdated {
            topic: command.topic,
        };
        if topic.overrides() == &overrides {
            return Ok(CommandOutcome::unchanged(answer));
        }
        let changed = topic.with_overrides(overrides)?;
        self.replace_topic(changed);
        Ok(CommandOutcome::changed(
            answer,
            Effect::TopicConfigsChanged {
                topic: command.topic,
            },
        ))
    }
}
