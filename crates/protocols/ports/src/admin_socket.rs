//! Serves the gRPC API on the admin socket, where the broker's own user and root act as Admin.
//!
//! The socket shares no limit with the network ports, so that an operator gets in while clients overload them.

use std::io;
use std::sync::Arc;

use boxed::boxed;
use futures_util::stream;
use grpc_api::GrpcOrigin;
use tls::RefusalLimiter;
use tokio::net::{UnixListener, UnixStream};
use tokio::time::sleep;
use tonic::body::Body;
use tonic::codegen::http::Request;
use tonic::service::Routes;
use tonic::transport::Server;
use tower::util::MapRequestLayer;

use crate::connections::ACCEPT_BACKOFF;

const ROOT: u32 = 0;

/// Serves until dropped; open connections then shut down gracefully. `streams_max` bounds the open calls of one connection.
#[boxed]
pub async fn serve_admin_socket(listener: Arc<UnixListener>, routes: Routes, streams_max: u32) {
    let connections = stream::unfold(listener, |listener: Arc<UnixListener>| async move {
        let stream = accept(&listener).await;
        Some((Ok::<_, io::Error>(stream), listener))
    });
    let server = grpc_api::tuned(Server::builder(), streams_max);
    let mut server = server.layer(MapRequestLayer::new(as_admin));
    let router = server.add_routes(routes);
    let served = router.serve_with_incoming_shutdown(connections, std::future::pending());
    if let Err(error) = served.await {
        tracing::error!(%error, "the admin socket has failed; restart the broker to use it again");
    }
}

fn as_admin(mut request: Request<Body>) -> Request<Body> {
    request.extensions_mut().insert(GrpcOrigin::AdminSocket);
    request
}

/// Returns the next connection of this user or root. Some systems ignore a socket's mode, and anyone may loosen it.
async fn accept(listener: &UnixListener) -> UnixStream {
    let owner = rustix::process::geteuid().as_raw();
    let refusals = RefusalLimiter::default();
    loop {
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::error!(%error, "cannot accept connections");
                sleep(ACCEPT_BACKOFF).await;
                continue;
            }
        };
        let user = stream.peer_cred().ok().map(|credentials| credentials.uid());
        if user == Some(owner) || user == Some(ROOT) {
            return stream;
        }
        if let Some(skipped) = refusals.admit(&format!("{user:?}")) {
            tracing::warn!(
                user,
                skipped,
                "closing another user's connection to the admin socket"
            );
        }
    }
}
