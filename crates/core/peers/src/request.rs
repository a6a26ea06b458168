//! Requests and replies between replicas. Their payloads are opaque to the transport.

use bytes::Bytes;
use model::GroupId;

/// A request from one replica to a group on another broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerRequest {
    /// The group of both the sender and the receiver.
    pub group: GroupId,
    /// The request type.
    pub kind: RequestKind,
    /// A small header, encoded by the sender.
    pub head: Bytes,
    /// Record batches in their on-disk format. The sending transport does not copy them.
    pub entries: Vec<Bytes>,
}

/// The answer to a [`PeerRequest`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerReply {
    /// A small header, encoded by the responder.
    pub head: Bytes,
    /// Record batches in their on-disk format.
    pub entries: Vec<Bytes>,
}

/// The type of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RequestKind {
    /// Raft's AppendEntries, with entries or to advance the commit index.
    Append,
    /// Raft's AppendEntries without entries, as a liveness signal. Batched per peer for a few milliseconds.
    Heartbeat,
    /// Raft's RequestVote.
    Vote,
    /// Raft's PreVote: a trial vote that does not increment the term.
    PreVote,
    /// Raft's InstallSnapshot.
    Snapshot,
    /// A leader transfers its leadership.
    TransferLeader,
    /// A command for a state group, forwarded to its leader.
    Propose,
    /// Reads entries and log state for a replica that has damaged entries or is in doubt.
    ReadEntries,
    /// A hibernating leader asks a follower to hibernate too.
    Hibernate,
    /// A broker-level heartbeat for all resting and hibernating groups that the sender leads.
    Pulse,
    /// Reads the leader's applied index. The reply's head is that index plus one, as a big-endian u64. Newer
    /// brokers add a byte: 1 if the replica serves the group under its lease, else 0.
    AppliedIndex,
    /// A request to the broker itself, at [`GroupId::SERVICE`]. It may stay unanswered for seconds.
    Service,
    /// A small service request that must not wait behind the others, and may overtake them.
    UrgentService,
    /// A follower that serves consumers asks to be told of each commit at once, for the rest of the leader's term.
    WatchCommits,
    /// The last heartbeat of a quiet group that starts resting: the group stays awake, but pulses replace its
    /// heartbeats.
    Rest,
}

impl RequestKind {
    /// Every kind, indexed by its number on the wire.
    pub const ALL: [Self; 15] = [
        Self::Append,
        Self::Heartbeat,
        Self::Vote,
        Self::PreVote,
        Self::Snapshot,
        Self::TransferLeader,
        Self::Propose,
        Self::ReadEntries,
        Self::Hibernate,
        Self::Pulse,
        Self::AppliedIndex,
        Self::Service,
        Self::UrgentService,
        Self::WatchCommits,
        Self::Rest,
    ];

    /// The number on the wire.
    pub const fn number(self) -> u8 {
        self as u8
    }

    /// The kind with this number.
    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.get(usize::from(number)).copied()
    }

    /// Whether requests of this kind are delayed briefly, so that those of many groups share one frame.
    pub(crate) const fn is_gathered(self) -> bool {
        matches!(self, Self::Heartbeat | Self::Rest)
    }

    /// Whether this kind is sent before all others: it is small, and elections or sessions depend on it.
    pub const fn is_urgent(self) -> bool {
        match self {
            Self::Heartbeat
            | Self::Vote
            | Self::PreVote
            | Self::TransferLeader
            | Self::Hibernate
            | Self::Pulse
            | Self::AppliedIndex
            | Self::UrgentService
            | Self::WatchCommits
            | Self::Rest => true,
            Self::Append | Self::Snapshot | Self::Propose | Self::ReadEntries | Self::Service => {
                false
            }
        }
    }
}

impl PeerRequest {
    /// The total size of the head and the entries, in bytes.
    pub fn payload_bytes(&self) -> usize {
        self.head.len() + self.entries.iter().map(Bytes::len).sum::<usize>()
    }
}

impl PeerReply {
    /// A reply without entries.
    pub fn of_head(head: impl Into<Bytes>) -> Self {
        Self {
            head: head.into(),
            entries: Vec::new(),
        }
    }

    /// The total size of the head and the entries, in bytes.
    pub fn payload_bytes(&self) -> usize {
        self.head.len() + self.entries.iter().map(Bytes::len).sum::<usize>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_is_found_by_its_number_and_no_other_number_is_one() {
        for kind in RequestKind::ALL {
            assert_eq!(RequestKind::from_number(kind.number()), Some(kind));
        }
        let first_unknown = RequestKind::ALL.len() as u8;
        assert!((first_unknown..=u8::MAX).all(|n| RequestKind::from_number(n).is_none()));
    }
}
