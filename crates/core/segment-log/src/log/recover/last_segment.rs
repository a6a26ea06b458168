//! Recovers the last segment: truncates a torn tail and makes the rest durable.

use std::io::{self, IoSlice};
use std::sync::Arc;

use model::{Durability, FilePosition, LogIndex};

use super::{Recovery, ScannedSegment};
use crate::disk::DiskFile;
use crate::error::OpenLogError;
use crate::segment::{ActiveSegment, SegmentFile};

/// The most bytes that are read and rewritten at once.
const STEP_BYTES: u64 = 1 << 20;
/// How many bytes after the last batch are searched for the remains of a torn write.
const LOOK_AHEAD_BYTES: u64 = 64 << 10;

/// The active segment and its file.
pub(super) type ResumedSegment = (ActiveSegment, Arc<dyn DiskFile>);

impl Recovery<'_> {
    /// Returns the segment to append to; `None` if it holds no valid batch.
    pub(super) fn last_segment(
        &mut self,
        scanned: ScannedSegment,
    ) -> Result<Option<ResumedSegment>, OpenLogError> {
        let ScannedSegment {
            mut summary,
            index,
            file,
            bad,
            first_time,
            recorded_position,
        } = scanned;
        let recorded = self
            .recorded
            .map_or(LogIndex::ZERO, |recorded| recorded.index);
        // Ending below the recorded end is damage even among purged entries, because later entries may be needed.
        if summary.end_index < recorded {
            let reason = bad.unwrap_or_else(|| "zeros where a batch should be".to_owned());
            let file = summary.name.log_file();
            return Err(self.damaged_at(&file, summary.bytes, reason, summary.end_index));
        }
        let path = self.path.join(summary.name.log_file());
        let after_zeros =
            || has_data_from(&*file, summary.bytes).then(|| "data after zeros".to_owned());
        if let Some(reason) = bad.or_else(after_zeros) {
            tracing::warn!(file = %path.display(), byte = summary.bytes, offset = %summary.end_offset, reason, "cut a torn tail");
        }
        if summary.bytes == 0 {
            self.remove(&[summary.name])?;
            self.end = self.end.or(Some(summary.end()));
            return Ok(None);
        }
        self.truncate_and_sync(&*file, summary.bytes, recorded_position)
            .map_err(|error| self.io(error))?;
        self.end = Some(summary.end());
        let now = self.shared.clock.now();
        // A restart must not reset the segment's age, or an idle segment would never be sealed.
        summary.first_append = first_time.map(|first| first.min(now));
        summary.last_append = Some(now);
        let segment = Arc::new(SegmentFile::new(self.path, summary.name, summary.bytes));
        segment.attach(file.clone());
        segment.verified.lock().add(0..summary.bytes);
        let active = ActiveSegment {
            summary,
            index,
            file: segment,
        };
        Ok(Some((active, file)))
    }

    /// Truncates after the last valid batch, including zeros: the page cache may show zeros from a truncation that the
    /// disk lacks. For `fsync` logs, rewrites the data above the recorded end, because after a failed sync the page
    /// cache shows entries that the disk lacks. Always syncs, because a killed process may not have.
    pub(super) fn truncate_and_sync(
        &self,
        file: &dyn DiskFile,
        end: u64,
        recorded: Option<u64>,
    ) -> io::Result<()> {
        if file.length() > end {
            file.set_length(end)?;
        }
        let rewrites = self.settings.durability == Durability::Fsync;
        let kept = recorded.unwrap_or(end)..end;
        let mut position = kept.start;
        while rewrites && position < kept.end {
            let length = (kept.end - position).min(STEP_BYTES);
            let mut bytes = vec![0; length as usize];
            file.read_at(FilePosition::new(position), &mut bytes)?;
            file.write_at(FilePosition::new(position), &[IoSlice::new(&bytes)])?;
            position += length;
        }
        file.sync()
    }
}

/// Whether the next bytes of the file are anything but reserved zeros: a power cut may lose a batch's first sector and
/// keep later ones.
fn has_data_from(file: &dyn DiskFile, position: u64) -> bool {
    let length = file.length().saturating_sub(position).min(LOOK_AHEAD_BYTES);
    let mut bytes = vec![0; length as usize];
    let read = file.read_at(FilePosition::new(position), &mut bytes);
    read.is_ok() && bytes.iter().fold(0, |any, byte| any | byte) != 0
}
