//! Reads a segment or settled file offline, read-only through `std::fs`, and reports each batch with its position and
//! problems.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use model::batch::{Batch, BatchHeader, HEADER_BYTES};
use model::{FilePosition, LogIndex, Offset};
use thiserror::Error;

use crate::segment::SegmentName;
use crate::settled::file::{SettledBlock, SettledFooter, TRAILER_BYTES};
use crate::settled::manifest::file_id;

/// Why a dump fails or ends early.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum DumpError {
    #[error("{} is not named like a segment: <20-digit base offset>.<base log index>.log, or like a settled file: <number>.settled", path.display())]
    NotASegment { path: PathBuf },
    #[error("{}: {source}", path.display())]
    Io { path: PathBuf, source: io::Error },
    /// The bytes are neither a batch nor zeros, so later batches cannot be located.
    #[error("{} is damaged at byte {position}: {reason}", path.display())]
    Damaged {
        path: PathBuf,
        position: FilePosition,
        reason: String,
    },
}

/// A batch of a dumped file, with its position and any problem.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct DumpedBatch {
    pub position: FilePosition,
    /// The batch's log index; `None` in a settled file, which has no indexes.
    pub index: Option<LogIndex>,
    pub batch: Batch,
    /// A checksum or offset mismatch, if any.
    pub problem: Option<String>,
}

/// Iterates over the batches of the file at `path`, up to its end, its footer or its preallocated zeros. A
/// [`DumpError::Damaged`] item ends the iteration.
pub fn dump(
    path: &Path,
) -> Result<impl Iterator<Item = Result<DumpedBatch, DumpError>> + use<>, DumpError> {
    let name = path.file_name().and_then(|name| name.to_str());
    let segment = name.and_then(SegmentName::parse);
    if segment.is_none() && name.and_then(file_id).is_none() {
        return Err(DumpError::NotASegment {
            path: path.to_owned(),
        });
    }
    let file = File::open(path).and_then(|file| Ok((file.metadata()?.len(), file)));
    let (length, file) = file.map_err(|source| DumpError::Io {
        path: path.to_owned(),
        source,
    })?;
    let mut dump = Dump {
        path: path.to_owned(),
        file: BufReader::new(file),
        length,
        position: 0,
        index: segment.map(|it| it.base_index),
        offset: segment.map_or(Offset::ZERO, |it| it.base_offset),
        blocks: VecDeque::new(),
        block_crc: crc32fast::Hasher::new(),
        bad_footer: None,
        done: false,
    };
    if segment.is_none() {
        dump.bad_footer = dump.read_footer().err();
        dump.seek(0)?;
    }
    Ok(dump)
}

struct Dump {
    path: PathBuf,
    file: BufReader<File>,
    length: u64,
    position: u64,
    index: Option<LogIndex>,
    offset: Offset,
    /// The blocks of a settled file that are not verified yet.
    blocks: VecDeque<SettledBlock>,
    block_crc: crc32fast::Hasher,
    /// The error of a damaged footer, which is reported after the readable batches.
    bad_footer: Option<DumpError>,
    done: bool,
}

impl Iterator for Dump {
    type Item = Result<DumpedBatch, DumpError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.done || self.position >= self.length {
            return self.bad_footer.take().map(Err);
        }
        let next = self.read_batch().transpose();
        self.done = !matches!(next, Some(Ok(_)));
        self.bad_footer.take_if(|_| self.done).map(Err).or(next)
    }
}

impl Dump {
    fn read_footer(&mut self) -> Result<(), DumpError> {
        let trailer = self.read_at(self.length.saturating_sub(TRAILER_BYTES)..self.length)?;
        let range = SettledFooter::locate(self.length, &trailer).ok_or_else(|| {
            self.damaged("it has no footer, or is still being written".to_owned())
        })?;
        let footer = SettledFooter::decode(&self.read_at(range.clone())?)
            .map_err(|error| self.damaged(format!("its footer: {error}")))?;
        self.length = range.start;
        self.blocks = footer.blocks.into();
        Ok(())
    }

    fn read_batch(&mut self) -> Result<Option<DumpedBatch>, DumpError> {
        let bytes_left = self.length - self.position;
        let mut bytes = vec![0; bytes_left.min(HEADER_BYTES as u64) as usize];
        self.fill(&mut bytes)?;
        if self.index.is_some() && bytes.iter().all(|byte| *byte == 0) {
            return Ok(None);
        }
        let header = BatchHeader::parse(&bytes).map_err(|e| self.damaged(e.to_string()))?;
        let total = header.total_bytes();
        if total as u64 > bytes_left {
            return Err(self.damaged(format!(
                "the batch has {total} bytes, there are {bytes_left}"
            )));
        }
        let mut body = vec![0; total - HEADER_BYTES];
        self.fill(&mut body)?;
        bytes.append(&mut body);
        let batch = Batch::parse(Bytes::from(bytes)).map_err(|e| self.damaged(e.to_string()))?;
        let dumped = DumpedBatch {
            position: FilePosition::new(self.position),
            index: self.index,
            problem: self.problem(&batch),
            batch,
        };
        self.position += total as u64;
        self.index = self.index.map(LogIndex::next);
        self.offset = header.end_offset();
        Ok(Some(dumped))
    }

    fn problem(&mut self, batch: &Batch) -> Option<String> {
        let misplaced = match self.index {
            Some(_) => self.check_offset(batch),
            None => self.check_block(batch),
        };
        batch
            .check_crc()
            .err()
            .map(|error| error.to_string())
            .or(misplaced)
    }

    /// Adds a batch of a settled file to the running checksum, and verifies the block if this batch is its last.
    fn check_block(&mut self, batch: &Batch) -> Option<String> {
        for part in batch.parts() {
            self.block_crc.update(part);
        }
        let end = self.position + batch.total_bytes() as u64;
        self.blocks.front().filter(|it| it.bytes.end <= end)?;
        let block = self.blocks.pop_front()?;
        let crc = std::mem::take(&mut self.block_crc).finalize();
        (crc != block.crc).then(|| {
            format!(
                "the block from byte {} on has a wrong checksum",
                block.bytes.start
            )
        })
    }

    fn check_offset(&self, batch: &Batch) -> Option<String> {
        let found = batch.header().base_offset();
        (found != self.offset).then(|| {
            format!(
                "base offset {found}, the batch before ends at {}",
                self.offset
            )
        })
    }

    fn read_at(&mut self, range: Range<u64>) -> Result<Vec<u8>, DumpError> {
        let mut bytes = vec![0; (range.end - range.start) as usize];
        self.seek(range.start)?;
        self.fill(&mut bytes).map(|()| bytes)
    }

    fn seek(&mut self, to: u64) -> Result<(), DumpError> {
        self.position = self
            .file
            .seek(SeekFrom::Start(to))
            .map_err(|error| self.unreadable(error))?;
        Ok(())
    }

    fn fill(&mut self, buffer: &mut [u8]) -> Result<(), DumpError> {
        self.file
            .read_exact(buffer)
            .map_err(|error| self.unreadable(error))
    }

    fn unreadable(&self, source: io::Error) -> DumpError {
        DumpError::Io {
            path: self.path.clone(),
            source,
        }
    }

    fn damaged(&self, reason: String) -> DumpError {
        DumpError::Damaged {
            path: self.path.clone(),
            position: FilePosition::new(self.position),
            reason,
        }
    }
}
