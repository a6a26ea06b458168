//! Admission control: refuses plaintext where TLS is required, limits concurrent calls and the memory of incoming
//! messages, and tells `grpc-api` each call's origin.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};

use broker::{MessageReservation, RequestMemoryPool};
use grpc_api::GrpcOrigin;
use http_body::Body as HttpBody;
use rpc::{Reason, v1};
use tls::RefusalLimiter;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::transport::server::TcpConnectInfo;
use tower::{Layer, Service};

use super::calls::{CallSlot, Calls};
use super::request_body::BudgetedRequestBody;
use crate::settings::PortSettings;
use crate::tracked_stream::ConnectedClient;

/// Client-streaming methods. All other methods hold their message's memory until they respond.
const STREAMS: [&str; 3] = ["/ProduceStream", "/Subscribe", "/Receive"];

/// Health checks are cheap and exempt from `calls_max`.
const HEALTH_CHECK_PATH: &str = "/grpc.health.v1.Health/Check";

/// Health checks need no TLS: many probes cannot use it.
const HEALTH_SERVICE_PREFIX: &str = "/grpc.health.v1.Health/";

/// Limits shared by all connections.
#[derive(Clone)]
pub(super) struct AdmissionLayer {
    calls: Arc<Calls>,
    memory: RequestMemoryPool,
    message_bytes_max: usize,
    require_tls: bool,
    plaintext_refusals: Arc<RefusalLimiter>,
}

impl AdmissionLayer {
    /// `memory_bytes` is the total budget for incoming messages.
    pub(super) fn new(settings: &PortSettings, memory_bytes: u64) -> Self {
        let size = |number| usize::try_from(number).unwrap_or(usize::MAX);
        let message_bytes_max = size(settings.message_bytes_max);
        Self {
            calls: Calls::new(size(settings.calls_max)),
            memory: RequestMemoryPool::new(message_bytes_max, size(memory_bytes)),
            message_bytes_max,
            require_tls: settings.require_tls,
            plaintext_refusals: Arc::default(),
        }
    }

    /// Takes a slot for the call and attaches its origin. A health check may go without a slot.
    fn admit(&self, request: &mut Request<Body>) -> Result<Option<CallSlot>, Status> {
        let Some(client) = request.extensions_mut().remove::<ConnectedClient>() else {
            return Err(Status::internal(
                "the call has no connection; this is a bug",
            ));
        };
        let path = request.uri().path();
        let lacks_tls = self.require_tls && !client.logins.origin().is_encrypted;
        if lacks_tls && !path.starts_with(HEALTH_SERVICE_PREFIX) {
            let peer = client.address;
            if let Some(skipped) = self.plaintext_refusals.admit(&peer.ip().to_string()) {
                tracing::warn!(%peer, skipped, "refusing plaintext gRPC clients because of require_tls");
            }
            return Err(tls_required());
        }
        let call = self.calls.open(client.address.ip(), client.activity);
        if call.is_none() && path != HEALTH_CHECK_PATH {
            metrics::counter!("strandline_calls_refused_total").increment(1);
            return Err(too_many_calls(self.calls.calls_max));
        }
        let extensions = request.extensions_mut();
        extensions.insert(GrpcOrigin::Network(client.logins));
        // For `tonic::Request::remote_addr`.
        extensions.insert(TcpConnectInfo {
            local_addr: None,
            remote_addr: Some(client.address),
        });
        Ok(call)
    }
}

impl<S> Layer<S> for AdmissionLayer {
    type Service = AdmissionService<S>;

    fn layer(&self, service: S) -> AdmissionService<S> {
        AdmissionService {
            service,
            admission: self.clone(),
        }
    }
}

/// A service wrapped in admission control.
#[derive(Clone)]
pub(super) struct AdmissionService<S> {
    service: S,
    admission: AdmissionLayer,
}

impl<S> Service<Request<Body>> for AdmissionService<S>
where
    S: Service<Request<Body>, Response = Response<Body>>,
    S::Future: Send + 'static,
    S::Error: Send + 'static,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Response<Body>, S::Error>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.service.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let call = match self.admission.admit(&mut request) {
            Ok(call) => call,
            Err(refusal) => return Box::pin(std::future::ready(Ok(refusal.into_http()))),
        };
        let path = request.uri().path();
        let is_stream = STREAMS.iter().any(|stream| path.ends_with(stream));
        let kept = MessageReservation::default();
        let (memory, most) = (
            self.admission.memory.clone(),
            self.admission.message_bytes_max,
        );
        let until_answered = (!is_stream).then(|| kept.clone());
        let mut request =
            request.map(|body| BudgetedRequestBody::new(body, memory, most, until_answered));
        if is_stream {
            let reservation = request.body().last_reservation.clone();
            request.extensions_mut().insert(reservation);
        }
        let request = request.map(Body::new);
        let response = self.service.call(request);
        Box::pin(async move {
            let response = response.await?;
            drop(kept);
            Ok(response.map(|body| {
                Body::new(CountedResponseBody {
                    body,
                    call,
                    is_blocked: false,
                    tail: None,
                })
            }))
        })
    }
}

fn too_many_calls(calls_max: usize) -> Status {
    let message = format!(
        "too many calls are open: the broker's calls_max allows {calls_max}, and keeps the last quarter for clients with few; try again in a moment"
    );
    v1::Error::new(Reason::Overloaded, message).into()
}

fn tls_required() -> Status {
    let message = "the broker has require_tls set and this connection is plaintext; connect with TLS, for example with \
                   a profile from `strand security user add NAME --profile-to FILE`";
    v1::Error::new(Reason::TlsRequired, message).into()
}

/// From a response chunk of at least this size, the last `TAIL_BYTES` are held back.
const LARGE_PIECE_BYTES: usize = 512 << 10;
const TAIL_BYTES: usize = 1 << 10;

/// A response body that holds the call's slot until it is sent.
struct CountedResponseBody {
    body: Body,
    call: Option<CallSlot>,
    /// Whether the connection took data and has not polled again, which it does once the client's window opens.
    is_blocked: bool,
    /// The tail of a large chunk. HTTP/2 buffers a chunk whole; holding this back keeps the response counted until most
    /// of it is sent.
    tail: Option<bytes::Bytes>,
}

impl CountedResponseBody {
    fn set_blocked(&mut self, is_blocked: bool) {
        let was_blocked = std::mem::replace(&mut self.is_blocked, is_blocked);
        if let Some(call) = self.call.as_ref().filter(|_| was_blocked != is_blocked) {
            let blocked = &call.connection.blocked_responses;
            match is_blocked {
                true => blocked.fetch_add(1, Ordering::Relaxed),
                false => blocked.fetch_sub(1, Ordering::Relaxed),
            };
        }
    }
}

impl Drop for CountedResponseBody {
    fn drop(&mut self) {
        self.set_blocked(false);
    }
}

impl HttpBody for CountedResponseBody {
    type Data = bytes::Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<http_body::Frame<bytes::Bytes>, Status>>> {
        if let Some(tail) = self.tail.take() {
            return Poll::Ready(Some(Ok(http_body::Frame::data(tail))));
        }
        let mut frame = Pin::new(&mut self.body).poll_frame(context);
        if let Poll::Ready(Some(Ok(frame))) = &mut frame
            && let Some(piece) = frame.data_mut()
            && piece.len() >= LARGE_PIECE_BYTES
        {
            self.tail = Some(piece.split_off(piece.len() - TAIL_BYTES));
        }
        self.set_blocked(matches!(frame, Poll::Ready(Some(_))));
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.tail.is_none() && self.body.is_end_stream()
    }
}
