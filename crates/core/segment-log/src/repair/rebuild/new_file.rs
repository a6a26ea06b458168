//! Creates, writes and installs the replacement file of a segment.

use std::io::{self, IoSlice};

use model::batch::Batch;
use model::{AbortedRange, FilePosition};

use super::{COPY_BYTES, CopyOutcome, RebuildContext, RebuiltFile, SUFFIX};
use crate::disk::durable::remove_if_there;
use crate::repair::ends::remove_durably;
use crate::repair::error::{FillError, RepairError};
use crate::repair::spans::ValidSpan;
use crate::repair::survey::{SegmentCondition, SurveyedSegment, io_error};
use crate::repair::tolerant_file::TolerantFile;
use crate::segment::file::write_index;
use crate::segment::scan::ScanBuffer;
use crate::segment::{SegmentName, SegmentSummary, SparseIndex};

impl RebuildContext<'_> {
    /// Creates the new file if needed, and copies the old file's leading span.
    pub(super) fn open(&self, segment: &mut SurveyedSegment) -> Result<(), FillError> {
        let SegmentCondition::Damaged(damaged) = &mut segment.state else {
            return Ok(());
        };
        if damaged.build.is_some() {
            return Ok(());
        }
        let name = SegmentName::at(damaged.base);
        let path = self.path.join(name.log_file() + SUFFIX);
        let disk = &*self.shared.disk;
        let created = remove_if_there(disk, &path).and_then(|()| disk.create(&path));
        let out = created.map_err(io_error(&path))?;
        damaged.next_span = 0;
        damaged.build = Some(Box::new(RebuiltFile {
            path,
            out,
            summary: SegmentSummary::empty(name),
            index: SparseIndex::default(),
        }));
        self.advance(segment)
    }

    /// Copies a span up to its first invalid batch.
    pub(super) fn copy(
        &self,
        name: SegmentName,
        span: &ValidSpan,
        build: &mut RebuiltFile,
    ) -> Result<(), RepairError> {
        let path = self.path.join(name.log_file());
        let file = TolerantFile::new(self.shared.disk.open(&path).map_err(io_error(&path))?);
        let search = self.search(&file, name);
        let mut buffer = ScanBuffer::default();
        let mut position = span.start;
        let mut bytes = Vec::new();
        let mut batches = Vec::new();
        let mut offset = span.offset;
        while position < span.end {
            let batch = search
                .batch(&mut buffer, position)
                .map_err(io_error(&path))?;
            let Some(batch) = batch.ok().filter(|b| b.header().base_offset() == offset) else {
                tracing::error!(file = %path.display(), byte = position, "repair found further damage");
                break;
            };
            position += batch.total_bytes() as u64;
            offset = batch.header().end_offset();
            bytes.extend(batch.parts().concat());
            batches.push(batch);
            if bytes.len() >= COPY_BYTES {
                self.write(build, &[&bytes], &batches)?;
                bytes.clear();
                batches.clear();
            }
        }
        self.write(build, &[&bytes], &batches)
    }

    /// Appends whole batches to the new file.
    pub(super) fn write(
        &self,
        build: &mut RebuiltFile,
        parts: &[&[u8]],
        batches: &[Batch],
    ) -> Result<(), RepairError> {
        let bytes: usize = parts.iter().map(|part| part.len()).sum();
        let shared = self.shared;
        let space = shared
            .budget
            .reserve(&*shared.disk, self.path, bytes as u64);
        let written = space
            .map_err(|full| io::Error::new(io::ErrorKind::StorageFull, full.to_string()))
            .and_then(|_space| {
                let parts: Vec<_> = parts.iter().copied().map(IoSlice::new).collect();
                let at = FilePosition::new(build.summary.bytes);
                build.out.write_at(at, &parts)
            });
        written.map_err(io_error(&build.path))?;
        for batch in batches {
            let aborted = AbortedRange::ended_by(batch);
            build
                .index
                .count(&mut build.summary, batch.header(), aborted, self.interval);
        }
        Ok(())
    }

    /// Installs the replacement of a missing file that has reached the segment size, and starts another for the rest.
    pub(super) fn roll(&self, segment: &mut SurveyedSegment) -> Result<CopyOutcome, FillError> {
        let SegmentCondition::Damaged(damaged) = &mut segment.state else {
            return Ok(CopyOutcome::Met);
        };
        let Some(build) = damaged.build.take() else {
            return Ok(CopyOutcome::Met);
        };
        self.install(&build, true)?;
        let full = SurveyedSegment {
            name: build.summary.name,
            is_there: true,
            state: SegmentCondition::Intact(build.summary),
        };
        damaged.base = build.at();
        segment.name = SegmentName::at(damaged.base);
        self.open(segment)?;
        Ok(CopyOutcome::Rolled(Box::new(full)))
    }

    /// Replaces the old file with the new one.
    pub(super) fn finish(&self, segment: &mut SurveyedSegment) -> Result<(), RepairError> {
        let old = segment.is_there.then_some(segment.name);
        let SegmentCondition::Damaged(damaged) = &mut segment.state else {
            return Ok(());
        };
        let is_sealed = damaged.end.is_some();
        let Some(build) = &damaged.build else {
            return Ok(());
        };
        let summary = build.summary;
        let disk = &*self.shared.disk;
        let name = summary.name;
        if summary.bytes > 0 {
            self.install(build, is_sealed)?;
            tracing::info!(file = %self.path.join(name.log_file()).display(), entries = summary.end_index.since(name.base_index), "segment repaired");
        } else {
            remove_if_there(disk, &build.path).map_err(io_error(&build.path))?;
        }
        if let Some(old) = old.filter(|old| *old != name || summary.bytes == 0) {
            remove_durably(disk, self.path, old)?;
        }
        segment.name = name;
        segment.is_there = summary.bytes > 0;
        segment.state = SegmentCondition::Intact(summary);
        Ok(())
    }

    fn install(&self, build: &RebuiltFile, is_sealed: bool) -> Result<(), RepairError> {
        let disk = &*self.shared.disk;
        let name = build.summary.name;
        let path = self.path.join(name.log_file());
        build.out.sync().map_err(io_error(&build.path))?;
        // The stored index may describe other bytes. Without one, the segment is scanned.
        let index = self.path.join(name.index_file());
        remove_if_there(disk, &index).map_err(io_error(&index))?;
        let renamed = disk.rename(&build.path, &path);
        let renamed = renamed.and_then(|()| disk.sync_directory(self.path));
        renamed.map_err(io_error(&path))?;
        if is_sealed {
            write_index(disk, &index, &build.index.encode(&build.summary));
        }
        Ok(())
    }

    /// Discards the new file, whose content is no longer reliable.
    pub(super) fn give_up(&self, segment: &mut SurveyedSegment) {
        if let SegmentCondition::Damaged(damaged) = &mut segment.state
            && let Some(build) = damaged.build.take()
        {
            damaged.next_span = 0;
            // Report the earlier failure.
            let _ = remove_if_there(&*self.shared.disk, &build.path);
        }
    }
}
