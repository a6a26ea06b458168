//! Holds a fetch memory permit until the response is written to the connection.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use broker::FetchPermit;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::Response;
use tonic::codegen::{Body as HttpBody, Bytes};

/// The response extension that carries the permit.
#[derive(Clone, Default)]
pub(crate) struct ResponsePermit(Vec<Arc<FetchPermit>>);

impl ResponsePermit {
    pub(crate) fn new(permit: FetchPermit) -> Self {
        Self(vec![Arc::new(permit)])
    }
}

impl Extend<Self> for ResponsePermit {
    fn extend<I: IntoIterator<Item = Self>>(&mut self, others: I) {
        self.0.extend(others.into_iter().flat_map(|other| other.0));
    }
}

/// Moves the permit from a handler's result into the extensions, where [`hold`] finds it.
pub(crate) fn with_permit<T>(answer: tonic::Response<(T, ResponsePermit)>) -> tonic::Response<T> {
    let (message, permit) = answer.into_inner();
    let mut response = tonic::Response::new(message);
    response.extensions_mut().insert(permit);
    response
}

/// The response, holding on to its permit until its body is sent or dropped.
pub(crate) fn hold(mut response: Response<Body>) -> Response<Body> {
    match response.extensions_mut().remove::<ResponsePermit>() {
        None => response,
        Some(held) => response.map(|body| Body::new(PermitBody { body, _held: held })),
    }
}

struct PermitBody {
    body: Body,
    _held: ResponsePermit,
}

impl HttpBody for PermitBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<http_body::Frame<Bytes>, Status>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> http_body::SizeHint {
        self.body.size_hint()
    }
}
