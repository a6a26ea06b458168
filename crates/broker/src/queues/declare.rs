//! Declares a queue.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::try_join_all;
use metadata::MetadataRefusal;
use model::{Offset, PartitionIndex, TopicId, TopicName};
use queues::QueueOperation;
use topology::{
    QueueDeclaration, QueueDefinition, QueueStorage, TopologyChange, TopologyErrorKind,
    WantedStorage, WindowStart,
};

use super::logs::{LogPoint, QueueLogId};
use super::{is_stream, not_enabled_here};
use crate::{Broker, ChangeError, CreateTopic, QueueError};

impl Broker {
    /// Creates a queue, or checks that the existing one is equivalent. Also returns whether it is new.
    pub async fn declare_queue(
        self: &Arc<Self>,
        declaration: QueueDeclaration,
    ) -> Result<(Arc<QueueDefinition>, bool), QueueError> {
        self.refresh_topology().await?;
        if let Some(queue) = self.topology(|known| known.redeclared(&declaration))?
            && Box::pin(self.survives(&queue)).await?
        {
            return Ok((queue, false));
        }
        let wanted = declaration.wanted_storage()?;
        let storage = Box::pin(self.provide_storage(wanted)).await?;
        let path = declaration.path.clone();
        let change = TopologyChange::DeclareQueue {
            declaration,
            storage,
        };
        let outcome = self.propose_topology(&change).await?;
        let find = |number| self.topology(|known| known.queue_by_number(number).cloned());
        let queue = outcome.queue.and_then(find);
        let queue = queue.ok_or(QueueError::Deleted { queue: path })?;
        // A list reaches its log with its first use, unless a timer must start. A window has a depth at once.
        if queue.settings.unused_after.is_some() || queue.topic().is_some() {
            self.submit_touch(&queue);
        }
        Ok((queue, outcome.is_changed))
    }

    /// Restarts the timer of a queue that expires when it is unused.
    pub fn touch_queue(self: &Arc<Self>, queue: &Arc<QueueDefinition>) {
        if queue.settings.unused_after.is_some() {
            self.submit_touch(queue);
        }
    }

    fn submit_touch(self: &Arc<Self>, queue: &Arc<QueueDefinition>) {
        if !is_stream(queue) {
            for log in self.logs_of(queue).unwrap_or_default() {
                self.queue_link(&log).submit(queue, QueueOperation::Touch);
            }
        }
    }

    /// Touches a queue that deletes itself. If that deletion has begun, completes it and returns false.
    async fn survives(self: &Arc<Self>, queue: &Arc<QueueDefinition>) -> Result<bool, QueueError> {
        let settings = &queue.settings;
        let is_orphan = |(_, id)| self.state(|state| state.was_deleted(id));
        if queue.topic().is_some() {
            self.refresh_metadata().await;
        }
        if !queue.topic().is_some_and(is_orphan) {
            if is_stream(queue) || !(settings.is_auto_delete || settings.unused_after.is_some()) {
                return Ok(true);
            }
            match self.operate_everywhere(queue, QueueOperation::Touch).await {
                Err(QueueError::Deleted { .. }) => {}
                touched => return touched.map(|_| true),
            }
        }
        self.delete_unused_queues(vec![queue.number]).await?;
        Ok(false)
    }

    async fn provide_storage(
        self: &Arc<Self>,
        wanted: WantedStorage,
    ) -> Result<QueueStorage, QueueError> {
        self.enable_queues().await.map_err(QueueError::NotEnabled)?;
        Ok(match wanted {
            WantedStorage::List => {
                let logs = self.queue_logs().ok_or_else(not_enabled_here)?;
                let log = PartitionIndex::new(logs.partitions);
                QueueStorage::List { log }
            }
            WantedStorage::Window { topic, start } => {
                let (id, logs) = self.partitions_of(&topic).await?;
                let starts = logs.iter().map(|log| self.window_start(log, &start));
                let starts = try_join_all(starts).await?;
                QueueStorage::Window { topic, id, starts }
            }
            WantedStorage::Stream {
                topic,
                is_own,
                configs,
            } => {
                if is_own {
                    self.create_stream_topic(&topic, configs).await?;
                }
                let (id, _) = self.partitions_of(&topic).await?;
                QueueStorage::Stream { topic, id, is_own }
            }
        })
    }

    async fn window_start(
        self: &Arc<Self>,
        log: &QueueLogId,
        start: &WindowStart,
    ) -> Result<Offset, QueueError> {
        let point = match start {
            WindowStart::Earliest => return Ok(Offset::ZERO),
            WindowStart::Latest => LogPoint::End,
            WindowStart::Since(time) => LogPoint::Time(*time),
            WindowStart::Ago(age) => LogPoint::Time(self.clock.now().minus(*age)),
        };
        self.offset_in(log, point).await
    }

    async fn partitions_of(
        &self,
        topic: &TopicName,
    ) -> Result<(TopicId, Vec<QueueLogId>), QueueError> {
        self.refresh_metadata().await;
        let found = self.state(|state| {
            let found = state.require_topic(topic);
            found.map(|found| (found.id(), found.partition_count()))
        });
        let invalid = |text| QueueError::of_kind(TopologyErrorKind::InvalidArgument, text);
        let (id, count) = found.map_err(|missing| invalid(missing.to_string()))?;
        if self.queue_logs().is_some_and(|logs| logs.id == id) {
            return Err(invalid(format!(
                "topic `{topic}` holds the messages of all queues; name another topic"
            )));
        }
        let log = |index| QueueLogId {
            topic: topic.clone(),
            id,
            partition: PartitionIndex::new(index),
        };
        Ok((id, (0..count).map(log).collect()))
    }

    /// Creates a stream's topic. An unwritten one counts as that of a concurrent or interrupted declaration.
    async fn create_stream_topic(
        self: &Arc<Self>,
        topic: &TopicName,
        configs: BTreeMap<String, String>,
    ) -> Result<(), QueueError> {
        let wanted = CreateTopic {
            name: topic.clone(),
            partitions: Some(1),
            replication_factor: None,
            placement: None,
            configs,
            validate_only: false,
        };
        match self.create_topic(wanted).await {
            Ok(_) => return Ok(()),
            Err(ChangeError::Refused(MetadataRefusal::TopicExists { .. })) => {}
            Err(ChangeError::Refused(refusal)) => {
                let reason = refusal.to_string();
                return Err(QueueError::Refused { reason });
            }
            Err(error) => return Err(QueueError::unavailable(error)),
        }
        let (_, logs) = self.partitions_of(topic).await?;
        if let [log] = &logs[..]
            && self.offset_in(log, LogPoint::End).await? == Offset::ZERO
        {
            return Ok(());
        }
        let text = format!(
            "the name `{topic}` is in use by a topic; choose another, or read that topic with the argument x-strandline-topic"
        );
        Err(QueueError::of_kind(TopologyErrorKind::OtherKind, text))
    }
}
