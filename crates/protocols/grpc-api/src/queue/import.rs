//! Adds another broker's messages to one queue. The table in `access` has checked for Alter on the cluster.

use model::Offset;
use model::access::{Operation, QuotaKey};
use prost::Message as _;
use queue_service::{AmqpMessage, ImportPosition, ImportProgress, SourcePosition};
use rpc::{InvalidField, v1};

use super::{QueueRpcService, fields};
use crate::access::GrpcCaller;

const SOURCE_BYTES_MAX: usize = 1024;

impl QueueRpcService {
    pub(super) async fn import(
        &self,
        caller: &GrpcCaller,
        request: v1::ImportMessagesRequest,
    ) -> Result<v1::ImportMessagesResponse, v1::Error> {
        let queue = self
            .find(caller, Operation::Write, &request.vhost, &request.queue)
            .await?;
        fields::check_entries("messages", &request.messages)?;
        if request.source.len() > SOURCE_BYTES_MAX {
            let found = format!("{} bytes", request.source.len());
            return Err(
                InvalidField::new("source", found, format!("at most {SOURCE_BYTES_MAX}")).into(),
            );
        }
        caller.check_debt(QuotaKey::ProduceBytes)?;
        caller.charge(QuotaKey::ProduceBytes, || request.encoded_len());
        let messages = request.messages.into_iter().map(|entry| {
            let message = AmqpMessage {
                exchange: entry.exchange.into(),
                routing_key: entry.routing_key,
                properties: entry.properties,
                body: entry.body,
            };
            let position = entry.source_offset.map(|offset| SourcePosition {
                offset,
                checksum: entry.checksum,
            });
            (message, position)
        });
        let ImportProgress { stored, outcome } = self
            .queues
            .import_messages(&queue, messages.collect(), &request.source)
            .await;
        Ok(v1::ImportMessagesResponse {
            stored: stored as i32,
            error: outcome.err().map(rpc_errors::queue),
        })
    }

    pub(super) async fn import_position(
        &self,
        caller: &GrpcCaller,
        request: v1::FindImportPositionRequest,
    ) -> Result<v1::FindImportPositionResponse, v1::Error> {
        let queue = self
            .find(caller, Operation::Write, &request.vhost, &request.queue)
            .await?;
        let found = self.queues.find_import_position(
            &queue,
            &request.source,
            request.before.map(Offset::new),
        );
        let (source_offset, before, checksum) = match found.await.map_err(rpc_errors::queue)? {
            ImportPosition::Found(SourcePosition { offset, checksum }) => {
                (Some(offset), None, checksum)
            }
            ImportPosition::Before(offset) => (None, Some(offset.get()), 0),
            ImportPosition::Missing => (None, None, 0),
        };
        Ok(v1::FindImportPositionResponse {
            source_offset,
            before,
            checksum,
        })
    }
}
