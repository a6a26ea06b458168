//! How far the recorded ends cover the append journal, and what follows for damage to it.
//!
//! The ends of a frame's logs are recorded after its sync, and then the position after the frame. Both become durable
//! with the next sync of the recorded ends. So a log that lacks entries of a frame below that position is found damaged
//! when it is opened. Damage above it may hide acknowledged entries of any log.

use std::path::PathBuf;

use crate::small_file::PayloadReader;

/// A position in the journal of one run. Stored with the recorded ends as three `u64`, while that file exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct JournalPosition {
    pub(super) run: u64,
    /// Names the file.
    pub(super) frames_before: u64,
    pub(super) byte: u64,
}

impl JournalPosition {
    /// Whether no later run has changed the logs since.
    pub(crate) fn is_current(self, last_run: Option<u64>) -> bool {
        last_run <= Some(self.run)
    }

    pub(crate) fn encode(self) -> Vec<u8> {
        let fields = [self.run, self.frames_before, self.byte];
        fields.map(u64::to_be_bytes).concat()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut fields = PayloadReader(bytes);
        Some(Self {
            run: fields.u64()?,
            frames_before: fields.u64()?,
            byte: fields.u64()?,
        })
    }
}

/// Something wrong with a journal file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JournalFlaw {
    pub(crate) file: PathBuf,
    pub(crate) byte: u64,
    pub(crate) kind: JournalFlawKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JournalFlawKind {
    /// An incomplete frame, which was never acknowledged.
    TornTail,
    CorrectedBit,
    /// Frames are lost, and the recorded ends show which logs need them.
    Covered,
    /// Frames are lost, of any log.
    Uncovered,
}

impl JournalFlaw {
    pub(super) fn log(&self) {
        let (file, byte) = (self.file.display(), self.byte);
        match self.kind {
            JournalFlawKind::TornTail => {
                tracing::warn!(%file, byte, "cut a torn tail off the append journal");
            }
            JournalFlawKind::CorrectedBit => {
                tracing::error!(%file, byte, "corrected a flipped bit in a journal; nothing is lost, check the disk");
            }
            JournalFlawKind::Covered | JournalFlawKind::Uncovered => {
                tracing::error!(%file, byte, "the append journal is damaged or missing; each log that lacks recorded entries is reported when it is opened");
            }
        }
    }
}
