//! Asks the partition leaders for all that the lag of many groups needs, each thing once.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use broker::{Broker, CommitPosition, GroupPositions, GroupProtocol, NamedPartition};
use futures_util::future::{join, join_all};
use grpc_api::deadline::Deadline;
use grpc_api::group::{GroupService, LagAmount, UnreadRecord, offset_query};
use model::{BrokerId, GroupName, PartitionIndex, TopicId, TopicName};
use rpc::v1::offset_query::Position;
use rpc::{v1, wire_offset};
use tokio::task::yield_now;

/// The queries in one request for log ends, and for records. The latter may each read from the disk.
const ENDS_AT_ONCE: usize = 256;
const RECORDS_AT_ONCE: usize = 32;

/// A leader that takes longer for one request is not asked further in this step.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// Ends a lookup before the next sample is due.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(6);

/// A partition by topic id, so that nothing is remembered for a recreated topic.
pub(super) type PartitionOfId = (TopicId, PartitionIndex);

/// What the leaders reported. A missing entry is unknown.
#[derive(Debug, Default)]
pub(super) struct LeaderOffsets {
    pub(super) ends: HashMap<PartitionOfId, i64>,
    /// Those that this broker knows, and of other partitions from the second sample in which a group lags there.
    pub(super) log_starts: HashMap<PartitionOfId, i64>,
    /// The first record from each wanted offset that is below its end; `None` if there is none.
    pub(super) firsts: HashMap<(PartitionOfId, i64), Option<UnreadRecord>>,
    /// The partitions of share groups, sorted. A group without any is missing.
    pub(super) shared: HashMap<GroupName, Vec<SharedPartitionLag>>,
}

/// A share group's lag in one partition.
#[derive(Debug)]
pub(super) struct SharedPartitionLag {
    pub(super) topic: TopicName,
    pub(super) partition: i32,
    /// `None` if it is unknown.
    pub(super) lag: Option<LagAmount>,
    /// False if the group has members, and none of them subscribes to the topic.
    pub(super) is_in_use: bool,
}

/// A partition and the offsets that groups read next in it.
struct WantedPartition {
    id: PartitionOfId,
    name: NamedPartition,
    offsets: BTreeSet<i64>,
}

impl LeaderOffsets {
    /// Looks up the partitions of `groups`, at all leaders concurrently. Reuses the records that `previous` knows.
    /// `first_ends` are the offsets that count in place of missing commits.
    pub(super) async fn look_up(
        service: &GroupService,
        broker: &Broker,
        groups: &[&GroupPositions],
        first_ends: Vec<(PartitionOfId, i64)>,
        previous: &Self,
    ) -> Self {
        let deadline = Deadline::within(LOOKUP_TIMEOUT);
        let mut lookups = Vec::new();
        for wanted in by_leader(broker, groups, first_ends).into_values() {
            lookups.push(Self::at_leader(service, wanted, previous, deadline));
        }
        let (found, shared) = join(join_all(lookups), shared_lags(service, groups)).await;
        let mut all = Self {
            shared,
            ..Self::default()
        };
        for found in found {
            all.ends.extend(found.ends);
            all.log_starts.extend(found.log_starts);
            all.firsts.extend(found.firsts);
        }
        all
    }

    /// Takes over the first unread records of groups that were not looked up, so that they need not be read again.
    pub(super) fn keep_records(&mut self, previous: &Self, skipped: &[&GroupPositions]) {
        for position in skipped
            .iter()
            .flat_map(|one| one.partitions.iter().flatten())
        {
            let key = next_read(position);
            if let Some(&Some(first)) = previous.firsts.get(&key) {
                self.firsts.entry(key).or_insert(Some(first));
            }
        }
    }

    /// The lag at a position, with its first unread record; `None` if it is unknown.
    pub(super) fn lag_at(
        &self,
        position: &CommitPosition,
        now_ms: i64,
    ) -> Option<(LagAmount, Option<UnreadRecord>)> {
        let (id, next) = next_read(position);
        let end = *self.ends.get(&id)?;
        let first = match next < end {
            true => *self.firsts.get(&(id, next))?,
            false => None,
        };
        Some((LagAmount::of(first, end, now_ms), first))
    }

    async fn at_leader(
        service: &GroupService,
        wanted: Vec<WantedPartition>,
        previous: &Self,
        deadline: Deadline,
    ) -> Self {
        let mut bounds = Vec::new();
        for one in &wanted {
            bounds.push((&one.name, Position::Latest(v1::Latest {})));
            if previous.remembers(one) {
                bounds.push((&one.name, Position::Earliest(v1::Earliest {})));
            }
        }
        let mut bounds = ask(
            |queries, deadline| service.find(queries, deadline),
            bounds,
            ENDS_AT_ONCE,
            deadline,
        )
        .await
        .into_iter();
        let (mut found, mut keys, mut records) = (Self::default(), Vec::new(), Vec::new());
        for one in &wanted {
            let end = next_offset(&mut bounds);
            let log_start = match previous.remembers(one) {
                true => next_offset(&mut bounds),
                false => None,
            };
            let Some(end) = end else { continue };
            found.ends.insert(one.id, end);
            found
                .log_starts
                .extend(log_start.map(|start| (one.id, start)));
            for &offset in one.offsets.range(..end) {
                if let Some(first) = previous.still_first(one.id, offset, log_start, end) {
                    found.firsts.insert((one.id, offset), first);
                } else {
                    keys.push((one.id, offset));
                    records.push((&one.name, Position::RecordFrom(offset)));
                }
            }
        }
        let records = ask(
            |queries, deadline| service.find_unread(queries, deadline),
            records,
            RECORDS_AT_ONCE,
            deadline,
        )
        .await;
        for (key, record) in keys.into_iter().zip(records) {
            if let Ok(first) = record {
                found.firsts.insert(key, first);
            }
        }
        found
    }

    fn remembers(&self, wanted: &WantedPartition) -> bool {
        let mut offsets = wanted.offsets.iter();
        offsets.any(|offset| self.firsts.contains_key(&(wanted.id, *offset)))
    }

    /// The remembered first record from `offset`, unless it was deleted since, or records followed where none was.
    fn still_first(
        &self,
        id: PartitionOfId,
        offset: i64,
        log_start: Option<i64>,
        end: i64,
    ) -> Option<Option<UnreadRecord>> {
        let first = *self.firsts.get(&(id, offset))?;
        let is_current = match first {
            Some(first) => (log_start?..end).contains(&first.offset),
            None => self.ends.get(&id) == Some(&end),
        };
        is_current.then_some(first)
    }
}

/// The log starts of the groups' partitions, as far as this broker knows them. It reads only memory, so it also serves idle groups.
pub(super) fn local_log_starts(
    broker: &Broker,
    groups: &[GroupPositions],
) -> HashMap<PartitionOfId, i64> {
    let mut starts = HashMap::new();
    for position in groups
        .iter()
        .flat_map(|one| one.partitions.iter().flatten())
    {
        let (id, _) = next_read(position);
        if !starts.contains_key(&id)
            && let Some(start) =
                broker.known_log_start(&position.topic, position.topic_id, position.partition)
        {
            starts.insert(id, wire_offset(start));
        }
    }
    starts
}

pub(super) fn is_share(group: &GroupPositions) -> bool {
    group.listing.kind == GroupProtocol::Share
}

async fn shared_lags(
    service: &GroupService,
    groups: &[&GroupPositions],
) -> HashMap<GroupName, Vec<SharedPartitionLag>> {
    let groups: Vec<_> = groups.iter().filter(|group| is_share(group)).collect();
    let names: Vec<_> = groups.iter().map(|group| &group.listing.group).collect();
    let found = service.share_lags(&names, REQUEST_TIMEOUT).await;
    let mut shared = HashMap::new();
    for (group, partitions) in groups.into_iter().zip(found) {
        let read = |one: v1::GroupPartition| {
            let topic = TopicName::new(&one.topic).ok()?;
            let lag = one.lag.zip(one.lag_seconds);
            Some(SharedPartitionLag {
                is_in_use: group.topics.is_empty() || group.topics.contains(&topic),
                topic,
                partition: one.partition,
                lag: lag.map(|(records, seconds)| LagAmount { records, seconds }),
            })
        };
        if !partitions.is_empty() {
            let lags = partitions.into_iter().filter_map(read).collect();
            shared.insert(group.listing.group.clone(), lags);
        }
    }
    shared
}

/// The partition, and the offset that is read next in it: without a commit, the first.
pub(super) fn next_read(position: &CommitPosition) -> (PartitionOfId, i64) {
    let id = (position.topic_id, position.partition);
    (id, position.committed.map_or(0, wire_offset))
}

/// The distinct partitions by their leaders. Those whose leader is unreachable are left out.
fn by_leader(
    broker: &Broker,
    groups: &[&GroupPositions],
    first_ends: Vec<(PartitionOfId, i64)>,
) -> BTreeMap<Option<BrokerId>, Vec<WantedPartition>> {
    let mut wanted = BTreeMap::new();
    for position in groups
        .iter()
        .flat_map(|one| one.partitions.iter().flatten())
    {
        let (id, offset) = next_read(position);
        let one = wanted.entry(id).or_insert_with(|| WantedPartition {
            id,
            name: (position.topic.clone(), position.partition),
            offsets: BTreeSet::new(),
        });
        one.offsets.insert(offset);
    }
    for (id, offset) in first_ends {
        if let Some(one) = wanted.get_mut(&id) {
            one.offsets.insert(offset);
        }
    }
    let unreachable = broker.brokers_out_of_contact();
    let mut by_leader: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for one in wanted.into_values() {
        let leader = broker.leader_of(&one.name.0, one.name.1);
        if leader.is_none_or(|leader| !unreachable.contains(&leader)) {
            by_leader.entry(leader).or_default().push(one);
        }
    }
    by_leader
}

/// The offset that a query found, if any. `Err`: the query failed.
type OffsetAnswer = Result<Option<UnreadRecord>, ()>;

/// The answers in order, up to the first request that times out.
async fn ask<F: Future<Output = Vec<v1::OffsetResult>>>(
    find: impl Fn(Vec<v1::OffsetQuery>, Deadline) -> F,
    queries: Vec<(&NamedPartition, Position)>,
    at_once: usize,
    deadline: Deadline,
) -> Vec<OffsetAnswer> {
    let mut answers = Vec::new();
    for chunk in queries.chunks(at_once) {
        let timeout = deadline.cap(REQUEST_TIMEOUT);
        if timeout.is_zero() {
            break;
        }
        let mut request = Vec::new();
        for (name, position) in chunk {
            request.push(offset_query(name, *position));
        }
        let deadline = Deadline::within(timeout);
        let Some(results) = deadline.bound(find(request, deadline)).await else {
            break;
        };
        answers.extend(results.iter().map(|found| match found.error {
            Some(_) => Err(()),
            None => Ok(UnreadRecord::of(found)),
        }));
        // A local leader answers without yielding.
        yield_now().await;
    }
    answers
}

fn next_offset(answers: &mut impl Iterator<Item = OffsetAnswer>) -> Option<i64> {
    Some(answers.next()?.ok()??.offset)
}
