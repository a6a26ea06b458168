//! Adds partitions to a topic.

use boxed::boxed;
use metadata::TopicPlan;
use model::{BrokerId, TopicName};

use super::TopicDetails;
use super::placing::PlacementGuard;
use crate::{Broker, ChangeError};

impl Broker {
    /// Adds partitions until there are `total`, and waits until the local ones are open. `placement` names the brokers
    /// of each new partition; without it, the partitions are spread over the brokers.
    ///
    /// # Errors
    /// [`ChangeError::Refused`] if the topic already has at least `total` partitions, or `total` exceeds a limit.
    #[boxed]
    pub async fn create_partitions(
        &self,
        name: &TopicName,
        total: u32,
        placement: Option<&[Vec<BrokerId>]>,
    ) -> Result<TopicDetails, ChangeError> {
        let (plan, coming) = self.plan_partitions(name, total, placement)?;
        self.change(plan.command).await?;
        drop(coming);
        self.wait_until_led(name).await;
        self.topic(name)
    }

    /// Validates [`Broker::create_partitions`] without changing anything.
    pub fn check_partitions(
        &self,
        name: &TopicName,
        total: u32,
        placement: Option<&[Vec<BrokerId>]>,
    ) -> Result<(), ChangeError> {
        self.plan_partitions(name, total, placement)?;
        Ok(())
    }

    fn plan_partitions(
        &self,
        name: &TopicName,
        total: u32,
        placement: Option<&[Vec<BrokerId>]>,
    ) -> Result<(TopicPlan, PlacementGuard<'_>), ChangeError> {
        self.place(|state, known| {
            if model::ServiceTopic::of(state.require_topic(name)?.id()).is_some() {
                return Err(metadata::MetadataRefusal::InternalTopic { name: name.clone() });
            }

            Ok(TopicPlan {
                command: state.plan_partitions(known, name, total, placement)?,
                warning: None,
            })
        })
    }
}
