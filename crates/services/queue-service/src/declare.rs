//! Declares a queue.

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use boxed::boxed;
use broker::{BROKERS_WAIT_MAX, ChangeError, TopicPlanner};
use futures_util::FutureExt;
use futures_util::future::try_join_all;
use metadata::config::in_stored_form;
use metadata::{MetadataRefusal, TopicSpec};
use model::{Offset, PartitionIndex, TopicId, TopicName};
use queues::QueueOperation;
use tokio::time::{Instant, sleep};
use topology::{
    AmqpMessage, ConnectionOwner, QueueAdmission, QueueDeclaration, QueueDefinition, QueueStorage,
    TopologyChange, TopologyErrorKind, TopologyRehearsal, WantedStorage, WindowStart,
};

use crate::logs::{LogPoint, QueueLogId};
use crate::operate::{is_stream, not_enabled_here};
use crate::{QueueError, QueueService};

const LOCK_RETRY: Duration = Duration::from_millis(200);

/// Counting the partitions of all windows and streams visits every topic. So after a count, a broker admits this
/// fraction (1/N) of the spare partitions before it counts again.
const UNCOUNTED_SHARE: usize = 64;

/// The result of a declaration.
#[derive(Clone, Debug)]
pub struct QueueDeclared {
    /// The queue.
    pub queue: Arc<QueueDefinition>,
    /// Whether this declaration created the queue.
    pub is_new: bool,
}

impl QueueService {
    /// Creates a queue, or checks that the existing one is equivalent.
    #[boxed]
    pub async fn declare_queue(
        self: &Arc<Self>,
        declaration: QueueDeclaration,
    ) -> Result<QueueDeclared, QueueError> {
        let mut may_retry = true;
        loop {
            let created = match self.admit(&declaration).boxed().await? {
                QueueAdmission::Existing(queue) if self.survives(&queue).boxed().await? => {
                    Box::pin(self.spread_topology()).await;
                    return Ok(QueueDeclared {
                        queue,
                        is_new: false,
                    });
                }
                QueueAdmission::Existing(_) => continue,
                QueueAdmission::New(stored, wanted) => self.create(stored, wanted).boxed().await,
            };
            // A concurrent declaration may have taken the queue's name, or its topic's.
            if !(matches!(created, Err(QueueError::Topology(_))) && mem::take(&mut may_retry)) {
                return created;
            }
        }
    }

    /// Dry-runs a declaration after those already in `rehearsal`. Returns whether it would create a queue, or the error
    /// that would refuse it.
    #[boxed]
    pub async fn rehearse_queue(
        self: &Arc<Self>,
        rehearsal: &mut TopologyRehearsal,
        declaration: &QueueDeclaration,
    ) -> Result<bool, QueueError> {
        match self.topology(|known| rehearsal.admit_queue(known, declaration))? {
            None => return Ok(false),
            Some(WantedStorage::List) => {}
            Some(WantedStorage::Stream {
                topic,
                is_own: true,
                ..
            }) => match self.adoptable_topic(&topic, false).await {
                Err(QueueError::Topology(it)) if it.kind == TopologyErrorKind::UnknownTopic => {}
                found => drop(found?),
            },
            Some(WantedStorage::Window { topic, .. } | WantedStorage::Stream { topic, .. }) => {
                self.admit_reader(&topic).await?;
            }
        }
        rehearsal.add_queue(declaration)?;
        Ok(true)
    }

    /// Checks a declaration against the current topology. If the queue is exclusive to a connection that does not
    /// answer, first waits for its deletion: the declarer is then usually the same client, which has lost its broker.
    async fn admit(
        self: &Arc<Self>,
        declaration: &QueueDeclaration,
    ) -> Result<QueueAdmission, QueueError> {
        // Twice the session timeout, because a new leader of the topology restarts it.
        let deadline = Instant::now() + 2 * self.broker.settings().queue_session_timeout;
        let path = &declaration.path;
        loop {
            self.confirm_topology().await?;
            let (admitted, owner) = self.topology(|known| {
                let current = known.queue(&path.vhost, &path.name).ok();
                let owner = current.and_then(|queue| queue.declared.owner);
                (known.admit_queue(declaration), owner)
            });
            match owner.filter(|owner| declaration.owner != Some(*owner)) {
                Some(owner) if Instant::now() < deadline && !self.answers(owner).await => {
                    sleep(LOCK_RETRY).await;
                }
                _ => return Ok(admitted?),
            }
        }
    }

    /// Whether a connection of any broker is open. Probes it with a direct reply for channel 0, which the connection
    /// drops.
    async fn answers(self: &Arc<Self>, connection: ConnectionOwner) -> bool {
        (self.publish_reply(connection, 0, AmqpMessage::default())).await
    }

    async fn create(
        self: &Arc<Self>,
        declaration: QueueDeclaration,
        wanted: WantedStorage,
    ) -> Result<QueueDeclared, QueueError> {
        let storage = self.storage_to_declare(wanted).boxed().await?;
        let path = declaration.path.clone();
        let change = TopologyChange::DeclareQueue {
            declaration,
            storage,
        };
        let outcome = self.propose_topology(&change).await?;
        let find = |number| self.topology(|known| known.queue_by_number(number).cloned());
        let queue = outcome.queue.and_then(find);
        let queue = queue.ok_or(QueueError::Deleted { queue: path })?;
        // A list is created in its log at its first use, unless its expiry timer must start now. A window is created
        // now, because it may have messages from the start.
        if queue.settings.unused_after.is_some() || queue.topic().is_some() {
            self.submit_touch(&queue);
        }
        Ok(QueueDeclared {
            queue,
            is_new: outcome.is_changed,
        })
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

    /// Whether an existing queue stays. Touches a queue that can delete itself. If its deletion has begun, or its topic
    /// is deleted, completes the deletion and returns false.
    async fn survives(self: &Arc<Self>, queue: &Arc<QueueDefinition>) -> Result<bool, QueueError> {
        let settings = &queue.settings;
        let is_orphan = |(_, id)| self.broker.state(|state| state.was_deleted(id));
        if queue.topic().is_some() {
            self.broker.refresh_metadata().await;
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

    /// The storage to name in a [`TopologyChange::DeclareQueue`]. Enables queues, and creates a stream's own topic.
    async fn storage_to_declare(
        self: &Arc<Self>,
        wanted: WantedStorage,
    ) -> Result<QueueStorage, QueueError> {
        self.enable_queues().await.map_err(QueueError::NotEnabled)?;
        Ok(match wanted {
            WantedStorage::List => {
                let logs = self.queue_logs().ok_or_else(not_enabled_here)?;
                unplaced_list(logs.partitions)
            }
            WantedStorage::Window { topic, start } => {
                let (id, logs) = self.admit_reader(&topic).await?;
                let starts = logs.iter().map(|log| self.window_start(log, &start));
                let starts = try_join_all(starts).await?;
                QueueStorage::Window { topic, id, starts }
            }
            WantedStorage::Stream {
                topic,
                is_own,
                configs,
            } => {
                let id = match is_own {
                    true => self.provide_stream_topic(&topic, configs).await?,
                    false => {
                        let (id, _) = self.admit_reader(&topic).await?;
                        id
                    }
                };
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
            WindowStart::Ago(age) => LogPoint::Time(self.broker.clock().now().minus(*age)),
        };
        self.offset_in(log, point).await
    }

    /// Returns the partitions of an existing topic. Fails if one more window or stream on it would exceed the limit on
    /// the partitions of all windows and streams.
    async fn admit_reader(
        &self,
        topic: &TopicName,
    ) -> Result<(TopicId, Vec<QueueLogId>), QueueError> {
        let (id, logs) = self.partitions_of(topic).await?;
        let credit = &self.uncounted_partitions;
        let spend = |left: usize| left.checked_sub(logs.len());
        if credit.fetch_update(Relaxed, Relaxed, spend).is_err() {
            let readers = self.topology(|known| known.topic_readers().clone());
            let spare = self.broker.state(|state| {
                let partitions = |id| state.topic(id).map_or(0, |it| it.partition_count());
                readers.admit(id, &partitions)
            })?;
            credit.store(spare / UNCOUNTED_SHARE, Relaxed);
        }
        Ok((id, logs))
    }

    async fn partitions_of(
        &self,
        topic: &TopicName,
    ) -> Result<(TopicId, Vec<QueueLogId>), QueueError> {
        self.broker.refresh_metadata().await;
        let found = self.broker.state(|state| {
            let found = state.require_topic(topic);
            found.map(|found| (found.id(), found.partition_count()))
        });
        let (id, count) = found.map_err(|missing| {
            QueueError::of_kind(TopologyErrorKind::UnknownTopic, missing.to_string())
        })?;
        if self.broker.state(|state| state.is_internal(id)) {
            let what = model::ServiceTopic::of(id)
                .map_or("holds the messages of all queues", |_| "is internal");
            let text = format!("topic `{topic}` {what}; name another topic");
            return Err(QueueError::of_kind(
                TopologyErrorKind::InvalidArgument,
                text,
            ));
        }
        Ok((id, QueueLogId::all_of(topic, id, count)))
    }

    /// Creates a stream's topic, or adopts the empty topic of a concurrent or interrupted declaration.
    async fn provide_stream_topic(
        self: &Arc<Self>,
        topic: &TopicName,
        configs: BTreeMap<String, String>,
    ) -> Result<TopicId, QueueError> {
        let is_new = match self.create_stream_topic(topic, configs).await {
            Ok(()) => true,
            Err(ChangeError::Refused(MetadataRefusal::TopicExists { .. })) => false,
            Err(ChangeError::Refused(refusal)) => return Err(QueueError::refused(refusal)),
            Err(error) => return Err(QueueError::unavailable(error)),
        };
        self.adoptable_topic(topic, is_new).await
    }

    async fn adoptable_topic(
        self: &Arc<Self>,
        topic: &TopicName,
        is_new: bool,
    ) -> Result<TopicId, QueueError> {
        let (id, logs) = self.partitions_of(topic).await?;
        if id == stream_topic_id(id)
            && let [log] = &logs[..]
            && (is_new || self.offset_in(log, LogPoint::End).await? == Offset::ZERO)
        {
            return Ok(id);
        }
        let text = format!(
            "the name `{topic}` is in use by a topic; choose another, or read that topic with the argument x-strandline-topic"
        );
        Err(QueueError::of_kind(TopologyErrorKind::OtherKind, text))
    }

    async fn create_stream_topic(
        &self,
        topic: &TopicName,
        configs: BTreeMap<String, String>,
    ) -> Result<(), ChangeError> {
        let new = TopicSpec {
            name: topic.clone(),
            partitions: 1,
            replication_factor: None,
            placement: None,
            configs: in_stored_form(configs).map_err(MetadataRefusal::from)?,
        };
        let deadline = Instant::now() + BROKERS_WAIT_MAX;
        let plan: &TopicPlanner<'_> =
            &|state, known, id| state.plan_topic(known, stream_topic_id(id), &new);
        self.broker.propose_planned(deadline, plan).await?;
        self.broker.wait_until_led(topic).await;
        Ok(())
    }
}

/// The storage of a list that has no log yet. Only in a [`TopologyChange::DeclareQueue`], the field `log` holds the
/// *number* of queue logs, not an index. The topology chooses one of them when it applies the change.
fn unplaced_list(log_count: u32) -> QueueStorage {
    QueueStorage::List {
        log: PartitionIndex::new(log_count),
    }
}

/// Turns a random id into one that identifies a stream's own topic: its second half is computed from its first. The
/// chance that another topic's id has this form is 2^-64.
fn stream_topic_id(random: TopicId) -> TopicId {
    const FACTOR: u64 = u64::from_be_bytes(*b"streams!");
    let first = (u128::from_be_bytes(*random.as_bytes()) >> 64) as u64;
    let tagged = (u128::from(first) << 64) | u128::from(first.wrapping_mul(FACTOR));
    TopicId::from_bytes(tagged.to_be_bytes())
}
