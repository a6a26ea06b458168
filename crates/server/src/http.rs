//! The read-only HTTP port: `/metrics`, `/metrics/partitions`, `/healthz`, `/readyz`.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::serve::Listener;
use tokio::net::TcpListener;

use crate::connections::{ConnectionLimits, Connections};
use crate::health::Health;
use crate::metrics::{self, Metrics};
use crate::tracked_stream::TrackedStream;

/// Always admits a new connection: a failed liveness probe gets the broker killed.
const LIMITS: ConnectionLimits = ConnectionLimits {
    open_max: 64,
    handshake_timeout: Duration::from_secs(5),
    idle_after: Duration::ZERO,
};

/// State shared by the handlers.
#[derive(Clone)]
pub(crate) struct HttpState {
    pub(crate) health: Arc<Health>,
    pub(crate) metrics: Metrics,
    /// The data directory.
    pub(crate) data: Arc<Path>,
}

/// Serves until dropped.
pub(crate) async fn serve(listener: std::net::TcpListener, shown: HttpState) -> io::Result<()> {
    let connections = Connections::new(LIMITS);
    let listener = LimitedListener {
        listener: TcpListener::from_std(listener)?,
        connections: connections.clone(),
    };
    tokio::select! {
        served = axum::serve(listener, router(shown)) => served,
        () = connections.sweep(|_| false) => Ok(()),
    }
}

fn router(shown: HttpState) -> Router {
    Router::new()
        .route("/metrics", get(broker_metrics))
        .route("/metrics/partitions", get(partitions))
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/readyz", get(ready))
        .fallback(not_found)
        .with_state(shown)
}

async fn broker_metrics(State(shown): State<HttpState>) -> Response {
    let lags = shown.health.group_lags().await;
    text(move || {
        let (broker, network) = (shown.health.broker(), shown.health.network());
        shown.metrics.render(&metrics::MetricsSources {
            broker: broker.as_deref(),
            peers: network.map_or_else(Vec::new, |network| network.stats()),
            lags,
            is_ready: shown.health.report().ready,
            data: &shown.data,
        })
    })
    .await
}

async fn partitions(State(shown): State<HttpState>) -> Response {
    let lags = shown.health.group_lags().await;
    text(move || {
        let broker = shown.health.broker();
        broker.map_or_else(String::new, |broker| {
            metrics::render_partitions(&broker, &lags)
        })
    })
    .await
}

/// Renders on a blocking thread: with thousands of partitions this takes milliseconds.
async fn text(render: impl FnOnce() -> String + Send + 'static) -> Response {
    let format = [(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")];
    match tokio::task::spawn_blocking(render).await {
        Ok(text) => (format, text).into_response(),
        // The process is stopping, or rendering panicked.
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

async fn ready(State(shown): State<HttpState>) -> Response {
    let report = shown.health.report();
    let status = match report.ready {
        true => StatusCode::OK,
        false => StatusCode::SERVICE_UNAVAILABLE,
    };
    // Serializing strings and numbers cannot fail.
    let json = serde_json::to_string(&report).unwrap_or_default() + "\n";
    (status, [(CONTENT_TYPE, "application/json")], json).into_response()
}

async fn not_found(uri: Uri) -> Response {
    let text = format!(
        "{} not found; try /metrics, /metrics/partitions, /healthz or /readyz\n",
        uri.path()
    );
    (StatusCode::NOT_FOUND, text).into_response()
}

/// Accepts connections within the limits.
struct LimitedListener {
    listener: TcpListener,
    connections: Connections,
}

impl Listener for LimitedListener {
    type Io = TrackedStream<()>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        // Let the previous connection read its request first; in a burst it would be evicted next.
        tokio::task::yield_now().await;
        let (stream, slot) = self.connections.accept(&self.listener).await;
        let client = slot.client;
        (TrackedStream::new(stream, slot, ()), client)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}
