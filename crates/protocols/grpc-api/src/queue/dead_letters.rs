//! Lists, redrives and drops dead letters.

use model::PartitionIndex;
use model::access::{Operation, QuotaKey};
use prost::Message as _;
use queue_service::{DeathReason, MessageId};
use rpc::{InvalidField, v1};

use super::definitions::audited;
use super::deliver::{READ_BYTES, read_bytes};
use super::{QueueRpcService, fields};
use crate::access::GrpcCaller;
use crate::numbers::count;
use crate::page;
use crate::permit_body::ResponsePermit;

impl QueueRpcService {
    pub(super) async fn dead_page(
        &self,
        caller: &GrpcCaller,
        request: v1::ListDeadLettersRequest,
    ) -> Result<(v1::ListDeadLettersResponse, ResponsePermit), v1::Error> {
        let queue = self
            .find(caller, Operation::Read, &request.vhost, &request.queue)
            .await?;
        let most = page::size(request.page_size)? as u32;
        let from = page::position(&request.page_token, |last| {
            let (partition, last) = fields::parse_message_id(last)?;
            Some((partition, MessageId(last.0.checked_add(1)?)))
        })?;
        caller.check_debt(QuotaKey::FetchBytes)?;
        let found = self
            .queues
            .dead_letters(&queue, from, most, read_bytes(caller, READ_BYTES));
        let mut response = v1::ListDeadLettersResponse::default();
        let mut size = self.response_size();
        for dead in found.await.map_err(rpc_errors::queue)? {
            let id = fields::message_id(dead.partition, dead.id);
            let Some(message) = size.add(id, dead.record, &queue)? else {
                break;
            };
            response.next_page_token = page::token(&message.id);
            response.dead_letters.push(v1::DeadLetterInfo {
                message: Some(message),
                reason: reason_name(dead.reason).to_owned(),
                attempts: dead.failures.into(),
                died_at_ms: dead.died_at.as_millis(),
            });
        }
        caller.charge(QuotaKey::FetchBytes, || response.encoded_len());
        let permit = self.broker.reserve_fetched(size.bytes as u64).await;
        Ok((response, ResponsePermit::new(permit)))
    }

    pub(super) async fn revive_dead(
        &self,
        caller: &GrpcCaller,
        request: v1::RedriveRequest,
    ) -> Result<v1::RedriveResponse, v1::Error> {
        let queue = self
            .find(caller, Operation::Read, &request.vhost, &request.queue)
            .await?;
        let which = selection(&request.ids, request.all)?;
        let name = audited(&queue.declared);
        let change = caller.begin_change(format!("redrove dead letters of {name}"));
        let done = self.queues.redrive(&queue, which.as_deref()).await;
        let done = change.finish_with(done.map_err(rpc_errors::queue))?;
        let messages = count(done.messages);
        if done.is_full {
            let text = format!(
                "redrove {messages} of the dead letters; the others stay, because they would exceed the length limit \
                 of {}. Consume messages or raise the limit, then redrive again",
                queue.path()
            );
            return Err(v1::Error::new(rpc::Reason::QueueFull, text).with("messages", messages));
        }
        Ok(v1::RedriveResponse { messages })
    }

    pub(super) async fn drop_dead(
        &self,
        caller: &GrpcCaller,
        request: v1::DeleteDeadLettersRequest,
    ) -> Result<v1::DeleteDeadLettersResponse, v1::Error> {
        let queue = self
            .find(caller, Operation::Read, &request.vhost, &request.queue)
            .await?;
        let which = selection(&request.ids, request.all)?;
        let name = audited(&queue.declared);
        let change = caller.begin_change(format!("deleted dead letters of {name}"));
        let done = self
            .queues
            .remove_dead_letters(&queue, which.as_deref())
            .await;
        let messages = count(change.finish_with(done.map_err(rpc_errors::queue))?);
        Ok(v1::DeleteDeadLettersResponse { messages })
    }
}

/// `None` is all.
fn selection(
    ids: &[String],
    all: bool,
) -> Result<Option<Vec<(PartitionIndex, MessageId)>>, InvalidField> {
    match (all, ids.is_empty()) {
        (true, true) => return Ok(None),
        (true, false) => return Err(InvalidField::new("all", all, "either `ids` or `all`")),
        (false, true) => return Err(InvalidField::missing("ids", "either `ids` or `all`")),
        (false, false) => fields::check_entries("ids", ids)?,
    }
    let parse = |id: &String| {
        let invalid = || InvalidField::new("ids", id.escape_debug(), "ids such as 0-17");
        fields::parse_message_id(id).ok_or_else(invalid)
    };
    ids.iter().map(parse).collect::<Result<_, _>>().map(Some)
}

fn reason_name(reason: DeathReason) -> &'static str {
    match reason {
        DeathReason::Rejected => "rejected",
        DeathReason::Expired => "expired",
        DeathReason::Overflow => "maxlen",
        DeathReason::DeliveryLimit => "delivery_limit",
    }
}
