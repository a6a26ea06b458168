//! Reads the journal's files in order, skipping damage, and groups their valid writes by segment file.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use model::FilePosition;

use super::coverage::{JournalFlaw, JournalFlawKind, JournalPosition};
use super::files::{self, StoredJournal};
use super::frame::AppendRecord;
use super::scan::JournalScan;
use crate::disk::{Disk, DiskFile};
use crate::journal::JournalError;
use crate::recorded_ends::EndPosition;
use crate::repair::TolerantFile;

/// Limits the read of an overlong file, in bytes.
const FILE_BYTES_MAX: u64 = 1 << 30;

/// Locates a frame in the journal. Locations compare in the order in which the frames were written.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct FrameLocation {
    /// The index of the frame's file in the journal.
    file: usize,
    /// The frame's position in that file.
    byte: usize,
}

/// The writes to replay into one segment file.
pub(crate) struct SegmentWrites<'a> {
    pub(super) log: PathBuf,
    /// The log's end after these writes.
    pub(super) end: EndPosition,
    pub(crate) writes: Vec<ReplayedWrite<'a>>,
}

pub(crate) struct ReplayedWrite<'a> {
    pub(crate) position: u64,
    pub(crate) bytes: &'a [u8],
    /// Whether a later frame is lost, which may have invalidated this write.
    may_be_stale: bool,
}

impl ReplayedWrite<'_> {
    /// Whether this write must be skipped: a lost frame may have invalidated it for a truncation, and the segment file
    /// holds different, non-zero bytes at its position.
    pub(crate) fn is_superseded(&self, file: &dyn DiskFile) -> io::Result<bool> {
        if !self.may_be_stale {
            return Ok(false);
        }
        let stored = file.length().saturating_sub(self.position);
        let mut stored = vec![0; stored.min(self.bytes.len() as u64) as usize];
        if !stored.is_empty() {
            file.read_at(FilePosition::new(self.position), &mut stored)?;
        }
        let mut pairs = stored.iter().zip(self.bytes);
        Ok(pairs.any(|(stored, journaled)| *stored != 0 && stored != journaled))
    }
}

/// A journal after a first pass over its files. Each pass holds one file in memory at a time.
pub(crate) struct JournalReplay<'a> {
    disk: &'a dyn Disk,
    journal: &'a [StoredJournal],
    /// The last invalidation of each log.
    forgotten: BTreeMap<PathBuf, FrameLocation>,
    last_damage: Option<FrameLocation>,
    pub(crate) flaws: Vec<JournalFlaw>,
}

impl<'a> JournalReplay<'a> {
    /// Makes the first pass, which finds the flaws and the invalidations. `covered` is the covered position that was
    /// stored with the recorded ends.
    pub(crate) fn read(
        disk: &'a dyn Disk,
        journal: &'a [StoredJournal],
        covered: Option<JournalPosition>,
    ) -> Result<Self, JournalError> {
        let mut replay = Self {
            disk,
            journal,
            forgotten: BTreeMap::new(),
            last_damage: None,
            flaws: Vec::new(),
        };
        // The maximum over all files: a crash may bring back an empty file that was abandoned while its predecessor
        // grew.
        let mut next_number = 0;
        for (file, stored) in journal.iter().enumerate() {
            let Some(mut bytes) = replay.bytes_of(stored)? else {
                continue;
            };
            let mut scan = JournalScan::of(&mut bytes);
            next_number = stored
                .next_number(scan.frames.len() as u64)
                .max(next_number);
            let next = journal.get(file + 1);
            let lacks_frames = next.is_some_and(|next| next.frames_before > next_number);
            let is_short = covered.is_some_and(|covered| {
                stored.at(0) <= covered
                    && covered <= stored.at(u64::MAX)
                    && covered.byte > scan.end as u64
            });
            let ends_in_damage = scan.damaged.last().is_some_and(|it| it.end == usize::MAX);
            if !ends_in_damage && (is_short || (lacks_frames && scan.damaged.is_empty())) {
                scan.damaged.push(scan.end..usize::MAX);
                scan.is_torn = false;
            }
            replay.add_flaws(file, stored, &scan, covered);
            for (byte, record) in scan.records(&bytes) {
                if let AppendRecord::Forgotten { log } = record {
                    replay.forgotten.insert(log, FrameLocation { file, byte });
                }
            }
        }
        let missing = covered.map(|covered| files::name(covered.run, covered.frames_before));
        if let Some(file) = missing.filter(|name| journal.iter().all(|it| it.path != *name)) {
            replay.last_damage = Some(FrameLocation {
                file: journal.len(),
                byte: 0,
            });
            replay.flaws.push(JournalFlaw {
                file,
                byte: 0,
                kind: JournalFlawKind::Uncovered,
            });
        }
        Ok(replay)
    }

    /// Whether logs may lack acknowledged entries above their recorded ends, unless the page cache has kept them.
    pub(crate) fn hides_entries(&self) -> bool {
        let mut flaws = self.flaws.iter();
        flaws.any(|flaw| flaw.kind == JournalFlawKind::Uncovered)
    }

    /// Passes the valid writes of the wanted logs to `visit`, once for each journal file and segment file.
    pub(crate) fn visit(
        &self,
        is_wanted: impl Fn(&Path) -> bool,
        mut visit: impl FnMut(PathBuf, &SegmentWrites<'_>) -> Result<(), JournalError>,
    ) -> Result<(), JournalError> {
        for (file, stored) in self.journal.iter().enumerate() {
            let Some(mut bytes) = self.bytes_of(stored)? else {
                continue;
            };
            let scan = JournalScan::of(&mut bytes);
            let mut segments: BTreeMap<PathBuf, SegmentWrites<'_>> = BTreeMap::new();
            for (byte, record) in scan.records(&bytes) {
                let frame = FrameLocation { file, byte };
                if let AppendRecord::Batches {
                    log,
                    segment,
                    end,
                    position,
                    bytes,
                } = record
                    && is_wanted(&log)
                    && self.forgotten.get(&log) < Some(&frame)
                {
                    let path = log.join(segment.log_file());
                    let writes = Vec::new();
                    let of_segment = SegmentWrites { log, end, writes };
                    let of_segment = segments.entry(path).or_insert(of_segment);
                    of_segment.end = end;
                    of_segment.writes.push(ReplayedWrite {
                        position,
                        bytes,
                        may_be_stale: Some(frame) < self.last_damage,
                    });
                }
            }
            for (path, of_segment) in segments {
                visit(path, &of_segment)?;
            }
        }
        Ok(())
    }

    fn add_flaws(
        &mut self,
        file: usize,
        stored: &StoredJournal,
        scan: &JournalScan,
        covered: Option<JournalPosition>,
    ) {
        let corrected = scan.corrected.iter();
        let corrected = corrected.map(|byte| (*byte, JournalFlawKind::CorrectedBit));
        let damaged =
            scan.damaged
                .iter()
                .map(|range| match Some(stored.at(range.end as u64)) <= covered {
                    true => (range.start, JournalFlawKind::Covered),
                    false => (range.start, JournalFlawKind::Uncovered),
                });
        let torn = (scan.is_torn).then_some((scan.end, JournalFlawKind::TornTail));
        let flaws = corrected.chain(damaged).chain(torn);
        self.flaws.extend(flaws.map(|(byte, kind)| JournalFlaw {
            file: stored.path.clone(),
            byte: byte as u64,
            kind,
        }));
        let last = scan.damaged.last().map(|range| FrameLocation {
            file,
            byte: range.start,
        });
        self.last_damage = last.or(self.last_damage);
    }

    /// Reads a file; `None` if it was deleted but the directory sync failed. A bad sector reads as damage.
    fn bytes_of(&self, stored: &StoredJournal) -> Result<Option<Vec<u8>>, JournalError> {
        let io = |source| JournalError::Io {
            file: stored.path.clone(),
            source,
        };
        let file = match self.disk.open(&stored.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            opened => TolerantFile::new(opened.map_err(io)?),
        };
        let length = file.length().min(stored.end.unwrap_or(FILE_BYTES_MAX));
        let mut bytes = vec![0; length as usize];
        file.read_at(FilePosition::ZERO, &mut bytes).map_err(io)?;
        Ok(Some(bytes))
    }
}
