//! Responses and errors, with RabbitMQ's status codes and its JSON of `error` and `reason`.

use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, WWW_AUTHENTICATE};
use axum::response::{IntoResponse, Response};
use rpc::{Reason, v1};
use serde_json::{Value, json};
use tonic::{Code, Status};

pub(crate) type ApiResult<T = Response> = Result<T, ManagementError>;

#[derive(Debug)]
pub(crate) struct ManagementError {
    pub(crate) status: StatusCode,
    pub(crate) error: &'static str,
    pub(crate) reason: String,
}

impl ManagementError {
    pub(crate) fn new(status: StatusCode, reason: impl Into<String>) -> Self {
        let error = match status {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => "not_authorised",
            StatusCode::NOT_FOUND => "Object Not Found",
            StatusCode::NOT_IMPLEMENTED => "not_implemented",
            StatusCode::SERVICE_UNAVAILABLE => "service_unavailable",
            _ => "bad_request",
        };
        Self {
            status,
            error,
            reason: reason.into(),
        }
    }

    pub(crate) fn invalid(reason: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, reason)
    }

    pub(crate) fn refused(reason: impl Into<String>) -> Self {
        Self::new(StatusCode::UNAUTHORIZED, reason)
    }

    /// Tools compare this text.
    pub(crate) fn not_found() -> Self {
        Self::new(StatusCode::NOT_FOUND, "Not Found")
    }

    /// Not 404, which tools take for a deleted object.
    pub(crate) fn not_built(reason: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_IMPLEMENTED, reason)
    }

    pub(crate) fn unavailable(reason: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, reason)
    }

    pub(crate) fn respond(self) -> Response {
        let body = json(&json!({"error": self.error, "reason": self.reason}));
        let challenge = [(WWW_AUTHENTICATE, "Basic realm=\"strandline\"")];
        (
            self.status,
            (self.status == StatusCode::UNAUTHORIZED).then_some(challenge),
            body,
        )
            .into_response()
    }
}

impl From<v1::Error> for ManagementError {
    fn from(error: v1::Error) -> Self {
        let is = |reason: Reason| error.reason == reason.as_str();
        match Code::from_i32(error.code) {
            _ if is(Reason::TlsRequired) || is(Reason::ReservedName) => {
                Self::refused(error.message)
            }
            _ if is(Reason::NoSpace) || is(Reason::Overloaded) => Self::unavailable(error.message),
            Code::Unauthenticated | Code::PermissionDenied => Self::refused(error.message),
            Code::NotFound if !is(Reason::UnknownTopic) => Self::not_found(),
            Code::Unavailable
            | Code::DeadlineExceeded
            | Code::Cancelled
            | Code::Internal
            | Code::Unknown => Self::unavailable(error.message),
            _ => Self::invalid(error.message),
        }
    }
}

impl From<Status> for ManagementError {
    fn from(status: Status) -> Self {
        v1::Error::from_status(&status).into()
    }
}

pub(crate) fn json(value: &Value) -> Response {
    json_text(value.to_string())
}

pub(crate) fn json_text(text: String) -> Response {
    ([(CONTENT_TYPE, "application/json")], text).into_response()
}

/// The value, or 404.
pub(crate) fn found(value: Option<Value>) -> ApiResult {
    value
        .as_ref()
        .map(json)
        .ok_or_else(ManagementError::not_found)
}

/// The answer to a PUT.
pub(crate) fn stored(is_new: bool) -> ApiResult {
    match is_new {
        true => Ok(StatusCode::CREATED.into_response()),
        false => done(),
    }
}

pub(crate) fn done() -> ApiResult {
    Ok(StatusCode::NO_CONTENT.into_response())
}
