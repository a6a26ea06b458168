//! Wire format of recovery requests and responses.
//!
//! ```text
//! ask       u8 version, u8 0: entries, u64 first index, u64 end index (exclusive)  | u8 1: a leader's summary  | u8 2: any summary
//!           | u8 3: snapshot  | u8 4: the next part of a snapshot, u64 its first byte
//!           | u8 5 or 6: settled records, to repair or to extend the files:
//!             u64 first offset, u64 end offset, u64 how far the source must have settled
//! entries   u8 version, u64 index of the first entry; the batches travel after the head, one by one
//! summary   u8 version, u64 end index of the applied entries, u64 first index, u64 end index,
//!           u32 terms, then u64 term, u64 first index, u64 first offset of each;
//!           the snapshot travels after the head, if there is one, its u32 CRC-32 after the terms
//! snapshot  u8 version, u32 CRC-32 of the snapshot, which travels after the head
//! settled   u8 version, u64 next offset, u64 term there, i64 last append time, u64 first tombstone (u64::MAX: none),
//!           u32 CRC-32 of these and of the chunks of batches, which travel after the head
//! ```
//! Of a snapshot that does not fit one response, the first part and then its whole length as a u64 travel after the
//! head. Each further part is a response without a head. The CRC-32 covers the whole snapshot.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use model::batch::Batch;
use model::{LogIndex, Offset, Term, Timestamp};
use peers::PeerReply;
use segment_log::{CHECKPOINT_BYTES_MAX, CheckpointError, Log, SettledPart, TermStart, WantedPart};

const VERSION: u8 = 1;
const TERM_BYTES: usize = 24;
/// A snapshot up to this size is sent in one response. The size is just below the smallest frame limit, so that older
/// versions still get every snapshot whole that they are able to receive.
const SNAPSHOT_WHOLE_BYTES_MAX: usize = 19 << 20;
const SNAPSHOT_PART_BYTES: usize = 8 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RecoveryRequest {
    /// As many entries from `first` on as fit in one response.
    Entries { first: LogIndex, end: LogIndex },
    /// The log summary of a quorum-confirmed leader.
    LeaderSummary,
    /// The log summary of the receiver, whatever its role.
    LocalSummary,
    /// The receiver's snapshot, which holds only committed state, from this byte on.
    Snapshot { from: u64 },
    /// Settled records.
    Settled(WantedPart),
}

impl RecoveryRequest {
    pub(crate) fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::new();
        bytes.put_u8(VERSION);
        match self {
            Self::Entries { first, end } => {
                bytes.put_u8(0);
                bytes.put_u64(first.get());
                bytes.put_u64(end.get());
            }
            Self::LeaderSummary => bytes.put_u8(1),
            Self::LocalSummary => bytes.put_u8(2),
            Self::Snapshot { from: 0 } => bytes.put_u8(3),
            Self::Snapshot { from } => {
                bytes.put_u8(4);
                bytes.put_u64(*from);
            }
            Self::Settled(wanted) => {
                bytes.put_u8(5 + u8::from(wanted.extends));
                for offset in [wanted.from, wanted.up_to, wanted.reach] {
                    bytes.put_u64(offset.get());
                }
            }
        }
        bytes.freeze()
    }

    pub(crate) fn decode(mut bytes: &[u8]) -> Option<Self> {
        version(&mut bytes)?;
        let ask = match bytes.try_get_u8().ok()? {
            0 => Self::Entries {
                first: LogIndex::new(bytes.try_get_u64().ok()?),
                end: LogIndex::new(bytes.try_get_u64().ok()?),
            },
            1 => Self::LeaderSummary,
            2 => Self::LocalSummary,
            3 => Self::Snapshot { from: 0 },
            4 => Self::Snapshot {
                from: bytes.try_get_u64().ok().filter(|from| *from > 0)?,
            },
            kind @ (5 | 6) => Self::Settled(WantedPart {
                extends: kind == 6,
                from: Offset::new(bytes.try_get_u64().ok()?),
                up_to: Offset::new(bytes.try_get_u64().ok()?),
                reach: Offset::new(bytes.try_get_u64().ok()?),
            }),
            _ => return None,
        };
        bytes.is_empty().then_some(ask)
    }
}

/// Consecutive entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entries {
    pub(crate) first: LogIndex,
    pub(crate) batches: Vec<Batch>,
}

impl Entries {
    pub(crate) fn encode(&self) -> PeerReply {
        let mut head = BytesMut::new();
        head.put_u8(VERSION);
        head.put_u64(self.first.get());
        PeerReply {
            head: head.freeze(),
            entries: self.batches.iter().map(Batch::to_bytes).collect(),
        }
    }

    /// The CRCs of the batches are not checked.
    pub(crate) fn decode(reply: &PeerReply) -> Option<Self> {
        let mut head = &reply.head[..];
        version(&mut head)?;
        let first = LogIndex::new(head.try_get_u64().ok()?);
        let batches = reply.entries.iter().cloned().map(Batch::parse);
        let batches = batches.collect::<Result<_, _>>().ok()?;
        head.is_empty().then_some(Self { first, batches })
    }
}

/// The bounds, terms and snapshot of a log. Only a leader's summary reports committed entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReplicaLogSummary {
    /// End index of the applied, hence committed, entries (exclusive).
    pub(crate) applied: LogIndex,
    /// The first entry that is not deleted. The first term may have begun before it.
    pub(crate) first: LogIndex,
    pub(crate) end: LogIndex,
    pub(crate) terms: Vec<TermStart>,
    pub(crate) snapshot: Option<Bytes>,
}

impl ReplicaLogSummary {
    /// Summarizes a log without reporting anything as committed. Blocks.
    pub(crate) fn of(log: &Log) -> Result<Self, CheckpointError> {
        Ok(Self {
            applied: LogIndex::ZERO,
            snapshot: log.read_snapshot()?,
            first: log.ends().first_index,
            end: log.ends().end_index,
            terms: log.terms(),
        })
    }

    /// Raft's log order: last term, then length. `None` for an empty log.
    pub(crate) fn rank(&self) -> Option<(Term, LogIndex)> {
        Some((self.term_at(self.end.previous()?)?, self.end))
    }

    /// The term of the entry at `index`; `None` before the log's first term, and from the log's end on.
    pub(crate) fn term_at(&self, index: LogIndex) -> Option<Term> {
        let after = self.terms.partition_point(|start| start.index <= index);
        let start = self.terms.get(after.checked_sub(1)?)?;
        (index < self.end).then_some(start.term)
    }

    pub(crate) fn encode(&self) -> PeerReply {
        let mut head = BytesMut::new();
        head.put_u8(VERSION);
        head.put_u64(self.applied.get());
        head.put_u64(self.first.get());
        head.put_u64(self.end.get());
        head.put_u32(u32::try_from(self.terms.len()).unwrap_or(u32::MAX));
        for TermStart {
            term,
            index,
            offset,
        } in &self.terms
        {
            head.put_u64(term.get());
            head.put_u64(index.get());
            head.put_u64(offset.get());
        }
        if let Some(snapshot) = &self.snapshot {
            head.put_u32(crc32fast::hash(snapshot));
        }
        PeerReply {
            head: head.freeze(),
            entries: self.snapshot.iter().flat_map(first_part).collect(),
        }
    }

    pub(crate) fn decode(reply: &PeerReply) -> Option<Self> {
        let mut head = &reply.head[..];
        version(&mut head)?;
        let applied = LogIndex::new(head.try_get_u64().ok()?);
        let first = LogIndex::new(head.try_get_u64().ok()?);
        let end = LogIndex::new(head.try_get_u64().ok()?);
        let count = usize::try_from(head.try_get_u32().ok()?).ok()?;
        if head.len() < count.checked_mul(TERM_BYTES)? {
            return None;
        }
        let mut terms = Vec::with_capacity(count);
        for _ in 0..count {
            let term = Term::new(head.try_get_u64().ok()?)?;
            let index = LogIndex::new(head.try_get_u64().ok()?);
            let offset = Offset::new(head.try_get_u64().ok()?);
            terms.push(TermStart {
                term,
                index,
                offset,
            });
        }
        let snapshot = match &reply.entries[..] {
            [] => None,
            [snapshot] if head.try_get_u32().ok()? == crc32fast::hash(snapshot) => {
                Some(snapshot.clone())
            }
            _ => return None,
        };
        let summary = Self {
            applied,
            first,
            end,
            terms,
            snapshot,
        };
        head.is_empty().then_some(summary)
    }
}

fn first_part(snapshot: &Bytes) -> Vec<Bytes> {
    if snapshot.len() <= SNAPSHOT_WHOLE_BYTES_MAX {
        return vec![snapshot.clone()];
    }
    let length = Bytes::copy_from_slice(&(snapshot.len() as u64).to_be_bytes());
    vec![snapshot.slice(..SNAPSHOT_PART_BYTES), length]
}

/// The first part of a snapshot and its whole length, if the response holds only a part.
pub(crate) fn partial_snapshot(reply: &PeerReply) -> Option<(&Bytes, usize)> {
    let [first, length] = &reply.entries[..] else {
        return None;
    };
    let length = usize::try_from(u64::from_be_bytes(length.as_ref().try_into().ok()?)).ok()?;
    (length <= CHECKPOINT_BYTES_MAX).then_some((first, length))
}

/// A replica's snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SnapshotReply(pub(crate) Bytes);

impl SnapshotReply {
    pub(crate) fn encode(&self) -> PeerReply {
        let mut head = BytesMut::new();
        head.put_u8(VERSION);
        head.put_u32(crc32fast::hash(&self.0));
        PeerReply {
            head: head.freeze(),
            entries: first_part(&self.0),
        }
    }

    /// The response to [`RecoveryRequest::Snapshot`].
    pub(crate) fn encode_from(&self, from: u64) -> PeerReply {
        if from == 0 {
            return self.encode();
        }
        let length = self.0.len();
        let from = usize::try_from(from).map_or(length, |from| from.min(length));
        PeerReply {
            head: Bytes::new(),
            entries: vec![self.0.slice(from..length.min(from + SNAPSHOT_PART_BYTES))],
        }
    }

    pub(crate) fn decode(reply: &PeerReply) -> Option<Self> {
        let mut head = &reply.head[..];
        version(&mut head)?;
        let crc = head.try_get_u32().ok()?;
        match &reply.entries[..] {
            [bytes] if head.is_empty() && crc == crc32fast::hash(bytes) => {
                Some(Self(bytes.clone()))
            }
            _ => None,
        }
    }
}

pub(crate) fn encode_settled(part: SettledPart) -> PeerReply {
    let mut head = BytesMut::new();
    head.put_u8(VERSION);
    head.put_u64(part.next_offset.get());
    head.put_u64(part.end_term.map_or(u64::MAX, Term::get));
    head.put_i64(part.last_append.as_millis());
    head.put_u64(part.first_tombstone.map_or(u64::MAX, Offset::get));
    head.put_u32(checksum(&head, &part.batches));
    PeerReply {
        head: head.freeze(),
        entries: part.batches,
    }
}

pub(crate) fn decode_settled(reply: PeerReply) -> Option<SettledPart> {
    let (mut head, crc) = reply.head.split_last_chunk()?;
    let is_sound = u32::from_be_bytes(*crc) == checksum(head, &reply.entries);
    version(&mut head)?;
    let part = SettledPart {
        next_offset: Offset::new(head.try_get_u64().ok()?),
        end_term: Term::new(head.try_get_u64().ok()?),
        last_append: Timestamp::from_millis(head.try_get_i64().ok()?),
        first_tombstone: u64::try_from(head.try_get_i64().ok()?)
            .ok()
            .map(Offset::new),
        batches: reply.entries,
    };
    (is_sound && head.is_empty()).then_some(part)
}

fn checksum(head: &[u8], chunks: &[Bytes]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(head);
    chunks.iter().for_each(|chunk| hasher.update(chunk));
    hasher.finalize()
}

fn version(bytes: &mut &[u8]) -> Option<()> {
    (bytes.try_get_u8().ok()? == VERSION).then_some(())
}

/// Counts the message kinds that the bytes decode as, and asserts their round trips.
#[cfg(feature = "testing")]
pub(crate) fn count_round_trips(bytes: &[u8]) -> usize {
    let reply = PeerReply::of_head(Bytes::copy_from_slice(bytes));
    let again = [
        RecoveryRequest::decode(bytes).map(|ask| ask.encode()),
        Entries::decode(&reply).map(|entries| entries.encode().head),
        ReplicaLogSummary::decode(&reply).map(|summary| summary.encode().head),
    ];
    let sound = again.into_iter().flatten();
    sound.inspect(|again| assert_eq!(again, bytes)).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn asks_and_answers_read_back_and_no_cut_of_them_is_one() {
        let entries = RecoveryRequest::Entries {
            first: LogIndex::new(0x0102),
            end: LogIndex::new(0x0304),
        };
        let bytes = entries.encode();
        assert_eq!(
            bytes[..],
            [1, 0, 0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 0, 0, 0, 0, 3, 4]
        );
        for ask in [
            entries,
            RecoveryRequest::LeaderSummary,
            RecoveryRequest::LocalSummary,
            RecoveryRequest::Snapshot { from: 0 },
            RecoveryRequest::Snapshot { from: 9 },
        ] {
            let bytes = ask.encode();
            assert_eq!(RecoveryRequest::decode(&bytes), Some(ask));
            assert!((0..bytes.len()).all(|cut| RecoveryRequest::decode(&bytes[..cut]).is_none()));
        }
        let summary = ReplicaLogSummary {
            applied: LogIndex::new(8),
            first: LogIndex::ZERO,
            end: LogIndex::new(9),
            terms: vec![TermStart {
                term: Term::ZERO,
                index: LogIndex::ZERO,
                offset: Offset::ZERO,
            }],
            snapshot: Some(Bytes::from_static(b"snapshot")),
        };
        let reply = summary.encode();
        assert_eq!(ReplicaLogSummary::decode(&reply), Some(summary));
        for cut in 0..reply.head.len() {
            let cut = PeerReply {
                head: reply.head.slice(..cut),
                entries: reply.entries.clone(),
            };
            assert_eq!(ReplicaLogSummary::decode(&cut), None);
        }
        let snapshot = SnapshotReply(Bytes::from_static(b"snapshot"));
        let reply = snapshot.encode();
        assert_eq!(SnapshotReply::decode(&reply), Some(snapshot));
        let damaged = PeerReply {
            head: reply.head.clone(),
            entries: vec![Bytes::from_static(b"snapshop")],
        };
        assert_eq!(SnapshotReply::decode(&damaged), None);
        for cut in 0..reply.head.len() {
            let cut = PeerReply {
                head: reply.head.slice(..cut),
                entries: reply.entries.clone(),
            };
            assert_eq!(SnapshotReply::decode(&cut), None);
        }
    }
}
