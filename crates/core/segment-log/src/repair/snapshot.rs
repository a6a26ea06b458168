//! Replaces a damaged log's snapshot, and moves the log start back if the replacement is older.

use std::path::PathBuf;

use bytes::Bytes;
use model::{LogId, LogIndex, Offset};

use super::LogRepair;
use super::ends::AdoptError;
use super::survey::io_error;
use crate::disk::durable::remove_file_durably;
use crate::error::CheckpointError;
use crate::log::{SNAPSHOT_FILE, read_state_file, write_state_file};
use crate::start_file::{START_FILE, StoredLogStart};
use crate::term_table::{TERM_FILE, TermStart, TermTable};

impl LogRepair {
    /// Marks the snapshot as lost if it is among the suspects.
    pub(super) fn doubt_snapshot(&mut self, suspects: &[PathBuf]) {
        if suspects.contains(&self.path.join(SNAPSHOT_FILE)) {
            self.lost_snapshot = Some(match self.read_snapshot() {
                Err(error) => error.to_string(),
                Ok(None) => "it is missing".to_owned(),
                Ok(Some(_)) => "it does not reach up to the first entry of the log".to_owned(),
            });
        }
    }

    /// Reads the log's snapshot, if any. Blocks.
    pub fn read_snapshot(&self) -> Result<Option<Bytes>, CheckpointError> {
        read_state_file(&self.shared, &self.path, SNAPSHOT_FILE, LogIndex::ZERO)
    }

    /// Replaces the snapshot durably. Call [`LogRepair::start_after`] or [`LogRepair::start_before`] next. Blocks.
    pub fn write_snapshot(&mut self, bytes: &[u8]) -> Result<(), CheckpointError> {
        let shared = &self.shared;
        let path = &self.path;
        write_state_file(shared, path, SNAPSHOT_FILE, LogIndex::ZERO, bytes)
    }

    /// Removes the snapshot durably, for a log that starts at its first entry. Blocks.
    pub fn remove_snapshot(&mut self) -> Result<(), CheckpointError> {
        let file = self.path.join(SNAPSHOT_FILE);
        let removed = remove_file_durably(&*self.shared.disk, &file);
        removed.map_err(|source| CheckpointError::Io { file, source })
    }

    /// Moves the log start back to just after `start`, the position of the stored snapshot, or to the very beginning.
    /// Entries purged since become missing and must be copied. `terms` come from a log that holds them as committed.
    /// Blocks; can be retried after an error.
    pub fn start_before(
        &mut self,
        start: Option<(LogId, Offset)>,
        terms: &[TermStart],
    ) -> Result<(), AdoptError> {
        let first = start.map_or(LogIndex::ZERO, |(upto, _)| upto.index.next());
        let table = self.longer_table(first, terms);
        let table = table.ok_or(AdoptError::Senseless { first })?;
        let disk = self.shared.disk.clone();
        let terms_file = self.path.join(TERM_FILE);
        let start_file = self.path.join(START_FILE);
        // Write the table first: extra terms are harmless, missing ones are not.
        let written = table.write(&*disk, &self.path);
        written.map_err(io_error(&terms_file))?;
        self.terms = table;
        self.start = start.map(|(purged, offset)| StoredLogStart { purged, offset });
        let moved = match self.start {
            Some(start) => start.write(&*disk, &self.path),
            None => remove_file_durably(&*disk, &start_file),
        };
        moved.map_err(io_error(&start_file))?;
        self.lost_snapshot = None;
        self.index = None;
        Ok(self.survey(&self.suspects())?)
    }

    /// The log's terms, preceded by another replica's terms from `first` on.
    fn longer_table(&self, first: LogIndex, terms: &[TermStart]) -> Option<TermTable> {
        let own = self.terms.starts();
        let ahead = |start: &&TermStart| own.first().is_none_or(|own| start.term < own.term);
        let mut table = TermTable::default();
        for start in terms.iter().filter(ahead).chain(own) {
            table.push(*start);
        }
        table.trim(first);
        let starts = table.starts();
        let ascends = starts.is_sorted_by(|a, b| a.term < b.term && a.index < b.index);
        let reaches = starts.first().is_some_and(|start| start.index <= first);
        (ascends && reaches).then_some(table)
    }
}
