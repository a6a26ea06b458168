//! Has the broker turn framed keys and values into JSON.

use std::time::Duration;

use model::batch::Record;
use rpc::v1;
use strandline_client::{Admin, CallError, Reason};

use super::ConsumeArgs;
use crate::failure::CliError;
use crate::output::{escaped, notice};
use crate::retry::retry_transient;
use crate::session::CliSession;

/// The most records to pass at once.
pub(super) const RECORDS_MAX: usize = 4_096;

#[derive(Debug)]
pub(super) struct FrameDecoder {
    /// `None` leaves all records as they are.
    admin: Option<Admin>,
    topic: String,
    retry_for: Duration,
    is_warned: bool,
}

impl FrameDecoder {
    pub(super) fn new(args: &ConsumeArgs, session: &CliSession) -> Self {
        Self {
            admin: (!args.raw).then(|| session.admin()),
            topic: args.topic.clone(),
            retry_for: args.timeout,
            is_warned: false,
        }
    }

    /// A record stays as it is unless the registry knows its schema.
    pub(super) async fn decode(&mut self, records: &mut [Record]) -> Result<(), CliError> {
        let mut left: Vec<_> = records
            .iter_mut()
            .filter(|it| {
                rpc::may_be_framed(&it.key, &it.value, it.headers.iter().map(|it| &it.key))
            })
            .collect();
        let mut count = left.len();
        while let Some(admin) = self.admin.as_ref().filter(|_| !left.is_empty()) {
            let request = v1::DecodeRecordsRequest {
                topic: self.topic.clone(),
                records: left
                    .iter()
                    .take(count)
                    .map(|it| (**it).clone().into())
                    .collect(),
                ..Default::default()
            };
            let ask = async || match admin.decode_records(request.clone()).await {
                Err(CallError::Refused(refusal)) if refusal.is(Reason::MessageTooLarge) => {
                    Ok(Err(refusal))
                }
                other => other.map(Ok),
            };
            let decoded = match retry_transient(self.retry_for, CallError::is_transient, ask)
                .await
                .map_err(|error| error.followed_by("--raw prints records without their schemas"))?
            {
                Ok(response) => response.records,
                Err(_) if count > 1 => {
                    count /= 2;
                    continue;
                }
                Err(refusal) => vec![v1::DecodedRecord {
                    error: refusal.message,
                    ..Default::default()
                }],
            };
            for (record, decoded) in left
                .drain(..decoded.len().clamp(1, left.len()))
                .zip(decoded)
            {
                if !decoded.error.is_empty() && !std::mem::replace(&mut self.is_warned, true) {
                    notice(&format!(
                        "warning: the record at offset {} cannot be decoded: {}; such records are printed unchanged",
                        record.offset,
                        escaped(&decoded.error)
                    ));
                }
                record.key = decoded.key.map(Into::into).or(record.key.take());
                record.value = decoded.value.map(Into::into).or(record.value.take());
            }
        }
        Ok(())
    }
}

/// About what a record takes when it is printed.
pub(super) fn size_of(record: &Record) -> usize {
    let headers = record
        .headers
        .iter()
        .flat_map(|it| it.value.iter().chain([&it.key]));
    record
        .key
        .iter()
        .chain(&record.value)
        .chain(headers)
        .map(|it| it.len() + 1)
        .sum()
}
