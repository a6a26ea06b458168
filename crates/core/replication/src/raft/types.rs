//! The types openraft is instantiated with, and conversions to the model's.

use std::io;

use bytes::Bytes;
use model::{LogId, LogIndex, Term};
use openraft::impls::{BoxedErrorSource, InlineBatch, leader_id_std};
use openraft::raft::AppendEntriesRequest;
use openraft::{EmptyNode, RaftTypeConfig, Vote as RaftVote};

pub(crate) use super::payload::Payload;
use super::proposal::{ApplyResult, Proposal};
use super::responder::AckResponder;
use super::runtime::Runtime;

pub(crate) type Leader = leader_id_std::LeaderId<u64, u64>;
pub(crate) type CommittedTerm = <Leader as openraft::vote::RaftLeaderId>::Committed;
pub(crate) type RaftLogId = openraft::LogId<CommittedTerm>;
pub(crate) type Vote = RaftVote<Leader>;
pub(crate) type RaftLogEntry = openraft::Entry<CommittedTerm, Payload>;
pub(crate) type Membership = openraft::Membership<u64, EmptyNode>;
pub(crate) type StoredMembership = openraft::StoredMembership<CommittedTerm, u64, EmptyNode>;
pub(crate) type RaftSnapshot = openraft::storage::Snapshot<CommittedTerm, u64, EmptyNode, Bytes>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<CommittedTerm, u64, EmptyNode>;

/// openraft's type configuration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Types;

impl RaftTypeConfig for Types {
    type D = Proposal;
    type R = ApplyResult;
    type NodeId = u64;
    type Node = EmptyNode;
    type Term = u64;
    type LeaderId = Leader;
    type Vote = Vote;
    type Payload = Payload;
    type Entry = RaftLogEntry;
    type AsyncRuntime = Runtime;
    type Responder<T>
        = AckResponder<T>
    where
        T: openraft::OptionalSend + 'static;
    type Batch<T>
        = InlineBatch<T>
    where
        T: openraft::OptionalSend + 'static;
    type ErrorSource = BoxedErrorSource;
}

pub(crate) fn raft_id(term: u64, index: u64) -> RaftLogId {
    RaftLogId::new(CommittedTerm::new(term), index)
}

/// openraft's form of a log id.
pub(crate) fn to_raft(id: LogId) -> RaftLogId {
    raft_id(id.term.get(), id.index.get())
}

/// The model's form of a log id.
///
/// # Errors
/// The term does not fit a batch header.
pub(crate) fn from_raft(id: RaftLogId) -> io::Result<LogId> {
    Ok(LogId {
        term: to_term(*id.leader_id)?,
        index: LogIndex::new(id.index),
    })
}

/// Converts a term to one that fits a batch header.
///
/// # Errors
/// The term is too large. This broker refuses to lead in such a term.
pub(crate) fn to_term(term: u64) -> io::Result<Term> {
    let too_large = || {
        io::Error::other(format!(
            "Raft term {term} is above {}, the last one that a batch can hold",
            Term::MAX
        ))
    };
    Term::new(term).ok_or_else(too_large)
}

/// An empty append that renews the leader's lease and commits `last`, if the log holds it. It truncates a conflicting
/// entry.
pub(crate) fn commit_request(vote: Vote, last: RaftLogId) -> AppendEntriesRequest<Types> {
    AppendEntriesRequest {
        vote,
        prev_log_id: Some(last),
        entries: Vec::new(),
        leader_commit: Some(last),
    }
}
