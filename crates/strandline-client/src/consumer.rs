//! Reads records: as a member of a group, which shares partitions out and remembers how far it has come, or from given offsets.
//!
//! Records come by way of a [`BatchConsumer`](crate::BatchConsumer), which finds the leaders and gets over their changes. A task
//! beside it keeps up the membership, so that a record may take as long as it takes.

mod commits;
mod follow;
mod group;
mod lookup;
mod membership;
mod progress;
mod record;
mod settings;

use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;

use futures_util::{Stream, stream};
use model::Offset;
use rpc::Reason;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

pub(crate) use group::{place, read_partitions};
pub use record::ConsumedRecord;
pub use settings::{Assignor, ConsumerSettings, StartAt, Subscription};

use crate::batch_consumer::{
    BatchConsumer, BatchConsumerSettings, ChunkRecords, ConsumeError, Trouble,
};
use crate::client::Client;
use crate::topic_partition::TopicPartition;
use commits::Commits;
use group::Group;
use lookup::{Lookup, REFUSED_RETRY_AFTER, is_told_by_group};
use membership::Membership;
use progress::Progress;

/// Reads records, those of a partition in their order.
///
/// In a group each record is processed at least once: what was not committed when its consumer died is read again by another.
///
/// ```no_run
/// use client::{Client, Consumer, ConsumerSettings, Subscription, TopicName};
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
    /// What is read, paused or not.
    progress: Progress,
    paused: BTreeSet<TopicPartition>,
    /// Records that have come and are not handed out.
    ready: Option<ChunkRecords>,
    /// Whose record was handed out last: it is processed once the next one is asked for.
    last: Option<TopicPartition>,
    /// `None`: it reads for itself.
    member: Option<Membership>,
    /// How often it was out of its group, as far as it has dealt with that.
    losses: u64,
    /// What the group has assigned to it.
    assigned: BTreeSet<TopicPartition>,
    /// What it is to give up, and has not yet committed: nothing more is read of that.
    leaving: BTreeSet<TopicPartition>,
    /// Where to begin in what is new.
    lookup: Option<Lookup>,
    /// Until then what it reads is its own, as far as it can know.
    certain_until: Option<Instant>,
    commits: Commits,
}

impl Consumer {
    /// Joins a group. Returns at once: [`Consumer::next`] waits until partitions are assigned. Runs inside a tokio runtime.
    pub fn join(
        client: &Client,
        group: impl Into<String>,
        topics: Subscription,
        settings: ConsumerSettings,
    ) -> Self {
        let group = Group {
            client: client.clone(),
            name: group.into(),
        };
        let member = Membership::begin(group, topics, settings.clone());
        Self::new(client, settings, Some(member))
    }

    /// Reads partitions from given offsets, in no group: nothing is committed.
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

    fn new(client: &Client, settings: ConsumerSettings, member: Option<Membership>) -> Self {
        let reading = BatchConsumerSettings {
            credit_bytes: settings.prefetch_bytes,
            retry_for: settings.retry_for,
        };
        Self {
            batches: BatchConsumer::subscribe(client, [], reading),
            commits: Commits::every(settings.commit_interval.filter(|_| member.is_some())),
            settings,
            progress: Progress::default(),
            paused: BTreeSet::new(),
            ready: None,
            last: None,
            member,
            losses: 0,
            assigned: BTreeSet::new(),
            leaving: BTreeSet::new(),
            lookup: None,
            certain_until: None,
        }
    }

    /// The next record of any partition that is read. In a group it waits for ever; without one `None` says that no partition
    /// can be read any more. The record handed out before counts as processed. May be dropped while it waits.
    ///
    /// # Errors
    /// [`ConsumeError`]. Others may be read all the same: ask again. What could not be reached is tried on; behind a record that
    /// is damaged it goes on only after [`Consumer::seek`].
    pub async fn next(&mut self) -> Result<Option<ConsumedRecord>, ConsumeError> {
        self.finish_last();
        loop {
            self.follow()?;
            self.commit_when_due();
            if let Some(record) = self.take_ready()? {
                return Ok(Some(record));
            }
            if !self.receive().await? {
                return Ok(None);
            }
        }
    }

    /// The same as a stream. What was read last stays uncommitted until it is asked for more.
    pub fn stream(
        &mut self,
    ) -> Pin<Box<dyn Stream<Item = Result<ConsumedRecord, ConsumeError>> + Send + '_>> {
        Box::pin(stream::unfold(self, |consumer| async move {
            let next = consumer.next().await.transpose()?;
            Some((next, consumer))
        }))
    }

    /// Says that everything of a partition up to this record is processed, where that is to be said by hand
    /// ([`ConsumerSettings::processed_by_hand`]).
    pub fn processed(&mut self, partition: &TopicPartition, offset: Offset) {
        self.progress.finish_before(partition, offset.next());
    }

    /// The record that was handed out last is processed, unless that is said by hand.
    fn finish_last(&mut self) {
        if let Some(last) = self.last.take()
            && !self.settings.processed_by_hand
        {
            self.progress.finish(&last);
        }
    }

    /// The partitions that are read now, paused ones among them.
    pub fn assignment(&self) -> BTreeSet<TopicPartition> {
        self.progress.partitions().cloned().collect()
    }

    /// Whether it reads all that its group has assigned to it, and nothing else. False before it has joined.
    pub fn is_settled(&self) -> bool {
        !self.assigned.is_empty() && self.progress.partitions().eq(&self.assigned)
    }

    /// Behind the last record that was handed out of a partition; `None` where it is not read.
    pub fn position(&self, partition: &TopicPartition) -> Option<Offset> {
        self.progress.position(partition)
    }

    /// Hands out no more records of a partition until [`Consumer::resume`]. It stays this consumer's.
    pub fn pause(&mut self, partition: &TopicPartition) {
        if self.progress.contains(partition) && self.paused.insert(partition.clone()) {
            self.stop_reading(partition);
        }
    }

    /// Goes on where [`Consumer::pause`] has stopped.
    pub fn resume(&mut self, partition: &TopicPartition) {
        if self.paused.remove(partition)
            && !self.leaving.contains(partition)
            && let Some(position) = self.progress.position(partition)
        {
            self.batches.read_from(partition.clone(), position);
        }
    }

    /// Goes on at another offset of a partition that is read; the next commit says so.
    pub fn seek(&mut self, partition: &TopicPartition, offset: Offset) {
        if !self.progress.contains(partition) {
            return;
        }
        self.stop_reading(partition);
        self.progress.seek(partition, offset);
        if !self.paused.contains(partition) && !self.leaving.contains(partition) {
            self.batches.read_from(partition.clone(), offset);
        }
    }

    /// Tells what cannot be read and is tried again.
    pub fn trouble(&self) -> watch::Receiver<Option<Trouble>> {
        self.batches.trouble()
    }

    /// Begins to read a partition.
    fn begin(&mut self, partition: TopicPartition, at: Offset, committed: Option<Offset>) {
        self.progress.begin(partition.clone(), at, committed);
        self.batches.read_from(partition, at);
    }

    /// Has nothing more to do with a partition.
    fn end(&mut self, partition: &TopicPartition) {
        self.stop_reading(partition);
        self.progress.end(partition);
        self.paused.remove(partition);
        self.leaving.remove(partition);
    }

    /// Reads nothing more of a partition, and forgets what has come and is not handed out.
    fn stop_reading(&mut self, partition: &TopicPartition) {
        self.batches.unsubscribe(partition);
        self.ready
            .take_if(|ready| ready.chunk.partition == *partition);
    }

    fn take_ready(&mut self) -> Result<Option<ConsumedRecord>, ConsumeError> {
        // What may be another's by now is not handed out.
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
                self.progress.hand_out(&partition, record.offset);
                self.last = Some(partition.clone());
                Ok(Some(ConsumedRecord::new(partition, record)))
            }
            Some(Err(damaged)) => {
                // It may be sound when it comes again, and what stands behind it is not lost. Meanwhile others have their turn.
                self.ready = None;
                if let Some(position) = self.progress.position(&partition) {
                    self.batches
                        .read_later(partition, position, REFUSED_RETRY_AFTER);
                }
                Err(damaged.into())
            }
            None => {
                self.progress.pass_over(&partition, ready.chunk.next_offset);
                self.ready = None;
                Ok(None)
            }
        }
    }

    /// Waits for records, or for news of the group; `false` where neither will come.
    async fn receive(&mut self) -> Result<bool, ConsumeError> {
        let is_reading = self.batches.is_reading();
        if self.member.is_none() && !is_reading {
            return Ok(false);
        }
        let commit_at = self.commits.due_at();
        let (member, lookup) = (&mut self.member, &mut self.lookup);
        // Pending for ever where there is none.
        let news = async {
            match member {
                Some(member) => member.news().await,
                None => std::future::pending().await,
            }
        };
        let found = async {
            match lookup {
                Some(lookup) => lookup.next().await,
                None => std::future::pending().await,
            }
        };
        // Where what it holds is not certain, only the group can say more.
        let may_read = is_reading && self.ready.is_none();
        let received = tokio::select! {
            biased;
            () = news => return Ok(true),
            found = found => return self.take_up(found).map(|()| true),
            ended = self.commits.ended() => {
                if let Err(error) = self.end_commit(ended) {
                    tracing::warn!(%error, "offsets are not committed: some records may be read again");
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
            Err(error) => self.get_over(error).map(|()| true),
        }
    }

    /// Goes on where records are gone that the group had yet to read, and tries again what cannot be read.
    fn get_over(&mut self, error: ConsumeError) -> Result<(), ConsumeError> {
        let ConsumeError::Partition { partition, refusal } = &error else {
            return Err(error);
        };
        if refusal.is_passing() {
            // It is tried on.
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
            let position = self.progress.position(partition);
            if position != Some(Offset::ZERO) {
                tracing::warn!(%partition, %start, "records were deleted before this group had read them");
            }
            self.seek(partition, start);
            return Ok(());
        }
        // Where it is gone, it goes with the next assignment; else it is looked for again.
        self.end(partition);
        self.look_up_what_is_new(REFUSED_RETRY_AFTER);
        if is_told_by_group(refusal) {
            Ok(())
        } else {
            Err(error)
        }
    }
}

/// What is committed, by partition.
type Offsets = BTreeMap<TopicPartition, Offset>;

#[cfg(test)]
mod tests;
