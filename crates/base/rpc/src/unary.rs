//! Unary calls, with the types of their messages erased.
//!
//! tonic's clients and servers are generic over the messages, so each of over a hundred methods would compile its own
//! copy of them. `build.rs` makes the generated code use [`call`] and [`serve`] instead, which share one copy at the
//! price of a box for each message.

use std::any::Any;

use prost::{Message, Name};
use tonic::client::GrpcService;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::{Body, BoxFuture, StdError, http};
use tonic::server::UnaryService;
use tonic::{Request, Response, Status};

use crate::codec::{BoundedCodec, BoundedDecoder};

/// Sends a request, like [`tonic::client::Grpc::unary`].
pub(crate) async fn call<C, T, U>(
    client: &mut tonic::client::Grpc<C>,
    request: Request<T>,
    path: PathAndQuery,
    _: BoundedCodec<T, U>,
) -> Result<Response<U>, Status>
where
    C: GrpcService<tonic::body::Body>,
    C::ResponseBody: Send + 'static,
    <C::ResponseBody as Body>::Error: Into<StdError>,
    T: Message + 'static,
    U: Message + Name + Default + 'static,
{
    let request = request.map(AnyMessage::new);
    let response = client.unary(request, path, AnyCodec::of::<T, U>()).await?;
    Ok(response.map(AnyMessage::into_typed))
}

/// Answers a request, like [`tonic::server::Grpc::unary`]. The first argument only names the messages' types.
pub(crate) fn serve<S, B, T, U>(
    _: &mut tonic::server::Grpc<BoundedCodec<T, U>>,
    mut method: S,
    request: http::Request<B>,
    request_bytes_max: Option<usize>,
    response_bytes_max: Option<usize>,
) -> impl Future<Output = http::Response<tonic::body::Body>> + use<S, B, T, U>
where
    S: UnaryService<U, Response = T, Future = BoxFuture<Response<T>, Status>> + Send + 'static,
    B: Body + Send + 'static,
    B::Error: Into<StdError> + Send,
    T: Message + 'static,
    U: Message + Name + Default + 'static,
{
    let method = AnyMethod(Box::new(move |request| {
        let response = method.call(request.map(AnyMessage::into_typed));
        Box::pin(async { Ok(response.await?.map(AnyMessage::new)) })
    }));
    let server = tonic::server::Grpc::new(AnyCodec::of::<T, U>())
        .apply_max_message_size_config(request_bytes_max, response_bytes_max);
    serve_erased(server, method, request)
}

async fn serve_erased<B>(
    mut server: tonic::server::Grpc<AnyCodec>,
    method: AnyMethod,
    request: http::Request<B>,
) -> http::Response<tonic::body::Body>
where
    B: Body + Send + 'static,
    B::Error: Into<StdError> + Send,
{
    server.unary(method, request).await
}

struct AnyMessage(Box<dyn Any + Send + Sync>);

impl AnyMessage {
    fn new<M: Message + 'static>(message: M) -> Self {
        Self(Box::new(message))
    }

    fn into_typed<M: 'static>(self) -> M {
        match self.0.downcast() {
            Ok(message) => *message,
            Err(_) => unreachable!("a call's messages and its codec have the same types"),
        }
    }
}

type AnyResponse = BoxFuture<Response<AnyMessage>, Status>;

struct AnyMethod(Box<dyn FnMut(Request<AnyMessage>) -> AnyResponse + Send>);

impl UnaryService<AnyMessage> for AnyMethod {
    type Response = AnyMessage;
    type Future = AnyResponse;

    fn call(&mut self, request: Request<AnyMessage>) -> AnyResponse {
        (self.0)(request)
    }
}

/// A [`BoundedCodec`] without its types.
#[derive(Clone, Copy)]
struct AnyCodec {
    encode: fn(AnyMessage, &mut EncodeBuf<'_>),
    decode: fn(&mut DecodeBuf<'_>) -> Result<AnyMessage, Status>,
}

impl AnyCodec {
    /// Encodes `T` and decodes `U`.
    fn of<T: Message + 'static, U: Message + Name + Default + 'static>() -> Self {
        Self {
            encode: |message, buffer| message.into_typed::<T>().encode_raw(buffer),
            decode: |buffer| {
                let message = BoundedDecoder::<U>::default().read(buffer)?;
                Ok(AnyMessage::new(message))
            },
        }
    }
}

impl Codec for AnyCodec {
    type Encode = AnyMessage;
    type Decode = AnyMessage;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        *self
    }

    fn decoder(&mut self) -> Self {
        *self
    }
}

impl Encoder for AnyCodec {
    type Item = AnyMessage;
    type Error = Status;

    fn encode(&mut self, message: AnyMessage, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        (self.encode)(message, buffer);
        Ok(())
    }
}

impl Decoder for AnyCodec {
    type Item = AnyMessage;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<AnyMessage>, Status> {
        (self.decode)(buffer).map(Some)
    }
}
