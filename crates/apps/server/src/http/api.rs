//! Serves an HTTP API that has a port of its own.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use axum::Router;
use axum::extract::{ConnectInfo, Request};
use axum::response::Response;
use broker::HeaderLogins;
use futures_util::future::BoxFuture;
use tls::BrokerTls;

use super::{ConnectedClient, serve_router};
use crate::listen::BoundListener;

type ApiResponder =
    dyn Fn(Arc<HeaderLogins>, Request) -> BoxFuture<'static, Response> + Send + Sync;

/// Serves until dropped.
pub(crate) async fn serve_api(
    port: BoundListener,
    tls: BrokerTls,
    api: Arc<ApiResponder>,
) -> io::Result<()> {
    let respond = move |ConnectInfo(client): ConnectInfo<ConnectedClient>, request: Request| async move {
        // A full port closes other connections first. If the future is dropped, so is the connection.
        let responses = &client.activity.responses;
        responses.store(1, Relaxed);
        let response = api(client.logins.clone(), request).await;
        responses.store(0, Relaxed);
        response
    };
    serve_router(port.listener, tls, Router::new().fallback(respond)).await
}
