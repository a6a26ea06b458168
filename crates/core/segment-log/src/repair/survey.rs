//! Determines which segments a log has and should have, and their bounds.
//!
//! A segment ends where its successor starts or where its stored index says. The last one reaches at least the recorded
//! end. A gap between names is a missing file below the recorded end, and a leftover above it.

use std::io;
use std::path::{Path, PathBuf};

use model::LogIndex;

use super::error::RepairError;
use super::rebuild::RebuiltFile;
use super::spans::{FirstDamage, FoundSpans, SpanSearch, ValidSpan};
use super::tolerant_file::TolerantFile;
use super::{LogRepair, MissingRange};
use crate::disk::DiskFile;
use crate::error::is_transient;
use crate::recorded_ends::EndPosition;
use crate::segment::file::read_index;
use crate::segment::{SegmentName, SegmentSummary, SparseIndex};
use crate::start_file::{START_FILE, StoredLogStart};
use crate::term_table::{TERM_FILE, TermTable};

pub(super) struct SurveyedSegment {
    pub(super) name: SegmentName,
    /// Whether the segment's file exists.
    pub(super) is_there: bool,
    pub(super) state: SegmentCondition,
}

pub(super) enum SegmentCondition {
    /// No damage is known.
    Intact(SegmentSummary),
    Damaged(DamagedSegment),
}

/// The remains of a damaged segment, and the progress of its repair.
pub(super) struct DamagedSegment {
    pub(super) spans: Vec<ValidSpan>,
    pub(super) damage: FirstDamage,
    /// The end that the segment must reach; `None` for the last segment, which must reach the recorded end.
    pub(super) end: Option<EndPosition>,
    /// Where the rebuilt file begins.
    pub(super) base: EndPosition,
    pub(super) build: Option<Box<RebuiltFile>>,
    /// The first span that is not in the new file yet.
    pub(super) next_span: usize,
    /// Whether part of the file is unreadable, or holds entries that cannot be identified.
    pub(super) is_unclear: bool,
}

impl SurveyedSegment {
    pub(super) fn is_intact(&self) -> bool {
        matches!(self.state, SegmentCondition::Intact(_))
    }

    pub(super) fn hides_tail(&self) -> bool {
        matches!(&self.state, SegmentCondition::Damaged(damaged) if damaged.hides_tail())
    }

    pub(super) fn end_index(&self, of: &LogRepair) -> LogIndex {
        match &self.state {
            SegmentCondition::Intact(summary) => summary.end_index,
            SegmentCondition::Damaged(damaged) => {
                let ends = damaged.spans.iter().filter_map(ValidSpan::end_index);
                let found = ends.max().unwrap_or(damaged.base.index);
                found.max(damaged.end_index_min(of))
            }
        }
    }

    /// The segment's missing ranges, ascending.
    pub(super) fn missing(&self, of: &LogRepair) -> Vec<MissingRange> {
        let SegmentCondition::Damaged(damaged) = &self.state else {
            return Vec::new();
        };
        let file = of.path.join(self.name.log_file());
        let FirstDamage { byte, reason } = damaged.damage.clone();
        let range = |from: EndPosition, end: LogIndex| MissingRange {
            file: file.clone(),
            byte,
            reason: reason.clone(),
            first: from.index,
            first_offset: from.offset,
            end,
        };
        let all = damaged.end_index_min(of);
        let mut found = Vec::new();
        let mut from = Some(damaged.at());
        for span in damaged.spans.iter().skip(damaged.next_span) {
            if from.is_some_and(|from| span.starts_before(from)) {
                continue;
            }
            if let Some(from) = from.filter(|from| span.index.is_none_or(|i| i > from.index)) {
                found.push(range(
                    from,
                    span.index.unwrap_or(all).max(from.index.next()),
                ));
            }
            from = span.end_index().map(|index| EndPosition {
                index,
                offset: span.end_offset,
            });
        }
        if let Some(from) = from.filter(|from| from.index < all) {
            found.push(range(from, all));
        }
        found
    }
}

impl DamagedSegment {
    /// The end index that the segment must at least reach.
    pub(super) fn end_index_min(&self, of: &LogRepair) -> LogIndex {
        self.end.map_or(of.durable_index(), |end| end.index)
    }

    /// Whether this is the last segment and may hide unreadable entries above the recorded end.
    pub(super) fn hides_tail(&self) -> bool {
        self.is_unclear && self.end.is_none()
    }

    /// The current end of the rebuilt file.
    pub(super) fn at(&self) -> EndPosition {
        self.build.as_deref().map_or(self.base, RebuiltFile::at)
    }
}

impl LogRepair {
    pub(super) fn read_small_files(&mut self) -> Result<(), RepairError> {
        let disk = self.shared.disk.clone();
        let of = |name: &str| self.path.join(name);
        let start = StoredLogStart::read(&*disk, &self.path);
        let terms = TermTable::read(&*disk, &self.path);
        let start = stored(start).map_err(io_error(&of(START_FILE)))?;
        self.start = start.value;
        self.lost_start = start.why_lost;
        let terms = stored(terms).map_err(io_error(&of(TERM_FILE)))?;
        self.terms = terms.value.unwrap_or_default();
        self.lost_terms = terms.why_lost;
        // The table is durable before the first batch, so without it either nothing was written or it is lost.
        let is_absent = self.lost_terms.is_none() && self.terms.starts().is_empty();
        if is_absent
            && self
                .recorded
                .is_some_and(|recorded| recorded.index > self.first_index())
        {
            self.lost_terms = Some("the file is missing or names no term".to_owned());
        }
        Ok(())
    }

    /// Surveys all segments. Does nothing while the start file or the term table is lost.
    pub(super) fn survey(&mut self, suspects: &[PathBuf]) -> Result<(), RepairError> {
        self.segments.clear();
        if self.lost_start.is_some() || self.lost_terms.is_some() {
            return Ok(());
        }
        let names = self.names()?;
        let mut end = self.begins(names.first());
        for (at, name) in names.iter().enumerate() {
            let base = name.base();
            if let Some(end) = self.not_purged(end).filter(|end| *end < base) {
                let begins_log = self.segments.is_empty() && self.start.is_none();
                if self.durable_index() <= end.index && !begins_log {
                    // Left by an interrupted reset or truncation; recovery removes it.
                    break;
                }
                self.segments.push(self.absent(end, Some(base)));
            }
            self.check_order(*name, end)?;
            let next = names.get(at + 1).map(|next| next.base());
            let is_suspect = suspects.contains(&self.path.join(name.log_file()));
            let segment = self.inspect(*name, next, is_suspect)?;
            if !segment.is_intact() && next.is_some_and(|next| next.index > self.durable_index()) {
                let as_last = self.inspect(*name, None, is_suspect)?;
                if let SegmentCondition::Intact(summary) = &as_last.state {
                    // Torn by a power cut before it was sealed; recovery removes the later segments.
                    end = Some(summary.end());
                    self.segments.push(as_last);
                    break;
                }
            }
            end = match &segment.state {
                SegmentCondition::Intact(summary) => Some(summary.end()),
                SegmentCondition::Damaged(damaged) => damaged.end,
            };
            self.segments.push(segment);
        }
        let is_open_end = self.segments.last().is_some_and(
            |segment| matches!(&segment.state, SegmentCondition::Damaged(damaged) if damaged.end.is_none()),
        );
        let end = self.not_purged(end).unwrap_or(EndPosition::ZERO);
        if !is_open_end && end.index < self.durable_index() {
            self.segments.push(self.absent(end, None));
        }
        self.rebuild_without_copies()
    }

    /// Where the log must begin: at its stored start, or else where its first term does. `None` if the segment `first`
    /// already begins at or before that point, or if the point is unknown.
    fn begins(&self, first: Option<&SegmentName>) -> Option<EndPosition> {
        let of_term = self.terms.starts().first().map(|start| EndPosition {
            index: start.index,
            offset: start.offset,
        });
        let begins = self.first().or(of_term);
        // The first segment may begin below the log start.
        begins.filter(|begins| first.is_none_or(|name| name.base_index > begins.index))
    }

    /// The later of `end` and the log start.
    fn not_purged(&self, end: Option<EndPosition>) -> Option<EndPosition> {
        end.map(|end| self.first().map_or(end, |first| end.max(first)))
    }

    fn check_order(&self, name: SegmentName, end: Option<EndPosition>) -> Result<(), RepairError> {
        match end {
            Some(end) if end.index > name.base_index || end.offset > name.base_offset => {
                Err(RepairError::Contradiction {
                    file: self.path.join(name.log_file()),
                    reason: format!(
                        "it begins at entry {} and offset {}, the segment before ends at entry {} and offset {}",
                        name.base_index, name.base_offset, end.index, end.offset
                    ),
                })
            }
            _ => Ok(()),
        }
    }

    /// The names of the segment files that exist and are not purged, ascending.
    pub(super) fn names(&self) -> Result<Vec<SegmentName>, RepairError> {
        let listed = self.shared.disk.list(&self.path);
        let listed = listed.map_err(io_error(&self.path))?;
        let mut names = SegmentName::among(listed.iter().map(|entry| &entry.name));
        SegmentName::take_purged(&mut names, self.first_index());
        Ok(names)
    }

    /// The files of segments that are known to be damaged.
    pub(super) fn suspects(&self) -> Vec<PathBuf> {
        let damaged = self
            .segments
            .iter()
            .filter(|segment| segment.is_there && !segment.is_intact());
        damaged
            .map(|segment| self.path.join(segment.name.log_file()))
            .collect()
    }

    pub(super) fn all_files(&self) -> Result<Vec<PathBuf>, RepairError> {
        let names = self.names()?.into_iter();
        Ok(names.map(|name| self.path.join(name.log_file())).collect())
    }

    /// Scans a segment that had only appeared intact.
    pub(super) fn rescan(&mut self, at: usize) -> Result<(), RepairError> {
        let Some(segment) = self.segments.get(at) else {
            return Ok(());
        };
        let name = segment.name;
        let is_sound = segment.is_intact();
        let next = self.segments.get(at + 1).map(|next| next.name.base());
        if is_sound {
            let found = self.inspect(name, next, true)?;
            if let Some(segment) = self.segments.get_mut(at) {
                *segment = found;
            }
        }
        Ok(())
    }

    /// A segment whose file is missing.
    fn absent(&self, from: EndPosition, end: Option<EndPosition>) -> SurveyedSegment {
        let reason = "the file is missing".to_owned();
        SurveyedSegment {
            name: SegmentName::at(from),
            is_there: false,
            state: SegmentCondition::Damaged(DamagedSegment {
                spans: Vec::new(),
                damage: FirstDamage { byte: 0, reason },
                end,
                base: from,
                build: None,
                next_span: 0,
                is_unclear: false,
            }),
        }
    }

    fn inspect(
        &self,
        name: SegmentName,
        next: Option<EndPosition>,
        is_suspect: bool,
    ) -> Result<SurveyedSegment, RepairError> {
        let disk = &*self.shared.disk;
        let path = self.path.join(name.log_file());
        let file = disk.open(&path).map_err(io_error(&path))?;
        let index_path = self.path.join(name.index_file());
        let stored = stored_index(read_index(disk, &index_path), name);
        let length = file.length();
        if let Some((summary, _)) = &stored
            && summary.bytes == length
            && !is_suspect
        {
            return Ok(SurveyedSegment {
                name,
                is_there: true,
                state: SegmentCondition::Intact(*summary),
            });
        }
        // An index stored before the segment was truncated and extended describes only the old part.
        let stored_end = stored.as_ref().map(|(summary, _)| *summary);
        let stored_end = stored_end.filter(|summary| summary.bytes >= length);
        let end = stored_end.map(|summary| summary.end()).or(next);
        let file = TolerantFile::new(file);
        let search = SpanSearch {
            file: &file,
            name,
            terms: &self.terms,
            anchors: stored.as_ref().map_or(&[], |(_, index)| index.entries()),
            ends: [self.first(), self.recorded],
            offset_max: end.map(|end| end.offset),
            interval: self.settings.index_interval_bytes,
        };
        let found = search.find_all().map_err(io_error(&path))?;
        Ok(SurveyedSegment {
            name,
            is_there: true,
            state: self.state_of(name, &file, end, found),
        })
    }

    fn state_of(
        &self,
        name: SegmentName,
        file: &TolerantFile,
        end: Option<EndPosition>,
        found: FoundSpans,
    ) -> SegmentCondition {
        if let ([span], None) = (&found.spans[..], &found.damage)
            && end.is_some()
        {
            // Valid to the last byte: any entries missing before its successor were in another file.
            return SegmentCondition::Intact(span_summary(name, span));
        }
        let base = name.base();
        let mut damaged = DamagedSegment {
            spans: found.spans,
            damage: found.damage.unwrap_or_else(|| FirstDamage {
                byte: file.length(),
                reason: "the file ends".to_owned(),
            }),
            end,
            base,
            build: None,
            next_span: 0,
            is_unclear: file.had_bad_sector(),
        };
        if let Some(first) = self.first() {
            damaged.clip(first);
        }
        let span = damaged.spans.first();
        let sound_end = span.filter(|span| span.index == Some(damaged.base.index));
        let sound_end = sound_end
            .and_then(ValidSpan::end_index)
            .unwrap_or(damaged.base.index);
        // Reads cannot skip a bad sector, so the file must be rebuilt even if no entry is lost.
        let is_torn_tail = end.is_none()
            && !file.had_bad_sector()
            && damaged.base == base
            && sound_end >= self.durable_index().max(base.index);
        match damaged.spans.first() {
            // Recovery truncates the rest.
            Some(span) if is_torn_tail => SegmentCondition::Intact(span_summary(name, span)),
            None if is_torn_tail => SegmentCondition::Intact(SegmentSummary::empty(name)),
            _ => SegmentCondition::Damaged(damaged),
        }
    }
}

impl DamagedSegment {
    /// Drops purged spans. The new file starts with the span that holds the log's first entry, or with that entry.
    fn clip(&mut self, first: EndPosition) {
        if self.base.index >= first.index {
            return;
        }
        let holds = |span: &ValidSpan| {
            let range = span.index.zip(span.end_index());
            range.is_some_and(|(from, end)| from <= first.index && first.index <= end)
        };
        if let Some(at) = self.spans.iter().position(holds) {
            self.spans.drain(..at);
            if let Some((index, offset)) =
                self.spans.first().and_then(|r| Some((r.index?, r.offset)))
            {
                self.base = EndPosition { index, offset };
            }
            return;
        }
        let is_after_start = |span: &ValidSpan| match span.index {
            Some(index) => index > first.index,
            None => span.offset >= first.offset,
        };
        let left_out: Vec<ValidSpan>;
        (self.spans, left_out) = self.spans.drain(..).partition(is_after_start);
        self.is_unclear |= left_out.iter().any(|span| span.end_offset > first.offset);
        self.base = first;
    }
}

fn span_summary(name: SegmentName, span: &ValidSpan) -> SegmentSummary {
    SegmentSummary {
        end_index: name.base_index.plus(span.count),
        end_offset: span.end_offset,
        bytes: span.end,
        ..SegmentSummary::empty(name)
    }
}

/// The result of reading a small file. Both fields are `None` if the file does not exist.
struct SmallFileRead<T> {
    value: Option<T>,
    why_lost: Option<String>,
}

/// Converts the read of a small file into its value or the reason why it is lost. Fails on a transient error.
fn stored<T, E: ToString>(read: io::Result<Option<Result<T, E>>>) -> io::Result<SmallFileRead<T>> {
    let found = |value| SmallFileRead {
        value,
        why_lost: None,
    };
    let lost = |reason| SmallFileRead {
        value: None,
        why_lost: Some(reason),
    };
    Ok(match read {
        Ok(None) => found(None),
        Ok(Some(Ok(value))) => found(Some(value)),
        Ok(Some(Err(error))) => lost(error.to_string()),
        Err(error) if is_transient(&error) => return Err(error),
        Err(error) => lost(error.to_string()),
    })
}

/// Ignores an unreadable index, which can be rebuilt.
fn stored_index(
    read: io::Result<Option<(SegmentSummary, SparseIndex)>>,
    name: SegmentName,
) -> Option<(SegmentSummary, SparseIndex)> {
    let stored = read.ok().flatten();
    stored.filter(|(summary, _)| summary.name == name)
}

pub(super) fn io_error(file: &Path) -> impl FnOnce(io::Error) -> RepairError {
    let file = file.to_owned();
    move |source| RepairError::Io { file, source }
}
