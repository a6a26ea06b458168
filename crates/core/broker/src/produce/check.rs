//! Checks a produced batch against its topic's configs, and completes its timestamps.

use metadata::TopicConfig;
use model::batch::{
    Batch, Codec, InvalidBatch, ProduceLimits, RecordSurvey, may_understate_time, validate_produced,
};
use model::{SpacePriority, Timestamp, TimestampType};
use replication::process::blocking;

use crate::{Broker, PartitionError, ProduceBatchError};

/// What validation has determined about a batch.
pub(super) struct CheckedBatch {
    /// The timestamp that the batch was given, if the topic uses log-append time.
    pub(super) append_time: Option<Timestamp>,
    /// The lowest priority with which the batch is written when the disk is nearly full.
    pub(super) priority: SpacePriority,
}

/// Validates a batch, and sets its timestamp if the topic uses log-append time.
pub(super) async fn check(
    batch: &mut Batch,
    config: &TopicConfig,
    allows_transactional: bool,
    broker: &Broker,
) -> Result<CheckedBatch, ProduceBatchError> {
    let now = broker.clock.now();
    let invalid = |reason| ProduceBatchError::Invalid { reason };
    let limits = ProduceLimits {
        batch_bytes_max: config.batch_bytes_max,
        timestamp_type: config.timestamp_type,
        timestamp_before_max: config.timestamp_before_max,
        timestamp_after_max: config.timestamp_after_max,
        allows_transactional,
    };
    validate_produced(batch, &limits, now).map_err(invalid)?;
    let keeps_time = config.timestamp_type == TimestampType::CreateTime;
    let mut priority = SpacePriority::Producing;
    if config.cleanup.compact || (keeps_time && may_understate_time(batch.header(), now)) {
        let survey = survey(batch, config.cleanup.compact, broker).await?;
        if let Some(position) = survey.first_keyless.filter(|_| config.cleanup.compact) {
            return Err(invalid(InvalidBatch::MissingKey { position }));
        }
        // Only tombstones can free a disk that live keys have filled, so they get more space than other records. This
        // priority still leaves the cleaner the space that it needs.
        if config.cleanup.compact && survey.has_only_tombstones {
            priority = SpacePriority::Forwarding;
        }
        let claimed = batch.header().max_timestamp();
        if let Some(max) = survey
            .max_timestamp
            .filter(|max| keeps_time && *max > claimed)
        {
            batch.set_max_timestamp(max);
            validate_produced(batch, &limits, now).map_err(invalid)?;
        }
    }
    if !keeps_time {
        batch.set_append_time(now);
    }
    Ok(CheckedBatch {
        append_time: (!keeps_time).then_some(now),
        priority,
    })
}

/// Scans the records. Decompression is slow and takes memory, so it runs on blocking threads, a few at a time.
/// Compacted topics have their own permits, so a backfill of old records does not delay them.
async fn survey(
    batch: &Batch,
    is_compacted: bool,
    broker: &Broker,
) -> Result<RecordSurvey, PartitionError> {
    if batch.header().codec() == Ok(Codec::None) {
        return Ok(RecordSurvey::of(batch));
    }
    let [of_compacted, of_others] = &broker.surveys;
    let turns = if is_compacted {
        of_compacted
    } else {
        of_others
    };
    let batch = batch.clone();
    let turn = turns.clone().acquire_owned().await;
    let survey = blocking(move || {
        let _turn = turn;
        RecordSurvey::of(&batch)
    });
    survey.await.map_err(|_| PartitionError::ShuttingDown)
}
