//! The AMQP listener as the protocol of a port.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use amqp_listener::AmqpProtocolListener;
use replication::Cores;
use tls::{BrokerTls, Socket};
use tokio::sync::watch;

use crate::client_port::{ClientPortServer, PortProtocol};
use crate::connections::ConnectionLimits;
use crate::settings::PortSettings;

/// Twice the default heartbeat timeout. A waiting consumer sends only heartbeats, and an eviction deletes its exclusive
/// queues.
const IDLE_AFTER: Duration = Duration::from_secs(120);

impl ClientPortServer {
    /// Accepts AMQP clients on the caller's runtime and serves them on the cores.
    pub fn start_amqp(
        port: TcpListener,
        cores: &Cores,
        listener: Arc<AmqpProtocolListener>,
        tls: &BrokerTls,
        settings: &PortSettings,
    ) -> io::Result<Self> {
        Self::start(vec![(None, port)], cores, listener, tls, settings)
    }
}

impl PortProtocol for AmqpProtocolListener {
    const NAME: &'static str = "AMQP";

    fn limits(connections_max: u64) -> ConnectionLimits {
        ConnectionLimits {
            idle_after: IDLE_AFTER,
            ..ConnectionLimits::for_clients(connections_max)
        }
    }

    fn serve_socket(
        self: Arc<Self>,
        socket: Socket,
        _port_name: Option<Arc<str>>,
        on_activity: impl Fn() + Send + Sync + 'static,
        stopped: watch::Receiver<bool>,
    ) -> impl Future<Output = ()> + Send {
        self.serve(socket, Box::new(on_activity), stopped)
    }

    fn log_plaintext_refusal(peer: SocketAddr) {
        tracing::warn!(
            %peer,
            "refusing plaintext AMQP clients because of require_tls; give them an amqps:// address with this port"
        );
    }
}
