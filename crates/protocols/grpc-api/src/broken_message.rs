//! Rewrites the status of oversized messages, which tonic rejects before a service sees them.
//!
//! tonic returns OUT_OF_RANGE where other gRPC servers return RESOURCE_EXHAUSTED. This layer inspects the responses of
//! unary calls; streaming handlers receive the status and call [`explained`].

use std::convert::Infallible;
use std::task::{Context, Poll};

use peer_rpc::framing::{BadMessage, ReceiveError};
use rpc::{Reason, v1};
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Request, Response};
use tonic::server::NamedService;
use tonic::{Code, Status};
use tower::Service;

use crate::bulk::ResponseFuture;
use crate::permit_body::hold;

/// A service whose refusals of oversized messages carry a reason.
#[derive(Clone, Debug)]
pub struct ExplainBrokenMessages<S>(pub S);

impl<S: NamedService> NamedService for ExplainBrokenMessages<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<Request<Body>> for ExplainBrokenMessages<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = ResponseFuture;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> ResponseFuture {
        let response = self.0.call(request);
        Box::pin(async move {
            let response = response.await?;
            let status = refusal(response.headers());
            Ok(match status {
                Some(status) => explained(status).into_http(),
                None => hold(response),
            })
        })
    }
}

/// The status of a trailers-only error response without details. It may come from tonic: ours have details.
fn refusal(headers: &HeaderMap) -> Option<Status> {
    headers.get("grpc-status")?;
    Status::from_header_map(headers)
        .filter(|status| status.code() != Code::Ok && status.details().is_empty())
}

/// Maps tonic's "message too large" status to `MESSAGE_TOO_LARGE`. Other statuses pass unchanged.
pub(crate) fn explained(status: Status) -> Status {
    let text = status.message();
    if status.code() != Code::OutOfRange || !text.contains("message length too large") {
        return status;
    }
    let text = text.strip_prefix("Error, ").unwrap_or(text);
    let message = format!("{text}; send smaller batches, or raise the broker's message limit");
    v1::Error::new(Reason::MessageTooLarge, message).into()
}

/// The status for a bulk call whose messages cannot be read, including the remedy.
pub(crate) fn unreadable(error: ReceiveError) -> Status {
    let error = match error {
        ReceiveError::Broken(status) => return status,
        ReceiveError::Malformed(error) => error,
    };
    match error {
        BadMessage::Compressed => Status::unimplemented(format!(
            "{error}; compress the batches instead, the broker stores them as they come"
        )),
        BadMessage::TooLarge { bytes, limit } => {
            let message =
                format!("{error}; send smaller batches, or raise the broker's message limit");
            let error = v1::Error::new(Reason::MessageTooLarge, message);
            error.with("bytes", bytes).with("limit", limit).into()
        }
        BadMessage::CutShort => {
            v1::Error::new(Reason::MalformedMessage, format!("{error}; send it again")).into()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_tonic_says_gets_a_reason_and_what_we_say_stays() {
        let large = Status::out_of_range(
            "Error, decoded message length too large: found 9 bytes, the limit is: 8 bytes",
        );
        let large = explained(large);
        assert_eq!(large.code(), Code::ResourceExhausted);
        assert_eq!(v1::Error::from_status(&large).reason, "MESSAGE_TOO_LARGE");
        let ours = Status::from(v1::Error::new(Reason::OffsetBelowLogStart, "too low"));
        let mut response = ours.clone().into_http::<Body>();
        assert!(refusal(response.headers_mut()).is_none());
        assert_eq!(explained(ours).code(), Code::OutOfRange);
    }

    #[test]
    fn refusals_say_the_limit_and_what_to_do() {
        let (bytes, limit) = (9, 8);
        let status = unreadable(ReceiveError::from(BadMessage::TooLarge { bytes, limit }));
        let error = v1::Error::from_status(&status);
        assert_eq!(error.reason, "MESSAGE_TOO_LARGE");
        assert_eq!(error.metadata["limit"], "8");
        let status = unreadable(ReceiveError::from(BadMessage::Compressed));
        assert_eq!(status.code(), Code::Unimplemented);
        let status = unreadable(BadMessage::CutShort.into());
        assert_eq!(v1::Error::from_status(&status).reason, "MALFORMED_MESSAGE");
    }
}
