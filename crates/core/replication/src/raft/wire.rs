//! Wire format of Raft's messages: the heads of requests and replies.
//!
//! ```text
//! vote      u64 term, u64 candidate, u8 1 if a quorum granted it
//! id        u8 0, or u8 1, u64 term, u64 index
//!
//! append    u8 version, vote, id of the entry before, id of the last committed, u32 entries, then the header of each
//!           (61 bytes); their record blocks travel after the head, one by one
//! ask       u8 version, vote, id of the last entry, u8 1 for a leadership transfer
//! snapshot  u8 version, vote, u32 CRC-32 of the whole snapshot, u64 its size, u64 part offset;
//!           the part follows the head
//! transfer  u8 version, vote, u64 the next leader, id of the last entry
//! hibernate u8 version, u64 session, u64 enrolment, u64 the leader, id of the last entry, which is of its term
//!
//! appended  u8 version, u8 1 if the replica is no newcomer,
//!           then u8 0, id up to which the logs match | u8 1, id that is not there | u8 2, the higher vote
//! asked     u8 version, vote, u8 1 if granted, id of the last entry
//! installed u8 version, vote
//! handed    u8 version, then u8 0 | u8 1, vote expected, vote found | u8 2, id expected, id flushed
//! hibernated u8 version, then u8 0 holds the enrolment | u8 1 not yet | u8 2 has another vote or log
//! ```
//! Decoding refuses a term that is too large for a batch header, because saving it would stop the group.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use model::batch::{Batch, HEADER_BYTES};
use model::{ReplicaId, Term};
use openraft::raft::{
    SnapshotResponse, StreamAppendError, StreamAppendResult, TransferLeaderError,
    TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};

use super::checkpoint::{get_id, put_id};
use super::types::{RaftLogId, Types, Vote};
use crate::pulse::EnrolmentId;

const VERSION: u8 = 1;
const VOTE_BYTES: usize = 17;
/// The maximum size of an append's head, without the batch headers.
const APPEND_BYTES_MAX: usize = 1 + VOTE_BYTES + 2 * 17 + 4;

/// An AppendEntries request. Decoding does not check the batches' CRCs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Append {
    pub(crate) vote: Vote,
    pub(crate) prev: Option<RaftLogId>,
    pub(crate) committed: Option<RaftLogId>,
    pub(crate) batches: Vec<Batch>,
}

impl Append {
    /// The head, and the record blocks.
    pub(crate) fn encode(&self) -> (Bytes, Vec<Bytes>) {
        let size = APPEND_BYTES_MAX + self.batches.len() * HEADER_BYTES;
        let mut head = BytesMut::with_capacity(size);
        head.put_u8(VERSION);
        put_vote(&mut head, &self.vote);
        put_id(&mut head, self.prev);
        put_id(&mut head, self.committed);
        head.put_u32(u32::try_from(self.batches.len()).unwrap_or(u32::MAX));
        for batch in &self.batches {
            head.put_slice(batch.header().as_bytes());
        }
        let records = self.batches.iter().map(|batch| batch.records().clone());
        (head.freeze(), records.collect())
    }

    pub(crate) fn decode(mut head: Bytes, records: Vec<Bytes>) -> Option<Self> {
        version(&mut head)?;
        let vote = get_vote(&mut head)?;
        let prev = get_valid_id(&mut head)?;
        let committed = get_valid_id(&mut head)?;
        let count = usize::try_from(head.try_get_u32().ok()?).ok()?;
        if count != records.len() || head.len() != count.checked_mul(HEADER_BYTES)? {
            return None;
        }
        let headers = head.chunks_exact(HEADER_BYTES);
        let batches = headers
            .zip(records)
            .map(|(header, records)| Batch::join(header, records).ok());
        Some(Self {
            vote,
            prev,
            committed,
            batches: batches.collect::<Option<_>>()?,
        })
    }
}

/// The answer to an append.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Appended {
    /// Whether the replica is no longer a newcomer.
    pub(crate) is_established: bool,
    pub(crate) result: StreamAppendResult<Types>,
}

pub(crate) fn encode_appended(appended: &Appended) -> Bytes {
    let mut bytes = BytesMut::with_capacity(3 + VOTE_BYTES);
    bytes.put_u8(VERSION);
    bytes.put_u8(u8::from(appended.is_established));
    match &appended.result {
        Ok(matched) => {
            bytes.put_u8(0);
            put_id(&mut bytes, *matched);
        }
        Err(StreamAppendError::Conflict(missing)) => {
            bytes.put_u8(1);
            put_id(&mut bytes, Some(*missing));
        }
        Err(StreamAppendError::HigherVote(vote)) => {
            bytes.put_u8(2);
            put_vote(&mut bytes, vote);
        }
    }
    bytes.freeze()
}

pub(crate) fn decode_appended(mut bytes: &[u8]) -> Option<Appended> {
    version(&mut bytes)?;
    let is_established = get_flag(&mut bytes)?;
    let result = match bytes.try_get_u8().ok()? {
        0 => Ok(get_valid_id(&mut bytes)?),
        1 => Err(StreamAppendError::Conflict(get_valid_id(&mut bytes)??)),
        2 => Err(StreamAppendError::HigherVote(get_vote(&mut bytes)?)),
        _ => return None,
    };
    bytes.is_empty().then_some(Appended {
        is_established,
        result,
    })
}

pub(crate) fn encode_vote_request(request: &VoteRequest<Types>) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_u8(VERSION);
    put_vote(&mut bytes, &request.vote);
    put_id(&mut bytes, request.last_log_id);
    bytes.put_u8(u8::from(request.leadership_transfer));
    bytes.freeze()
}

pub(crate) fn decode_vote_request(mut bytes: &[u8]) -> Option<VoteRequest<Types>> {
    version(&mut bytes)?;
    let mut request = VoteRequest::new(get_vote(&mut bytes)?, get_valid_id(&mut bytes)?);
    request.leadership_transfer = get_flag(&mut bytes)?;
    bytes.is_empty().then_some(request)
}

pub(crate) fn encode_vote_response(response: &VoteResponse<Types>) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_u8(VERSION);
    put_vote(&mut bytes, &response.vote);
    bytes.put_u8(u8::from(response.vote_granted));
    put_id(&mut bytes, response.last_log_id);
    bytes.freeze()
}

pub(crate) fn decode_vote_response(mut bytes: &[u8]) -> Option<VoteResponse<Types>> {
    version(&mut bytes)?;
    let vote = get_vote(&mut bytes)?;
    let granted = get_flag(&mut bytes)?;
    let last = get_valid_id(&mut bytes)?;
    bytes
        .is_empty()
        .then(|| VoteResponse::new(vote, last, granted))
}

/// The header of a snapshot part. A snapshot may be larger than one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SnapshotPart {
    /// The leader's vote.
    pub(crate) vote: Vote,
    /// CRC-32 of the whole snapshot.
    pub(crate) checksum: u32,
    /// Size of the whole snapshot.
    pub(crate) bytes: u64,
    /// The part's byte offset in the snapshot.
    pub(crate) at: u64,
}

impl SnapshotPart {
    pub(crate) fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::new();
        bytes.put_u8(VERSION);
        put_vote(&mut bytes, &self.vote);
        bytes.put_u32(self.checksum);
        bytes.put_u64(self.bytes);
        bytes.put_u64(self.at);
        bytes.freeze()
    }

    pub(crate) fn decode(mut bytes: &[u8]) -> Option<Self> {
        version(&mut bytes)?;
        let part = Self {
            vote: get_vote(&mut bytes)?,
            checksum: bytes.try_get_u32().ok()?,
            bytes: bytes.try_get_u64().ok()?,
            at: bytes.try_get_u64().ok()?,
        };
        bytes.is_empty().then_some(part)
    }
}

pub(crate) fn encode_installed(response: &SnapshotResponse<Types>) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_u8(VERSION);
    put_vote(&mut bytes, &response.vote);
    bytes.freeze()
}

pub(crate) fn decode_installed(mut bytes: &[u8]) -> Option<SnapshotResponse<Types>> {
    version(&mut bytes)?;
    let vote = get_vote(&mut bytes)?;
    bytes.is_empty().then(|| SnapshotResponse::new(vote))
}

pub(crate) fn encode_transfer(request: &TransferLeaderRequest<Types>) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_u8(VERSION);
    put_vote(&mut bytes, request.from_leader());
    bytes.put_u64(*request.to_node_id());
    put_id(&mut bytes, request.last_log_id().copied());
    bytes.freeze()
}

pub(crate) fn decode_transfer(mut bytes: &[u8]) -> Option<TransferLeaderRequest<Types>> {
    version(&mut bytes)?;
    let from = get_vote(&mut bytes)?;
    let to = bytes.try_get_u64().ok()?;
    let last = get_valid_id(&mut bytes)?;
    bytes
        .is_empty()
        .then(|| TransferLeaderRequest::new(from, to, last))
}

pub(crate) fn encode_transfer_response(response: &TransferLeaderResponse<Types>) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_u8(VERSION);
    match response {
        Ok(()) => bytes.put_u8(0),
        Err(TransferLeaderError::VoteChanged { expected, actual }) => {
            bytes.put_u8(1);
            put_vote(&mut bytes, expected);
            put_vote(&mut bytes, actual);
        }
        Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
            bytes.put_u8(2);
            put_id(&mut bytes, *expected);
            put_id(&mut bytes, *actual);
        }
    }
    bytes.freeze()
}

pub(crate) fn decode_transfer_response(mut bytes: &[u8]) -> Option<TransferLeaderResponse<Types>> {
    version(&mut bytes)?;
    let response = match bytes.try_get_u8().ok()? {
        0 => Ok(()),
        1 => Err(TransferLeaderError::VoteChanged {
            expected: get_vote(&mut bytes)?,
            actual: get_vote(&mut bytes)?,
        }),
        2 => Err(TransferLeaderError::LogNotFlushed {
            expected: get_valid_id(&mut bytes)?,
            actual: get_valid_id(&mut bytes)?,
        }),
        _ => return None,
    };
    bytes.is_empty().then_some(response)
}

/// A leader's request that a follower hibernate or rest with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Hibernate {
    pub(crate) enrolment: EnrolmentId,
    pub(crate) leader: ReplicaId,
    /// The leader's last entry: committed, and of its term.
    pub(crate) last: RaftLogId,
}

impl Hibernate {
    pub(crate) fn vote(&self) -> Vote {
        Vote::new_committed(*self.last.leader_id, self.leader.get())
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::new();
        bytes.put_u8(VERSION);
        bytes.put_u64(self.enrolment.session);
        bytes.put_u64(self.enrolment.number);
        bytes.put_u64(self.leader.get());
        put_id(&mut bytes, Some(self.last));
        bytes.freeze()
    }

    pub(crate) fn decode(mut bytes: &[u8]) -> Option<Self> {
        version(&mut bytes)?;
        let asked = Self {
            enrolment: EnrolmentId {
                session: bytes.try_get_u64().ok()?,
                number: bytes.try_get_u64().ok()?,
            },
            leader: ReplicaId::new(bytes.try_get_u64().ok()?),
            last: get_valid_id(&mut bytes)??,
        };
        bytes.is_empty().then_some(asked)
    }
}

/// The answer to [`Hibernate`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hibernated {
    HoldsEnrolment = 0,
    /// The follower holds no enrolment, and has accepted the request only as a heartbeat.
    NotYet = 1,
    /// The follower has another vote or log.
    Differs = 2,
}

impl Hibernated {
    pub(crate) fn encode(self) -> Bytes {
        Bytes::copy_from_slice(&[VERSION, self as u8])
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut all = [Self::HoldsEnrolment, Self::NotYet, Self::Differs].into_iter();
        all.find(|answer| bytes == [VERSION, *answer as u8])
    }
}

fn version(bytes: &mut impl Buf) -> Option<()> {
    (bytes.try_get_u8().ok()? == VERSION).then_some(())
}

fn put_vote(bytes: &mut BytesMut, vote: &Vote) {
    bytes.put_u64(vote.leader_id.term);
    bytes.put_u64(vote.leader_id.voted_for);
    bytes.put_u8(u8::from(vote.committed));
}

fn get_vote(bytes: &mut impl Buf) -> Option<Vote> {
    let term = bytes.try_get_u64().ok()?;
    let candidate = bytes.try_get_u64().ok()?;
    Term::new(term)?;
    Some(match get_flag(bytes)? {
        true => Vote::new_committed(term, candidate),
        false => Vote::new(term, candidate),
    })
}

fn get_valid_id(bytes: &mut impl Buf) -> Option<Option<RaftLogId>> {
    let id = get_id(bytes)?;
    if let Some(id) = id {
        Term::new(*id.leader_id)?;
    }
    Some(id)
}

fn get_flag(bytes: &mut impl Buf) -> Option<bool> {
    match bytes.try_get_u8().ok()? {
        0 => Some(false),
        1 => Some(true),
        _ => None,
    }
}

/// For fuzzing: counts the message kinds that the bytes decode as, and asserts their round trips.
#[cfg(feature = "testing")]
pub(crate) fn count_round_trips(bytes: &[u8]) -> usize {
    let append = Append::decode(Bytes::copy_from_slice(bytes), Vec::new());
    let again = [
        append.map(|append| append.encode()).map(|(head, _)| head),
        decode_appended(bytes).map(|appended| encode_appended(&appended)),
        decode_vote_request(bytes).map(|request| encode_vote_request(&request)),
        decode_vote_response(bytes).map(|response| encode_vote_response(&response)),
        SnapshotPart::decode(bytes).map(|part| part.encode()),
        decode_installed(bytes).map(|response| encode_installed(&response)),
        decode_transfer(bytes).map(|request| encode_transfer(&request)),
        decode_transfer_response(bytes).map(|response| encode_transfer_response(&response)),
        Hibernate::decode(bytes).map(|asked| asked.encode()),
        Hibernated::decode(bytes).map(Hibernated::encode),
    ];
    let sound = again.into_iter().flatten();
    sound.inspect(|again| assert_eq!(again, bytes)).count()
}

#[cfg(test)]
mod tests;
