//! Applies log entries to a partition and a state group: the input as consecutive batches, then as the payload of each
//! kind of entry.

use model::Timestamp;
use model::batch::control::{self, ControlKind};
use model::{Offset, Term};
use replication::fuzzing;

use crate::replication_decode::Cluster;

/// Every kind of Raft's own entries.
pub const KINDS: [ControlKind; 6] = [
    ControlKind::Blank,
    ControlKind::Membership,
    ControlKind::LogStart,
    ControlKind::Answer,
    ControlKind::Command,
    ControlKind::Clean,
];

/// One input.
pub fn run(data: &[u8]) {
    fuzzing::entries(data, Cluster::default());
    let mut log = Vec::new();
    for kind in KINDS {
        let mut entry = control::encode(kind, data, Timestamp::default());
        entry.stamp(Offset::ZERO, Term::new(1).expect("a term"));
        log.extend_from_slice(&entry.to_bytes());
    }
    let sound = fuzzing::entries(&log, Cluster::default());
    assert!(sound >= 2, "blanks and commands are always sound");
}
