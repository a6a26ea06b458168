//! Network conditions: delay, loss, duplication and corruption.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use peers::RequestKind;
use strandline_tests::chance::Chance;

use crate::coverage::Fault;

#[derive(Clone, Debug)]
pub(crate) struct Weather {
    pub(crate) delay: Range<Duration>,
    /// Extra delay for non-urgent requests.
    pub(crate) hold_up: Range<Duration>,
    /// In a million messages, how many break their connection.
    pub(crate) resets: u64,
    /// In a million requests of Raft, how many arrive twice.
    pub(crate) duplicates: u64,
    /// Corruptions per million appends. The rarer snapshots and entry reads get ten times the rate.
    pub(crate) corruptions: u64,
}

impl Weather {
    pub(crate) fn fair() -> Self {
        Self {
            delay: Duration::from_micros(100)..Duration::from_millis(2),
            hold_up: Duration::ZERO..Duration::ZERO,
            resets: 0,
            duplicates: 0,
            corruptions: 0,
        }
    }

    /// Bad in every respect.
    pub(crate) fn foul(chance: &mut Chance) -> Self {
        let mut longest = || Duration::from_millis(2 + chance.below(200));
        Self {
            delay: Duration::from_micros(100)..longest(),
            hold_up: Duration::ZERO..longest(),
            resets: 1 + chance.below(30_000),
            duplicates: 1 + chance.below(100_000),
            corruptions: 1 + chance.below(20_000),
        }
    }

    /// Copies the parameter that `fault` affects from `other`.
    pub(crate) fn turn(&mut self, fault: Fault, other: &Self) {
        match fault {
            Fault::Delay => self.delay = other.delay.clone(),
            Fault::Reordering => self.hold_up = other.hold_up.clone(),
            Fault::Duplication => self.duplicates = other.duplicates,
            Fault::Corruption => self.corruptions = other.corruptions,
            _ => self.resets = other.resets,
        }
    }

    /// Occasionally corrupts replicated entries, and returns a description.
    pub(super) fn harm(
        &self,
        kind: RequestKind,
        entries: &mut [Bytes],
        chance: &mut Chance,
    ) -> Option<String> {
        let rate = match kind {
            _ if self.corruptions == 0 => return None,
            RequestKind::Append => self.corruptions,
            RequestKind::Snapshot | RequestKind::ReadEntries => self.corruptions * 10,
            _ => return None,
        };
        if entries.is_empty() || chance.below(1_000_000) >= rate {
            return None;
        }
        let entry = &mut entries[chance.index(entries.len())];
        let at = chance.index(entry.len());
        if chance.below(3) == 0 {
            entry.truncate(at);
            return Some(format!("cut at byte {at}"));
        }
        let mut bytes = entry.to_vec();
        *bytes.get_mut(at)? ^= 1 << chance.below(8);
        *entry = bytes.into();
        Some(format!("a bit of byte {at} turns"))
    }
}
