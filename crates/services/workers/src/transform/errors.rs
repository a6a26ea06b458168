//! The records of an error topic: the input unchanged, then headers that say where it is from and why it has failed.

use bytes::Bytes;
use formats::Misfit;
use model::{Offset, Timestamp};

use crate::{FailureStage, PlainRecord, TransformPlan};

const HEADERS: [&str; 8] = [
    "transform.stage",
    "transform.reason",
    "transform.path",
    "transform.version",
    "transform.topic",
    "transform.partition",
    "transform.offset",
    "transform.timestamp",
];

pub(super) fn describe(
    mut record: PlainRecord,
    stage: FailureStage,
    misfit: Misfit,
    plan: &TransformPlan,
) -> PlainRecord {
    let values = [
        stage.as_str().to_owned(),
        misfit.reason,
        misfit.path,
        plan.version.to_string(),
        plan.source.clone(),
        record.partition.to_string(),
        record.offset.to_string(),
        record.timestamp.as_millis().to_string(),
    ];
    record.headers.extend(
        HEADERS
            .into_iter()
            .zip(values)
            .map(|(name, value)| (Bytes::from(name), Some(value.into()))),
    );
    PlainRecord {
        partition: 0,
        ..record
    }
}

/// Undoes [`describe`]. A record that someone else has written stays as it is. Returns the reason if it holds a batch.
pub(super) fn restore(record: &mut PlainRecord) -> Option<Misfit> {
    let (own, added) = record
        .headers
        .split_last_chunk::<8>()
        .filter(|(_, added)| added.iter().map(|(name, _)| name).eq(&HEADERS))?;
    let [stage, reason, .., partition, offset, timestamp] = added
        .each_ref()
        .map(|(_, value)| String::from_utf8_lossy(value.as_deref().unwrap_or_default()));
    (record.partition, record.offset, record.timestamp) = (
        partition.parse().ok()?,
        Offset::new(offset.parse().ok()?),
        Timestamp::from_millis(timestamp.parse().ok()?),
    );
    let lasting = (stage == FailureStage::Batch.as_str()).then(|| Misfit::new(reason));
    record.headers.truncate(own.len());
    lasting
}
