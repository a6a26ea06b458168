//! The admin socket: the gRPC API on a Unix socket, on which the broker's own user and root act as Admin.
//!
//! It shares no limit with the network ports, so that an operator gets in while clients overload them.

mod bind;

use std::io;
use std::path::Path;
use std::sync::Arc;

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

pub use self::bind::AdminSocketError;
use self::bind::{SocketFile, bind};
use crate::connections::ACCEPT_BACKOFF;
use crate::listen::QUICK_START;
use crate::settings::Settings;

const ROOT: u32 = 0;

/// A listening admin socket. Dropping it removes its file.
pub(crate) struct AdminSocket {
    file: SocketFile,
    listener: Arc<UnixListener>,
}

impl AdminSocket {
    /// Binds the socket; the caller holds the data directory's lock. A failure at the default path is only logged,
    /// because a broker must start on any directory.
    pub(crate) async fn open(
        settings: &Settings,
        assume_closed: bool,
    ) -> Result<Option<Self>, AdminSocketError> {
        let path = settings.security.admin_socket_path(&settings.data);
        // A closed cluster needs the socket, even at a path that clients can only reach as a relative one.
        match bind(&path, assume_closed).await {
            Ok((file, listener)) => {
                let listener = Arc::new(listener);
                Ok(Some(Self { file, listener }))
            }
            Err(error) if settings.security.admin_socket.is_none() => {
                tracing::warn!(%error, "the broker runs without an admin socket");
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    pub(crate) fn path(&self) -> &Path {
        self.file.path()
    }

    /// Once startup has taken [`QUICK_START`], closes new connections until dropped, as the client ports do.
    pub(crate) fn reject_during_startup(&self) -> impl Future<Output = ()> + use<> {
        let listener = self.listener.clone();
        async move {
            sleep(QUICK_START).await;
            while listener.accept().await.is_ok() {}
        }
    }

    /// Serves until dropped; open connections then shut down gracefully.
    pub(crate) fn serve(
        &self,
        routes: Routes,
        streams_max: u32,
    ) -> impl Future<Output = ()> + use<> {
        serve(self.listener.clone(), routes, streams_max)
    }
}

async fn serve(listener: Arc<UnixListener>, routes: Routes, streams_max: u32) {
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
