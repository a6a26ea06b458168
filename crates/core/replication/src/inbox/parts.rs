//! Reassembles a snapshot from its parts.

use bytes::{Bytes, BytesMut};
use model::ReplicaId;
use peers::PeerRequest;
use segment_log::CHECKPOINT_BYTES_MAX;

use crate::raft::wire::SnapshotPart;

/// The parts received of the most recently started snapshot.
#[derive(Default)]
pub(super) struct SnapshotAssembler {
    begun: Option<PartialSnapshot>,
}

struct PartialSnapshot {
    from: ReplicaId,
    first: SnapshotPart,
    bytes: BytesMut,
}

impl SnapshotAssembler {
    /// Whether no snapshot is under way.
    pub(super) fn is_empty(&self) -> bool {
        self.begun.is_none()
    }

    /// Adds a part, and returns the header and bytes once the snapshot is complete. After an error the sender must
    /// start over.
    pub(super) fn take(
        &mut self,
        from: ReplicaId,
        request: &PeerRequest,
    ) -> Result<Option<(SnapshotPart, Bytes)>, &'static str> {
        let head = SnapshotPart::decode(&request.head);
        let (Some(head), [part]) = (head, &request.entries[..]) else {
            return Err("malformed snapshot part");
        };
        if head.bytes > CHECKPOINT_BYTES_MAX as u64 {
            return Err("the snapshot is too large to be stored");
        }
        let first = SnapshotPart { at: 0, ..head };
        let is_deposed = |begun: &PartialSnapshot| head.vote < begun.first.vote;
        if self.begun.as_ref().is_some_and(is_deposed) {
            return Err("a newer leader sends its own snapshot");
        }
        if head.at == 0 {
            self.begun = None;
            if part.len() as u64 == head.bytes {
                return Ok(Some((first, part.clone())));
            }
            let bytes = BytesMut::new();
            self.begun = Some(PartialSnapshot { from, first, bytes });
        }
        // Any error below discards the parts.
        let begun = self.begun.take();
        let follows = |begun: &PartialSnapshot| {
            (begun.from, begun.first) == (from, first) && begun.bytes.len() as u64 == head.at
        };
        let Some(mut begun) = begun.filter(follows) else {
            return Err("a part of the snapshot is missing");
        };
        begun.bytes.extend_from_slice(part);
        let have = begun.bytes.len() as u64;
        if have == head.bytes {
            return Ok(Some((first, begun.bytes.freeze())));
        }
        if part.is_empty() || have > head.bytes {
            return Err("the snapshot's size differs from its header");
        }
        self.begun = Some(begun);
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::Vote;
    use model::GroupId;
    use peers::RequestKind;

    const WHOLE: &[u8] = b"a large state";

    fn part(at: usize, end: usize) -> PeerRequest {
        part_under(4, at, end)
    }

    fn part_under(term: u64, at: usize, end: usize) -> PeerRequest {
        let head = SnapshotPart {
            vote: Vote::new_committed(term, 2),
            checksum: 7,
            bytes: WHOLE.len() as u64,
            at: at as u64,
        };
        PeerRequest {
            group: GroupId::METADATA,
            kind: RequestKind::Snapshot,
            head: head.encode(),
            entries: vec![Bytes::from_static(&WHOLE[at..end])],
        }
    }

    fn whole(taken: Result<Option<(SnapshotPart, Bytes)>, &str>) -> Option<Bytes> {
        taken.unwrap().map(|(_, bytes)| bytes)
    }

    #[test]
    fn no_part_is_kept_of_a_snapshot_that_is_too_large_to_store() {
        let largest = CHECKPOINT_BYTES_MAX as u64;
        for (bytes, is_kept) in [(largest, true), (largest + 1, false)] {
            let mut parts = SnapshotAssembler::default();
            let mut request = part(0, 5);
            let head = SnapshotPart::decode(&request.head).unwrap();
            request.head = SnapshotPart { bytes, ..head }.encode();
            assert_eq!(parts.take(ReplicaId::new(2), &request).is_ok(), is_kept);
            assert_eq!(parts.is_empty(), !is_kept);
        }
    }

    #[test]
    fn parts_are_assembled_and_a_missing_part_is_an_error() {
        let mut parts = SnapshotAssembler::default();
        let leader = ReplicaId::new(2);
        let other = ReplicaId::new(3);
        assert_eq!(whole(parts.take(leader, &part(0, 13))).unwrap(), WHOLE);
        assert_eq!(whole(parts.take(leader, &part(0, 5))), None);
        assert_eq!(whole(parts.take(leader, &part(5, 9))), None);
        assert_eq!(whole(parts.take(leader, &part(9, 13))).unwrap(), WHOLE);
        // A resend starts over.
        assert_eq!(whole(parts.take(leader, &part(0, 5))), None);
        assert_eq!(whole(parts.take(leader, &part(0, 5))), None);
        assert!(parts.take(leader, &part(9, 13)).is_err());
        assert!(parts.take(leader, &part(5, 9)).is_err(), "nothing is kept");
        assert_eq!(whole(parts.take(leader, &part(0, 5))), None);
        assert!(parts.take(other, &part(5, 9)).is_err());
        // A deposed leader does not interrupt its successor's snapshot.
        assert_eq!(whole(parts.take(leader, &part(0, 5))), None);
        assert!(parts.take(other, &part_under(3, 0, 5)).is_err());
        assert_eq!(whole(parts.take(leader, &part(5, 13))).unwrap(), WHOLE);
    }
}
