//! The log position of a state. A checkpoint or snapshot is a position, then the machine's bytes.
//!
//! ```text
//! u8   version: 1, or 2 in a snapshot that relies on settled files for the records up to P
//! u8   1 if an entry was applied, then u64 term, u64 index of the last one: P
//! u64  the end offset of P (exclusive)
//! u8   1 if the members come from an entry, then u64 term, u64 index of it
//! ...  the members, see `membership`
//! ```
//! The position has no checksum of its own, because the file that stores it has one.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use model::{LogIndex, Offset, Term};
use segment_log::SettledEnd;

use super::membership;
use super::types::{RaftLogId, SnapshotMeta, StoredMembership, raft_id};

const VERSION: u8 = 1;
const VERSION_SETTLED: u8 = 2;

/// Converts a checkpoint to a snapshot whose records are kept in settled files. The records below any other snapshot
/// are deleted.
pub(crate) fn relying_on_settled(checkpoint: &[u8]) -> Bytes {
    [&[VERSION_SETTLED], checkpoint.get(1..).unwrap_or_default()]
        .concat()
        .into()
}

/// How far a snapshot relies on settled files, if it does.
pub(crate) fn settled_end_of(mut snapshot: &[u8]) -> Option<SettledEnd> {
    snapshot.first().filter(|it| **it == VERSION_SETTLED)?;
    let position = AppliedPosition::decode(&mut snapshot)?;
    Some(SettledEnd {
        offset: position.high_watermark,
        term: Term::new(*position.last?.leader_id)?,
    })
}

/// The last applied entry, with the high watermark and membership at that entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AppliedPosition {
    pub(crate) last: Option<RaftLogId>,
    pub(crate) high_watermark: Offset,
    pub(crate) membership: StoredMembership,
}

impl AppliedPosition {
    /// The first entry that was not applied.
    pub(crate) fn next(&self) -> LogIndex {
        self.last
            .map_or(LogIndex::ZERO, |last| LogIndex::new(last.index + 1))
    }

    pub(crate) fn meta(&self) -> SnapshotMeta {
        SnapshotMeta {
            last_log_id: self.last,
            last_membership: self.membership.clone(),
        }
    }

    pub(crate) fn encode(&self, bytes: &mut BytesMut) {
        bytes.put_u8(VERSION);
        put_id(bytes, self.last);
        bytes.put_u64(self.high_watermark.get());
        put_id(bytes, *self.membership.log_id());
        bytes.put(membership::encode(self.membership.membership()));
    }

    /// Decodes a position, and advances `bytes` past it.
    pub(crate) fn decode(bytes: &mut impl Buf) -> Option<Self> {
        if !matches!(bytes.try_get_u8().ok()?, VERSION | VERSION_SETTLED) {
            return None;
        }
        let last = get_id(bytes)?;
        let high_watermark = Offset::new(bytes.try_get_u64().ok()?);
        let members_at = get_id(bytes)?;
        Some(Self {
            last,
            high_watermark,
            membership: StoredMembership::new(members_at, membership::decode(bytes)?),
        })
    }
}

pub(super) fn put_id(bytes: &mut BytesMut, id: Option<RaftLogId>) {
    bytes.put_u8(u8::from(id.is_some()));
    if let Some(id) = id {
        bytes.put_u64(*id.leader_id);
        bytes.put_u64(id.index);
    }
}

/// The outer `None` means malformed bytes.
pub(super) fn get_id(bytes: &mut impl Buf) -> Option<Option<RaftLogId>> {
    match bytes.try_get_u8().ok()? {
        0 => Some(None),
        1 => {
            let term = bytes.try_get_u64().ok()?;
            Some(Some(raft_id(term, bytes.try_get_u64().ok()?)))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_reads_back_and_no_cut_of_it_panics() {
        let members = membership::of_voters(&[model::ReplicaId::new(7)]).unwrap();
        let position = AppliedPosition {
            last: Some(raft_id(3, 9)),
            high_watermark: Offset::new(5),
            membership: StoredMembership::new(Some(raft_id(0, 0)), members),
        };
        let mut bytes = BytesMut::new();
        position.encode(&mut bytes);
        assert_eq!(bytes[..2], [1, 1]);
        assert_eq!(AppliedPosition::decode(&mut &bytes[..]), Some(position));
        assert!((0..bytes.len()).all(|cut| AppliedPosition::decode(&mut &bytes[..cut]).is_none()));
    }
}
