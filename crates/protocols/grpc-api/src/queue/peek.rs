//! Shows messages without leasing them.

use model::access::{Operation, QuotaKey};
use prost::Message as _;
use queue_service::{LivingState, PeekPosition};
use rpc::{InvalidField, v1};

use super::deliver::{READ_BYTES, read_bytes};
use super::{QueueRpcService, check_still_readable, fields};
use crate::access::GrpcCaller;
use crate::page;
use crate::permit_body::ResponsePermit;

impl QueueRpcService {
    pub(super) async fn peek(
        &self,
        caller: &GrpcCaller,
        request: v1::PeekMessagesRequest,
    ) -> Result<(v1::PeekMessagesResponse, ResponsePermit), v1::Error> {
        let queue = self
            .find(caller, Operation::Read, &request.vhost, &request.queue)
            .await?;
        let state = match request.state.try_into() {
            Ok(v1::MessageState::Ready) => LivingState::Ready,
            Ok(v1::MessageState::Delayed) => LivingState::Delayed,
            Ok(v1::MessageState::Held) => LivingState::Held,
            Err(_) => {
                return Err(InvalidField::new("state", request.state, "a MessageState").into());
            }
        };
        let most = page::size(request.page_size)? as u32;
        let from = page::position(&request.page_token, |first| {
            let (priority, id) = first.split_once(':')?;
            let ((partition, id), priority) =
                (fields::parse_message_id(id)?, priority.parse().ok()?);
            Some((partition, PeekPosition { priority, id }))
        })?;
        caller.check_debt(QuotaKey::FetchBytes)?;
        let found =
            self.queues
                .peek_messages(&queue, state, from, most, read_bytes(caller, READ_BYTES));
        let (found, mut next) = found.await.map_err(rpc_errors::queue)?;
        check_still_readable(caller, &queue)?;
        let (mut response, mut size) = (v1::PeekMessagesResponse::default(), self.response_size());
        for one in found {
            let (id, priority) = (
                fields::message_id(one.partition, one.id),
                one.facts.priority,
            );
            let message = match one
                .record
                .map(|record| size.add(id.clone(), record, &queue))
            {
                Some(Ok(Some(message))) => message,
                Some(Ok(None)) => {
                    next = Some((
                        one.partition,
                        PeekPosition {
                            priority,
                            id: one.id,
                        },
                    ));
                    break;
                }
                // An error would hide the messages behind it.
                Some(Err(_)) | None => v1::QueueMessage {
                    id,
                    ..Default::default()
                },
            };
            response.messages.push(v1::PeekedMessage {
                message: Some(message),
                priority: priority.into(),
                attempts: one.facts.failures.into(),
                until_ms: one.facts.until.map(|it| it.as_millis()),
            });
        }
        if let Some((partition, PeekPosition { priority, id })) = next {
            response.next_page_token =
                page::token(&format!("{priority}:{}", fields::message_id(partition, id)));
        }
        caller.charge(QuotaKey::FetchBytes, || response.encoded_len());
        let permit = self.broker.reserve_fetched(size.bytes as u64).await;
        Ok((response, ResponsePermit::new(permit)))
    }
}
