//! The AMQP listener as the protocol of a port.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use amqp_listener::{AmqpListenerSettings, AmqpMemory, AmqpProtocolListener};
use tls::Socket;
use tokio::sync::watch;

use crate::client_port::PortProtocol;
use crate::connections::ConnectionLimits;
use crate::machine;
use crate::settings::Settings;

/// Twice the default heartbeat timeout. A waiting consumer sends only heartbeats, and an eviction deletes its exclusive
/// queues.
const IDLE_AFTER: Duration = Duration::from_secs(120);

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

pub(crate) fn listener_settings(settings: &Settings) -> AmqpListenerSettings {
    let memory = usize::try_from(settings.request_bytes_max).unwrap_or(usize::MAX);
    let machine = machine::memory_bytes().and_then(|bytes| usize::try_from(bytes).ok());
    let quarter = machine.unwrap_or(usize::MAX) / 4;
    // Unlike the setting's default, these grow with a large machine, which may have millions of consumers.
    let for_clients = memory.max(quarter);
    AmqpListenerSettings {
        channels: AmqpMemory::new(for_clients / 2),
        in_flight: AmqpMemory::new(for_clients),
        output: AmqpMemory::new(for_clients / 2),
        cluster_name: settings.cluster_name.clone(),
        consumer_timeout: settings.amqp_consumer_timeout,
        ..AmqpListenerSettings::new(memory)
    }
}
