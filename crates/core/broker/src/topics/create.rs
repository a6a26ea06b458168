//! Creates a topic.

use std::time::Duration;

use boxed::boxed;
use metadata::command::CreateTopicCommand as CreateCommand;
use metadata::config::in_stored_form;
use metadata::placement::PlacementHints;
use metadata::plan::TopicWarning;
use metadata::{ClusterState, Command, MetadataRefusal, Partition, TopicPlan, TopicSpec};
use model::name::KAFKA_INTERNAL_TOPICS;
use model::{PartitionIndex, TopicId, TopicName};
use tokio::time::{Instant, timeout_at};

use super::placing::PlacementGuard;
use super::update::warn_of_configs;
use super::{CreateTopic, TopicCreation, TopicDetails};
use crate::{Broker, ChangeError};

/// How long creation waits for the initial brokers to register before it returns a retryable error.
pub const BROKERS_WAIT_MAX: Duration = Duration::from_secs(5);

/// How long creation waits for the new partitions' leaders. A request to a partition that has no leader yet gets a
/// retryable error.
const LEADERS_WAIT_MAX: Duration = Duration::from_secs(3);

const LEADERS_RETRY: Duration = Duration::from_millis(5);

/// Plans a command that creates a topic with the given id.
pub type TopicPlanner<'a> = dyn Fn(&ClusterState, &PlacementHints, TopicId) -> Result<TopicPlan, MetadataRefusal>
    + Sync
    + 'a;

impl Broker {
    /// Creates a topic, and waits until its local partitions are open.
    ///
    /// # Errors
    /// [`ChangeError::Refused`] if the metadata rejects the topic.
    #[boxed]
    pub async fn create_topic(&self, wanted: CreateTopic) -> Result<TopicCreation, ChangeError> {
        let name = wanted.name.as_str();
        if model::ServiceTopic::is_name(name) || KAFKA_INTERNAL_TOPICS.contains(&name) {
            return Err(MetadataRefusal::InternalTopic { name: wanted.name }.into());
        }
        let new = TopicSpec {
            name: wanted.name,
            partitions: wanted
                .partitions
                .unwrap_or(self.settings.default_partitions),
            replication_factor: wanted.replication_factor,
            placement: wanted.placement,
            configs: in_stored_form(wanted.configs).map_err(MetadataRefusal::from)?,
        };
        let deadline = Instant::now() + BROKERS_WAIT_MAX;
        if wanted.validate_only {
            return self.would_create(&new, deadline).await;
        }
        let warning = self.propose_topic(&new, deadline).await?;
        let topic = self.topic(&new.name)?;
        warn_of_configs(&topic, &[]);
        Ok(TopicCreation { topic, warning })
    }

    /// Places the topic, proposes it, and waits until it is in the topic table. If the placement needs initial brokers
    /// that have not registered yet, waits for them until `deadline`.
    #[boxed]
    pub(crate) async fn propose_topic(
        &self,
        new: &TopicSpec,
        deadline: Instant,
    ) -> Result<Option<TopicWarning>, ChangeError> {
        let plan =
            |state: &ClusterState, known: &PlacementHints, id| state.plan_topic(known, id, new);
        let warning = self.propose_planned(deadline, &plan).await?;
        self.wait_until_led(&new.name).await;
        Ok(warning)
    }

    /// Proposes the command that `plan` builds from the metadata and a new topic id, and waits until it is applied
    /// here. Waits until `deadline`, usually [`BROKERS_WAIT_MAX`] from now, for the initial brokers to register.
    #[boxed]
    pub async fn propose_planned(
        &self,
        deadline: Instant,
        plan: &TopicPlanner<'_>,
    ) -> Result<Option<TopicWarning>, ChangeError> {
        let (plan, _pending) = self.plan_placed(deadline, plan).await?;
        self.change(plan.command).await?;
        Ok(plan.warning)
    }

    /// Waits, for a bounded time, until a topic's new partitions are open here and have known leaders.
    #[boxed]
    pub async fn wait_until_led(&self, topic: &TopicName) {
        self.caught_up().await;
        let deadline = Instant::now() + LEADERS_WAIT_MAX;
        let partitions = self.partition_count(topic).unwrap_or(0);
        for index in (0..partitions).map(PartitionIndex::new) {
            while self.leader_of(topic, index).is_none() && Instant::now() < deadline {
                tokio::time::sleep(LEADERS_RETRY).await;
            }
        }
    }

    /// Plans a command that creates a topic under a new id. Waits until `deadline` for the initial brokers to register.
    async fn plan_placed(
        &self,
        deadline: Instant,
        plan: &TopicPlanner<'_>,
    ) -> Result<(TopicPlan, PlacementGuard<'_>), ChangeError> {
        let id = TopicId::from_bytes(rand::random());
        let mut applied = self.metadata.applied();
        loop {
            applied.mark_unchanged();
            let refused = match self.place(|state, known| plan(state, known, id)) {
                Err(ChangeError::Refused(refused @ MetadataRefusal::StillForming { .. })) => {
                    refused
                }
                planned => return planned,
            };
            if !matches!(timeout_at(deadline, applied.changed()).await, Ok(Ok(()))) {
                return Err(refused.into());
            }
        }
    }

    /// Validates the creation and describes its result.
    async fn would_create(
        &self,
        new: &TopicSpec,
        deadline: Instant,
    ) -> Result<TopicCreation, ChangeError> {
        let plan =
            |state: &ClusterState, known: &PlacementHints, id| state.plan_topic(known, id, new);
        let (plan, _) = self.plan_placed(deadline, &plan).await?;
        let (partitions, factor) = match &plan.command {
            Command::CreateTopic(CreateCommand {
                partitions,
                replication_factor,
                ..
            }) => (partitions.as_slice(), *replication_factor),
            _ => (&[][..], metadata::ReplicationFactor::ONE),
        };
        let placed = (0..).zip(partitions);
        let topic = TopicDetails {
            name: new.name.clone(),
            id: None,
            is_internal: false,
            replication_factor: factor.get(),
            partitions: placed
                .map(|(index, placed)| self.describe_planned(index, &Partition::new(placed, 0)))
                .collect(),
            configs: metadata::config::describe(&new.configs, factor),
        };
        Ok(TopicCreation {
            topic,
            warning: plan.warning,
        })
    }
}
