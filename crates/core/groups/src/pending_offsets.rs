//! Offsets that are committed within a transaction. They are pending until the group gets its marker.
//!
//! A group follows the same rule as a partition: it remembers the number of each producer's last transaction, and
//! refuses offsets that come after their marker.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use model::{GroupName, ProducerId, Timestamp, TransactionNumber, TransactionOutcome};
use serde::{Deserialize, Serialize};

use crate::request::GroupDecision;
use crate::round::CoordinatorRound;
use crate::state::{CoordinatorChange, CoordinatorState};
use crate::{
    CommitError, CommitOffsets, CommittedOffset, CoordinatorRequest, DecisionContext, FetchOffsets,
    GroupError, NamedPartition, OffsetAndMetadata, PartitionId,
};

/// The most time from asking for a transaction's number to its [`CommitPendingOffsets`]. The caller must give up then.
pub const PENDING_COMMIT_TIME_MAX: Duration = Duration::from_secs(10);

/// How long a marker is remembered. No offsets can follow it by that much.
const ENDED_RETENTION: Duration = Duration::from_secs(2 * 60);

/// How many pairs of group and producer a coordinator holds, with offsets pending or a marker remembered.
const PAIRS_MAX: usize = if cfg!(test) { 10 } else { 100_000 };

pub(crate) type GroupAndProducer = (GroupName, ProducerId);

/// `None` deletes the committed offset.
pub(crate) type OffsetUpdates = BTreeMap<PartitionId, Option<OffsetAndMetadata>>;

/// The same, each with the state version at which it was sent.
type SentOffsets = BTreeMap<PartitionId, (u64, Option<OffsetAndMetadata>)>;

fn keys_of(group: &GroupName) -> RangeInclusive<GroupAndProducer> {
    let key = |id| (group.clone(), ProducerId::new(id));
    key(0)..=key(u64::MAX)
}

/// A producer's last transaction in a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PendingOffsets {
    number: TransactionNumber,
    /// When its marker came.
    ended: Option<Timestamp>,
    offsets: SentOffsets,
}

impl PendingOffsets {
    pub(crate) fn bytes(&self) -> u64 {
        self.offsets
            .values()
            .map(|(_, it)| OffsetAndMetadata::bytes_of(it.as_ref()))
            .sum()
    }
}

impl CoordinatorState {
    pub(crate) fn put_pending(&mut self, key: GroupAndProducer, new: Option<PendingOffsets>) {
        self.pending_bytes += new.as_ref().map_or(0, PendingOffsets::bytes);
        let old = match new {
            Some(new) => self.pending.insert(key, new),
            None => self.pending.remove(&key),
        };
        self.pending_bytes -= old.map_or(0, |old| old.bytes());
    }

    /// The partitions for which a group has offsets pending.
    pub(crate) fn unstable(&self, group: &GroupName) -> impl Iterator<Item = &PartitionId> {
        self.pending
            .range(keys_of(group))
            .flat_map(|(_, it)| it.offsets.keys())
    }
}

impl CoordinatorRound<'_> {
    /// What a transaction has pending; `None` if it has ended. A new pair fails until old markers are forgotten, and its
    /// producer or coordinator repeats the request.
    fn pending_of(
        &self,
        key: &GroupAndProducer,
        number: TransactionNumber,
    ) -> Result<Option<SentOffsets>, GroupError> {
        match self.last_pending(key) {
            None if self.state.pending.len() + self.pending.len() >= PAIRS_MAX => {
                Err(GroupError::TooManyTransactions {
                    group: key.0.clone(),
                    limit: PAIRS_MAX,
                })
            }
            Some(last) if last.number >= number => {
                Ok((last.number == number && last.ended.is_none()).then(|| last.offsets.clone()))
            }
            _ => Ok(Some(SentOffsets::new())),
        }
    }

    fn put_pending(&mut self, key: GroupAndProducer, new: Option<PendingOffsets>) {
        let bytes = new.as_ref().map_or(0, PendingOffsets::bytes) as usize;
        self.add_bytes(bytes + key.0.as_str().len() + size_of::<CoordinatorChange>());
        self.pending.insert(key, new);
    }

    fn last_pending(&self, key: &GroupAndProducer) -> Option<&PendingOffsets> {
        let stored = || self.state.pending.get(key);
        self.pending.get(key).map_or_else(stored, Option::as_ref)
    }

    /// Drops a group's pending offsets, by partition and the version at which they were sent. Markers follow their
    /// transaction's response, and must not undo what was committed or deleted since.
    pub(crate) fn supersede_pending(
        &mut self,
        group: &GroupName,
        is_old: &dyn Fn(&PartitionId, u64) -> bool,
    ) {
        let stored = self.state.pending.range(keys_of(group)).map(|(key, _)| key);
        let keys = stored.chain(self.pending.range(keys_of(group)).map(|(key, _)| key));
        let affected = keys.filter_map(|key| {
            let last = self.last_pending(key)?;
            last.offsets
                .iter()
                .any(|(of, (sent, _))| is_old(of, *sent))
                .then(|| (key.clone(), last.clone()))
        });
        for (key, mut last) in BTreeMap::from_iter(affected) {
            last.offsets.retain(|of, (sent, _)| !is_old(of, *sent));
            self.put_pending(key, Some(last));
        }
    }

    /// Forgets old markers. Must precede the round's requests.
    pub(crate) fn expire_ended_offsets(&mut self) {
        for (key, last) in &self.state.pending {
            let is_old = (last.ended).is_some_and(|at| at.plus(ENDED_RETENTION) <= self.time);
            if is_old && !self.is_full() {
                self.put_pending(key.clone(), None);
            }
        }
    }
}

/// Adds offsets to a transaction that has the group as a participant.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct CommitPendingOffsets {
    /// Without a member it is accepted even if the group has members, as in Kafka.
    pub commit: CommitOffsets,
    /// Whether it is refused in that case: the consumer has named itself, but has no generation.
    pub needs_empty_group: bool,
    pub producer: ProducerId,
    pub number: TransactionNumber,
}

impl CoordinatorRequest for CommitPendingOffsets {
    /// In the order of the offsets; `None` if the transaction has ended.
    type Answer = Option<Vec<Result<(), CommitError>>>;

    fn group(&self) -> &GroupName {
        &self.commit.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let (round, number) = (&mut *context.round, self.number);
        let key = (self.group().clone(), self.producer);
        let Some(mut offsets) = round.pending_of(&key, number)? else {
            return Ok(Some(None));
        };
        if self.needs_empty_group && round.group(self.group()).is_some_and(|it| !it.is_empty()) {
            let group = self.group().clone();
            return Err(GroupError::HasMembers { group });
        }
        let (mut updates, version) = (OffsetUpdates::new(), round.state.version);
        let results = self.commit.collect(round, &mut updates, true)?;
        if !updates.is_empty() {
            offsets.extend(updates.into_iter().map(|(of, new)| (of, (version, new))));
            let pending = PendingOffsets {
                number,
                ended: None,
                offsets,
            };
            round.put_pending(key, Some(pending));
        }
        Ok(Some(Some(results)))
    }
}

/// A group's marker: commits or drops a transaction's offsets.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct EndPendingOffsets {
    pub group: GroupName,
    pub producer: ProducerId,
    pub number: TransactionNumber,
    pub outcome: TransactionOutcome,
}

impl CoordinatorRequest for EndPendingOffsets {
    type Answer = ();

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let (round, number) = (&mut *context.round, self.number);
        let key = (self.group.clone(), self.producer);
        let Some(offsets) = round.pending_of(&key, number)? else {
            return Ok(Some(()));
        };
        if self.outcome == TransactionOutcome::Commit {
            round.supersede_pending(&self.group, &|of, sent| {
                offsets.get(of).is_some_and(|(own, _)| sent < *own)
            });
            let updates = offsets.into_iter().map(|(of, (_, new))| (of, new));
            round.update_offsets(&self.group, updates.collect());
        }
        let ended = PendingOffsets {
            number,
            ended: Some(round.time),
            offsets: SentOffsets::new(),
        };
        round.put_pending(key, Some(ended));
        Ok(Some(()))
    }
}

/// Like [`FetchOffsets`], and also names all partitions whose offsets a transaction may still change.
#[derive(Clone, Debug)]
pub struct FetchStableOffsets(pub FetchOffsets);

/// The answer to [`FetchStableOffsets`]. Brokers send it to each other, so the order of the fields is a wire format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StableOffsets {
    /// The committed offsets of the requested partitions.
    pub committed: Vec<CommittedOffset>,
    /// All of the group's partitions whose offsets a transaction may still change.
    pub pending: BTreeSet<NamedPartition>,
}

impl CoordinatorRequest for FetchStableOffsets {
    type Answer = StableOffsets;
    const IS_READ: bool = true;

    fn group(&self) -> &GroupName {
        &self.0.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let unstable = context.round.state.unstable(&self.0.group);
        let pending = unstable
            .filter_map(|of| context.round.named_partition(of))
            .collect();
        Ok(self
            .0
            .decide(context)?
            .map(|committed| StableOffsets { committed, pending }))
    }
}
