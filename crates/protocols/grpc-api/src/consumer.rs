//! The `Consumer` service.

mod allowed;
mod gather;
mod grants;
pub(crate) mod offsets;
mod plain;
mod relay;
pub(crate) mod request;
mod respond;
mod subscribe;

use std::sync::Arc;

use broker::Broker;
use futures_util::Stream;
use model::Offset;
use rpc::v1;
use rpc::v1::consumer_server::Consumer;
use tonic::codegen::BoxStream;
use tonic::{Request, Response, Status, Streaming};

use crate::access::GrpcCaller;
use crate::codec_jobs::CodecJobs;
use crate::deadline::Deadline;
use crate::decoded_memory::DecodedMemory;
use crate::forward::{Forwarder, LeaderHints};
use crate::meters::{Meter, StreamMeter};
use crate::permit_body::{ResponsePermit, with_permit};
use crate::settings::GrpcApiSettings;
use crate::stop::StopSignal;
use respond::Responder;
use subscribe::SubscriptionTask;

/// Reads records by offset.
pub(crate) struct ConsumerService {
    broker: Arc<Broker>,
    responder: Responder,
    memory: DecodedMemory,
    settings: GrpcApiSettings,
    forward: Forwarder,
    hints: LeaderHints,
    stop: StopSignal,
    meters: ConsumerRpcMeters,
}

struct ConsumerRpcMeters {
    fetch: Meter,
    list_offsets: Meter,
    subscribe: StreamMeter,
}

impl ConsumerService {
    pub(crate) fn new(
        broker: Arc<Broker>,
        jobs: CodecJobs,
        forward: Forwarder,
        stop: StopSignal,
        settings: &GrpcApiSettings,
    ) -> Self {
        Self {
            hints: LeaderHints::new(Arc::clone(&broker)),
            forward,
            responder: Responder::new(Arc::clone(&broker), jobs, settings),
            broker,
            memory: DecodedMemory::new(settings),
            settings: settings.clone(),
            stop,
            meters: ConsumerRpcMeters {
                fetch: Meter::of("Fetch"),
                list_offsets: Meter::of("ListOffsets"),
                subscribe: StreamMeter::of("Subscribe"),
            },
        }
    }

    /// Fetches from the local broker, without forwarding.
    async fn read_here(
        &self,
        request: v1::FetchRequest,
        deadline: Deadline,
    ) -> Result<(v1::FetchResponse, ResponsePermit), v1::Error> {
        let mut reader = self.broker.partition_reader().browsing(request.is_browsing);
        reader.set_rack(&request.client_rack);
        reader.set_isolation(request::isolation(request.isolation)?.into());
        let mut wanted = request::fetch(request, self.settings.message_bytes_max)?;
        wanted.fetch.wait_max = deadline.cap(wanted.fetch.wait_max);
        let (asked, format) = (wanted.asked, wanted.format);
        let mut stop = self.stop.clone();
        let answer = tokio::select! {
            biased;
            answer = reader.fetch(&wanted.fetch) => answer,
            () = stop.stopped() => {
                wanted.fetch.wait_max = std::time::Duration::ZERO;
                reader.fetch(&wanted.fetch).await
            }
        };
        let response = self
            .responder
            .respond(answer, &asked, format, wanted.bytes_max)
            .await?;
        let message = v1::FetchResponse {
            results: response.results,
        };
        Ok((message, ResponsePermit::new(response.permit)))
    }

    /// Starts a subscription and returns its response stream.
    pub(crate) fn stream(
        &self,
        requests: Streaming<v1::SubscribeRequest>,
        caller: GrpcCaller,
    ) -> impl Stream<Item = Result<v1::SubscribeResponse, Status>> + Send + use<> {
        let subscription = SubscriptionTask {
            forward: self.forward.for_caller(&caller),
            caller,
            hints: self.hints.clone(),
            broker: Arc::clone(&self.broker),
            responder: self.responder.clone(),
            memory: self.memory.clone(),
            heartbeat_interval: self.settings.heartbeat_interval,
            message_bytes_max: self.settings.message_bytes_max,
            stop: self.stop.clone(),
        };
        subscription.start(Box::pin(requests), self.meters.subscribe.open())
    }
}

#[boxed::boxed]
impl Consumer for ConsumerService {
    async fn fetch(
        &self,
        request: Request<v1::FetchRequest>,
    ) -> Result<Response<v1::FetchResponse>, Status> {
        let deadline = Deadline::of(request.metadata());
        let caller = GrpcCaller::of(&request)?;
        let work = self.read_allowed(&caller, request.into_inner(), deadline);
        self.meters.fetch.call(work).await.map(with_permit)
    }

    type SubscribeStream = BoxStream<v1::SubscribeResponse>;

    async fn subscribe(
        &self,
        request: Request<Streaming<v1::SubscribeRequest>>,
    ) -> Result<Response<BoxStream<v1::SubscribeResponse>>, Status> {
        let caller = GrpcCaller::of(&request)?;
        let messages = self.stream(request.into_inner(), caller);
        Ok(Response::new(Box::pin(messages)))
    }

    async fn list_offsets(
        &self,
        request: Request<v1::ListOffsetsRequest>,
    ) -> Result<Response<v1::ListOffsetsResponse>, Status> {
        let deadline = Deadline::of(request.metadata());
        let caller = GrpcCaller::of(&request)?;
        let work = deadline.or_fail(self.find_allowed(&caller, request.into_inner(), deadline));
        self.meters.list_offsets.call(work).await
    }
}

/// The requested partition and offset, echoed in the result.
#[derive(Clone, Debug)]
pub(crate) struct RequestedPosition {
    topic: model::TopicName,
    partition: model::PartitionIndex,
    offset: Offset,
}
