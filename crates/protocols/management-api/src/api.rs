//! Admits a request, finds out who sends it, and bounds its memory and time.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes, to_bytes};
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderValue, Method, Request, StatusCode};
use axum::response::Response;
use boxed::boxed;
use model::access::UserTag;
use percent_encoding::percent_decode_str;
use rpc::http_gate::{check_origin_and_host, check_tls};
use rpc::local::LocalApi;
use rpc::v1::{self, Operation};
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tonic::service::Routes;

use crate::call::ManagementCall;
use crate::rates::QueueReadings;
use crate::reply::{ApiResult, ManagementError};
use crate::{form, import, parsed_size, routes};

/// Requests in progress at once.
const REQUESTS_MAX: usize = 32;
/// Lists in progress at once. A list is built whole, before the port can count it as an unread response.
pub(crate) const LISTS_MAX: usize = 4;
const SLOT_WAIT_MAX: Duration = Duration::from_secs(15);
const BODY_BYTES_MAX: usize = 1 << 20;
const DEFINITIONS_BYTES_MAX: usize = 16 << 20;
const BODY_TIME_MAX: Duration = Duration::from_secs(10);

const PROTECTIVE_HEADERS: [(&str, &str); 4] = [
    (
        "content-security-policy",
        "default-src 'none'; frame-ancestors 'none'",
    ),
    ("cross-origin-resource-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
    ("cache-control", "no-store"),
];

/// What the API knows about its broker besides the gRPC services.
pub struct ManagementSettings {
    /// The host names that clients may use, besides `localhost` and IP addresses.
    pub host_names: Vec<String>,
    /// The cluster's name.
    pub cluster_name: String,
    /// This broker's id.
    pub broker: u32,
    /// Whether plaintext is refused.
    pub requires_tls: bool,
    /// This broker's ports by protocol, as RabbitMQ names those.
    pub listeners: Vec<(&'static str, SocketAddr)>,
    /// Why publishers are blocked, if they are.
    pub alarm: Box<dyn Fn() -> Option<String> + Send + Sync>,
    /// How long the operator's certificate is still valid, if there is one.
    pub certificate_left: Box<dyn Fn() -> Option<Duration> + Send + Sync>,
    /// Whether this broker is ready.
    pub is_ready: Box<dyn Fn() -> bool + Send + Sync>,
}

/// The management API of one broker.
pub struct ManagementApi {
    pub(crate) settings: ManagementSettings,
    pub(crate) readings: QueueReadings,
    routes: Routes,
    requests: Semaphore,
    /// Lists wait apart, so that they delay no other request.
    lists: Semaphore,
    /// A parsed file is large, so one is imported at a time.
    imports: Semaphore,
}

impl ManagementApi {
    /// Answers from these gRPC services.
    pub fn new(settings: ManagementSettings, routes: Routes) -> Self {
        Self {
            settings,
            readings: QueueReadings::default(),
            routes,
            requests: Semaphore::new(REQUESTS_MAX),
            lists: Semaphore::new(LISTS_MAX),
            imports: Semaphore::new(1),
        }
    }

    /// Answers a request. `origin` has the extensions by which the gRPC services recognise its connection. Dropping the
    /// future cancels a GET, but not a change, which may take several calls.
    #[boxed]
    pub async fn respond(
        self: Arc<Self>,
        origin: Extensions,
        is_encrypted: bool,
        request: Request<Body>,
    ) -> Response {
        if let Err(reason) = check_tls(self.settings.requires_tls, is_encrypted) {
            return ManagementError::new(StatusCode::FORBIDDEN, reason).respond();
        }
        let (head, body) = request.into_parts();
        let is_read = head.method.is_safe();
        let work = Box::pin(async move { self.answer(origin, head, body).await });
        let answered = match is_read {
            true => work.await,
            false => tokio::spawn(work)
                .await
                .unwrap_or_else(|_| Err(ManagementError::unavailable("the broker is stopping"))),
        };
        let mut response = answered.unwrap_or_else(ManagementError::respond);
        for (name, value) in PROTECTIVE_HEADERS {
            response
                .headers_mut()
                .insert(name, HeaderValue::from_static(value));
        }
        response
    }

    async fn answer(self: Arc<Self>, origin: Extensions, head: Parts, body: Body) -> ApiResult {
        check_origin_and_host(&head, &self.settings.host_names)
            .map_err(|reason| ManagementError::new(StatusCode::FORBIDDEN, reason))?;
        let path = segments(head.uri.path())?;
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        let mut call = self.identify(origin, &head).await?;
        let busy = |_| ManagementError::unavailable("too many requests are in progress; try again");
        if let (&Method::POST, ["definitions", vhost @ ..]) = (&head.method, &path[..])
            && vhost.len() <= 1
        {
            call.require(Operation::Alter).await?;
            let _slot = timeout(SLOT_WAIT_MAX, self.imports.acquire())
                .await
                .map_err(busy)?;
            let file = read(body, DEFINITIONS_BYTES_MAX, "use `strand exchange import`").await?;
            let file = form::file_in(&head.headers, &file)?;
            return import::run(&call, file, vhost.first().copied()).await;
        }
        if head.method.is_safe() && routes::is_long_list(&path) {
            let _slot = timeout(SLOT_WAIT_MAX, self.lists.acquire())
                .await
                .map_err(busy)?;
            // Yielding lets the connections that have given way free their responses first.
            tokio::task::yield_now().await;
            return routes::answer(&call, &head.method, &path).await;
        }
        let _slot = timeout(SLOT_WAIT_MAX, self.requests.acquire())
            .await
            .map_err(busy)?;
        let body = read(body, BODY_BYTES_MAX, "send less, or publish over AMQP").await?;
        if !body.is_empty() {
            parsed_size::check_body(&body)?;
            let object = serde_json::from_slice(&body).map(Value::Object);
            call.body = object.map_err(|error| {
                ManagementError::invalid(format!("the body is no JSON object: {error}"))
            })?;
        }
        routes::answer(&call, &head.method, &path).await
    }

    async fn identify(
        self: &Arc<Self>,
        origin: Extensions,
        head: &Parts,
    ) -> ApiResult<ManagementCall> {
        let api = LocalApi {
            routes: self.routes.clone(),
            origin,
            client_id: "management",
            authorization: head.headers.get(AUTHORIZATION).cloned(),
            timeout: Some("30S"),
        };
        let caller = api
            .security()
            .who_am_i(v1::WhoAmIRequest {})
            .await?
            .into_inner();
        let query = form_urlencoded::parse(head.uri.query().unwrap_or_default().as_bytes())
            .into_owned()
            .collect();
        let call = ManagementCall {
            listed: Default::default(),
            shared: self.clone(),
            api,
            caller,
            query,
            headers: head.headers.clone(),
            body: Value::Object(Default::default()),
        };
        if call.caller.has_amqp_account
            && !call.has_tag(UserTag::Management)
            && !call.may(Operation::Describe).await?
        {
            return Err(ManagementError::refused(
                "Not management user; give it a tag with `strand security user tags`",
            ));
        }
        Ok(call)
    }
}

/// The path after `/api`. It is split before it is decoded, since `%2F` is a vhost.
fn segments(path: &str) -> ApiResult<Vec<String>> {
    let Some(path) = path.strip_prefix("/api/") else {
        let reason = "this port serves only /api/; the console is on the broker's HTTP port, 7702 by default";
        return Err(ManagementError::new(StatusCode::NOT_FOUND, reason));
    };
    let decoded = |part| percent_decode_str(part).decode_utf8().map(String::from);
    let parts: Result<_, _> = path
        .strip_suffix('/')
        .unwrap_or(path)
        .split('/')
        .map(decoded)
        .collect();
    parts.map_err(|_| ManagementError::invalid("the path is not UTF-8"))
}

async fn read(body: Body, limit: usize, remedy: &str) -> ApiResult<Bytes> {
    let (status, reason) = match timeout(BODY_TIME_MAX, to_bytes(body, limit)).await {
        Ok(Ok(bytes)) => return Ok(bytes),
        Ok(Err(_)) => (
            StatusCode::PAYLOAD_TOO_LARGE,
            format!(
                "the body is incomplete or has more than {} MiB; {remedy}",
                limit >> 20
            ),
        ),
        Err(_) => (
            StatusCode::REQUEST_TIMEOUT,
            format!("the body has not arrived within {BODY_TIME_MAX:?}; {remedy}"),
        ),
    };
    Err(ManagementError::new(status, reason))
}
