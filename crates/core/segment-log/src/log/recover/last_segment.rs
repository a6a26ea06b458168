//! Recovers the last segment: truncates a torn tail and makes the rest durable.
//!
//! Everything below the log's [recorded end](crate::recorded_ends) is known to be durable. Bad data below it is
//! *damage*, and the log does not open. Bad data above it is a *torn tail*, left by a crash during a write.

use std::io::{self, IoSlice};
use std::sync::Arc;

use model::{Durability, FilePosition, LogIndex};

use super::{Recovery, ScannedSegment};
use crate::disk::DiskFile;
use crate::error::OpenLogError;
use crate::segment::{ActiveSegment, SegmentFile};

/// The most bytes that are read and rewritten at once.
const STEP_BYTES: u64 = 1 << 20;
/// How many bytes after the last batch are searched for the remains of a torn write. The search only decides
/// whether a warning is logged; the tail is cut either way.
const LOOK_AHEAD_BYTES: u64 = 64 << 10;

/// The active segment and its file.
pub(super) type ResumedSegment = (ActiveSegment, Arc<dyn DiskFile>);

impl Recovery<'_> {
    /// Cuts the torn tail and returns the segment to append to. Deletes the segment and returns `None` if it holds no
    /// valid batch.
    pub(super) fn recover_last_segment(
        &mut self,
        scanned: ScannedSegment,
    ) -> Result<Option<ResumedSegment>, OpenLogError> {
        let ScannedSegment {
            mut summary,
            index,
            file,
            scan_error,
            first_batch_timestamp,
            recorded_position,
        } = scanned;
        let recorded_index = self
            .recorded
            .map_or(LogIndex::ZERO, |recorded| recorded.index);
        // A scan that stops below the recorded end has found damage. This holds even if the bad batch is already
        // purged, because the scan cannot reach the later entries, which may still be needed.
        if summary.end_index < recorded_index {
            let reason = scan_error.unwrap_or_else(|| "zeros where a batch should be".to_owned());
            let file = summary.name.log_file();
            return Err(self.damaged_at(&file, summary.bytes, reason, summary.end_index));
        }
        let path = self.path.join(summary.name.log_file());
        let after_zeros =
            || has_data_from(&*file, summary.bytes).then(|| "data after zeros".to_owned());
        if let Some(reason) = scan_error.or_else(after_zeros) {
            tracing::warn!(file = %path.display(), byte = summary.bytes, offset = %summary.end_offset, reason, "cut a torn tail");
        }
        if summary.bytes == 0 {
            self.remove(&[summary.name])?;
            // The log ends where the earlier segments end, or else where this empty segment begins.
            self.end = self.end.or(Some(summary.end()));
            return Ok(None);
        }
        self.truncate_and_make_durable(&*file, summary.bytes, recorded_position)
            .map_err(|error| self.io(error))?;
        self.end = Some(summary.end());
        let now = self.shared.clock.now();
        // The append times are lost. The first batch's timestamp stands in for the first append, or restarts could keep
        // an idle segment from being sealed. The last append counts as now, so that retention deletes nothing early.
        summary.first_append = first_batch_timestamp.map(|first| first.min(now));
        summary.last_append = Some(now);
        let segment = Arc::new(SegmentFile::new(self.path, summary.name, summary.bytes));
        segment.attach(file.clone());
        // The scan has just verified these checksums.
        segment.verified.lock().add(0..summary.bytes);
        let active = ActiveSegment {
            summary,
            index,
            file: segment,
        };
        Ok(Some((active, file)))
    }

    /// Shortens the file to `end` bytes and makes them durable. Always syncs, because a killed process may not have.
    pub(super) fn truncate_and_make_durable(
        &self,
        file: &dyn DiskFile,
        end: u64,
        recorded_position: Option<u64>,
    ) -> io::Result<()> {
        // Cut trailing zeros too. Raft's log truncation overwrites entries with zeros, and if those zeros were never
        // synced, the disk still holds the old entries.
        if file.length() > end {
            file.set_length(end)?;
        }
        // After a failed sync, the page cache may show entries that the disk lacks. So an `fsync` log writes everything
        // above the recorded end again, for the sync below to cover.
        let rewrites = self.settings.durability == Durability::Fsync;
        let mut position = recorded_position.unwrap_or(end);
        while rewrites && position < end {
            let length = (end - position).min(STEP_BYTES);
            let mut bytes = vec![0; length as usize];
            file.read_at(FilePosition::new(position), &mut bytes)?;
            file.write_at(FilePosition::new(position), &[IoSlice::new(&bytes)])?;
            position += length;
        }
        file.sync()
    }
}

/// Whether non-zero bytes follow `position`. Segments are zero-filled ahead of the appends, so zeros normally mean the
/// end of the log. But a power cut may lose a batch's first sector and keep later ones.
fn has_data_from(file: &dyn DiskFile, position: u64) -> bool {
    let length = file.length().saturating_sub(position).min(LOOK_AHEAD_BYTES);
    let mut bytes = vec![0; length as usize];
    let read = file.read_at(FilePosition::new(position), &mut bytes);
    read.is_ok() && bytes.iter().fold(0, |any, byte| any | byte) != 0
}
