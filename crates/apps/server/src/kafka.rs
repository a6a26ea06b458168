//! The Kafka listener as the protocol of a port.

use std::net::SocketAddr;
use std::sync::Arc;

use kafka_listener::{KafkaListenerSettings, KafkaProtocolListener};
use tls::{BrokerTls, Socket};
use tokio::sync::watch;

use crate::client_port::PortProtocol;
use crate::connections::ConnectionLimits;
use crate::settings::Settings;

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

pub(crate) fn listener_settings(settings: &Settings, tls: &BrokerTls) -> KafkaListenerSettings {
    let bytes = usize::try_from(settings.kafka_request_bytes_max).unwrap_or(usize::MAX);
    let memory = usize::try_from(settings.request_bytes_max).unwrap_or(usize::MAX);
    let directory = std::path::absolute(&settings.data).unwrap_or_else(|_| settings.data.clone());
    KafkaListenerSettings {
        data_directory: directory.display().to_string(),
        tls: tls.clone(),
        ..KafkaListenerSettings::new(bytes, memory)
    }
}
