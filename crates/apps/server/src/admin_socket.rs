//! The admin socket: the gRPC API on a Unix socket, on which the broker's own user and root act as Admin.
//!
//! This module binds the socket and owns its file. [`serve_admin_socket`] serves its connections.

mod bind;

use std::path::Path;
use std::sync::Arc;

use ports::serve_admin_socket;
use tokio::net::UnixListener;
use tokio::time::sleep;
use tonic::service::Routes;

pub use self::bind::AdminSocketError;
use self::bind::{SocketFile, bind};
use crate::listen::QUICK_START;
use crate::settings::Settings;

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
        serve_admin_socket(self.listener.clone(), routes, streams_max)
    }
}
