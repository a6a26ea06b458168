//! The stored states, votes and entries of groups, for the offline repair of a sole replica. No I/O.

use std::any::Any;
use std::io;
use std::path::{Path, PathBuf};

use bytes::{BufMut, Bytes, BytesMut};
use model::batch::Batch;
use model::batch::control::{self, ControlKind};
use model::{LogId, LogIndex, Offset, PartitionIndex, ReplicaId, Term, Timestamp, TopicId};
use segment_log::journal::Values;

use crate::attached::{self, AttachedMachine};
use crate::producers::ProducerOverview;
use crate::raft::apply::{Applied, REPAIR_FENCE};
use crate::raft::checkpoint::{AppliedPosition, relying_on_settled, settled_end_of};
use crate::raft::machine::Machine;
use crate::raft::types::{Membership, StoredMembership, Vote, from_raft, to_raft};
use crate::raft::{entry, membership, votes};
use crate::replication::{log_key, log_path, state_key, state_path};

/// The journal of votes, relative to the data directory.
pub const VOTES_FILE: &str = votes::FILE;

/// A group, as its directory names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoredGroupName {
    /// A state group.
    State(String),
    /// A partition.
    Partition(TopicId, PartitionIndex),
}

impl StoredGroupName {
    /// Parses the path of a group's directory; `None` if it is no such path.
    pub fn of(path: &Path) -> Option<Self> {
        let parts: Vec<_> = path.to_str()?.split('/').collect();
        let name = match parts[..] {
            [_, name] => Self::State(name.to_owned()),
            [_, topic, number] => Self::Partition(
                topic.parse().ok()?,
                PartitionIndex::new(number.parse().ok()?),
            ),
            _ => return None,
        };
        (name.path() == path).then_some(name)
    }

    /// The group's directory, relative to the data directory.
    pub fn path(&self) -> PathBuf {
        match self {
            Self::State(name) => state_path(name),
            Self::Partition(topic, partition) => log_path(*topic, *partition),
        }
    }

    /// The term of the group's vote, looked up in the values of the vote journal.
    pub fn voted_term(&self, votes: &Values) -> Option<u64> {
        votes::stored_vote(votes.get(&self.key())?).map(|vote| vote.leader_id.term)
    }

    /// Sets the group's vote to a candidacy of `replica`, in a term above both the stored term and `term`. An election
    /// must then precede any new entry.
    pub fn vote_after(&self, votes: &mut Values, term: Term, replica: ReplicaId) {
        let last = self.voted_term(votes).unwrap_or(0).max(term.get());
        votes.insert(
            self.key(),
            votes::encode_vote(Vote::new(last + 1, replica.get())),
        );
    }

    fn key(&self) -> Vec<u8> {
        match self {
            Self::State(name) => state_key(name),
            Self::Partition(topic, partition) => log_key(*topic, *partition),
        }
    }
}

/// A decoded checkpoint or snapshot.
#[derive(Clone, Debug)]
pub struct StoredGroupState {
    /// The last entry that the state covers.
    pub last: LogId,
    /// The end offset of the entry `last`.
    pub end_offset: Offset,
    /// The voters and learners.
    pub members: Vec<ReplicaId>,
    /// The voters. During a membership change, these are the old and the new ones.
    pub voters: Vec<ReplicaId>,
    /// The state machine's bytes.
    pub machine: Bytes,
    /// Whether this is a snapshot whose records still exist in settled files. Below any other snapshot they are
    /// deleted.
    pub relies_on_settled: bool,
}

impl StoredGroupState {
    /// Decodes a checkpoint or snapshot; `None` if the bytes are malformed or cover no entry.
    pub fn decode(mut bytes: Bytes) -> Option<Self> {
        let relies_on_settled = settled_end_of(&bytes).is_some();
        let position = AppliedPosition::decode(&mut bytes)?;
        Some(Self {
            last: from_raft(position.last?).ok()?,
            end_offset: position.high_watermark,
            members: replicas(position.membership.membership()),
            voters: voters_in(position.membership.membership()),
            machine: bytes,
            relies_on_settled,
        })
    }

    /// A partition without producers or an attached machine.
    pub fn of_empty_partition(
        last: LogId,
        end_offset: Offset,
        log_start: Offset,
        sole: ReplicaId,
    ) -> Self {
        let mut empty = Machine::partition();
        let mut machine = BytesMut::new();
        empty.purged_below(log_start);
        empty.encode(&mut machine);
        Self {
            last,
            end_offset,
            members: vec![sole],
            voters: vec![sole],
            machine: machine.freeze(),
            relies_on_settled: false,
        }
    }

    /// The bytes of a checkpoint or snapshot, without the learners.
    pub fn encode(&self) -> Bytes {
        let last = Some(to_raft(self.last));
        let position = AppliedPosition {
            last,
            high_watermark: self.end_offset,
            membership: StoredMembership::new(last, voters(&self.voters)),
        };
        let mut bytes = BytesMut::new();
        position.encode(&mut bytes);
        bytes.put_slice(&self.machine);
        match self.relies_on_settled {
            true => relying_on_settled(&bytes),
            false => bytes.freeze(),
        }
    }
}

/// Applies a partition's entries as a replica does.
pub struct PartitionReplay {
    applied: Applied,
    has_passed_fence: bool,
}

impl PartitionReplay {
    /// Starts from a stored state, or before the first entry. Fails if the state is malformed.
    pub fn new<M: AttachedMachine + Default>(
        from: Option<&StoredGroupState>,
    ) -> Result<Self, String> {
        let mut applied = Applied::new(Machine::partition_with(attached::make::<M>));
        if let Some(state) = from {
            applied.restore(&state.encode())?;
        }
        let has_passed_fence = false;
        Ok(Self {
            applied,
            has_passed_fence,
        })
    }

    /// Applies the next entry. Fails if this version cannot decode it.
    pub fn apply(&mut self, index: LogIndex, batch: &Batch) -> io::Result<()> {
        let is_fence = control::decode(batch)
            .is_ok_and(|(kind, payload)| kind == ControlKind::Answer && payload == REPAIR_FENCE);
        let mut entry = entry::from_batch(index, batch.clone())?;
        if is_fence {
            self.has_passed_fence = true;
            entry.payload = crate::raft::types::Payload::Blank;
        }
        self.applied.apply(&entry).map(drop)
    }

    /// Whether a [`repair_fence`] was applied, at which a broker would stop.
    pub fn has_passed_fence(&self) -> bool {
        self.has_passed_fence
    }

    /// The attached machine, from the first command on.
    pub fn attached<M: AttachedMachine>(&mut self) -> Option<&mut M> {
        let Machine::Partition { attached, .. } = &mut self.applied.machine else {
            return None;
        };
        let machine: &mut dyn Any = attached.as_deref_mut()?.as_mut();
        machine.downcast_mut()
    }

    /// The voters. During a membership change, these are the old and the new ones.
    pub fn voters(&self) -> Vec<ReplicaId> {
        voters_in(self.applied.position.membership.membership())
    }

    /// The first offset that clients may read.
    pub fn log_start(&self) -> Offset {
        self.applied.machine.first_offset()
    }

    /// The first offset of the oldest open transaction, or else the end.
    pub fn last_stable(&self) -> Offset {
        self.applied.readable().last_stable
    }

    /// The producers in the replayed state.
    pub fn producers(&self) -> Vec<ProducerOverview> {
        self.applied.machine.producer_overviews()
    }

    /// The bytes of a checkpoint of the current state.
    pub fn checkpoint(&self) -> Bytes {
        self.applied.encode()
    }
}

/// An entry that makes `replica` the only member.
pub fn sole_member_entry(replica: ReplicaId) -> Batch {
    let members = membership::encode(&voters(&[replica]));
    control::encode(ControlKind::Membership, &members, Timestamp::from_millis(0))
}

/// The voters and learners, if this is a membership entry.
pub fn members_in(entry: &Batch) -> Option<Vec<ReplicaId>> {
    let (kind, mut payload) = control::decode(entry).ok()?;
    let members = (kind == ControlKind::Membership).then(|| membership::decode(&mut payload))??;
    Some(replicas(&members))
}

/// The entry that a repair writes before a checkpoint that cannot be derived from the log. Brokers refuse to apply or
/// replicate this entry, so no replica can replay past it and arrive at a different state.
pub fn repair_fence() -> Batch {
    control::encode(ControlKind::Answer, REPAIR_FENCE, Timestamp::from_millis(0))
}

fn replicas(members: &Membership) -> Vec<ReplicaId> {
    members.nodes().map(|(id, _)| ReplicaId::new(*id)).collect()
}

fn voters_in(members: &Membership) -> Vec<ReplicaId> {
    members.voter_ids().map(ReplicaId::new).collect()
}

fn voters(replicas: &[ReplicaId]) -> Membership {
    membership::of_voters(replicas).unwrap_or_default()
}
