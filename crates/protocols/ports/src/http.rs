//! Accepts HTTP connections within the port's limits. Each negotiates TLS on its own task.

use std::io;
use std::net::SocketAddr;

use axum::extract::connect_info::Connected;
use axum::serve::{IncomingStream, Listener};
use tls::BrokerTls;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinSet, yield_now};

use crate::connections::{ConnectionSlot, Connections};
use crate::tracked_stream::{ConnectedClient, TrackedStream};

/// Yields the connections that have completed or skipped the TLS handshake.
pub struct LimitedListener {
    listener: TcpListener,
    connections: Connections,
    tls: BrokerTls,
    handshakes: JoinSet<Option<TrackedStream<()>>>,
}

impl LimitedListener {
    /// Accepts from `listener` within the limits of `connections`. The caller runs [`Connections::sweep`].
    pub fn new(listener: TcpListener, connections: Connections, tls: BrokerTls) -> Self {
        Self {
            listener,
            connections,
            tls,
            handshakes: JoinSet::new(),
        }
    }
}

impl Listener for LimitedListener {
    type Io = TrackedStream<()>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        loop {
            // Let the previous connection read its request first; in a burst it would be evicted next.
            yield_now().await;
            let (stream, slot) = tokio::select! {
                biased;
                Some(done) = self.handshakes.join_next() => {
                    let Ok(Some(stream)) = done else { continue };
                    let address = stream.client().address;
                    return (stream, address);
                }
                accepted = self.connections.accept(&self.listener) => accepted,
            };
            self.handshakes
                .spawn(negotiate(self.tls.clone(), stream, slot));
            // Telling plaintext from TLS takes one more turn of the event loop.
            yield_now().await;
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

impl Connected<IncomingStream<'_, LimitedListener>> for ConnectedClient {
    fn connect_info(stream: IncomingStream<'_, LimitedListener>) -> Self {
        stream.io().client().clone()
    }
}

async fn negotiate(
    tls: BrokerTls,
    stream: TcpStream,
    slot: ConnectionSlot,
) -> Option<TrackedStream<()>> {
    let socket = slot.negotiate(tls.accept_http(stream)).await?;
    Some(TrackedStream::new(socket, "http", slot, ()))
}
