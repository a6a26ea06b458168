//! Deletes one incarnation of a topic.

use model::TopicId;

use crate::limits::DELETED_TOPICS_REMEMBERED;
use crate::outcome::{CommandOutcome, CommandReply, Effect};
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;

impl ClusterState {
    /// A missing topic is not an error: a retry looks the same as a wrong id, and the proposer has already resolved the
    /// name ([`ClusterState::plan_deletion`]).
    pub(super) fn delete_topic(&mut self, id: TopicId) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        // An intake ends with its list.
        if !matches!(
            model::ServiceTopic::of(id),
            Some(model::ServiceTopic::Intake(_))
        ) {
            self.check_deletable(id)?;
        }
        let Some(topic) = self.remove_topic(id) else {
            return Ok(CommandOutcome::unchanged(CommandReply::TopicDeleted {
                topic: id,
                existed: false,
            }));
        };
        self.deleted_topics.push_back(id);
        if self.deleted_topics.len() > DELETED_TOPICS_REMEMBERED {
            self.deleted_topics.pop_front();
        }
        self.release_empty_brokers();
        let answer = CommandReply::TopicDeleted {
            topic: id,
            existed: true,
        };
        let effect = Effect::TopicDeleted {
            topic: id,
            name: topic.name().clone(),
            partitions: topic.partition_count(),
        };
        Ok(CommandOutcome::changed(answer, effect))
    }

    pub(crate) fn check_deletable(&self, id: TopicId) -> Result<(), MetadataRefusal> {
        match self.topic(id).filter(|_| self.is_internal(id)) {
            Some(topic) => Err(MetadataRefusal::InternalTopic {
                name: topic.name().clone(),
            }),
            None => Ok(()),
        }
    }
}
