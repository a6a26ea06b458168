//! The HTTP port: `/metrics`, `/metrics/partitions`, `/healthz`, `/startedz`, `/readyz`, and the console at all other paths.
//!
//! It serves plaintext and TLS. Health needs no login; metrics that name a topic or group need Describe on the cluster
//! or on the topic `/metrics`. The console has its own gate.

mod access;
mod api;
mod unsent;

pub(crate) use api::serve_api;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{Extensions, HeaderMap, StatusCode, Uri};
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use grpc_admin::GroupLag;
use grpc_api::GrpcOrigin;
use ports::{ConnectedClient, ConnectionLimits, Connections, LimitedListener};
use tls::BrokerTls;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use web_console::{Console, ConsoleConnection};

use self::access::{HttpRefusal, check_describe, may_describe};
use self::unsent::UnsentResponses;
use crate::health::Health;
use crate::metrics::{self, Metrics};
use crate::open_files::http_connections_max;

/// Bounds the pages of metrics that are rendered at once.
static RENDERING: Semaphore = Semaphore::const_new(4);

/// Always admits a new connection: a failed liveness probe gets the broker killed.
fn limits() -> ConnectionLimits {
    ConnectionLimits {
        open_max: http_connections_max(),
        handshake_timeout: Duration::from_secs(5),
        idle_after: Duration::ZERO,
    }
}

/// State shared by the handlers.
#[derive(Clone)]
pub(crate) struct HttpState {
    pub(crate) health: Arc<Health>,
    pub(crate) metrics: Metrics,
    /// The data directory.
    pub(crate) data: Arc<Path>,
    /// Whether the cluster counts as closed until the broker has started.
    pub(crate) assume_closed: bool,
    /// `None` if it is off.
    pub(crate) console: Option<Arc<Console>>,
}

/// Serves until dropped.
pub(crate) async fn serve(
    listener: std::net::TcpListener,
    tls: BrokerTls,
    shown: HttpState,
) -> io::Result<()> {
    serve_router(listener, tls, router(shown)).await
}

/// Serves any HTTP port within the limits of this one. Handlers can extract [`ConnectedClient`].
pub(crate) async fn serve_router(
    listener: std::net::TcpListener,
    tls: BrokerTls,
    router: Router,
) -> io::Result<()> {
    let connections = Connections::new(limits());
    let listener = LimitedListener::new(TcpListener::from_std(listener)?, connections.clone(), tls);
    let router = router.layer(from_fn_with_state(
        UnsentResponses::default(),
        unsent::admit,
    ));
    let service = router.into_make_service_with_connect_info::<ConnectedClient>();
    tokio::select! {
        served = axum::serve(listener, service) => served,
        () = connections.sweep() => Ok(()),
    }
}

fn router(shown: HttpState) -> Router {
    Router::new()
        .route("/metrics", get(broker_metrics))
        .route("/metrics/partitions", get(partitions))
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/startedz", get(started))
        .route("/readyz", get(ready))
        .fallback(console)
        .with_state(shown)
}

async fn broker_metrics(
    State(shown): State<HttpState>,
    ConnectInfo(client): ConnectInfo<ConnectedClient>,
    headers: HeaderMap,
) -> Result<Response, HttpRefusal> {
    check_describe(&shown, &client, &headers, "/metrics").await?;
    let page = text(shown, |shown, lags| {
        let (services, network) = (shown.health.services(), shown.health.network());
        Body::from(shown.metrics.render(&metrics::MetricsSources {
            services: services.as_deref(),
            peers: network.map_or_else(Vec::new, |network| network.stats()),
            lags,
            is_ready: shown.health.report().ready,
            data: &shown.data,
        }))
    });
    Ok(page.await)
}

async fn partitions(
    State(shown): State<HttpState>,
    ConnectInfo(client): ConnectInfo<ConnectedClient>,
    headers: HeaderMap,
) -> Result<Response, HttpRefusal> {
    check_describe(&shown, &client, &headers, "/metrics/partitions").await?;
    let page = text(shown, |shown, lags| {
        let queues = shown.health.queues();
        queues.map_or_else(Body::empty, |queues| {
            Body::new(metrics::render_partitions(&queues, &lags))
        })
    });
    Ok(page.await)
}

/// Renders on a blocking thread: with thousands of partitions this takes milliseconds.
async fn text(shown: HttpState, render: fn(&HttpState, Vec<GroupLag>) -> Body) -> Response {
    let lags = shown.health.group_lags().await;
    let slot = RENDERING.acquire().await;
    let render = move || {
        // Rendering goes on if the client leaves.
        let _slot = slot;
        render(&shown, lags)
    };
    let format = [(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")];
    match tokio::task::spawn_blocking(render).await {
        Ok(text) => (format, text).into_response(),
        // The process is stopping, or rendering panicked.
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Succeeds from the end of recovery on, whatever the state of the cluster.
async fn started(State(shown): State<HttpState>) -> Response {
    match shown.health.broker() {
        Some(_) => "ok\n".into_response(),
        None => (StatusCode::SERVICE_UNAVAILABLE, "starting\n").into_response(),
    }
}

async fn ready(
    State(shown): State<HttpState>,
    ConnectInfo(client): ConnectInfo<ConnectedClient>,
    headers: HeaderMap,
) -> Response {
    let mut report = shown.health.report();
    if report.names_topics() && !may_describe(&shown, &client, &headers, "/readyz").await {
        report.hide_topics();
    }
    let status = match report.ready {
        true => StatusCode::OK,
        false => StatusCode::SERVICE_UNAVAILABLE,
    };
    // Serializing strings and numbers cannot fail.
    let json = serde_json::to_string(&report).unwrap_or_default() + "\n";
    (status, [(CONTENT_TYPE, "application/json")], json).into_response()
}

async fn console(
    State(shown): State<HttpState>,
    ConnectInfo(client): ConnectInfo<ConnectedClient>,
    request: Request,
) -> Response {
    let uri = request.uri().clone();
    let Some(console) = &shown.console else {
        return not_found(&uri);
    };
    let mut origin = Extensions::new();
    origin.insert(GrpcOrigin::Network(client.logins.clone()));
    let connection = ConsoleConnection {
        peer: client.address.ip(),
        is_encrypted: client.logins.origin().is_encrypted,
        has_certificate: client.logins.origin().certificate.is_some(),
        is_cluster_closed: (shown.health.broker())
            .map_or(shown.assume_closed, |broker| broker.is_closed()),
        cluster: (shown.health.broker()).and_then(|broker| broker.cluster_id()),
        origin,
        responses: client.activity.responses.clone(),
    };
    let response = console.respond(connection, request).await;
    response.unwrap_or_else(|| not_found(&uri))
}

fn not_found(uri: &Uri) -> Response {
    let text = format!(
        "{} not found; try /metrics, /metrics/partitions, /healthz, /startedz or /readyz\n",
        uri.path()
    );
    (StatusCode::NOT_FOUND, text).into_response()
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn the_oldest_unread_responses_give_way_to_new_ones() {
        /// More than a socket buffers.
        const PAGE_BYTES: usize = 24 << 20;
        let page = bytes::Bytes::from(vec![0; PAGE_BYTES]);
        let router = Router::new().fallback(move || std::future::ready(page.clone()));
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(serve_router(listener, BrokerTls::default(), router));
        let mut clients = Vec::new();
        for _ in 0..6 {
            let mut client = tokio::net::TcpStream::connect(address).await.unwrap();
            let request = b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
            client.write_all(request).await.unwrap();
            client.read_u8().await.unwrap();
            clients.push(client);
        }
        let mut is_whole = Vec::new();
        for mut client in clients {
            let read = tokio::io::copy(&mut client, &mut tokio::io::sink()).await;
            is_whole.push(read.is_ok_and(|bytes| bytes > PAGE_BYTES as u64));
        }
        assert_eq!(is_whole, [false, false, true, true, true, true]);
    }
}
