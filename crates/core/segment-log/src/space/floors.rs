//! Computes each priority's *floor*: the free space that its writes must leave for the higher priorities, which are
//! listed below it here. This module does no I/O.
//!
//! ```text
//! Producing   ─ leaves 2 MiB, the rest of the debts, and a segment of each log that may have dead letters to
//! Forwarding  ─ leaves 3 MiB, a segment of each log with messages and two files for the cleaner to
//! Committing  ─ leaves 512 KiB, half of the consuming debt and the other large checkpoints to
//! Moving      ─ leaves 512 KiB to
//! Consuming   ─ leaves half of the slack and the large checkpoints of logs with messages to
//! Freeing     ─ leaves the other half to Raft's own entries, journals, indexes and small files
//! ```

use model::{SpaceDebt, SpacePriority};

/// The fixed part of the *slack*, the space kept for small writes. Each open log adds `SLACK_BYTES_PER_LOG`.
const SLACK_BYTES: u64 = 1 << 20;
/// Enough for two blocks: one for an entry and one for a small file.
const SLACK_BYTES_PER_LOG: u64 = 8 << 10;
const CONSUMING_BYTES: u64 = 512 << 10;
const MOVING_BYTES: u64 = 512 << 10;
/// Enough for a segment of each coordinator, whose logs are trimmed at each segment's end.
const COMMITTING_BYTES: u64 = 3 << 20;
const FORWARDING_BYTES: u64 = 2 << 20;

/// The space that must be kept free for one log, in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LogDemand {
    pub(super) debt: SpaceDebt,
    /// Whether the log has had a debt since it was opened.
    pub(super) holds_messages: bool,
    /// The size of the log's largest segment. Queue messages are copied out of a segment before it is deleted.
    pub(super) largest_segment: u64,
    /// The size of the log's checkpoint, or 0 if the slack covers it.
    pub(super) state: u64,
}

#[derive(Debug, Default)]
pub(super) struct SpaceFloors {
    /// For each priority, the bytes that all logs need kept free beyond the floor of the next higher one.
    steps: [u64; 5],
    /// The largest file of any compacted log. One log is cleaned at a time.
    pub(super) cleaned_bytes: u64,
}

impl SpaceFloors {
    pub(super) fn replace(&mut self, old: LogDemand, new: LogDemand) {
        for ((sum, old), new) in self.steps.iter_mut().zip(old.steps()).zip(new.steps()) {
            *sum = sum.wrapping_sub(old).wrapping_add(new);
        }
    }

    /// The bytes that must stay free after a write of this priority.
    pub(super) fn of(&self, priority: SpacePriority, open_logs: u64) -> u64 {
        let half_slack = (SLACK_BYTES + SLACK_BYTES_PER_LOG * open_logs) / 2;
        let fixed = [
            FORWARDING_BYTES,
            // A new settled file may hold the records of both an old settled file and a segment.
            COMMITTING_BYTES + 2 * self.cleaned_bytes,
            MOVING_BYTES,
            CONSUMING_BYTES,
            half_slack,
        ];
        let steps = self.steps.iter().zip(fixed).skip(priority as usize);
        half_slack + steps.map(|(demand, fixed)| demand + fixed).sum::<u64>()
    }
}

impl LogDemand {
    fn steps(self) -> [u64; 5] {
        let SpaceDebt {
            consuming,
            forwarding,
        } = self.debt;
        let segment_if = |debt: u64| if debt > 0 { self.largest_segment } else { 0 };
        // A new checkpoint and a new snapshot are written before the old ones are deleted.
        let (of_messages, of_others) = match self.holds_messages {
            true => (2 * self.state, 0),
            false => (0, 2 * self.state),
        };
        [
            consuming / 2 + forwarding + segment_if(forwarding),
            segment_if(consuming),
            consuming / 2 + of_others,
            0,
            of_messages,
        ]
    }
}
