//! The `Producer` service.

mod answer;
mod forward_window;
mod leader_streams;
mod partitioner;
mod prepare;
mod session;
mod stream;
mod transactional;

use std::sync::Arc;

use broker::Broker;
use futures_util::Stream;
use model::access::QuotaKey;
use model::{Acks, Clock};
use rpc::v1::producer_server::Producer;
use rpc::{InvalidField, v1};
use tonic::codegen::BoxStream;
use tonic::{Request, Response, Status, Streaming};

use crate::access::GrpcCaller;
use crate::codec_jobs::CodecJobs;
use crate::deadline::Deadline;
use crate::decoded_memory::DecodedMemory;
use crate::failure;
use crate::forward::{Forwarder, LeaderHints};
use crate::meters::{Meter, StreamMeter};
use crate::settings::GrpcApiSettings;
use crate::stop::StopSignal;
use answer::{blank_result, outcome_unknown};
use forward_window::ForwardWindow;
use leader_streams::LeaderStreams;
use partitioner::RecordPartitioner;
use prepare::Preparer;
use session::open;

pub(crate) struct ProducerService {
    broker: Arc<Broker>,
    preparer: Preparer,
    memory: DecodedMemory,
    forward: Forwarder,
    window: ForwardWindow,
    stop: StopSignal,
    meters: ProducerRpcMeters,
}

struct ProducerRpcMeters {
    init_producer: Meter,
    produce: Meter,
    produce_stream: StreamMeter,
}

impl ProducerService {
    pub(crate) fn new(
        broker: Arc<Broker>,
        clock: Arc<dyn Clock>,
        jobs: CodecJobs,
        forward: Forwarder,
        stop: StopSignal,
        settings: &GrpcApiSettings,
    ) -> Self {
        Self {
            preparer: Preparer {
                placement: Arc::new(RecordPartitioner::default()),
                clock,
                jobs,
                last_topic: None,
            },
            broker,
            memory: DecodedMemory::new(settings),
            forward,
            window: ForwardWindow::new(settings),
            stop,
            meters: ProducerRpcMeters {
                init_producer: Meter::of("InitProducer"),
                produce: Meter::of("Produce"),
                produce_stream: StreamMeter::of("ProduceStream"),
            },
        }
    }

    /// Returns `None` if the request was already forwarded.
    fn leader_streams(&self, caller: &GrpcCaller) -> Option<LeaderStreams> {
        let forward = self.forward.for_caller(caller)?;
        let hints = LeaderHints::new(Arc::clone(&self.broker));
        Some(LeaderStreams::new(forward, hints, self.window.sibling()))
    }

    async fn issue_id(&self, caller: &GrpcCaller) -> Result<v1::InitProducerResponse, v1::Error> {
        let allowed = caller.identity.check_idempotent_write();
        allowed.map_err(|refusal| caller.refusal(&refusal))?;
        let issued = self.broker.init_producer().await;
        let id = issued.map_err(|error| failure::init_producer(&error))?;
        Ok(v1::InitProducerResponse {
            producer_id: rpc::wire_producer(id),
            epoch: 0,
        })
    }

    async fn produce_all(
        &self,
        request: v1::ProduceRequest,
        deadline: Deadline,
        caller: GrpcCaller,
    ) -> Result<v1::ProduceResponse, v1::Error> {
        let acks = Acks::from(v1::Acks::read("acks", request.acks)?);
        if request.batches.is_empty() {
            return Err(InvalidField::missing("batches", "at least one batch").into());
        }
        caller.check_debt(QuotaKey::ProduceBytes)?;
        let memory = self.memory.hold_batches(&request.batches)?;
        let passer = self.leader_streams(&caller);
        let (submitter, mut answers) = open(&self.broker, &self.preparer, passer, caller);
        let batches = request.batches.iter().enumerate();
        let asked = batches.map(|(position, batch)| blank_result(position, batch));
        let (asked, mut taken): (Vec<_>, usize) = (asked.collect(), 0);
        let submit = async {
            // Moved in, so that the session ends after the last batch.
            let mut submitter = submitter;
            for (position, batch) in request.batches.into_iter().enumerate() {
                // Earlier batches may be written, so the end of the client's session does not fail the whole call.
                if let Err(error) = submitter.submit(position, batch, acks).await {
                    let asked = asked.get(position).cloned().unwrap_or_default();
                    submitter.refuse(asked, error).await;
                }
                taken += 1;
            }
            drop(memory);
            submitter.flush().await;
        };
        let mut results = Vec::new();
        let collect = async {
            while let Some(answered) = answers.next().await {
                results.extend(answered.unwrap_or_default());
            }
        };
        let both = async {
            let submit = std::pin::pin!(submit);
            tokio::join!(broker::deferring_wakes(submit), collect)
        };
        if deadline.bound(both).await.is_none() {
            results.extend(answers.abandon());
            if acks == Acks::Quorum {
                // Held batches have no result yet. The first that was not taken may have been submitted in part.
                let answered = results.last().map_or(0, |last| last.batch as usize + 1);
                results.extend(
                    asked
                        .into_iter()
                        .skip(taken.min(answered))
                        .map(outcome_unknown),
                );
            }
        }
        Ok(v1::ProduceResponse { results })
    }

    /// One stream of batches, and their results.
    pub(crate) fn stream<R>(
        &self,
        requests: R,
        caller: GrpcCaller,
    ) -> impl Stream<Item = Result<v1::ProduceStreamResponse, Status>> + Send + use<R>
    where
        R: Stream<Item = Result<v1::ProduceStreamRequest, Status>> + Send + Unpin + 'static,
    {
        let passer = self.leader_streams(&caller);
        let (submitter, answers) = open(
            &self.broker,
            &self.preparer,
            passer,
            caller.clone().for_stream(),
        );
        let (memory, stop) = (self.memory.clone(), self.stop.clone());
        tokio::spawn(stream::read(requests, submitter, caller, memory, stop));
        stream::responses(answers, self.meters.produce_stream.open())
    }
}

#[boxed::boxed]
impl Producer for ProducerService {
    async fn init_producer(
        &self,
        request: Request<v1::InitProducerRequest>,
    ) -> Result<Response<v1::InitProducerResponse>, Status> {
        let deadline = Deadline::of(request.metadata());
        let caller = GrpcCaller::of(&request)?;
        let work = deadline.or_fail(self.issue_id(&caller));
        self.meters.init_producer.call(work).await
    }

    async fn produce(
        &self,
        request: Request<v1::ProduceRequest>,
    ) -> Result<Response<v1::ProduceResponse>, Status> {
        let deadline = Deadline::of(request.metadata());
        let caller = GrpcCaller::of(&request)?;
        let work = self.produce_all(request.into_inner(), deadline, caller);
        self.meters.produce.call(work).await
    }

    type ProduceStreamStream = BoxStream<v1::ProduceStreamResponse>;

    async fn produce_stream(
        &self,
        request: Request<Streaming<v1::ProduceStreamRequest>>,
    ) -> Result<Response<BoxStream<v1::ProduceStreamResponse>>, Status> {
        let caller = GrpcCaller::of(&request)?;
        let results = self.stream(request.into_inner(), caller);
        Ok(Response::new(Box::pin(results)))
    }
}
