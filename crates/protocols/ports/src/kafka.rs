//! The Kafka listener as the protocol of a port.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use kafka_listener::KafkaProtocolListener;
use replication::Cores;
use tls::{BrokerTls, Socket};
use tokio::sync::watch;

use crate::client_port::{ClientPortServer, PortProtocol};
use crate::connections::ConnectionLimits;
use crate::settings::PortSettings;

impl ClientPortServer {
    /// Accepts Kafka clients on the caller's runtime and serves them on the cores. All ports but the first have a name.
    pub fn start_kafka(
        ports: Vec<(Option<Arc<str>>, TcpListener)>,
        cores: &Cores,
        listener: Arc<KafkaProtocolListener>,
        tls: &BrokerTls,
        settings: &PortSettings,
    ) -> io::Result<Self> {
        Self::start(ports, cores, listener, tls, settings)
    }
}

impl PortProtocol for KafkaProtocolListener {
    const NAME: &'static str = "Kafka";

    fn limits(connections_max: u64) -> ConnectionLimits {
        ConnectionLimits::for_clients(connections_max)
    }

    fn serve_socket(
        self: Arc<Self>,
        socket: Socket,
        port_name: Option<Arc<str>>,
        on_activity: impl Fn() + Send + Sync + 'static,
        stopped: watch::Receiver<bool>,
    ) -> impl Future<Output = ()> + Send {
        self.serve(socket, port_name, Box::new(on_activity), stopped)
    }

    fn log_plaintext_refusal(peer: SocketAddr) {
        tracing::warn!(
            %peer,
            "refusing plaintext Kafka clients because of require_tls; set their security.protocol to SSL or SASL_SSL"
        );
    }
}
