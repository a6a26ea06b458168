//! Has the broker encode lines of JSON by a registered schema.

use std::time::Duration;

use clap::Args;
use rpc::v1;
use strandline_client::{Admin, CallError, ExtendedReason};

use super::record::{LineRecord, RecordShape};
use crate::failure::{CliError, ExitKind};
use crate::retry::retry_transient;

const VALUES_MAX: usize = 4_096;

#[derive(Debug, Args)]
pub(super) struct SchemaArgs {
    /// Encode each value, which is JSON, by this subject's latest schema [default: TOPIC-value]
    #[arg(long, value_name = "SUBJECT", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    schema: Option<String>,

    /// The Protobuf message of that schema [default: its first]
    #[arg(long, value_name = "NAME", requires = "schema")]
    message: Option<String>,
}

#[derive(Debug)]
pub(super) struct LineEncoder {
    admin: Admin,
    id: u32,
    message: String,
    retry_for: Duration,
}

impl LineEncoder {
    pub(super) async fn of(
        args: SchemaArgs,
        topic: &str,
        admin: Admin,
        retry_for: Duration,
    ) -> Result<Option<Self>, CliError> {
        let Some(subject) = args.schema else {
            return Ok(None);
        };
        let subject = if subject.is_empty() {
            format!("{topic}-value")
        } else {
            subject
        };
        let found = admin
            .get_schema(v1::GetSchemaRequest {
                subject,
                ..Default::default()
            })
            .await?;
        Ok(Some(Self {
            admin,
            id: found.schema.unwrap_or_default().id,
            message: args.message.unwrap_or_default(),
            retry_for,
        }))
    }

    /// After an error, only the records before the failed one are left.
    pub(super) async fn encode(
        &self,
        records: &mut Vec<LineRecord>,
        shape: &RecordShape,
    ) -> Result<(), CliError> {
        let mut left: Vec<_> = (0..records.len())
            .filter(|index| !shape.is_null(&records[*index].value))
            .collect();
        while !left.is_empty() {
            let values = left
                .iter()
                .take(VALUES_MAX)
                .map(|index| records[*index].value.clone())
                .collect();
            let request = v1::EncodeValuesRequest {
                id: self.id,
                message: self.message.clone(),
                values,
            };
            let response = retry_transient(self.retry_for, CallError::is_transient, async || {
                self.admin.encode_values(request.clone()).await
            })
            .await;
            let encoded = response.and_then(|response| {
                for (index, value) in left
                    .drain(..response.values.len().min(left.len()))
                    .zip(response.values)
                {
                    records[index].value = value;
                }
                match &*response.error {
                    "" => Ok(()),
                    reason => Err(CliError::new(
                        ExitKind::Refused,
                        ExtendedReason::InvalidRecord.as_str(),
                        format!("a line does not fit the schema {}: {reason}", self.id),
                    )),
                }
            });
            encoded.inspect_err(|_| records.truncate(left.first().copied().unwrap_or(0)))?;
        }
        Ok(())
    }
}
