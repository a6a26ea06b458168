//! A segment's file name: `<20-digit base offset>.<base log index>.log`.
//!
//! A segment may hold only internal entries, so the offset alone is not unique.

use model::{LogIndex, Offset};

use crate::recorded_ends::EndPosition;

/// Where a segment begins, which is also its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct SegmentName {
    pub(crate) base_index: LogIndex,
    pub(crate) base_offset: Offset,
}

impl SegmentName {
    /// The segment that begins at this end of a log.
    pub(crate) const fn at(base: EndPosition) -> Self {
        Self {
            base_index: base.index,
            base_offset: base.offset,
        }
    }

    /// The segments among a directory's files, ascending.
    pub(crate) fn among<'a>(files: impl Iterator<Item = &'a String>) -> Vec<Self> {
        let mut names: Vec<_> = files.filter_map(|file| Self::parse(file)).collect();
        names.sort_unstable();
        names
    }

    /// Removes from the ascending `names`, and returns, the segments that lie wholly below `first`. A segment's end is
    /// known from its successor's name.
    pub(crate) fn take_purged(names: &mut Vec<Self>, first: LogIndex) -> Vec<Self> {
        let begun = names.partition_point(|name| name.base_index <= first);
        names.drain(..begun.saturating_sub(1)).collect()
    }

    pub(crate) fn log_file(self) -> String {
        format!("{:020}.{}.log", self.base_offset.get(), self.base_index)
    }

    pub(crate) fn index_file(self) -> String {
        format!("{:020}.{}.index", self.base_offset.get(), self.base_index)
    }

    /// The segment's first index and offset.
    pub(crate) const fn base(self) -> EndPosition {
        EndPosition {
            index: self.base_index,
            offset: self.base_offset,
        }
    }

    /// Parses the name of a `.log` file; `None` for any other file.
    pub(crate) fn parse(file: &str) -> Option<Self> {
        let (offset, index) = file.strip_suffix(".log")?.split_once('.')?;
        let name = Self {
            base_offset: Offset::new(offset.parse().ok()?),
            base_index: LogIndex::new(index.parse().ok()?),
        };
        (name.log_file() == file).then_some(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_reads_back_and_nothing_else_does() {
        let name = SegmentName {
            base_offset: Offset::new(42),
            base_index: LogIndex::new(7),
        };
        assert_eq!(name.log_file(), "00000000000000000042.7.log");
        assert_eq!(SegmentName::parse(&name.log_file()), Some(name));
        for other in [
            "42.7.log",
            "00000000000000000042.07.log",
            "start",
            "x.7.log",
            ".log",
        ] {
            assert_eq!(SegmentName::parse(other), None, "{other}");
        }
    }
}
