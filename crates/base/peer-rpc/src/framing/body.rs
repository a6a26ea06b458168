//! Adapters between HTTP bodies and message streams.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::{Body as HttpBody, Frame};
use thiserror::Error;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, HeaderValue, Response, header};
use tonic::codegen::tokio_stream::{Stream, StreamExt};
use tonic::{Code, Status};

use super::{BadMessage, MessageParser, Pieces};

/// The messages of a body, without their prefixes. Ends after the first error.
#[derive(Debug)]
pub struct IncomingMessages {
    body: Body,
    parser: MessageParser,
    is_over: bool,
}

/// Why a message stream ended abnormally.
#[derive(Debug, Error)]
pub enum ReceiveError {
    /// The stream broke, or its sender ended it with this status.
    #[error("the stream broke: {}", .0.message())]
    Broken(#[from] Status),
    /// The stream's data is not a valid message.
    #[error(transparent)]
    Malformed(#[from] BadMessage),
}

impl IncomingMessages {
    /// Changes the limit for the messages that are still to be read.
    pub fn set_message_bytes_max(&mut self, bytes: usize) {
        self.parser.message_bytes_max = bytes;
    }

    /// The messages that `parser` finds in `body`.
    pub fn new(body: Body, parser: MessageParser) -> Self {
        Self {
            body,
            parser,
            is_over: false,
        }
    }

    fn poll_message(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, ReceiveError>>> {
        loop {
            if let Some(message) = self.parser.take()? {
                return Poll::Ready(Some(Ok(message)));
            }
            let Some(frame) = ready!(Pin::new(&mut self.body).poll_frame(context)?) else {
                return Poll::Ready(self.parser.end().err().map(|error| Err(error.into())));
            };
            self.parser.feed(frame.into_data().unwrap_or_default());
        }
    }
}

impl Stream for IncomingMessages {
    type Item = Result<Bytes, ReceiveError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.is_over {
            return Poll::Ready(None);
        }
        let message = ready!(self.poll_message(context));
        self.is_over = !matches!(message, Some(Ok(_)));
        Poll::Ready(message)
    }
}

/// A response of these messages, then the status.
pub fn response(
    messages: impl Stream<Item = Result<Pieces, Status>> + Send + 'static,
) -> Response<Body> {
    let mut response = Response::new(body(messages, true));
    let content_type = HeaderValue::from_static("application/grpc");
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, content_type);
    response
}

/// The body of a request of these messages.
pub fn request_body(messages: impl Stream<Item = Pieces> + Send + 'static) -> Body {
    body(messages.map(Ok), false)
}

fn body(
    messages: impl Stream<Item = Result<Pieces, Status>> + Send + 'static,
    ends_with_status: bool,
) -> Body {
    Body::new(OutgoingMessages {
        messages: Box::pin(messages),
        pieces: Pieces::new(),
        ends_with_status,
        is_over: false,
    })
}

struct OutgoingMessages<S> {
    messages: Pin<Box<S>>,
    /// Unsent buffers of the last item.
    pieces: Pieces,
    ends_with_status: bool,
    is_over: bool,
}

impl<S: Stream<Item = Result<Pieces, Status>>> HttpBody for OutgoingMessages<S> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        loop {
            if let Some(piece) = self.pieces.pop_front() {
                return Poll::Ready(Some(Ok(Frame::data(piece))));
            }
            if self.is_over {
                return Poll::Ready(None);
            }
            let status = match ready!(self.messages.as_mut().poll_next(context)) {
                Some(Ok(pieces)) => {
                    self.pieces = pieces;
                    continue;
                }
                Some(Err(status)) => status,
                None => Status::new(Code::Ok, ""),
            };
            self.is_over = true;
            if self.ends_with_status {
                let mut trailers = HeaderMap::new();
                let added = status.add_header(&mut trailers);
                return Poll::Ready(Some(added.map(|()| Frame::trailers(trailers))));
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        self.is_over && self.pieces.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use tonic::codegen::tokio_stream;

    use super::*;
    use crate::framing::MessageWriter;

    fn pieces(message: String) -> Pieces {
        let mut writer = MessageWriter::default();
        writer.message(&message);
        writer.finish()
    }

    fn all<T>(mut next: impl FnMut(&mut Context<'_>) -> Poll<Option<T>>) -> Vec<T> {
        let mut context = Context::from_waker(Waker::noop());
        std::iter::from_fn(|| match next(&mut context) {
            Poll::Ready(item) => item,
            Poll::Pending => panic!("all of it is there"),
        })
        .collect()
    }

    #[test]
    fn a_request_is_its_messages_and_a_response_ends_with_its_status() {
        let sent = || [String::new(), "full".to_owned()];
        let request = request_body(tokio_stream::iter(sent().map(pieces)));
        let mut incoming = IncomingMessages::new(request, MessageParser::new(100));
        let received = all(|context| Pin::new(&mut incoming).poll_next(context));
        let read = |message: Result<Bytes, _>| prost::Message::decode(message.unwrap()).unwrap();
        assert_eq!(
            received.into_iter().map(read).collect::<Vec<String>>(),
            sent()
        );

        let failed = [Ok(pieces(String::new())), Err(Status::aborted("why"))];
        let mut response = response(tokio_stream::iter(failed));
        assert_eq!(response.headers()["content-type"], "application/grpc");
        let mut frames = all(|context| Pin::new(response.body_mut()).poll_frame(context));
        let trailers = frames.pop().unwrap().unwrap().into_trailers().unwrap();
        assert_eq!(trailers["grpc-status"], "10");
        let data = frames
            .into_iter()
            .map(|frame| frame.unwrap().into_data().unwrap());
        assert_eq!(data.collect::<Vec<_>>().concat(), [0; 5]);
    }

    #[test]
    fn a_body_that_ends_inside_a_message_is_an_error() {
        let cut = Pieces::from([Bytes::from_static(&[0, 0, 0, 0, 2, 7])]);
        let body = request_body(tokio_stream::iter([cut]));
        let mut incoming = IncomingMessages::new(body, MessageParser::new(100));
        let mut received = all(|context| Pin::new(&mut incoming).poll_next(context));
        let error = received.pop().unwrap().unwrap_err();
        assert!(matches!(
            error,
            ReceiveError::Malformed(BadMessage::CutShort)
        ));
        assert!(received.is_empty());
    }
}
