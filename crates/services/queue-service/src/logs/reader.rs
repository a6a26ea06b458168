//! Reads records by offset at the leader. Reading the disk and decompressing happen on a blocking thread.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use broker::PartitionError;
use bytes::{Bytes, BytesMut};
use model::batch::{Batch, BatchHeader, Codec, Record};
use model::{Isolation, Offset};
use replication::ReadFromError;
use replication::process::{blocking, spawn};

use super::cache::{BatchCursor, SEEK_POINT_DISTANCE, SeekableBatch};
use super::leader::{ServedLog, unavailable};
use super::protocol::LeaderFault;
use super::records::{TRANSFER_BYTES_MAX, overhead_bytes, payload_bytes};

/// The limits of one read. Its first record may be larger.
pub(super) const READ_RECORDS_MAX: u32 = 1 << 15;
const READ_BYTES_MAX: usize = 4 << 20;

/// A read opens no further batch once those that it has opened have this size.
const OPENED_BYTES_MAX: usize = 16 << 20;

/// The first log read returns one batch. Each further one reads four times as far ahead, within these bounds.
const AHEAD_BYTES_MIN: usize = 8 << 10;
const AHEAD_BYTES_MAX: usize = 1 << 20;

/// The most expensive kind of work that a read may do on the current thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ReadEffort {
    Memory,
    Disk,
    Decompress,
}

/// Why an offset gives no record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MissingRecord {
    /// The offset holds a transaction marker or an aborted record, or compaction has removed its record.
    Absent,
    /// The record cannot be decoded, or is too large to send between brokers.
    Unreadable,
}

pub(super) type RecordAtOffset = Result<Record, MissingRecord>;

struct SizedRecord {
    /// The bytes of the key, the value and the headers.
    payload_bytes: usize,
    /// An upper bound on the bytes that the record takes in a batch.
    stored_bytes: usize,
    record: Record,
}

enum ReadHalt {
    Needs(ReadEffort),
    Log(ReadFromError),
}

impl ServedLog {
    /// Reads the leading offsets of these runs: at least one, and about `bytes_max` of keys, values and headers. `None`
    /// if the first offset is below the log start.
    pub(super) async fn read_records(
        &self,
        runs: Vec<(Offset, u32)>,
        isolation: Isolation,
        bytes_max: usize,
    ) -> Result<Option<Vec<RecordAtOffset>>, LeaderFault> {
        let mut read =
            OffsetReader::new(self, isolation, ReadEffort::Memory).read(&runs, bytes_max);
        loop {
            let effort = match read {
                Ok(records) => return Ok(Some(records)),
                Err(ReadHalt::Needs(effort)) => effort,
                Err(ReadHalt::Log(ReadFromError::BelowLogStart { .. })) => return Ok(None),
                Err(ReadHalt::Log(error)) => {
                    let topic = &self.id.topic;
                    let partition = self.id.partition;
                    let error = (self.service).broker.failed_read(topic, partition, error);
                    return Err(unavailable(&self.id, &error));
                }
            };
            let served = self.clone();
            let runs = runs.clone();
            // Read in a task. A consumer at its limit stops polling this future, which would then keep a decompression
            // permit that producers need.
            let reading = spawn(async move {
                let turn = match effort {
                    ReadEffort::Decompress => served
                        .service
                        .broker
                        .decompression_permits()
                        .clone()
                        .acquire_owned()
                        .await
                        .ok(),
                    _ => None,
                };
                blocking(move || {
                    let _turn = turn;
                    OffsetReader::new(&served, isolation, effort).read(&runs, bytes_max)
                })
                .await
            });
            let stopped = |_| unavailable(&self.id, &PartitionError::ShuttingDown);
            read = reading.await.and_then(|read| read).map_err(stopped)?;
        }
    }

    /// The header of the batch that holds an offset, if it can be read.
    pub(super) async fn read_header(&self, offset: Offset) -> Option<BatchHeader> {
        if self.partition.group.is_hot(offset) {
            return self.partition.group.header_at(offset);
        }
        let partition = self.partition.clone();
        let header = blocking(move || partition.group.header_at(offset)).await;
        header.ok().flatten()
    }
}

struct OffsetReader<'a> {
    served: &'a ServedLog,
    isolation: Isolation,
    effort: ReadEffort,
    cursor: Option<BatchCursor>,
    /// What the last log read returned beyond the cursor's batch.
    ahead: VecDeque<Batch>,
    /// The offsets for which `ahead` has all records.
    ahead_offsets: Range<Offset>,
    ahead_bytes: usize,
    opened_bytes: usize,
}

impl<'a> OffsetReader<'a> {
    fn new(served: &'a ServedLog, isolation: Isolation, effort: ReadEffort) -> Self {
        Self {
            served,
            isolation,
            effort,
            cursor: None,
            ahead: VecDeque::new(),
            ahead_offsets: Range::default(),
            ahead_bytes: 1,
            opened_bytes: 0,
        }
    }

    fn read(
        mut self,
        runs: &[(Offset, u32)],
        bytes_max: usize,
    ) -> Result<Vec<RecordAtOffset>, ReadHalt> {
        let offsets = runs
            .iter()
            .flat_map(|&(first, count)| (0..count).map(move |index| first.plus(index.into())));
        let mut records = Vec::new();
        let mut payload = 0;
        let mut total = 0;
        let mut has_warned = false;
        for offset in offsets.take(READ_RECORDS_MAX as usize) {
            if !(self.cursor.as_ref()).is_some_and(|cursor| cursor.holds(offset)) {
                if self.opened_bytes >= OPENED_BYTES_MAX || (payload > 0 && payload >= bytes_max) {
                    break;
                }
                match self.open(offset) {
                    Ok(cursor) => self.cursor = cursor,
                    Err(halt) if records.is_empty() => return Err(halt),
                    // Return the records read so far, and leave this offset to the next read.
                    Err(_) => break,
                }
            }
            let found = self.cursor.as_mut().map(|cursor| cursor.record(offset));
            let Some(found @ (Ok(_) | Err(MissingRecord::Unreadable))) = found else {
                records.push(Err(MissingRecord::Absent));
                continue;
            };
            let sized = found.ok().map(|record| {
                let bytes = payload_bytes(&record.key, &record.value, &record.headers);
                SizedRecord {
                    payload_bytes: bytes,
                    stored_bytes: bytes + overhead_bytes(&record.headers),
                    record,
                }
            });
            let Some(sized) = sized.filter(|it| it.stored_bytes <= TRANSFER_BYTES_MAX) else {
                if !std::mem::replace(&mut has_warned, true) {
                    let log = &self.served.id;
                    tracing::warn!(topic = %log.topic, partition = %log.partition, %offset, "a record is malformed or too large for a queue, skipping it");
                }
                records.push(Err(MissingRecord::Unreadable));
                continue;
            };
            if !records.is_empty()
                && (payload + sized.payload_bytes > bytes_max
                    || total + sized.stored_bytes > READ_BYTES_MAX)
            {
                break;
            }
            payload += sized.payload_bytes;
            total += sized.stored_bytes;
            records.push(Ok(sized.record));
        }
        // Copy the records: slices would keep whole batches alive, or cause page faults on a runtime thread.
        if self.effort > ReadEffort::Memory || total < self.opened_bytes / 2 {
            copy_out(&mut records, payload);
        }
        Ok(records)
    }

    /// A cursor for the batch that holds an offset; `None` for a marker or an aborted batch.
    fn open(&mut self, offset: Offset) -> Result<Option<BatchCursor>, ReadHalt> {
        let cache = &self.served.service.queue_logs.batches;
        let log = self.served.id.key();
        let seekable = match cache.find(log, offset) {
            Some(seekable) => seekable,
            None => {
                let Some(mut batch) = self.batch_at(offset)? else {
                    return Ok(None);
                };
                let header = batch.header();
                let is_compressed = header.codec() != Ok(Codec::None);
                if is_compressed && self.effort < ReadEffort::Decompress {
                    return Err(ReadHalt::Needs(ReadEffort::Decompress));
                }
                let is_long = header.end_offset().since(header.base_offset()) > SEEK_POINT_DISTANCE;
                if is_long && !is_compressed && self.effort > ReadEffort::Memory {
                    // Cached batches are read on runtime threads, so copy this one out of the mapped file.
                    batch = Batch::parse(batch.to_bytes()).unwrap_or(batch);
                }
                let seekable = Arc::new(SeekableBatch::new(&batch));
                let may_be_aborted = batch.header().is_transactional()
                    && self.isolation == Isolation::ReadUncommitted;
                if (is_long || is_compressed) && !may_be_aborted {
                    cache.insert(log, seekable.clone());
                }
                seekable
            }
        };
        self.opened_bytes += seekable.bytes;
        Ok(Some(BatchCursor::new(seekable)))
    }

    fn batch_at(&mut self, offset: Offset) -> Result<Option<Batch>, ReadHalt> {
        if self.ahead_offsets.contains(&offset) {
            return Ok(self.take_ahead(offset));
        }
        if offset < self.ahead_offsets.start && !self.ahead.is_empty() {
            self.ahead_bytes = 1;
        }
        let group = &self.served.partition.group;
        if self.effort == ReadEffort::Memory && !group.is_hot(offset) {
            return Err(ReadHalt::Needs(ReadEffort::Disk));
        }
        let read = group.read_as(self.isolation, offset, self.ahead_bytes);
        let mut read = read.map_err(ReadHalt::Log)?;
        if read.bytes == 0 {
            // The offset is not readable yet, or no longer is after a failed sync. Neither case may count as a
            // malformed record.
            return Err(ReadHalt::Log(ReadFromError::AboveEnd {
                wanted: offset,
                end: read.next_offset,
            }));
        }
        self.ahead_bytes = (self.ahead_bytes * 4).clamp(AHEAD_BYTES_MIN, AHEAD_BYTES_MAX);
        let stored_bytes = read.bytes;
        read.retain_records();
        self.opened_bytes += stored_bytes - read.bytes;
        self.ahead_offsets = offset..read.next_offset;
        self.ahead.clear();
        for mut bytes in read.batches {
            (self.ahead).extend(std::iter::from_fn(|| Batch::split_off(&mut bytes).ok()));
        }
        Ok(self.take_ahead(offset))
    }

    fn take_ahead(&mut self, offset: Offset) -> Option<Batch> {
        let is_passed = |batch: &mut Batch| batch.header().end_offset() <= offset;
        while self.ahead.pop_front_if(is_passed).is_some() {}
        let found = (self.ahead).pop_front_if(|batch| batch.header().base_offset() <= offset);
        self.ahead_offsets.start = found.as_ref().map_or(offset, |it| it.header().end_offset());
        found
    }
}

/// Moves the records' bytes into one buffer of their own.
fn copy_out(records: &mut [RecordAtOffset], payload: usize) {
    let mut buffer = BytesMut::with_capacity(payload);
    let mut copy = |bytes: &mut Bytes| {
        buffer.extend_from_slice(bytes);
        *bytes = buffer.split().freeze();
    };
    for record in records.iter_mut().flatten() {
        record.key.iter_mut().for_each(&mut copy);
        record.value.iter_mut().for_each(&mut copy);
        for header in &mut record.headers {
            copy(&mut header.key);
            header.value.iter_mut().for_each(&mut copy);
        }
    }
}
