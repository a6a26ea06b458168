//! Adds another broker's messages to a queue.

use bytes::Bytes;
use rpc::v1;

use super::WorkQueue;
use crate::call_error::CallError;
use crate::refusal::Refusal;
use crate::unary::{Queues, RetryPolicy};

/// A message as AMQP delivers it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImportedMessage {
    /// The exchange that it was published to, which need not exist.
    pub exchange: String,
    /// Its routing key.
    pub routing_key: Bytes,
    /// The property flags and list, in AMQP's encoding.
    pub properties: Bytes,
    /// Its body.
    pub body: Bytes,
    /// Its offset in the source, if that is a stream.
    pub source_offset: Option<u64>,
    /// With an offset: any checksum of the message, which tells the source from a later stream of its name.
    pub checksum: u32,
}

impl WorkQueue {
    /// Adds messages as they were published at `source`, without routing them. It needs Alter on the cluster.
    ///
    /// Returns how many, from the first, a quorum has stored, and why the next one was refused. A full list refuses,
    /// whatever its overflow. After an unknown outcome, sending them again may duplicate them.
    pub async fn import(
        &self,
        source: &str,
        messages: &[ImportedMessage],
    ) -> Result<(usize, Option<Refusal>), CallError> {
        let entry = |it: ImportedMessage| v1::ImportEntry {
            exchange: it.exchange,
            routing_key: it.routing_key,
            properties: it.properties,
            body: it.body,
            source_offset: it.source_offset,
            checksum: it.checksum,
        };
        let request = v1::ImportMessagesRequest {
            vhost: self.vhost.clone(),
            queue: self.name.clone(),
            messages: messages.iter().cloned().map(entry).collect(),
            source: source.to_owned(),
        };
        let answer = self
            .client
            .call(RetryPolicy::IfNotDone, request, Queues::import_messages)
            .await?;
        match (usize::try_from(answer.stored), answer.error) {
            (Ok(stored), None) if stored == messages.len() => Ok((stored, None)),
            (Ok(stored), Some(error)) if stored < messages.len() => {
                Ok((stored, Some(error.into())))
            }
            _ => Err(self
                .client
                .malformed("the number of stored messages does not fit the request")),
        }
    }

    /// The offset up to which a stream has the messages of `source`, and the last one's checksum; `None` if it has none.
    pub async fn import_position(&self, source: &str) -> Result<Option<(u64, u32)>, CallError> {
        let mut before = None;
        loop {
            let request = v1::FindImportPositionRequest {
                vhost: self.vhost.clone(),
                queue: self.name.clone(),
                source: source.to_owned(),
                before,
            };
            let answer = self
                .client
                .call(RetryPolicy::Always, request, Queues::find_import_position)
                .await?;
            before = answer.before;
            if before.is_none() {
                return Ok(answer.source_offset.map(|offset| (offset, answer.checksum)));
            }
        }
    }
}
