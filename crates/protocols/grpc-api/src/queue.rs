//! The `Queue` service. The broker reaches each log's leader itself, so nothing is forwarded here.

mod arguments;
mod dead_letters;
pub mod definitions;
mod deliver;
pub mod describe;
pub mod fields;
mod import;
pub mod listing;
mod peek;
mod receive;
mod send;
mod settle;
mod take;

use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use model::access::Operation;
use queue_service::{QueueDefinition, QueueRights, QueueService};
use rpc::v1::queue_server::Queue;
use rpc::{Reason, v1};
use tonic::codegen::BoxStream;
use tonic::{Request, Response, Status, Streaming};

use crate::access::GrpcCaller;
use crate::amqp_fields;
use crate::deadline::Deadline;
use crate::decoded_memory::DecodedMemory;
use crate::meters::Meter;
use crate::permit_body::with_permit;
use crate::served;
use crate::settings::{GrpcApiSettings, RESPONSE_EXTRA_BYTES};
use crate::stop::StopSignal;

#[derive(Clone)]
pub(crate) struct QueueRpcService {
    broker: Arc<Broker>,
    queues: Arc<QueueService>,
    stop: StopSignal,
    /// The limit for the messages of one response.
    response_bytes_max: usize,
    heartbeat_interval: Duration,
    memory: DecodedMemory,
}

impl QueueRpcService {
    pub(crate) fn new(
        queues: Arc<QueueService>,
        stop: StopSignal,
        settings: &GrpcApiSettings,
    ) -> Self {
        Self {
            broker: Arc::clone(queues.broker()),
            queues,
            stop,
            response_bytes_max: settings.message_bytes_max + RESPONSE_EXTRA_BYTES / 2,
            heartbeat_interval: settings.heartbeat_interval,
            memory: DecodedMemory::new(settings),
        }
    }

    /// Checks a right on a queue, and only then looks it up. Reading and writing need the same right on its topic.
    async fn find(
        &self,
        caller: &GrpcCaller,
        operation: Operation,
        vhost: &str,
        name: &str,
    ) -> Result<Arc<QueueDefinition>, v1::Error> {
        let path = amqp_fields::queue_path(vhost, name)?;
        caller.require(|who| who.check_queue(operation, &path))?;
        let queue = self.queues.find_queue(&path).await;
        let queue = queue.map_err(|error| rpc_errors::queue(error).with("queue", name))?;
        if matches!(operation, Operation::Read | Operation::Write) {
            caller.require(|who| who.check_queue_topic(operation, &queue))?;
        }
        if operation == Operation::Read {
            check_not_exclusive(&queue)?;
        }
        self.queues
            .check_in_reach(&queue)
            .map_err(rpc_errors::queue)?;
        Ok(queue)
    }
}

/// Refuses a queue that belongs to an AMQP connection.
pub fn check_not_exclusive(queue: &QueueDefinition) -> Result<(), v1::Error> {
    if queue.declared.owner.is_none() {
        return Ok(());
    }
    let path = queue.path();
    let message = format!("{path} is exclusive to the AMQP connection that declared it");
    Err(v1::Error::new(Reason::QueueLocked, message).with("queue", &path.name))
}

/// For a call that has waited since [`QueueRpcService::find`].
fn check_still_readable(caller: &GrpcCaller, queue: &QueueDefinition) -> Result<(), v1::Error> {
    caller.require(|who| who.check_queue(Operation::Read, queue.path()))?;
    caller.require(|who| who.check_queue_topic(Operation::Read, queue))
}

served! {
    impl Queue for QueueRpcService by call_joined {
        async fn take(
            &self,
            request: Request<v1::TakeRequest>,
        ) -> Result<Response<v1::TakeResponse>, Status> {
            let deadline = Deadline::of(request.metadata());
            let caller = GrpcCaller::of(&request)?;
            let work = deadline.or_fail(self.lease_messages(&caller, request.into_inner(), deadline));
            Meter::of("Take").call_joined(&self.broker, work).await.map(with_permit)
        }

        async fn list_dead_letters(
            &self,
            request: Request<v1::ListDeadLettersRequest>,
        ) -> Result<Response<v1::ListDeadLettersResponse>, Status> {
            let deadline = Deadline::of(request.metadata());
            let caller = GrpcCaller::of(&request)?;
            let work = deadline.or_fail(self.dead_page(&caller, request.into_inner()));
            Meter::of("ListDeadLetters").call_joined(&self.broker, work).await.map(with_permit)
        }

        async fn peek_messages(
            &self,
            request: Request<v1::PeekMessagesRequest>,
        ) -> Result<Response<v1::PeekMessagesResponse>, Status> {
            let deadline = Deadline::of(request.metadata());
            let caller = GrpcCaller::of(&request)?;
            let work = deadline.or_fail(self.peek(&caller, request.into_inner()));
            Meter::of("PeekMessages").call_joined(&self.broker, work).await.map(with_permit)
        }

        type ReceiveStream = BoxStream<v1::ReceiveResponse>;

        async fn receive(
            &self,
            request: Request<Streaming<v1::ReceiveRequest>>,
        ) -> Result<Response<BoxStream<v1::ReceiveResponse>>, Status> {
            let caller = GrpcCaller::of(&request)?.for_stream();
            let responses = self.open_stream(caller, request.into_inner()).await?;
            Ok(Response::new(Box::pin(responses)))
        }
    }
    "CreateQueue" create_queue(CreateQueueRequest) -> CreateQueueResponse => declare;
    "DeleteQueue" delete_queue(DeleteQueueRequest) -> DeleteQueueResponse => remove;
    "ListQueues" list_queues(ListQueuesRequest) -> ListQueuesResponse => queue_page;
    "DescribeQueue" describe_queue(DescribeQueueRequest) -> DescribeQueueResponse => status;
    "PurgeQueue" purge_queue(PurgeQueueRequest) -> PurgeQueueResponse => purge;
    "Send" send(SendRequest) -> SendResponse => enqueue;
    "ImportMessages" import_messages(ImportMessagesRequest) -> ImportMessagesResponse => import;
    "FindImportPosition" find_import_position(FindImportPositionRequest) -> FindImportPositionResponse => import_position;
    "Acknowledge" acknowledge(AcknowledgeRequest) -> AcknowledgeResponse => accept_messages;
    "Release" release(ReleaseRequest) -> ReleaseResponse => return_messages;
    "Reject" reject(RejectRequest) -> RejectResponse => reject_messages;
    "ExtendLease" extend_lease(ExtendLeaseRequest) -> ExtendLeaseResponse => extend_leases;
    "Redrive" redrive(RedriveRequest) -> RedriveResponse => revive_dead;
    "DeleteDeadLetters" delete_dead_letters(DeleteDeadLettersRequest) -> DeleteDeadLettersResponse => drop_dead;
}
