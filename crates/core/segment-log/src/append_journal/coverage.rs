//! The *covered position* of the append journal, and the classification of damage below and above it.
//!
//! After a frame is synced, the ends of its logs are recorded, and then the position after the frame is recorded as
//! covered. Both become durable with the next sync of the recorded ends. If a frame below the covered position is lost,
//! a log that lacks its entries is therefore found damaged when it is opened. Damage above the covered position may
//! hide acknowledged entries of any log.

use std::path::PathBuf;

use crate::small_file::PayloadReader;

/// A position in the journal of one run. Stored with the recorded ends as three `u64`, while its journal file exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct JournalPosition {
    pub(super) run: u64,
    /// The number of frames in earlier files, which identifies the file.
    pub(super) frames_before: u64,
    pub(super) byte: u64,
}

impl JournalPosition {
    /// Whether the position belongs to `last_run` or a later run, so that no other run has changed the logs since.
    pub(crate) fn is_current(self, last_run: Option<u64>) -> bool {
        last_run <= Some(self.run)
    }

    pub(crate) fn encode(self) -> Vec<u8> {
        let fields = [self.run, self.frames_before, self.byte];
        fields.map(u64::to_be_bytes).concat()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut fields = PayloadReader::new(bytes);
        Some(Self {
            run: fields.u64()?,
            frames_before: fields.u64()?,
            byte: fields.u64()?,
        })
    }
}

/// A torn tail, corrected bit or damaged range in a journal file.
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
    /// Frames below the covered position are lost. The recorded ends show which logs needed them.
    Covered,
    /// Frames above the covered position are lost. Any log may lack acknowledged entries.
    Uncovered,
}

impl JournalFlaw {
    pub(super) fn log(&self) {
        let file = self.file.display();
        let byte = self.byte;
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
