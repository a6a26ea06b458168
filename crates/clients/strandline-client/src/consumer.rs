//! Reads records as a member of a consumer group, or from explicit offsets.
//!
//! A [`BatchConsumer`](crate::BatchConsumer) fetches the records and follows leader changes. A background task sends
//! the group heartbeats, so slow processing does not end the membership.

mod assignment;
mod commits;
mod group;
mod lookup;
mod membership;
mod progress;
mod record;
mod settings;
mod transactional;

use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;

use futures_util::{Stream, stream};
use model::Offset;
use rpc::Reason;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

pub(crate) use group::{commit_request, read_partitions, read_topic_partition};
pub use record::ConsumedRecord;
pub use settings::{Assignor, ConsumerSettings, StartAt, Subscription};

use crate::batch_consumer::{
    BatchConsumer, BatchConsumerSettings, ChunkRecords, ConsumeError, Trouble,
};
use crate::client::Client;
use crate::topic_partition::TopicPartition;
use commits::OffsetCommitter;
use group::CoordinatorClient;
use lookup::{REFUSED_RETRY_AFTER, StartOffsetLookup, is_resolved_by_assignment};
use membership::MembershipHandle;
use progress::OffsetTracker;
use transactional::TransactionInput;

/// Reads records, preserving the order within each partition.
///
/// In a group each record is processed at least once: if a consumer dies, another one reads its uncommitted records
/// again.
///
/// ```no_run
/// use strandline_client::{Client, Consumer, ConsumerSettings, Subscription, TopicName};
///
/// # async fn consume() -> Result<(), Box<dyn std::error::Error>> {
/// let client = Client::connect("127.0.0.1:7700")?;
/// let orders = Subscription::to([TopicName::new("orders")?]);
/// let mut consumer = Consumer::join(&client, "billing", orders, ConsumerSettings::default());
/// while let Some(order) = consumer.next().await? {
///     println!("{:?} at {} of {}", order.value, order.offset, order.partition);
/// }
/// consumer.close().await?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Consumer {
    settings: ConsumerSettings,
    batches: BatchConsumer,
    /// All partitions being read, including paused ones.
    progress: OffsetTracker,
    paused: BTreeSet<TopicPartition>,
    /// Records received but not yet returned.
    ready: Option<ChunkRecords>,
    /// The partition of the last returned record, which counts as processed on the next call to `next`.
    last: Option<TopicPartition>,
    /// `None` outside a group.
    member: Option<MembershipHandle>,
    /// Number of membership losses handled so far.
    losses: u64,
    /// The group's current assignment.
    assigned: BTreeSet<TopicPartition>,
    /// Revoked partitions that await their final commit and are no longer read.
    leaving: BTreeSet<TopicPartition>,
    /// Looks up the start offsets of newly assigned partitions.
    lookup: Option<StartOffsetLookup>,
    /// After this time the group may have reassigned the partitions.
    certain_until: Option<Instant>,
    commits: OffsetCommitter,
    transaction: TransactionInput,
    /// See [`Consumer::take_missed`].
    missed: BTreeMap<TopicPartition, u64>,
}

impl Consumer {
    /// Joins a group. Returns at once; [`Consumer::next`] waits until partitions are assigned. Requires a tokio
    /// runtime.
    pub fn join(
        client: &Client,
        group: impl Into<String>,
        topics: Subscription,
        settings: ConsumerSettings,
    ) -> Self {
        let group = CoordinatorClient {
            client: client.clone(),
            name: group.into(),
        };
        let member = MembershipHandle::begin(group, topics, settings.clone());
        Self::new(client, settings, Some(member))
    }

    /// Reads partitions from explicit offsets, without a group and without committing.
    pub fn assign(
        client: &Client,
        starts: impl IntoIterator<Item = (TopicPartition, Offset)>,
        settings: ConsumerSettings,
    ) -> Self {
        let mut consumer = Self::new(client, settings, None);
        for (partition, offset) in starts {
            consumer.begin(partition, offset, None);
        }
        consumer
    }

    fn new(client: &Client, settings: ConsumerSettings, member: Option<MembershipHandle>) -> Self {
        let reading = BatchConsumerSettings {
            credit_bytes: settings.prefetch_bytes,
            retry_for: settings.retry_for,
        };
        Self {
            batches: BatchConsumer::subscribe(client, [], reading),
            commits: OffsetCommitter::every(settings.commit_interval.filter(|_| member.is_some())),
            settings,
            progress: OffsetTracker::default(),
            paused: BTreeSet::new(),
            ready: None,
            last: None,
            member,
            losses: 0,
            assigned: BTreeSet::new(),
            leaving: BTreeSet::new(),
            lookup: None,
            certain_until: None,
            transaction: TransactionInput::default(),
            missed: BTreeMap::new(),
        }
    }

    /// Returns the next record of any partition, and marks the previous record as processed. Cancel safe.
    ///
    /// In a group it waits indefinitely. Without a group, `None` means that no readable partition is left.
    ///
    /// # Errors
    /// The consumer stays usable: call `next` again to read other partitions and retry unreachable ones. To skip a
    /// damaged record, call [`Consumer::seek`]. Without a group, that is also needed after a
    /// [transaction with an unknown outcome](crate::Transaction::reading).
    pub async fn next(&mut self) -> Result<Option<ConsumedRecord>, ConsumeError> {
        self.transaction.check_positions()?;
        self.finish_last();
        loop {
            self.apply_assignment()?;
            self.commit_when_due();
            if let Some(record) = self.take_ready()? {
                return Ok(Some(record));
            }
            if !self.receive().await? {
                return Ok(None);
            }
        }
    }

    /// Wraps [`Consumer::next`] in a stream. The last record stays uncommitted until the stream is polled again.
    pub fn stream(
        &mut self,
    ) -> Pin<Box<dyn Stream<Item = Result<ConsumedRecord, ConsumeError>> + Send + '_>> {
        Box::pin(stream::unfold(self, |consumer| async move {
            let next = consumer.next().await.transpose()?;
            Some((next, consumer))
        }))
    }

    /// Marks a partition's records up to and including `offset` as processed. Use it with
    /// [`ConsumerSettings::processed_by_hand`].
    pub fn processed(&mut self, partition: &TopicPartition, offset: Offset) {
        self.progress.finish_before(partition, offset.next());
    }

    /// Marks the last returned record as processed, unless the application does that itself.
    fn finish_last(&mut self) {
        if let Some(last) = self.last.take()
            && !self.settings.processed_by_hand
        {
            self.progress.finish(&last);
        }
    }

    /// The partitions being read, including paused ones.
    pub fn assignment(&self) -> BTreeSet<TopicPartition> {
        self.progress.partitions().cloned().collect()
    }

    /// Whether the consumer reads exactly its group assignment. False while that is empty, as it is before joining.
    pub fn is_settled(&self) -> bool {
        !self.assigned.is_empty() && self.progress.partitions().eq(&self.assigned)
    }

    /// The next offset to read in a partition; `None` if the partition is not being read.
    pub fn position(&self, partition: &TopicPartition) -> Option<Offset> {
        self.progress.position(partition)
    }

    /// Stops returning a partition's records until [`Consumer::resume`]. The partition stays assigned.
    pub fn pause(&mut self, partition: &TopicPartition) {
        if self.progress.contains(partition) && self.paused.insert(partition.clone()) {
            self.stop_reading(partition);
        }
    }

    /// Resumes a partition where [`Consumer::pause`] stopped it.
    pub fn resume(&mut self, partition: &TopicPartition) {
        if self.paused.remove(partition)
            && !self.leaving.contains(partition)
            && let Some(position) = self.progress.position(partition)
        {
            self.batches.read_from(partition.clone(), position);
        }
    }

    /// Moves the position of a partition that is being read. The next commit stores it.
    pub fn seek(&mut self, partition: &TopicPartition, offset: Offset) {
        self.transaction.note_seek(partition, offset);
        if !self.progress.contains(partition) {
            return;
        }
        self.stop_reading(partition);
        self.progress.seek(partition, offset);
        if !self.paused.contains(partition) && !self.leaving.contains(partition) {
            self.batches.read_from(partition.clone(), offset);
        }
    }

    /// Watches the failure that is being retried, if any.
    pub fn trouble(&self) -> watch::Receiver<Option<Trouble>> {
        self.batches.trouble()
    }

    /// Returns, by partition, how many offsets were deleted before the group had read them, since the previous call. A member
    /// goes on at the first record that is left. Without a group, [`Consumer::next`] fails instead.
    pub fn take_missed(&mut self) -> BTreeMap<TopicPartition, u64> {
        std::mem::take(&mut self.missed)
    }

    fn begin(&mut self, partition: TopicPartition, at: Offset, committed: Option<Offset>) {
        self.progress.begin(partition.clone(), at, committed);
        // A rewound partition stays paused.
        if !self.paused.contains(&partition) {
            self.batches.read_from(partition, at);
        }
    }

    /// Drops all state of a partition.
    fn end(&mut self, partition: &TopicPartition) {
        self.stop_reading(partition);
        self.transaction.note_dropped(partition);
        self.progress.end(partition);
        self.paused.remove(partition);
        self.leaving.remove(partition);
    }

    /// Unsubscribes a partition and discards its buffered records.
    fn stop_reading(&mut self, partition: &TopicPartition) {
        self.batches.unsubscribe(partition);
        self.ready
            .take_if(|ready| ready.chunk.partition == *partition);
    }

    fn take_ready(&mut self) -> Result<Option<ConsumedRecord>, ConsumeError> {
        // The partition may belong to another member by now.
        if self
            .certain_until
            .is_some_and(|until| Instant::now() >= until)
        {
            return Ok(None);
        }
        let Some(ready) = &mut self.ready else {
            return Ok(None);
        };
        let partition = ready.chunk.partition.clone();
        match ready.next() {
            Some(Ok(record)) => {
                self.progress.mark_returned(&partition, record.offset);
                self.transaction.note_returned(&partition, record.offset);
                self.last = Some(partition.clone());
                let outcome = ready.chunk.outcome_at(record.offset);
                Ok(Some(ConsumedRecord::new(partition, record, outcome)))
            }
            Some(Err(damaged)) => {
                // Fetch it again later: it may arrive intact, and no later record is skipped. Other partitions continue
                // meanwhile.
                self.ready = None;
                if let Some(position) = self.progress.position(&partition) {
                    self.batches
                        .read_later(partition, position, REFUSED_RETRY_AFTER);
                }
                Err(damaged.into())
            }
            None => {
                self.progress.skip_to(&partition, ready.chunk.next_offset);
                self.ready = None;
                Ok(None)
            }
        }
    }

    /// Waits for records or a membership change. Returns `false` if neither can arrive.
    async fn receive(&mut self) -> Result<bool, ConsumeError> {
        let is_reading = self.batches.is_reading();
        if self.member.is_none() && !is_reading {
            return Ok(false);
        }
        let commit_at = self.commits.due_at();
        let (member, lookup) = (&mut self.member, &mut self.lookup);
        // Each stays pending if its source is `None`.
        let news = async {
            match member {
                Some(member) => member.changed().await,
                None => std::future::pending().await,
            }
        };
        let found = async {
            match lookup {
                Some(lookup) => lookup.next().await,
                None => std::future::pending().await,
            }
        };
        // While ownership is uncertain, `ready` stays set and the consumer waits for the group.
        let may_read = is_reading && self.ready.is_none();
        let received = tokio::select! {
            biased;
            () = news => return Ok(true),
            found = found => return self.start_from_lookup(found).map(|()| true),
            ended = self.commits.ended() => {
                if let Err(error) = self.end_commit(ended) {
                    tracing::warn!(%error, "offset commit failed, some records may be read again");
                }
                return Ok(true);
            }
            received = self.batches.next(), if may_read => received,
            () = sleep_until(commit_at.unwrap_or_else(Instant::now)), if commit_at.is_some() => return Ok(true),
        };
        match received {
            Ok(chunk) => {
                self.ready = chunk.map(|chunk| chunk.into_records());
                Ok(true)
            }
            Err(error) => self.recover_from(error).map(|()| true),
        }
    }

    /// Recovers from a read error. In a group, skips deleted records and retries refused partitions.
    fn recover_from(&mut self, error: ConsumeError) -> Result<(), ConsumeError> {
        let ConsumeError::Partition { partition, refusal } = &error else {
            return Err(error);
        };
        if refusal.is_transient() {
            // The batch consumer keeps retrying.
            return Err(error);
        }
        if self.member.is_none() {
            self.progress.end(partition);
            return Err(error);
        }
        let log_start = refusal.metadata.get("log_start");
        let log_start = log_start.and_then(|start| start.parse().ok());
        let is_below = refusal.is(Reason::OffsetBelowLogStart);
        if let Some(start) = log_start.filter(|_| is_below) {
            let start = Offset::new(start);
            if let missed @ 1.. = self.progress.missed_below(partition, start) {
                *self.missed.entry(partition.clone()).or_default() += missed;
                tracing::warn!(%partition, %start, missed, "records were deleted before this group had read them");
            }
            self.seek(partition, start);
            return Ok(());
        }
        // The next assignment drops a deleted partition; otherwise its offset is looked up again.
        self.end(partition);
        self.look_up_new_partitions(REFUSED_RETRY_AFTER);
        if is_resolved_by_assignment(refusal) {
            Ok(())
        } else {
            Err(error)
        }
    }
}

/// Offsets to commit, by partition.
type Offsets = BTreeMap<TopicPartition, Offset>;

#[cfg(test)]
mod tests;
