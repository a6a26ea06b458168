//! Debug builds panic if a handler sends a message without having checked the caller's rights. That makes every test
//! of a call or stream a test of its check.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use broker::Caller;
use bytes::Bytes;
use http_body::{Body as HttpBody, Frame, SizeHint};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::Response;

pub(super) fn wrap(
    response: Response<Body>,
    method: &'static str,
    caller: Caller,
) -> Response<Body> {
    response.map(|body| {
        Body::new(CheckedBody {
            body,
            method,
            caller,
        })
    })
}

struct CheckedBody {
    body: Body,
    method: &'static str,
    caller: Caller,
}

impl HttpBody for CheckedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        let is_message = matches!(&frame, Some(Ok(frame)) if frame.is_data());
        assert!(
            !is_message || self.caller.was_asked(),
            "{} responded without checking the caller's rights",
            self.method
        );
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
