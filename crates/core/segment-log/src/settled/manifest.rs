//! The list of a log's settled files: the file `settled`, in the frame of `small_file`, magic `SLm1`.
//!
//! ```text
//! u64 first offset, then for each file:
//!   u64 id, u64 end offset, u64 term at the end, u64 bytes, u64 CRC-32 of its footer,
//!   i64 largest timestamp (i64::MIN: none), i64 last append time, u64 first tombstone (u64::MAX: none)
//! ```
//! A file is named `<id, 20 digits>.settled`, and begins where the one before ends.

use std::io;
use std::path::Path;

use model::{Offset, Term, Timestamp};

use super::SettledEnd;
use crate::disk::Disk;
use crate::disk::durable::read_or_lost;
use crate::small_file::{self, PayloadReader, SmallFileError};

pub(crate) const MANIFEST_FILE: &str = "settled";
const MAGIC: [u8; 4] = *b"SLm1";
/// The largest manifest, which is enough for a million files.
const BYTES_MAX: usize = 64 << 20;

/// Describes one settled file.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SettledEntry {
    pub(crate) id: u64,
    pub first_offset: Offset,
    pub end: SettledEnd,
    /// The file's length.
    pub bytes: u64,
    pub(crate) footer_crc: u32,
    /// The largest record timestamp; `None` if the file has no records.
    pub max_timestamp: Option<Timestamp>,
    /// An upper bound on the time at which any of the file's offsets was appended to the log.
    pub last_append: Timestamp,
    /// The file has no tombstone below this offset; `None` if it has no tombstones.
    pub first_tombstone: Option<Offset>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SettledManifest {
    /// The first settled offset. All lower offsets are below the log start.
    pub(crate) start: Offset,
    pub(crate) files: Vec<SettledEntry>,
}

pub(crate) fn file_name(id: u64) -> String {
    format!("{id:020}.settled")
}

pub(crate) fn file_id(name: &str) -> Option<u64> {
    let id = name.strip_suffix(".settled")?.parse().ok()?;
    (file_name(id) == name).then_some(id)
}

impl SettledManifest {
    pub(crate) fn end(&self) -> Offset {
        self.files.last().map_or(self.start, |last| last.end.offset)
    }

    pub(super) fn largest_bytes(&self) -> u64 {
        self.files.iter().map(|it| it.bytes).max().unwrap_or(0)
    }

    /// The files that end above `offset`.
    pub(super) fn above(&self, offset: Offset) -> &[SettledEntry] {
        let below = self.files.partition_point(|it| it.end.offset <= offset);
        self.files.split_at(below).1
    }

    /// Returns the manifest with `new` in place of the files that it overlaps. `None` if the files would then not be
    /// contiguous, or if `new` covers no offsets.
    pub(super) fn with(&self, new: SettledEntry) -> Option<Self> {
        let before = self
            .files
            .iter()
            .take_while(|it| it.end.offset <= new.first_offset);
        let files = before.chain([&new]).chain(self.above(new.end.offset));
        let files: Vec<_> = files.copied().collect();
        let start = files.first()?.first_offset;
        let adjoin = files.is_sorted_by(|one, next| one.end.offset == next.first_offset);
        (adjoin && new.first_offset < new.end.offset).then_some(Self { start, files })
    }

    /// The manifest in `directory`, or why it is lost; `None` if there is none.
    pub(crate) fn read(
        disk: &dyn Disk,
        directory: &Path,
    ) -> io::Result<Option<Result<Self, String>>> {
        let stored = read_or_lost(disk, &directory.join(MANIFEST_FILE), BYTES_MAX)?;
        Ok(stored.map(|bytes| Self::decode(&bytes?).map_err(|error| error.to_string())))
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let files = self.files.iter().flat_map(|it| {
            [
                it.id,
                it.end.offset.get(),
                it.end.term.get(),
                it.bytes,
                it.footer_crc.into(),
                encode_time(it.max_timestamp),
                encode_time(Some(it.last_append)),
                it.first_tombstone.map_or(u64::MAX, Offset::get),
            ]
        });
        let fields = [self.start.get()].into_iter().chain(files);
        small_file::encode(MAGIC, &Vec::from_iter(fields.flat_map(u64::to_be_bytes)))
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, SmallFileError> {
        Self::parse(PayloadReader::new(small_file::decode(MAGIC, bytes)?))
            .ok_or(SmallFileError::Malformed)
    }

    fn parse(mut fields: PayloadReader<'_>) -> Option<Self> {
        let start = Offset::new(fields.u64()?);
        let files = Vec::new();
        let mut manifest = Self { start, files };
        while !fields.rest.is_empty() {
            let first_offset = manifest.end();
            manifest.files.push(SettledEntry {
                id: fields.u64()?,
                first_offset,
                end: SettledEnd {
                    offset: fields
                        .u64()
                        .map(Offset::new)
                        .filter(|it| *it > first_offset)?,
                    term: Term::new(fields.u64()?)?,
                },
                bytes: fields.u64()?,
                footer_crc: fields.u64()?.try_into().ok()?,
                max_timestamp: decode_time(fields.i64()?),
                last_append: Timestamp::from_millis(fields.i64()?),
                first_tombstone: u64::try_from(fields.i64()?).ok().map(Offset::new),
            });
        }
        Some(manifest)
    }
}

pub(super) fn encode_time(time: Option<Timestamp>) -> u64 {
    time.map_or(i64::MIN, Timestamp::as_millis).cast_unsigned()
}

pub(super) fn decode_time(millis: i64) -> Option<Timestamp> {
    (millis != i64::MIN).then_some(Timestamp::from_millis(millis))
}
