//! Zero-copy paths for the bulk RPCs: ProduceStream slices batches out of HTTP/2 frames; Subscribe and Fetch send
//! slices of mapped segments.
//!
//! This bypasses tonic's encode and decode buffers. The wire format and the handlers are the same.

mod pieces;

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::{StreamExt, stream};
use peer_rpc::framing::{IncomingMessages, MessageParser, response};
use rpc::codec::BoundedDecoder;
use rpc::v1;
use rpc::v1::consumer_server::Consumer;
use tonic::body::Body;
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::{Request, Response};
use tonic::metadata::MetadataMap;
use tonic::server::NamedService;
use tonic::{Status, Streaming};
use tower::Service;

use crate::access::GrpcCaller;
use crate::broken_message::{explained, unreadable};
use crate::consumer::ConsumerService;
use crate::permit_body::hold;
use crate::producer::ProducerService;

/// Routes a service's bulk RPCs to `calls` and the rest to tonic.
#[derive(Clone)]
pub(crate) struct Bulk<C, S> {
    calls: C,
    others: S,
}

impl<C, S> Bulk<C, S> {
    pub(crate) fn new(calls: C, others: S) -> Self {
        Self { calls, others }
    }
}

pub(crate) trait BulkCalls: Clone + Send + 'static {
    /// Handles a bulk RPC, or delegates to `others`.
    fn call(&self, request: Request<Body>, others: impl TonicFallback) -> ResponseFuture;
}

pub(crate) trait TonicFallback: FnOnce(Request<Body>) -> ResponseFuture {}

impl<F: FnOnce(Request<Body>) -> ResponseFuture> TonicFallback for F {}

pub(crate) type ResponseFuture =
    Pin<Box<dyn Future<Output = Result<Response<Body>, Infallible>> + Send>>;

impl<C, S: NamedService> NamedService for Bulk<C, S> {
    const NAME: &'static str = S::NAME;
}

impl<C, S> Service<Request<Body>> for Bulk<C, S>
where
    C: BulkCalls,
    S: Service<
            Request<Body>,
            Response = Response<Body>,
            Error = Infallible,
            Future = ResponseFuture,
        >,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = ResponseFuture;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.others.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> ResponseFuture {
        self.calls
            .call(request, |request| self.others.call(request))
    }
}

/// ProduceStream.
#[derive(Clone)]
pub(crate) struct BulkProduce {
    pub(crate) service: Arc<ProducerService>,
    pub(crate) message_bytes_max: usize,
}

impl BulkCalls for BulkProduce {
    fn call(&self, request: Request<Body>, others: impl TonicFallback) -> ResponseFuture {
        if request.uri().path() != "/strandline.v1.Producer/ProduceStream" {
            return others(request);
        }
        let (head, body) = request.into_parts();
        // The server admits a large message only after reserving memory for all of it.
        let parser = MessageParser::new(self.message_bytes_max).reserving_whole_messages();
        let decoder = BoundedDecoder::default();
        let requests = IncomingMessages::new(body, parser);
        let requests = requests.map(move |message| decoder.read(message.map_err(unreadable)?));
        open_stream(&head, |caller| {
            let results = self.service.stream(requests, caller);
            response(results.map(|results| results.map(|results| pieces::of(&results))))
        })
    }
}

fn open_stream(head: &Parts, open: impl FnOnce(GrpcCaller) -> Response<Body>) -> ResponseFuture {
    let response = match GrpcCaller::in_extensions(&head.extensions) {
        Ok(caller) => open(caller),
        Err(status) => status.into_http(),
    };
    Box::pin(std::future::ready(Ok(response)))
}

/// Fetch and Subscribe.
#[derive(Clone)]
pub(crate) struct BulkConsume {
    pub(crate) service: Arc<ConsumerService>,
    pub(crate) message_bytes_max: usize,
}

impl BulkCalls for BulkConsume {
    fn call(&self, request: Request<Body>, others: impl TonicFallback) -> ResponseFuture {
        match request.uri().path() {
            "/strandline.v1.Consumer/Subscribe" => {
                let (head, body) = request.into_parts();
                let requests = self.requests(body);
                open_stream(&head, |caller| {
                    let messages = self.service.stream(requests, caller);
                    response(messages.map(|message| message.map(pieces::of_subscription)))
                })
            }
            "/strandline.v1.Consumer/Fetch" => {
                let (head, body) = request.into_parts();
                let requests = self.requests(body);
                let service = Arc::clone(&self.service);
                Box::pin(fetch(service, head, requests))
            }
            _ => others(request),
        }
    }
}

impl BulkConsume {
    fn requests<T: prost::Message + prost::Name + Default + 'static>(
        &self,
        body: Body,
    ) -> Streaming<T> {
        let limit = Some(self.message_bytes_max);
        Streaming::new_request(BoundedDecoder::default(), body, None, limit)
    }
}

async fn fetch(
    service: Arc<ConsumerService>,
    head: Parts,
    mut requests: Streaming<v1::FetchRequest>,
) -> Result<Response<Body>, Infallible> {
    let fetched = match requests.message().await {
        Ok(Some(request)) => {
            let metadata = MetadataMap::from_headers(head.headers);
            let request = tonic::Request::from_parts(metadata, head.extensions, request);
            service.fetch(request).await
        }
        Ok(None) => Err(Status::invalid_argument("the call has no request")),
        Err(status) => Err(explained(status)),
    };
    Ok(match fetched {
        Err(status) => status.into_http(),
        Ok(fetched) => {
            let (_, message, extensions) = fetched.into_parts();
            let pieces = pieces::of_fetch(message);
            let mut response = response(stream::iter([Ok(pieces)]));
            *response.extensions_mut() = extensions;
            hold(response)
        }
    })
}
