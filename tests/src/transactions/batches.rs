//! Builds the load's batches, and reads them as a consumer of committed records does.

use std::collections::BTreeSet;
use std::error::Error;
use std::ops::Range;

use bytes::Bytes;
use checker::transactions::{Content, Partition, ReadRecord, Written};
use model::TransactionOutcome;
use model::batch::{Batch, BatchBuilder, Codec, Record, RecordHeader, Records, TransactionMarker};

use super::{Fetched, LoadClient, TransactionTransport};
use crate::chance::Chance;

/// Adds a few writes to the history, and returns their indexes and their batch. Each record has its index in a header.
pub(super) fn draw<T: TransactionTransport>(
    client: &mut LoadClient<T>,
    partition: Partition,
    transaction: Option<usize>,
) -> (Range<usize>, Batch) {
    let LoadClient { stage, chance, .. } = client;
    let mut batch = BatchBuilder::new(*chance.pick(&[&Codec::None, &Codec::None, &Codec::Snappy]));
    let writes = &mut stage.state().history.writes;
    let indexes = writes.len()..writes.len() + 1 + chance.below(3) as usize;
    for index in indexes.clone() {
        let content = draw_content(index as u64, chance);
        let header = RecordHeader {
            key: "write".into(),
            value: Some(index.to_string().into()),
        };
        let (key, value) = (content.key.as_bytes(), content.value.as_deref());
        batch.push(
            stage.transport.timestamp(),
            Some(key),
            value.map(str::as_bytes),
            &[header],
        );
        writes.push(Written {
            partition,
            content,
            transaction,
            began: stage.now(),
            offset: None,
        });
    }
    (indexes, batch.build().expect("a small batch"))
}

/// The keys in use keep changing, so that many records stay their key's last. A few writes return to an old key.
fn draw_content(index: u64, chance: &mut Chance) -> Content {
    let key = match chance.below(6) {
        0 => chance.below(index / 8),
        _ => index / 8 + chance.below(8),
    };
    let width = chance.below(100) as usize;
    Content {
        key: format!("key-{key}"),
        value: (chance.below(3) > 0).then(|| format!("{index:.<width$}")),
    }
}

/// The committed records from `from` on, and the offset for the next fetch.
pub(super) fn committed(
    fetched: Fetched,
    from: u64,
) -> Result<(Vec<ReadRecord>, u64), Box<dyn Error>> {
    let (mut records, mut next) = (Vec::new(), from);
    let mut ranges = fetched.aborted.into_iter().peekable();
    let mut aborting = BTreeSet::new();
    let mut bytes = Bytes::from(fetched.batches.concat());
    while !bytes.is_empty() {
        let batch = Batch::split_off(&mut bytes)?;
        batch.check_crc()?;
        let header = batch.header();
        next = next.max(header.end_offset().get());
        while let Some((_, id)) = ranges.next_if(|(first, _)| *first < header.end_offset().get()) {
            aborting.insert(Some(id));
        }
        let producer = header.producer().map(|it| it.id.get());
        if header.is_control() {
            let marker = TransactionMarker::decode(&batch).filter(|_| fetched.next.is_none());
            if marker.ok_or("an unexpected control batch")?.outcome == TransactionOutcome::Abort {
                aborting.remove(&producer);
            }
            continue;
        }
        let is_aborted = header.is_transactional() && aborting.contains(&producer);
        for record in Records::of(&batch, 1 << 20)? {
            let record = record?;
            if !is_aborted && record.offset.get() >= from {
                records.push(parse(&record).ok_or_else(|| format!("{record:?} was not sent"))?);
            }
        }
    }
    Ok((records, fetched.next.unwrap_or(next)))
}

fn parse(record: &Record) -> Option<ReadRecord> {
    let text = |bytes: &Option<Bytes>| Some(String::from_utf8_lossy(bytes.as_ref()?).into_owned());
    Some(ReadRecord {
        offset: record.offset.get(),
        write: text(&record.headers.first()?.value)?.parse().ok()?,
        content: Content {
            key: text(&record.key)?,
            value: text(&record.value),
        },
    })
}
