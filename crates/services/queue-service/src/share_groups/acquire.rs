//! Leases records of partitions led here to a share group's member, and reads the batches that hold them.

use std::mem;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use broker::{FetchError, FetchPermit, LocalPartition, PartitionError};
use bytes::Bytes;
use futures_util::future::{join_all, select_all};
use model::{GroupName, Isolation, Offset, PartitionIndex};
use queues::{HandedRun, LeaseRun, MessageId, MessageRun, OwnerTag, Settlement};
use tokio::time::{Instant, sleep_until, timeout};
use topology::{QueueDefinition, share_group_isolation};

use crate::{QueueError, QueueService};

/// How long a partition may take to count or lease its records. After that another broker may be the leader.
const QUORUM_WAIT_MAX: Duration = Duration::from_secs(5);

/// One partition of a share group's queue.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct SharePartition {
    pub queue: Arc<QueueDefinition>,
    pub partition: PartitionIndex,
}

/// What to acquire, and how long to wait.
#[derive(Clone, Debug)]
pub struct AcquireParams {
    /// The member's group.
    pub group: GroupName,
    /// The member.
    pub owner: OwnerTag,
    /// The partitions to acquire from, served in this order until a limit is reached.
    pub partitions: Vec<SharePartition>,
    /// The limit on records, over all partitions.
    pub records_max: u32,
    /// The limit on bytes, over all partitions; capped at the broker's own limit. The first batch is returned whole,
    /// however large.
    pub bytes_max: u64,
    /// How long to wait for the first record; cut to the broker's own limit.
    pub wait_max: Duration,
}

/// The result of [`QueueService::acquire_records`].
#[derive(Debug, Default)]
pub struct AcquireOutput {
    /// A result for each requested partition, in the same order; `None` if the partition gave no records.
    pub partitions: Vec<Result<Option<AcquiredBatches>, AcquireError>>,
    /// The response's share of the fetch budget. Keep it until the bytes are sent.
    pub permit: FetchPermit,
}

/// Why a partition gave no records.
#[derive(Clone, Debug)]
pub enum AcquireError {
    /// The partition does not serve, or its bytes cannot be read.
    Read(FetchError),
    /// The share group's queue returned an error.
    Queue(QueueError),
}

impl From<PartitionError> for AcquireError {
    fn from(error: PartitionError) -> Self {
        Self::Read(error.into())
    }
}

/// Leased records and their batches. Dropping it requeues the records without counting a delivery.
#[derive(Debug)]
pub struct AcquiredBatches {
    service: Arc<QueueService>,
    from: SharePartition,
    local: Arc<LocalPartition>,
    /// The leased records, ordered by offset.
    runs: Vec<HandedRun>,
    batches: Vec<Bytes>,
}

impl AcquiredBatches {
    /// Leaves the records leased to the member. Returns their runs ordered by offset, and whole batches, which may
    /// contain other records too.
    pub fn deliver(mut self) -> (Vec<HandedRun>, Vec<Bytes>) {
        (mem::take(&mut self.runs), mem::take(&mut self.batches))
    }

    /// Reads the batches of the leased records, and returns their size in bytes. Requeues the records that do not fit
    /// into `bytes_max`, and acknowledges the offsets that have no record.
    async fn read(
        &mut self,
        isolation: Isolation,
        bytes_max: u64,
        is_first: bool,
    ) -> Result<u64, FetchError> {
        let ranges: Vec<_> = self.runs.iter().map(offsets).collect();
        let reading = (self.service).broker.read_covering(
            &self.local,
            &ranges,
            isolation,
            bytes_max,
            is_first,
        );
        let read = reading.await?;
        self.batches = read.batches;
        let covered = Offset::ZERO..read.end_offset;
        self.settle_outside(&[covered], Settlement::Unsent);
        let SharePartition { queue, partition } = &self.from;
        if read.held.is_empty()
            && let Some(last) = self.runs.last()
            && let Ok(log) = self.service.log_of(queue, *partition)
        {
            let from = offsets(last).end;
            self.service
                .pass_gap(&log, &self.local, queue.number, isolation, from)
                .await;
        }
        self.settle_outside(&read.held, Settlement::Accept);
        Ok(read.bytes)
    }

    /// Keeps the records within `kept`, whose ranges must be ascending and disjoint, and applies `settlement` to the
    /// others.
    fn settle_outside(&mut self, kept: &[Range<Offset>], settlement: Settlement) {
        let mut others = Vec::new();
        for run in mem::take(&mut self.runs) {
            let Range { mut start, end } = offsets(&run);
            let claim = run.lease().claim;
            while start < end {
                let next = kept.get(kept.partition_point(|range| range.end <= start));
                let (is_kept, until) = match next {
                    Some(next) if next.start <= start => (true, next.end.min(end)),
                    Some(next) => (false, next.start.min(end)),
                    None => (false, end),
                };
                let messages = MessageRun {
                    first: MessageId(start.get()),
                    count: until.since(start) as u32,
                };
                match is_kept {
                    true => self.runs.push(HandedRun { messages, ..run }),
                    false => others.push(LeaseRun { messages, claim }),
                }
                start = until;
            }
        }
        if !others.is_empty() {
            let SharePartition { queue, partition } = &self.from;
            drop((self.service).settle_runs(queue, *partition, others, settlement));
        }
    }
}

impl Drop for AcquiredBatches {
    fn drop(&mut self) {
        self.settle_outside(&[], Settlement::Unsent);
    }
}

fn offsets(run: &HandedRun) -> Range<Offset> {
    let first = Offset::new(run.messages.first.0);
    first..first.plus(run.messages.count.into())
}

/// A partition that this broker leads, and how many of its records a `Take` would get.
struct ReadyRecords {
    local: Arc<LocalPartition>,
    count: u64,
}

impl QueueService {
    /// Leases records to a member, waiting up to `wait_max` for the first. An error of any partition ends the wait.
    /// Cancel-safe.
    #[boxed]
    pub async fn acquire_records(self: &Arc<Self>, request: &AcquireParams) -> AcquireOutput {
        let deadline = Instant::now() + request.wait_max.min(self.broker.settings().fetch_wait_max);
        loop {
            let output = self.acquire_once(request).await;
            let has_news = (output.partitions.iter()).any(|one| !matches!(one, Ok(None)));
            let wait = deadline.saturating_duration_since(Instant::now());
            if has_news || wait.is_zero() || request.partitions.is_empty() {
                return output;
            }
            let mut waits = Vec::new();
            for SharePartition { queue, partition } in &request.partitions {
                waits.push(Box::pin(self.wait_takeable_in(queue, *partition, wait)));
            }
            tokio::select! {
                biased;
                () = self.broker.wait_for_shutdown() => return output,
                () = sleep_until(deadline) => return output,
                // The next pass reports an error.
                _ = select_all(waits) => {}
            }
        }
    }

    /// Ends a member's leases in those of these partitions that are led here, each as a failed delivery. The member may
    /// still be reading the others at their new leaders.
    #[boxed]
    pub async fn release_records(self: &Arc<Self>, owner: OwnerTag, from: &[SharePartition]) {
        let mut releases = Vec::new();
        for one in from {
            if self.led_partition(one).await.is_ok() {
                releases.push(self.release_owner(&one.queue, one.partition, owner).wait());
            }
        }
        // A lease that is not released here expires later.
        let _ = timeout(QUORUM_WAIT_MAX, join_all(releases)).await;
    }

    async fn acquire_once(self: &Arc<Self>, request: &AcquireParams) -> AcquireOutput {
        let counted = join_all(request.partitions.iter().map(|one| self.count_ready(one))).await;
        let ready = counted
            .iter()
            .map(|one| one.as_ref().map_or(0, |one| one.count));
        let counts = plan_takes(ready, request.records_max);
        let mut takes = Vec::new();
        for ((from, counted), count) in request.partitions.iter().zip(counted).zip(counts) {
            let local = counted.map(|ready| ready.local);
            takes.push(self.lease_records(from, local, count, request.owner));
        }
        let mut partitions = join_all(takes).await;
        let bytes_max = request
            .bytes_max
            .min(self.broker.settings().fetch_bytes_max);
        let mut bytes = 0;
        let configs = self.topology(|it| it.share_group_configs(request.group.as_str()));
        let isolation = share_group_isolation(&configs);
        for outcome in &mut partitions {
            let Ok(Some(acquired)) = outcome else {
                continue;
            };
            let read = acquired.read(isolation, bytes_max.saturating_sub(bytes), bytes == 0);
            match read.await {
                // No offset had a record, or retention overtook the lease. The next take starts further on.
                Ok(0) | Err(FetchError::BelowLogStart { .. }) => *outcome = Ok(None),
                Ok(more) => bytes += more,
                Err(error) => *outcome = Err(AcquireError::Read(error)),
            }
        }
        AcquireOutput {
            permit: self.broker.reserve_fetched(bytes).await,
            partitions,
        }
    }

    async fn led_partition(
        &self,
        of: &SharePartition,
    ) -> Result<Arc<LocalPartition>, PartitionError> {
        let (topic, id) = of.queue.topic().ok_or(PartitionError::UnknownTopic)?;
        let located = self.broker.locate(topic, of.partition).await?;
        located.check_id(Some(id))?;
        located.partition.check_serves()?;
        Ok(located.partition)
    }

    /// Counts a partition's ready records before taking them, because a `Take` writes a log entry even if it gets
    /// nothing.
    async fn count_ready(
        self: &Arc<Self>,
        of: &SharePartition,
    ) -> Result<ReadyRecords, AcquireError> {
        let local = self.led_partition(of).await?;
        let counting = self.wait_takeable_in(&of.queue, of.partition, Duration::ZERO);
        let count = with_quorum(counting).await?;
        Ok(ReadyRecords { local, count })
    }

    async fn lease_records(
        self: &Arc<Self>,
        from: &SharePartition,
        local: Result<Arc<LocalPartition>, AcquireError>,
        count: u32,
        owner: OwnerTag,
    ) -> Result<Option<AcquiredBatches>, AcquireError> {
        let local = local?;
        if count == 0 {
            return Ok(None);
        }
        let mut runs = with_quorum(self.take_in(&from.queue, from.partition, count, owner)).await?;
        runs.sort_by_key(|run| run.messages.first);
        Ok(Some(AcquiredBatches {
            service: self.clone(),
            from: from.clone(),
            local,
            runs,
            batches: Vec::new(),
        }))
    }
}

/// How many records to take from each partition. The first partition that has records also gets the unused part of the
/// limit, because more may be ready by the time of the `Take`.
fn plan_takes(ready: impl Iterator<Item = u64>, mut left: u32) -> Vec<u32> {
    let mut counts = Vec::new();
    for ready in ready {
        let count = u32::try_from(ready).map_or(left, |ready| ready.min(left));
        left -= count;
        counts.push(count);
    }
    if let Some(first) = counts.iter_mut().find(|count| **count > 0) {
        *first += left;
    }
    counts
}

async fn with_quorum<T>(
    asking: impl Future<Output = Result<T, QueueError>>,
) -> Result<T, AcquireError> {
    match timeout(QUORUM_WAIT_MAX, asking).await {
        Ok(answer) => answer.map_err(AcquireError::Queue),
        Err(_) => Err(PartitionError::NoQuorum.into()),
    }
}
