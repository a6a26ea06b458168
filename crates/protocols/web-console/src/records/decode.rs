//! Has the broker's workers turn framed records into JSON, and apply a jq filter.

use std::time::Duration;

use rpc::v1;
use tokio::time::Instant;

use super::read::no_result;
use super::row::record_bytes;
use super::visibility::RecordVisibility;
use crate::api::VisitorApi;
use crate::reply::PageError;

const CALL_RECORDS_MAX: usize = 2_000;
/// No further call is made after this long, or with this much JSON.
const TIME_MAX: Duration = Duration::from_millis(400);
const BYTES_MAX: usize = 4 << 20;

/// A record as people read it.
pub(crate) struct ReadableRecord {
    pub(crate) partition: i32,
    /// With JSON in place of a framed key or value.
    pub(crate) record: v1::Record,
    pub(crate) stored_bytes: usize,
    /// Of the value, if that is replaced.
    pub(crate) schema_id: Option<u32>,
    /// Why it is not decoded, or why the filter has failed.
    pub(crate) error: Option<String>,
    /// Also without a filter.
    pub(crate) passes_jq: bool,
    pub(crate) visibility: RecordVisibility,
}

impl ReadableRecord {
    pub(crate) fn as_stored(partition: i32, record: v1::Record) -> Self {
        Self {
            partition,
            stored_bytes: record_bytes(&record),
            record,
            schema_id: None,
            error: None,
            passes_jq: true,
            visibility: RecordVisibility::Committed,
        }
    }

    pub(crate) fn jq_failure(&self) -> Option<String> {
        let error = self.error.as_ref().filter(|_| !self.passes_jq)?;
        Some(format!(
            "at offset {} of partition {}: {error}",
            self.record.offset(),
            self.partition
        ))
    }

    fn may_be_framed(&self) -> bool {
        rpc::may_be_framed(
            &self.record.key,
            &self.record.value,
            self.record.headers.iter().map(|it| &it.key),
        )
    }
}

/// Decodes the first records, at least one, and returns their number. Without a filter it does not fail.
pub(crate) async fn decode(
    api: &VisitorApi,
    topic: &str,
    records: &mut [ReadableRecord],
    jq: Option<&str>,
) -> Result<usize, PageError> {
    let (began, mut done, mut bytes) = (Instant::now(), 0, 0);
    while records[done..]
        .iter()
        .any(|it| jq.is_some() || it.may_be_framed())
    {
        if done > 0 && (bytes > BYTES_MAX || began.elapsed() > TIME_MAX) {
            return Ok(done);
        }
        let left = &mut records[done..];
        let next = &left[..left.len().min(CALL_RECORDS_MAX)];
        let answers = match call(api, topic, next, jq.unwrap_or_default()).await {
            Ok(answers) if answers.is_empty() => return Err(no_result()),
            Ok(answers) => answers,
            Err(error) if jq.is_some() => return Err(error),
            Err(error) => {
                left.iter_mut()
                    .filter(|it| it.may_be_framed())
                    .for_each(|it| it.error = Some(error.message.clone()));
                break;
            }
        };
        for (one, answer) in left.iter_mut().zip(answers) {
            one.schema_id = answer.value.as_ref().map(|_| answer.schema_id);
            one.error = Some(answer.error).filter(|it| !it.is_empty());
            one.passes_jq = jq.is_none() || answer.matches;
            one.record.key = answer.key.map(Into::into).or(one.record.key.take());
            one.record.value = answer.value.map(Into::into).or(one.record.value.take());
            (done, bytes) = (done + 1, bytes + record_bytes(&one.record));
        }
    }
    Ok(records.len())
}

/// Without records it only compiles the filter.
pub(super) async fn call(
    api: &VisitorApi,
    topic: &str,
    records: &[ReadableRecord],
    jq: &str,
) -> Result<Vec<v1::DecodedRecord>, PageError> {
    let request = v1::DecodeRecordsRequest {
        records: records.iter().map(|it| it.record.clone()).collect(),
        partitions: records.iter().map(|it| it.partition).collect(),
        filter: jq.to_owned(),
        topic: topic.to_owned(),
    };
    let found = api.schema().decode_records(request).await?;
    Ok(found.into_inner().records)
}
