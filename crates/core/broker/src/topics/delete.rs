//! Deletes a topic.

use boxed::boxed;
use metadata::{Command, CommandReply};
use model::{TopicId, TopicName};

use crate::{Broker, ChangeError};

impl Broker {
    /// Deletes a topic with all its records; returns the id of the deleted topic. Its files are deleted
    /// when this returns, unless that takes long.
    ///
    /// # Errors
    /// [`ChangeError::Refused`] where there is no such topic.
    #[boxed]
    pub async fn delete_topic(&self, name: &TopicName) -> Result<TopicId, ChangeError> {
        let command: Command = self.state(|state| state.plan_deletion(name))?;
        match self.change(command).await? {
            CommandReply::TopicDeleted { topic, .. } => {
                self.caught_up().await;
                Ok(topic)
            }
            _ => Err(ChangeError::OutcomeUnknown),
        }
    }
}
