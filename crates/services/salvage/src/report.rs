//! What a repair has found and lost. `strand log repair --json` prints it.

use std::path::PathBuf;

use segment_log::salvage::FileFault;
use serde::{Deserialize, Serialize};

/// The result of a repair, or of its dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepairReport {
    /// The damaged and missing files.
    pub damaged: Vec<DamagedFile>,
    /// What could not be kept.
    pub lost: Vec<RepairLoss>,
    /// The number of logs that were verified.
    pub logs_checked: u64,
    /// The number of logs that were left alone, because the broker repairs them from other replicas.
    pub logs_replicated: u64,
    /// The directory with the replaced files, relative to the data directory. `None` until files have changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set_aside: Option<PathBuf>,
}

/// A report in one word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RepairVerdict {
    /// Nothing needs a repair.
    Whole,
    /// Files are rebuilt, and nothing is lost.
    Repaired,
    /// The broker starts, but something is lost.
    Lost,
}

/// A damaged or missing file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamagedFile {
    /// Relative to the data directory.
    pub file: PathBuf,
    /// What is wrong with it.
    pub reason: String,
}

/// Something that a repair could not keep. Each kind has only some of the fields.
#[allow(missing_docs)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RepairLoss {
    pub kind: RepairLossKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partition: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_offset: Option<u64>,
    /// Exclusive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub end_offset: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vhost: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue: Option<String>,
    /// How many records, messages or entries; `None` if that is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
    /// The same as a sentence, with its consequence.
    pub description: String,
}

/// What kind of thing is lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RepairLossKind {
    /// A range of a partition's offsets.
    Records,
    /// Messages of a queue.
    Messages,
    /// Changes of the metadata, the topology, committed offsets or a partition's state.
    #[default]
    Changes,
    /// The name and the configs of a topic or queue, whose contents are kept under a new name.
    Name,
    /// Damage to a journal may hide further losses.
    Unknown,
}

impl RepairReport {
    /// The report in one word.
    pub fn verdict(&self) -> RepairVerdict {
        match (self.damaged.is_empty(), self.lost.is_empty()) {
            (_, false) => RepairVerdict::Lost,
            (false, true) => RepairVerdict::Repaired,
            (true, true) => RepairVerdict::Whole,
        }
    }

    pub(crate) fn add_faults(&mut self, faults: &[FileFault]) {
        self.damaged.extend(faults.iter().map(|fault| DamagedFile {
            file: fault.file.clone(),
            reason: fault.reason.clone(),
        }));
    }
}

impl RepairLoss {
    pub(crate) fn new(kind: RepairLossKind, count: Option<u64>, description: String) -> Self {
        Self {
            kind,
            count,
            description,
            ..Self::default()
        }
    }
}
