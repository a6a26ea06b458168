//! Adds messages to one queue.

use std::sync::Arc;

use model::access::{Operation, QuotaKey};
use model::batch::RecordHeader;
use prost::Message as _;
use queue_service::{Publication, QueueDefinition, QueueError, is_amqp_record_header};
use rpc::{InvalidField, v1};

use super::{QueueRpcService, fields};
use crate::access::GrpcCaller;
use crate::amqp_fields;

impl QueueRpcService {
    pub(super) async fn enqueue(
        &self,
        caller: &GrpcCaller,
        request: v1::SendRequest,
    ) -> Result<v1::SendResponse, v1::Error> {
        let queue = self
            .find(caller, Operation::Write, &request.vhost, &request.queue)
            .await?;
        fields::check_entries("messages", &request.messages)?;
        caller.check_debt(QuotaKey::ProduceBytes)?;
        caller.charge(QuotaKey::ProduceBytes, || request.encoded_len());
        let mut handles = Vec::with_capacity(request.messages.len());
        for entry in request.messages {
            let checked = publication(&queue, entry).map(|one| [one]).and_then(|one| {
                let fits = self.queues.check_queue_memory(&one);
                fits.map(|()| one).map_err(rpc_errors::queue)
            });
            handles.push(match checked {
                Ok(publication) => Ok(self.queues.publish(&publication).await),
                Err(error) => Err(error),
            });
        }
        let mut results = Vec::with_capacity(handles.len());
        let mut unavailable = 0;
        for handle in handles {
            let error = match handle {
                Ok(handle) => {
                    let error = handle.wait().await.err();
                    unavailable +=
                        usize::from(matches!(error, Some(QueueError::Unavailable { .. })));
                    error.map(rpc_errors::queue)
                }
                Err(error) => Some(error),
            };
            results.push(v1::EntryResult { error });
        }
        // Clients repeat a refused call at another broker, but not its refused entries.
        if unavailable == results.len() {
            self.queues
                .check_in_reach(&queue)
                .map_err(rpc_errors::queue)?;
        }
        Ok(v1::SendResponse { results })
    }
}

fn publication(
    queue: &Arc<QueueDefinition>,
    entry: v1::SendEntry,
) -> Result<Publication, v1::Error> {
    let missing = || InvalidField::missing("record", "a record, which may be empty");
    let record = entry.record.ok_or_else(missing)?;
    if let Some(header) = record
        .headers
        .iter()
        .find(|one| is_amqp_record_header(&one.key))
    {
        let expected = "another key, or Exchange.Publish for AMQP's properties";
        return Err(
            InvalidField::new("record.headers.key", header.key.escape_ascii(), expected).into(),
        );
    }
    if entry.ttl_ms.is_some() && queue.topic().is_some() {
        return Err(rpc_errors::queue(QueueError::Unsupported {
            queue: queue.path().clone(),
            what: "a time to live, because its messages are the records of a topic",
        }));
    }
    let header = |v1::Header { key, value }| RecordHeader { key, value };
    let ttl = entry.ttl_ms.map(|ttl| fields::duration("ttl_ms", ttl));
    Ok(Publication {
        queues: vec![Arc::clone(queue)],
        key: record.key,
        value: record.value,
        headers: record.headers.into_iter().map(header).collect(),
        partition_key: None,
        priority: match amqp_fields::octet("priority", entry.priority)? {
            0 => queue.default_priority(),
            priority => priority,
        },
        delay: fields::duration("delay_ms", entry.delay_ms)?,
        ttl: ttl.transpose()?,
        is_transient: false,
    })
}
