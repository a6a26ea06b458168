//! Deletes a topic.

use boxed::boxed;
use metadata::{Command, CommandReply};
use model::{TopicId, TopicName};

use crate::{Broker, ChangeError};

impl Broker {
    /// Deletes a topic with all its records, and returns its id. Waits a bounded time for the topic's local files to be
    /// deleted.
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
