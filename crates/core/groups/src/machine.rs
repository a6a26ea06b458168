//! A coordinator's replicated state machine.
//!
//! ```text
//! u8  the format version, 1; then the entry or the whole state, in postcard (https://postcard.jamesmunns.com)
//! ```
//!
//! A snapshot with transactional ids or pending offsets has version 2, and those two maps after the state. Metadata
//! format 12 keeps it and their entries from older brokers.
//!
//! postcard encodes fields and variants by position. To change a stored type, ship the reader one release before the
//! writer: in a rolling upgrade, a replica of the older release stops at an entry that it cannot read.

use bytes::Bytes;
use model::TransactionalId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::describe::{GroupOverview, listing};
use super::pending_offsets::{GroupAndProducer, PendingOffsets};
use super::state::{CoordinatorChange, CoordinatorEntry, CoordinatorState};
use super::transactions::{TransactionPhase, TransactionRecord};

const VERSION: u8 = 1;
const VERSION_WITH_TRANSACTIONS: u8 = 2;

/// The result of an entry that was applied.
pub(crate) const APPLIED: &[u8] = &[1];

/// The result of an entry decided against another state version.
pub(crate) const SUPERSEDED: &[u8] = &[0];

/// Applies entries to the groups.
#[derive(Debug, Default)]
pub struct GroupsMachine {
    groups: CoordinatorState,
}

impl GroupsMachine {
    #[cfg(test)]
    pub(crate) fn with(groups: CoordinatorState) -> Self {
        Self { groups }
    }

    /// The groups as they are applied here.
    pub(crate) fn groups(&self) -> &CoordinatorState {
        &self.groups
    }

    /// The index of the metadata that the last entry was decided against.
    pub fn metadata_index(&self) -> u64 {
        self.groups.metadata
    }

    /// Every group, sorted by name.
    pub fn overviews(&self) -> impl Iterator<Item = GroupOverview> {
        (self.groups.groups.iter()).map(|(name, kept)| listing(name, &kept.group))
    }

    /// Applies an entry and returns its result. Fails if the entry cannot be read.
    pub fn apply(&mut self, command: &[u8]) -> Result<Bytes, String> {
        let entry: CoordinatorEntry = decode(command)?;
        let is_taken = self.groups.apply(entry);
        Ok(Bytes::from_static(if is_taken {
            APPLIED
        } else {
            SUPERSEDED
        }))
    }

    /// Like [`GroupsMachine::apply`], in a log that has lost entries: a later version than the state's is no conflict.
    pub fn apply_after_loss(&mut self, command: &[u8]) -> Result<(), String> {
        let entry: CoordinatorEntry = decode(command)?;
        self.groups.version = self.groups.version.max(entry.version);
        self.groups.apply(entry);
        Ok(())
    }

    /// Whether an entry does nothing but delete, or decide transactions: a timeout must pass on a full disk.
    pub fn only_deletes(command: &[u8]) -> bool {
        let frees = |change: &CoordinatorChange| match change {
            CoordinatorChange::Transaction { record, .. } => record
                .as_ref()
                .is_none_or(|it| matches!(it.phase, TransactionPhase::Ending(..))),
            CoordinatorChange::Pending { offsets, .. } => {
                offsets.as_ref().is_none_or(|it| it.bytes() == 0)
            }
            other => is_deletion(other),
        };
        decode(command).is_ok_and(|entry: CoordinatorEntry| entry.changes.iter().all(frees))
    }

    /// Whether any change of an entry is a deletion.
    pub fn deletes(command: &[u8]) -> bool {
        decode(command).is_ok_and(|entry: CoordinatorEntry| entry.changes.iter().any(is_deletion))
    }

    /// Encodes the whole state.
    pub fn snapshot(&self) -> Bytes {
        let (state, records) = (&self.groups, self.transactions());
        let encoded = match records.is_empty() && state.pending.is_empty() {
            true => encode(state),
            false => encode_as(VERSION_WITH_TRANSACTIONS, &(state, records, &state.pending)),
        };
        // Encoding the in-memory state cannot fail.
        encoded.unwrap_or_default()
    }

    /// Replaces the state. Fails if the snapshot cannot be read.
    pub fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        let (state, records, pending) = decode_snapshot::<StoredTransaction>(snapshot)?;
        self.groups = state;
        for (id, record) in records {
            self.groups.transactions.put(id, Some(record));
        }
        for (key, offsets) in pending {
            self.groups.put_pending(key, Some(offsets));
        }
        Ok(())
    }

    /// Fails where [`Self::restore`] would, but keeps no transactional id in memory.
    pub fn check(snapshot: &[u8]) -> Result<(), String> {
        decode_snapshot::<DiscardedTransaction>(snapshot).map(drop)
    }
}

type StoredTransaction = (TransactionalId, TransactionRecord);

/// Is decoded like a [`StoredTransaction`], and takes no memory.
#[derive(Deserialize)]
#[serde(from = "StoredTransaction")]
struct DiscardedTransaction;

impl From<StoredTransaction> for DiscardedTransaction {
    fn from(_: StoredTransaction) -> Self {
        Self
    }
}

/// The state, its transactions and its pending offsets. postcard writes a map like a list of pairs.
type SnapshotSections<T> = (
    CoordinatorState,
    Vec<T>,
    Vec<(GroupAndProducer, PendingOffsets)>,
);

fn decode_snapshot<T: DeserializeOwned>(snapshot: &[u8]) -> Result<SnapshotSections<T>, String> {
    match snapshot.first() {
        Some(&VERSION) => Ok((decode(snapshot)?, Vec::new(), Vec::new())),
        _ => decode_as(VERSION_WITH_TRANSACTIONS, snapshot),
    }
}

fn is_deletion(change: &CoordinatorChange) -> bool {
    use CoordinatorChange::{Forget, Remove};
    matches!(change, Forget { .. } | Remove { .. })
}

/// Encodes an entry or a snapshot with its format version.
pub(crate) fn encode(value: &impl Serialize) -> Result<Bytes, String> {
    encode_as(VERSION, value)
}

fn encode_as(version: u8, value: &impl Serialize) -> Result<Bytes, String> {
    let written = postcard::to_extend(value, vec![version]);
    written.map(Bytes::from).map_err(|error| error.to_string())
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    decode_as(VERSION, bytes)
}

fn decode_as<T: DeserializeOwned>(known: u8, bytes: &[u8]) -> Result<T, String> {
    let wrong = |what: &str| format!("what is stored of consumer groups cannot be read: {what}");
    match bytes.split_first() {
        Some((version, body)) if *version == known => match postcard::take_from_bytes(body) {
            Ok((value, [])) => Ok(value),
            Ok(_) => Err(wrong("it has trailing bytes")),
            Err(error) => Err(wrong(&error.to_string())),
        },
        Some((version, _)) => Err(wrong(&format!(
            "it has version {version}, and this broker reads version {known}: upgrade it"
        ))),
        None => Err(wrong("it is empty")),
    }
}
