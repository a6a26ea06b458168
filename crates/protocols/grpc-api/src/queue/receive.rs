//! Receive: a task delivers messages and settles leases while the response stream yields both.
//!
//! Messages and results have a channel each, so a client that waits for results is not behind the next delivery.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use broker::{ByteShare, FetchPermit};
use futures_util::stream::{self, FuturesOrdered};
use futures_util::{Stream, StreamExt};
use model::access::{Operation, Principal, QuotaKey};
use queue_service::{
    ConsumerDetails, ConsumerTerms, LeaseTerm, ListedConsumer, QueueDefinition, QueueSubscription,
    Settlement,
};
use rpc::v1::receive_request::Request;
use rpc::{InvalidField, v1};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::deliver::{READ_BYTES, UnsentMessages, read_bytes};
use super::settle::{self, PendingSettlement};
use super::{QueueRpcService, check_still_readable, fields};
use crate::access::GrpcCaller;
use crate::broken_message::explained;
use crate::failure;
use crate::meters::StreamMeter;
use crate::stop::shutting_down;

/// Reading pauses while this many settlements have no results.
const SETTLEMENTS_PENDING_MAX: usize = 64;

/// Or while they have this many bytes of leases.
const SETTLEMENT_BYTES_PENDING_MAX: usize = 256 << 10;

enum ReceiveOutput {
    Messages(UnsentMessages),
    Results(Vec<v1::LeaseResult>),
    Failed(Status),
}

struct ReceiveSession {
    service: QueueRpcService,
    caller: GrpcCaller,
    queue: Arc<QueueDefinition>,
    listed: ListedConsumer,
    held_max: u32,
    lease: Duration,
    messages: mpsc::Sender<ReceiveOutput>,
    results: mpsc::Sender<ReceiveOutput>,
    _memory: ByteShare,
}

impl QueueRpcService {
    /// Reads the first request, attaches a consumer, and returns the response stream.
    pub(super) async fn open_stream(
        &self,
        caller: GrpcCaller,
        mut requests: Streaming<v1::ReceiveRequest>,
    ) -> Result<impl Stream<Item = Result<v1::ReceiveResponse, Status>> + Send + use<>, Status>
    {
        let joined = self.broker.joined();
        joined.map_err(|error| failure::not_joined(&error))?;
        let mut stop = self.stop.clone();
        let first = tokio::select! {
            first = requests.message() => first.map_err(explained)?,
            () = stop.stopped() => return Err(shutting_down().into()),
        };
        let Some(Request::Start(start)) = first.and_then(|first| first.request) else {
            let missing = InvalidField::missing("start", "it in the first request");
            return Err(v1::Error::from(missing).into());
        };
        let (messages, delivered) = mpsc::channel(1);
        let (results, settled) = mpsc::channel(1);
        let (session, subscription) = self.attach(caller, start, messages, results).await?;
        tokio::spawn(session.run(subscription, requests));
        let outputs = stream::select(ReceiverStream::new(delivered), ReceiverStream::new(settled));
        let confirmed = stream::iter([ReceiveOutput::Results(Vec::new())]);
        Ok(responses(confirmed.chain(outputs)))
    }

    async fn attach(
        &self,
        caller: GrpcCaller,
        start: v1::ReceiveStart,
        messages: mpsc::Sender<ReceiveOutput>,
        results: mpsc::Sender<ReceiveOutput>,
    ) -> Result<(ReceiveSession, QueueSubscription), v1::Error> {
        let queue = self
            .find(&caller, Operation::Read, &start.vhost, &start.queue)
            .await?;
        let held_max = fields::message_count("max_held", start.max_held)?;
        let lease = fields::lease_or_default(start.lease_ms, &queue)?;
        let terms = ConsumerTerms {
            limit: held_max,
            priority: 0,
            is_exclusive: false,
            is_pulling: false,
            lease: LeaseTerm::Timed(lease),
        };
        let partitions = queue.topic().and_then(|(_, id)| {
            (self.broker).state(|state| Some(state.topic(id)?.partition_count() as usize))
        });
        let memory = self.memory.hold_consumer(partitions.unwrap_or(1))?;
        let subscription = self.queues.subscribe_queue(&queue, terms).await;
        let subscription = subscription.map_err(rpc_errors::queue)?;
        let details = ConsumerDetails {
            channel: None,
            name: caller.client_id().chars().take(u8::MAX.into()).collect(),
            user: match caller.identity.principal() {
                Principal::User(name) => name.to_string(),
                other => other.to_string(),
            },
            host: caller.identity.host(),
            prefetch: Some(held_max),
            acknowledges: true,
            since: self.broker.clock().now(),
        };
        let session = ReceiveSession {
            listed: self
                .queues
                .list_consumer(queue.number, details, subscription.held_messages()),
            service: self.clone(),
            caller,
            queue,
            held_max,
            lease,
            messages,
            results,
            _memory: memory,
        };
        Ok((session, subscription))
    }
}

/// A response's memory stays reserved until the connection asks for the next one.
fn responses<S>(
    outputs: S,
) -> impl Stream<Item = Result<v1::ReceiveResponse, Status>> + Send + use<S>
where
    S: Stream<Item = ReceiveOutput> + Send + Unpin,
{
    let open = StreamMeter::of("Receive").open();
    let state = (outputs, open, FetchPermit::default());
    stream::unfold(state, |(mut outputs, open, permit)| async move {
        drop(permit);
        let (mut response, mut permit) = (v1::ReceiveResponse::default(), FetchPermit::default());
        match outputs.next().await? {
            ReceiveOutput::Messages(unsent) => (response.messages, permit) = unsent.into_sent(),
            ReceiveOutput::Results(results) => response.results = results,
            ReceiveOutput::Failed(status) => return Some((Err(status), (outputs, open, permit))),
        }
        Some((Ok(response), (outputs, open, permit)))
    })
}

impl ReceiveSession {
    async fn run(
        self,
        mut subscription: QueueSubscription,
        requests: Streaming<v1::ReceiveRequest>,
    ) {
        let mut stop = self.service.stop.clone();
        let outcome = tokio::select! {
            ended = self.deliver(&mut subscription) => ended.map_err(Status::from),
            ended = self.read(requests) => ended,
            () = stop.stopped() => Err(shutting_down().into()),
            () = self.messages.closed() => Ok(()),
        };
        drop(self.listed);
        match outcome {
            // If this fails, the consumer ends with the broker's session.
            Ok(()) => drop(subscription.cancel().await),
            Err(status) => {
                drop(subscription);
                let _ = self.results.send(ReceiveOutput::Failed(status)).await;
            }
        }
    }

    /// Reads records only while the connection takes responses and the client is within its quota.
    async fn deliver(&self, subscription: &mut QueueSubscription) -> Result<(), v1::Error> {
        let (service, caller) = (&self.service, &self.caller);
        while let Ok(slot) = self.messages.reserve().await {
            caller.throttle(Some(QuotaKey::FetchBytes)).await?;
            let next = subscription.next(self.held_max, read_bytes(caller, READ_BYTES));
            // An idle stream is checked and answered too.
            let next = timeout(service.heartbeat_interval, next).await;
            let deliveries = next.unwrap_or(Ok(Vec::new())).map_err(rpc_errors::queue)?;
            let prepared = service.prepare(caller, &self.queue, deliveries, self.lease);
            slot.send(ReceiveOutput::Messages(caller.metered(prepared).await?));
        }
        Ok(())
    }

    /// Returns once the client has asked to stop and has all its results.
    async fn read(&self, mut requests: Streaming<v1::ReceiveRequest>) -> Result<(), Status> {
        let mut settling = FuturesOrdered::new();
        let (mut is_reading, mut is_stopped, mut pending_bytes) = (true, false, 0);
        loop {
            let has_room = settling.len() < SETTLEMENTS_PENDING_MAX
                && pending_bytes < SETTLEMENT_BYTES_PENDING_MAX;
            tokio::select! {
                request = requests.message(), if is_reading && has_room => {
                    match request.map_err(explained)?.map(|request| request.request) {
                        None => is_reading = false,
                        Some(Some(Request::Stop(_))) => (is_reading, is_stopped) = (false, true),
                        Some(Some(Request::Settle(asked))) => {
                            pending_bytes += asked.leases.iter().map(String::len).sum::<usize>();
                            settling.push_back(self.settle(asked)?.results());
                        }
                        Some(Some(Request::Start(_)) | None) => {
                            let expected = "`settle` or `stop` after the first request";
                            let invalid = InvalidField::new("request", "out of place", expected);
                            return Err(v1::Error::from(invalid).into());
                        }
                    }
                }
                Some(results) = settling.next() => {
                    pending_bytes -= lease_bytes(&results);
                    let _ = self.results.send(ReceiveOutput::Results(results)).await;
                }
                else => break,
            }
        }
        match is_stopped {
            true => Ok(()),
            false => pending().await,
        }
    }

    fn settle(&self, asked: v1::ReceiveSettle) -> Result<PendingSettlement, v1::Error> {
        check_still_readable(&self.caller, &self.queue)?;
        let (field, millis) = ("duration_ms", asked.duration_ms);
        let how = match asked.action() {
            v1::LeaseAction::Acknowledge => Settlement::Accept,
            v1::LeaseAction::Release => settle::release(field, millis, false)?,
            v1::LeaseAction::ReleaseUncounted => settle::release(field, millis, true)?,
            v1::LeaseAction::Reject => Settlement::Reject,
            v1::LeaseAction::Extend => Settlement::Extend(match millis {
                Some(millis) => fields::lease_length(field, millis)?,
                None => self.lease,
            }),
            v1::LeaseAction::Unspecified => {
                return Err(InvalidField::new("action", asked.action, "1 to 5").into());
            }
        };
        Ok(self.service.settle(&self.queue, asked.leases, how)?)
    }
}

fn lease_bytes(results: &[v1::LeaseResult]) -> usize {
    results.iter().map(|result| result.lease.len()).sum()
}
