//! Admits a request, finds out who sends it, and bounds its memory and time.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, WWW_AUTHENTICATE};
use axum::http::request::Parts;
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use boxed::boxed;
use broker::HeaderLogins;
use futures_util::TryStreamExt;
use percent_encoding::percent_decode_str;
use registry::{CODE, RegistryFault, RegistryResult, SchemaRegistry};
use rpc::http_gate::{check_origin_and_host, check_tls};
use rpc::{Reason, Retry, v1};
use rpc_errors::{denied, login_failure};
use serde_json::json;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;
use tonic::Code;

use crate::call::{RestCall, in_default_context};
use crate::routes;

/// A schema of 1 MiB, quoted.
const BODY_BYTES_MAX: usize = 4 << 20;
/// All bodies in progress.
const BODIES_BYTES_MAX: usize = 64 << 20;
/// An error may quote its request.
const MESSAGE_CHARS_MAX: usize = 5_000;
const BODY_TIME_MAX: Duration = Duration::from_secs(10);
const REQUEST_TIME_MAX: Duration = Duration::from_secs(60);
const HEADERS: [(&str, &str); 4] = [
    ("content-type", "application/vnd.schemaregistry.v1+json"),
    ("cross-origin-resource-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
    ("cache-control", "no-store"),
];

/// Whom the port admits.
pub struct RegistryApiSettings {
    /// The host names that clients may use, besides `localhost` and IP addresses.
    pub host_names: Vec<String>,
    /// Whether plaintext is refused.
    pub requires_tls: bool,
}

/// The registry port of one broker.
pub struct RegistryApi {
    settings: RegistryApiSettings,
    registry: Arc<SchemaRegistry>,
    bodies: Semaphore,
    lists: Semaphore,
}

impl RegistryApi {
    /// Serves this registry.
    pub fn new(settings: RegistryApiSettings, registry: Arc<SchemaRegistry>) -> Self {
        Self {
            settings,
            registry,
            bodies: Semaphore::new(BODIES_BYTES_MAX),
            lists: Semaphore::new(1),
        }
    }

    /// Answers a request of the connection with these logins.
    #[boxed]
    pub async fn respond(&self, logins: &HeaderLogins, request: Request<Body>) -> Response {
        let (head, body) = request.into_parts();
        let late = |_| {
            Err(failure(
                50002,
                format!("the request has taken {REQUEST_TIME_MAX:?}; try again"),
            ))
        };
        let answered = timeout(REQUEST_TIME_MAX, self.answer(logins, &head, body)).await;
        let (status, body) = match answered.unwrap_or_else(late) {
            Ok(text) => (StatusCode::OK, text),
            Err(error) => {
                let code = code_of(&error);
                let status = StatusCode::from_u16(if code < 1000 { code } else { code / 100 })
                    .unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
                let message = format!("{:.MESSAGE_CHARS_MAX$}", error.message);
                let text = json!({"error_code": code, "message": message}).to_string();
                (status, text)
            }
        };
        metrics::counter!("strandline_registry_requests_total", "status" => status.as_str().to_owned()).increment(1);
        let challenge = (status == StatusCode::UNAUTHORIZED)
            .then_some([(WWW_AUTHENTICATE, "Basic realm=\"strandline\"")]);
        let accepted = head
            .headers
            .get("accept")
            .and_then(|it| it.to_str().ok())
            .unwrap_or_default();
        let plain = (accepted.contains("application/json")
            && !accepted.contains("vnd.schemaregistry"))
        .then_some([(CONTENT_TYPE, "application/json")]);
        (status, HEADERS, plain, challenge, body).into_response()
    }

    async fn answer(
        &self,
        logins: &HeaderLogins,
        head: &Parts,
        body: Body,
    ) -> RegistryResult<String> {
        check_tls(self.settings.requires_tls, logins.origin().is_encrypted)
            .and_then(|()| check_origin_and_host(head, &self.settings.host_names))
            .map_err(|reason| failure(403, reason))?;
        let broker = &self.registry.broker;
        let caller = logins
            .caller(
                broker,
                head.headers.get(AUTHORIZATION).map(|it| it.as_bytes()),
                "SchemaRegistry",
            )
            .await
            .map_err(|error| login_failure(&error))?;
        caller
            .check_admitted()
            .map_err(|refusal| denied(&refusal))?;
        let read = timeout(BODY_TIME_MAX, self.read_body(body)).await;
        let (body, _memory) = read.map_err(|_| {
            failure(
                408,
                format!("the body has not arrived within {BODY_TIME_MAX:?}"),
            )
        })??;
        // Split before it is decoded, since a subject may have a `/`.
        let path = head
            .uri
            .path()
            .trim_matches('/')
            .split('/')
            .map(|part| percent_decode_str(part).decode_utf8());
        let path: Vec<_> = path
            .collect::<Result<_, _>>()
            .map_err(|_| failure(400, "the path is not UTF-8"))?;
        let path: Vec<_> = path.iter().map(|part| in_default_context(part)).collect();
        let call = RestCall {
            registry: &self.registry,
            lists: &self.lists,
            caller,
            query: head.uri.query().unwrap_or_default(),
            body,
        };
        let answer = routes::answer(&call, head.method.as_str(), &path).await?;
        // A list is incomplete if the session has ended meanwhile.
        call.caller
            .check_session()
            .map(|()| answer)
            .map_err(|error| login_failure(&error))
    }

    /// Counts only what has arrived, so that a slow sender delays no other request.
    async fn read_body(&self, body: Body) -> RegistryResult<(Bytes, SemaphorePermit<'_>)> {
        let reserve = |bytes: usize| {
            self.bodies.try_acquire_many(bytes as u32).map_err(|_| {
                failure(
                    50301,
                    format!(
                        "other requests hold {} MiB; try again",
                        BODIES_BYTES_MAX >> 20
                    ),
                )
            })
        };
        let (mut chunks, mut bytes, mut memory) =
            (body.into_data_stream(), Vec::new(), reserve(0)?);
        while let Some(chunk) = chunks
            .try_next()
            .await
            .map_err(|_| failure(400, "the body is incomplete"))?
        {
            if bytes.len() + chunk.len() > BODY_BYTES_MAX {
                return Err(RegistryFault::TooLarge.said(format!(
                    "the body has more than {} MiB",
                    BODY_BYTES_MAX >> 20
                )));
            }
            memory.merge(reserve(chunk.len())?);
            bytes.extend_from_slice(&chunk);
        }
        Ok((bytes.into(), memory))
    }
}

/// An error that only this API has.
pub(crate) fn failure(code: u16, message: impl Into<String>) -> v1::Error {
    v1::Error::new(Reason::InvalidField, message).with(CODE, code)
}

fn code_of(error: &v1::Error) -> u16 {
    error
        .metadata
        .get(CODE)
        .and_then(|code| code.parse().ok())
        .unwrap_or(match error.grpc_code() {
            Code::Unauthenticated => 40101,
            Code::PermissionDenied => 40301,
            _ if error.retry() == Retry::Never => RegistryFault::NotPermitted as u16,
            // Clients retry it.
            _ => 50301,
        })
}
