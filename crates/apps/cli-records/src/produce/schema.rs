//! Has the broker encode keys and values of JSON by a registered schema.

use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use rpc::v1;
use strandline_client::{Admin, CallError, Code, Reason};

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
    encodes_keys: bool,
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
            encodes_keys: false,
        }))
    }

    /// Keys are written as `strand consume` prints them, so that a tombstone meets its values. `None` if the topic has
    /// no subject for keys.
    pub(super) async fn of_keys(
        topic: &str,
        has_tombstones: bool,
        admin: Admin,
        retry_for: Duration,
    ) -> Result<Option<Self>, CliError> {
        let request = v1::GetSchemaRequest {
            subject: format!("{topic}-key"),
            ..Default::default()
        };
        let ask = async || match admin.get_schema(request.clone()).await {
            // A topic's writers may read its subjects, so the write itself reports the missing right.
            Err(CallError::Refused(refusal))
                if refusal.code == Code::NotFound || refusal.is(Reason::NotAllowed) =>
            {
                Ok(None)
            }
            found => found.map(|it| it.schema),
        };
        let schema = retry_transient(retry_for, CallError::is_transient, ask).await?;
        if has_tombstones && schema.as_ref().is_some_and(|it| it.version > 1) {
            let message = format!(
                "{topic}-key has several versions, and a tombstone would miss a key that was written with an earlier one; use `strand topic erase`, or give the key's bytes with --raw"
            );
            return Err(CliError::new(
                ExitKind::Refused,
                Reason::InvalidRecord.as_str(),
                message,
            ));
        }
        Ok(schema.map(|schema| Self {
            admin,
            id: schema.id,
            message: String::new(),
            retry_for,
            encodes_keys: true,
        }))
    }

    /// The text to encode, if the record has any. A key that begins with a zero byte is no JSON, and is framed already.
    fn text_of<'a>(&self, record: &'a LineRecord, shape: &RecordShape) -> Option<&'a Bytes> {
        match self.encodes_keys {
            true => record.key.as_ref().filter(|key| key.first() != Some(&0)),
            false => Some(&record.value).filter(|value| !shape.is_null(value)),
        }
    }

    fn misfit(&self, reason: &str) -> CliError {
        let message = match self.encodes_keys {
            true => format!(
                "a key does not fit the schema {} of the topic's keys: {reason}; give it as JSON that does not contain the --key-separator",
                self.id
            ),
            false => format!("a line does not fit the schema {}: {reason}", self.id),
        };
        CliError::new(ExitKind::Refused, Reason::InvalidRecord.as_str(), message)
    }

    /// After an error, only the records before the failed one are left.
    pub(super) async fn encode(
        &self,
        records: &mut Vec<LineRecord>,
        shape: &RecordShape,
    ) -> Result<(), CliError> {
        let mut left: Vec<_> = (0..records.len())
            .filter(|index| self.text_of(&records[*index], shape).is_some())
            .collect();
        while !left.is_empty() {
            let values = left
                .iter()
                .take(VALUES_MAX)
                .filter_map(|index| self.text_of(&records[*index], shape).cloned())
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
                    match self.encodes_keys {
                        true => records[index].key = Some(value),
                        false => records[index].value = value,
                    }
                }
                match &*response.error {
                    "" => Ok(()),
                    reason => Err(self.misfit(reason)),
                }
            });
            encoded.inspect_err(|_| records.truncate(left.first().copied().unwrap_or(0)))?;
        }
        Ok(())
    }
}
